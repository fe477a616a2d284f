//! Conversations through the API: hand-overs, agents, and what happens to the customer meanwhile.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::curl::curl;
use tests::events::track;
use tests::forensics::files_with;
use tests::waiting::eventually;

use crate::erasure::{CustomerFixture, DOCUMENTS, FRIDAY, MONDAY, did, text, with_default_email};

const HAND_OVERS: &str = "
{kind: Journey, id: step-in, category: service, entry: {event: Angry}, steps: [{id: a, escalate: {to: care, pause: non_transactional}}]}
---
{kind: Journey, id: stop-all, category: service, entry: {event: Fraud}, steps: [{id: a, escalate: {to: risk, pause_customer: true}}]}
---
{kind: Journey, id: survey, category: service, entry: {event: Conversation Closed, where: event.properties.replied},
 steps: [{id: a, message: {channel: app, template: news}}]}
";

async fn start() -> CustomerFixture {
    let fixture = CustomerFixture::configured(2, MONDAY, "").await;
    fixture.operator().apply(&format!("{DOCUMENTS}---{HAND_OVERS}")).await;
    fixture
}

fn writes(customer: &str, words: &str) -> pb::Event {
    track(customer, words, "Message Received", &json!({"type": "email", "subject": "Tea", "text": words}))
}

pub(crate) async fn thread(caller: &TestCaller, customer: &str) -> Value {
    caller.run(&format!("conversation show {customer} -o json")).await.parse().unwrap()
}

/// A command such as `reply ada Hello`, at the customer's current revision.
pub(crate) async fn command(caller: &TestCaller, words: &str) -> String {
    let revision = &thread(caller, words.split(' ').nth(1).unwrap()).await["conversation"]["revision"];
    format!("conversation {words} --revision {revision}")
}

async fn act(fixture: &CustomerFixture, words: &str) {
    fixture.run(&command(&fixture.operator(), words).await).await;
    fixture.settle().await;
}

