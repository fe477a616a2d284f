//! Two known customers merge only by an explicit call.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::curl::curl;

use super::{VISITOR, aliases, check, each, get, sign_in, start};
use crate::erasure::{FRIDAY, PUBLIC_URL, TUESDAY, did, subscription, text, with_default_email};
use crate::harness::{apply, identify, track};

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_event_merges_no_known_customer_but_a_call_does_after_a_preview() {
    let fixture = start().await;
    fixture
        .ingest(
            ["cem", "cem-old"]
                .into_iter()
                .flat_map(|id| [with_default_email(id), did(id, "Browsed"), did(id, "Wished")]),
        )
        .await;
    let alias = track("cem", "alias", "", &json!({"previous_id": "cem-old"}));
    fixture.ingest([pb::Event { r#type: pb::EventType::Alias.into(), ..alias }]).await;
    let preview = fixture.run("customer merge cem-old cem --reason test --dry-run").await;
    assert!(preview.contains("merged_duplicate") && preview.contains("cem@example.org"), "{preview}");
    assert_eq!(get(&fixture, "cem-old").await["customer_id"], "cem-old");
    let sent = fixture.sent();

    for _ in 0..2 {
        assert_eq!(fixture.run("customer merge cem-old cem --reason test").await, "cem-old is merged into cem");
    }
    let cem = get(&fixture, "cem-old").await;
    assert_eq!((text(&cem["traits"]["email"]), each(&cem["enrolments"], "journey")), ("cem@example.org", vec!["cart"]));
    fixture.settle().await;
    assert_eq!(fixture.sent(), sent, "cleaning up duplicates starts no journey");
    assert!(
        !fixture
            .operator()
            .try_run("customer find cem-old@example.org")
            .await
            .is_ok_and(|found| found.contains("cem-old "))
    );
    fixture.advance(FRIDAY).await;
    assert_eq!(fixture.sent().iter().filter(|sent| *sent == "cem: Reminder").count(), 1);
    check(&fixture).await;
    assert!(fixture.refusal("customer merge nobody cem --reason test").await.contains("`nobody` does not exist"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_keeps_the_receipts_of_both_ids() {
    let fixture = start().await;
    let receipt = "{kind: Journey, id: receipt, category: transactional, entry: {event: Paid}, \
        steps: [{id: wait, delay: {for: 1h}}, {id: thank, message: {channel: app, template: hello}}]}";
    apply(&fixture.node, receipt).await;
    fixture.ingest(["cem", "cem-old"].into_iter().flat_map(|id| [with_default_email(id), did(id, "Paid")])).await;
    fixture.run("customer merge cem-old cem --reason test").await;
    fixture.advance(TUESDAY).await;
    assert_eq!(fixture.sent(), ["cem: Hello"; 2]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_merge_keeps_the_newest_digest_item_of_each_key() {
    let fixture = start().await;
    let documents = "
kind: Template
id: holds
subject: '{% for item in context.digest.items %}{{ item.id }}{{ item.at }} {% endfor %}'
text: Ready
---
kind: Journey
id: holds
category: service
entry: {event: Ready, key: event.properties.id}
reentry: {on_duplicate_key: restart}
steps: [{id: collect, digest: {window: {fixed: 2d}}}, {id: tell, message: {channel: app, template: holds}}]
";
    apply(&fixture.node, documents).await;
    fixture.ingest(["old", "new"].map(with_default_email)).await;
    let ready =
        |customer: &str, id: u32, at: &str| track(customer, &format!("{id}"), "Ready", &json!({"id": id, "at": at}));
    fixture.ingest((1..=4).map(|id| ready("old", id, "north"))).await;
    fixture.advance(TUESDAY).await;
    fixture.ingest([ready("new", 3, "south"), ready("new", 1, "south")]).await;
    fixture.run("customer merge old new --reason test").await;
    fixture.advance(FRIDAY).await;
    let sent = fixture.sent();
    let mut items: Vec<_> = sent.iter().flat_map(|sent| sent.split_whitespace().skip(1)).collect();
    items.sort_unstable();
    assert_eq!(items, ["1south", "2north", "3south", "4north"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn events_and_merges_that_race_with_a_merge_count_once_and_form_no_cycle() {
    let fixture = start().await;
    let client = fixture.node.connection().client();
    for round in 0..8 {
        let [a, b, c] = ["a", "b", "c"].map(|id| format!("{id}{round}"));
        fixture.ingest([with_default_email(&a), with_default_email(&b), with_default_email(&c)]).await;
        let merge = async |from: &str, into: &str| {
            let from_customer_id = from.to_owned();
            let customer_id = into.to_owned();
            let request = pb::MergeCustomersRequest {
                from_customer_id,
                customer_id,
                by: "ops".into(),
                reason: "test".into(),
                ..Default::default()
            };
            client.ask(request, async |node, request| node.customers().merge(request).await).await.unwrap();
        };
        let send = async {
            for number in 0..30 {
                let answers = client.ingest(vec![track(&a, &format!("e{number}"), "Seen", &json!({}))]).await;
                assert!(matches!(answers[..], [Answer::Accepted(_)]), "{answers:?}");
            }
        };
        tokio::join!(merge(&a, &b), merge(&b, &a), merge(&b, &c), merge(&a, &c), send);
        fixture.settle().await;
        for id in [&a, &b, &c] {
            let owner = text(&get(&fixture, id).await["customer_id"]).to_owned();
            assert!(owner == *id || aliases(&fixture, &owner).await.contains(id), "{id} leads to {owner}");
        }
        assert_eq!(fixture.history(&a).await.iter().filter(|id| id.starts_with('e')).count(), 30);
    }
    check(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_statement_wins_but_not_at_a_tie_or_from_a_visitor() {
    let fixture = start().await;
    let yes = |id| subscription(id, "news", "subscribed");
    let no = |id| subscription(id, "news", "unsubscribed");
    fixture.ingest([no("a"), yes("b"), yes("c"), no("c2"), no("d")]).await;
    fixture.ingest([yes("a2"), no("b2"), yes(VISITOR)]).await;
    std::fs::write(
        fixture.file("pairs.csv"),
        "from_customer_id,customer_id\na2,a\nb2,b\nnobody,c\nc2,c\nanonymous:v7,d\n",
    )
    .unwrap();
    let report = fixture.refusal(&format!("customer merge --file {} --reason test", fixture.file("pairs.csv"))).await;
    assert!(
        report.contains("line 4: customer `nobody` does not exist") && report.contains("merged 4 of 5"),
        "{report}"
    );
    for (id, expected) in [("a", "subscribed"), ("b", "unsubscribed"), ("c", "unsubscribed"), ("d", "unsubscribed")] {
        assert_eq!(each(&get(&fixture, id).await["subscriptions"], "value"), [expected], "{id}");
    }
    assert!(fixture.refusal("customer merge a2 b --reason test").await.contains("already_merged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_messages_count_for_caps_and_their_links_lead_to_the_primary() {
    let fixture = start().await;
    let consent = track("old", "consent", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}));
    fixture.ingest([with_default_email("old"), consent, did("old", "Targeted")]).await;
    fixture.ingest([did("old", "Asked"), sign_in("ada", "v7")]).await;
    assert_eq!(fixture.sent(), ["old: News", "old: Offer"]);
    fixture.run("customer merge old ada --reason test").await;
    fixture.ingest([track("ada", "again", "Targeted", &json!({}))]).await;
    assert!(fixture.outcome("old").await.contains("frequency_cap"));

    let offer = fixture.deliveries().pop().unwrap();
    let shown = fixture.run(&format!("message show old {}", text(&offer["send_id"]))).await;
    assert!(shown.contains("old@example.org"), "{shown}");
    let link = text(&offer["message"]["text"]).trim().strip_prefix(PUBLIC_URL).unwrap();
    curl(&["--data", "List-Unsubscribe=One-Click", &fixture.public(link)], b"").await;
    fixture.settle().await;
    assert_eq!(fixture.subscriptions("ada").await, json!([["offers", "unsubscribed"]]));
    check(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitors_opt_in_overrides_no_opt_out_after_a_second_merge() {
    let fixture = start().await;
    fixture.ingest([subscription("ada", "news", "unsubscribed"), identify("ada", "a", &json!({"lists": ["a"]}))]).await;
    fixture.ingest([subscription(VISITOR, "news", "subscribed"), identify("old", "b", &json!({"lists": ["b"]}))]).await;
    fixture.ingest([sign_in("old", "v7")]).await;
    fixture.run("customer merge old ada --reason test").await;
    let ada = get(&fixture, VISITOR).await;
    assert_eq!(each(&ada["subscriptions"], "value"), ["unsubscribed"]);
    assert_eq!(ada["traits"]["lists"], json!(["a", "b"]));
    assert!(fixture.run("customer timeline ada").await.contains("(as anonymous:v7)"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_can_merge_a_chain_of_ids() {
    let fixture = start().await;
    fixture.ingest(["a", "b", "c", "d"].map(with_default_email)).await;
    std::fs::write(fixture.file("chain.csv"), "from_customer_id,customer_id\na,b\nb,c\nc,d\n").unwrap();
    fixture.run(&format!("customer merge --file {} --reason test", fixture.file("chain.csv"))).await;
    assert_eq!(get(&fixture, "a").await["customer_id"], "d");
    let (_, metrics) = fixture.operator().get(fixture.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_merges_total 3"), "{metrics}");
}
