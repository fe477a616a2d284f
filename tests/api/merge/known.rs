//! Two known customers merge only by an explicit call.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::curl::curl;

use super::{VISITOR, aliases, check, each, get, sign_in, start};
use crate::erasure::{FRIDAY, PUBLIC_URL, did, known, subscription, text};
use crate::harness::{identify, track};

#[tokio::test(flavor = "multi_thread")]
async fn an_alias_event_merges_no_known_customer_but_a_call_does_after_a_preview() {
    let stage = start().await;
    stage
        .ingest(["cem", "cem-old"].into_iter().flat_map(|id| [known(id), did(id, "Browsed"), did(id, "Wished")]))
        .await;
    let alias = track("cem", "alias", "", &json!({"previous_id": "cem-old"}));
    stage.ingest([pb::Event { r#type: pb::EventType::Alias.into(), ..alias }]).await;
    let preview = stage.does("customer merge cem-old cem --reason test --dry-run").await;
    assert!(preview.contains("merged_duplicate") && preview.contains("cem@example.org"), "{preview}");
    assert_eq!(get(&stage, "cem-old").await["customer_id"], "cem-old");
    let sent = stage.sent();

    for _ in 0..2 {
        assert_eq!(stage.does("customer merge cem-old cem --reason test").await, "cem-old is merged into cem");
    }
    let cem = get(&stage, "cem-old").await;
    assert_eq!((text(&cem["traits"]["email"]), each(&cem["enrolments"], "journey")), ("cem@example.org", vec!["cart"]));
    stage.settle().await;
    assert_eq!(stage.sent(), sent, "cleaning up duplicates starts no journey");
    assert!(
        !stage
            .operator()
            .tries("customer find cem-old@example.org")
            .await
            .is_ok_and(|found| found.contains("cem-old "))
    );
    stage.advance(FRIDAY).await;
    assert_eq!(stage.sent().iter().filter(|sent| *sent == "cem: Reminder").count(), 1);
    check(&stage).await;
    assert!(stage.refusal("customer merge nobody cem --reason test").await.contains("`nobody` does not exist"));
}

#[tokio::test(flavor = "multi_thread")]
async fn events_and_merges_that_race_with_a_merge_count_once_and_form_no_cycle() {
    let stage = start().await;
    let client = stage.node.connection().client();
    for round in 0..8 {
        let [a, b, c] = ["a", "b", "c"].map(|id| format!("{id}{round}"));
        stage.ingest([known(&a), known(&b), known(&c)]).await;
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
        stage.settle().await;
        for id in [&a, &b, &c] {
            let owner = text(&get(&stage, id).await["customer_id"]).to_owned();
            assert!(owner == *id || aliases(&stage, &owner).await.contains(id), "{id} leads to {owner}");
        }
        assert_eq!(stage.history(&a).await.iter().filter(|id| id.starts_with('e')).count(), 30);
    }
    check(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_newest_statement_wins_but_not_at_a_tie_or_from_a_visitor() {
    let stage = start().await;
    let yes = |id| subscription(id, "news", "subscribed");
    let no = |id| subscription(id, "news", "unsubscribed");
    stage.ingest([no("a"), yes("b"), yes("c"), no("c2"), no("d")]).await;
    stage.ingest([yes("a2"), no("b2"), yes(VISITOR)]).await;
    std::fs::write(
        stage.file("pairs.csv"),
        "from_customer_id,customer_id\na2,a\nb2,b\nnobody,c\nc2,c\nanonymous:v7,d\n",
    )
    .unwrap();
    let report = stage.refusal(&format!("customer merge --file {} --reason test", stage.file("pairs.csv"))).await;
    assert!(
        report.contains("line 4: customer `nobody` does not exist") && report.contains("merged 4 of 5"),
        "{report}"
    );
    for (id, expected) in [("a", "subscribed"), ("b", "unsubscribed"), ("c", "unsubscribed"), ("d", "unsubscribed")] {
        assert_eq!(each(&get(&stage, id).await["subscriptions"], "value"), [expected], "{id}");
    }
    assert!(stage.refusal("customer merge a2 b --reason test").await.contains("already_merged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn earlier_messages_count_for_caps_and_their_links_lead_to_the_primary() {
    let stage = start().await;
    let consent = track("old", "consent", "Consent Changed", &json!({"purpose": "ads", "status": "granted"}));
    stage.ingest([known("old"), consent, did("old", "Targeted")]).await;
    stage.ingest([did("old", "Asked"), sign_in("ada", "v7")]).await;
    assert_eq!(stage.sent(), ["old: News", "old: Offer"]);
    stage.does("customer merge old ada --reason test").await;
    stage.ingest([track("ada", "again", "Targeted", &json!({}))]).await;
    assert!(stage.outcome("old").await.contains("frequency_cap"));

    let offer = stage.deliveries().pop().unwrap();
    let shown = stage.does(&format!("message show old {}", text(&offer["send_id"]))).await;
    assert!(shown.contains("old@example.org"), "{shown}");
    let link = text(&offer["message"]["text"]).trim().strip_prefix(PUBLIC_URL).unwrap();
    curl(&["--data", "List-Unsubscribe=One-Click", &stage.public(link)], b"").await;
    stage.settle().await;
    assert_eq!(stage.subscriptions("ada").await, json!([["offers", "unsubscribed"]]));
    check(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_visitors_opt_in_overrides_no_opt_out_after_a_second_merge() {
    let stage = start().await;
    stage.ingest([subscription("ada", "news", "unsubscribed"), identify("ada", "a", &json!({"lists": ["a"]}))]).await;
    stage.ingest([subscription(VISITOR, "news", "subscribed"), identify("old", "b", &json!({"lists": ["b"]}))]).await;
    stage.ingest([sign_in("old", "v7")]).await;
    stage.does("customer merge old ada --reason test").await;
    let ada = get(&stage, VISITOR).await;
    assert_eq!((each(&ada["subscriptions"], "value"), &ada["traits"]["lists"]), (vec!["unsubscribed"], &json!(["b"])));
    assert!(stage.does("customer timeline ada").await.contains("(as anonymous:v7)"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_can_merge_a_chain_of_ids() {
    let stage = start().await;
    stage.ingest(["a", "b", "c", "d"].map(known)).await;
    std::fs::write(stage.file("chain.csv"), "from_customer_id,customer_id\na,b\nb,c\nc,d\n").unwrap();
    stage.does(&format!("customer merge --file {} --reason test", stage.file("chain.csv"))).await;
    assert_eq!(get(&stage, "a").await["customer_id"], "d");
    let (_, metrics) = stage.operator().get(stage.node.http(), "/metrics").await;
    assert!(metrics.contains("baton_merges_total 3"), "{metrics}");
}