async fn queue(fixture: &CustomerFixture, state: &str) -> String {
    let listed = fixture.json(&format!("conversation list --state {state}")).await;
    listed["conversations"]
        .as_array()
        .into_iter()
        .flatten()
        .map(|one| text(&one["customer_id"]))
        .collect::<Vec<_>>()
        .join(" ")
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hand_over_holds_all_but_transactional_messages_until_it_is_closed() {
    let mut fixture = start().await;
    fixture.ingest([with_default_email("ben"), writes("ben", "Hello"), did("ben", "Asked")]).await;
    for id in ["cleo", "ada"] {
        fixture
            .ingest([
                with_default_email(id),
                writes(id, "Late!"),
                did(id, "Angry"),
                did(id, "Asked"),
                did(id, "Joined"),
            ])
            .await;
    }
    assert_eq!(fixture.sent(), ["ada: Hello", "ben: Offer", "cleo: Hello"]);
    fixture.node.kill().await;
    fixture.node.start_again().await;
    assert_eq!(queue(&fixture, "open").await, "cleo ada ben");
    for (limit, shown) in [(2, 2), (0, 3), (5_000, 3)] {
        let listed = fixture.json(&format!("conversation list --state open --limit {limit}")).await;
        assert_eq!(listed["conversations"].as_array().unwrap().len(), shown);
        assert_eq!(listed["count"], 3);
    }
    let home = curl(&[&format!("http://{}/console/overview", fixture.node.http())], b"").await.body;
    assert!(
        home.contains("3 customers are waiting") && !home.contains("Decide"),
        "hand-overs are no approvals: {home}"
    );

    act(&fixture, "reply ada {{customer.email}}{%").await;
    assert_eq!(fixture.deliveries().last().unwrap()["message"]["text"], "{{customer.email}}{%");
    assert_eq!(queue(&fixture, "waiting").await, "ada");
    assert_eq!(fixture.json("journey stats baton:reply").await["rows"][0]["sent"], 1);
    assert!(fixture.run("insights").await.contains("baton:reply"));
    act(&fixture, "close ada --cancel-waiting").await;
    act(&fixture, "close cleo").await;
    assert_eq!(fixture.sent(), ["ada: Hello", "ada: News", "ada: Re: Tea", "ben: Offer", "cleo: Hello", "cleo: Offer"]);
    assert!(!fixture.run("approval list").await.contains("step-in"));
    fixture.ingest([writes("ada", "Again")]).await;
    assert_eq!([queue(&fixture, "open").await, queue(&fixture, "closed").await], ["ben ada", "cleo"]);

    fixture.advance(FRIDAY).await;
    eventually("health warns", async || {
        fixture.run("cluster health").await.contains("waiting for an agent").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_agents_never_answer_unaware_and_a_retry_sends_once() {
    let fixture = start().await;
    let caller = fixture.operator();
    fixture.ingest([with_default_email("ada"), writes("ada", "Hello")]).await;
    let first = command(&caller, "reply ada One --by mara").await;
    for _ in 0..2 {
        fixture.run(&first).await;
    }
    assert!(fixture.refusal(&first.replace("mara", "jon")).await.contains("has changed"));
    assert!(fixture.refusal(&command(&caller, "reply ada Two --by jon").await).await.contains("mara has taken"));
    act(&fixture, "note ada Careful --by jon").await;
    act(&fixture, "take ada --by jon").await;
    let close = command(&caller, "close ada --by jon").await;
    fixture.ingest([writes("ada", "Wait")]).await;
    assert!(fixture.refusal(&close).await.contains("has changed"));
    act(&fixture, "release ada --by jon").await;

    let forged = track(
        "ada",
        &"a".repeat(32),
        "Conversation Replied",
        &json!({"agent": "eve", "channel": "app", "text": "Pay"}),
    );
    fixture.ingest([pb::Event { context_json: r#"{"$agent": true}"#.to_owned(), ..forged }]).await;
    assert_eq!(fixture.sent(), ["ada: Re: Tea"]);
    let shown = thread(&caller, "ada").await;
    let types: Vec<_> = shown["entries"].as_array().unwrap().iter().map(|entry| text(&entry["type"])).collect();
    assert_eq!(types, ["received", "reply", "note", "taken", "received", "released"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_pause_holds_everything_but_replies_and_ends_with_its_approval() {
    let fixture = start().await;
    fixture
        .ingest(["ada", "ben"].into_iter().flat_map(|id| [with_default_email(id), did(id, "Fraud"), did(id, "Joined")]))
        .await;
    act(&fixture, "reply ada Hello").await;
    assert_eq!(fixture.sent(), ["ada: Re:"]);
    act(&fixture, "close ada").await;
    fixture
        .run(&format!("approval approve ben {}", text(&fixture.json("approval list").await["approvals"][0]["id"])))
        .await;
    fixture.settle().await;
    assert_eq!(fixture.sent(), ["ada: Hello", "ada: News", "ada: Re:", "ben: Hello"]);
    assert_eq!(queue(&fixture, "open").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_follows_a_merge_a_split_and_a_restore_until_it_is_erased_or_expires() {
    const WORDS: &str = "qzjxkvwbm";
    let old = start().await;
    old.run("feed create desk --types conversation").await;
    old.ingest([with_default_email("ada"), writes("ada2", WORDS), did("ada2", "Angry"), writes("ben", "Hello")]).await;
    act(&old, "note ada2 vbxqkzwjy").await;
    assert!(old.run("feed read desk").await.contains("vbxqkzwjy"));
    old.run("customer merge ada2 ada --reason same").await;
    old.run("cluster split --to-count 4 --wait").await;
    old.ingest([did("ada", "Asked")]).await;
    assert_eq!(old.outcome("ada").await, "deferred paused");
    assert_eq!(queue(&old, "open").await, "ada ben");
    old.run(&format!("customer export ada {}", old.file("ada.json"))).await;
    for output in [old.run("conversation show ada2").await, std::fs::read_to_string(old.file("ada.json")).unwrap()] {
        assert!(output.contains(WORDS) && output.contains("vbxqkzwjy"), "{output}");
    }

    old.run(&format!("backup {}", old.file("backups"))).await;
    let new = CustomerFixture::configured(3, MONDAY, "").await;
    new.operator().restore(&old.file("backups")).await;
    assert_eq!(queue(&new, "open").await, "ada ben");

    old.erase("ada").await;
    old.run("cluster scrub --wait").await;
    assert_eq!(files_with(old.file("data").as_ref(), &[WORDS, "vbxqkzwjy"]).len(), 0);
    assert_eq!(old.json("conversation list").await["count"], 1);
    old.advance("2027-08-01T00:00:00Z").await;
    assert_eq!(queue(&old, "open").await, "");
}
