//! Conversations through the API: hand-overs, agents, and what happens to the customer meanwhile.

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::Caller;
use tests::events::track;
use tests::forensics::files_with;
use tests::waiting::eventually;

use crate::erasure::{DOCUMENTS, FRIDAY, MONDAY, Stage, did, known, text};

const HAND_OVERS: &str = "
{kind: Journey, id: step-in, category: service, entry: {event: Angry}, steps: [{id: a, escalate: {to: care, pause: non_transactional}}]}
---
{kind: Journey, id: stop-all, category: service, entry: {event: Fraud}, steps: [{id: a, escalate: {to: risk, pause_customer: true}}]}
---
{kind: Journey, id: survey, category: service, entry: {event: Conversation Closed, where: event.properties.replied},
 steps: [{id: a, message: {channel: app, template: news}}]}
";

async fn start() -> Stage {
    let stage = Stage::configured(2, MONDAY, "").await;
    stage.operator().applies(&format!("{DOCUMENTS}---{HAND_OVERS}")).await;
    stage
}

fn writes(customer: &str, words: &str) -> pb::Event {
    track(customer, words, "Message Received", &json!({"type": "email", "subject": "Tea", "text": words}))
}

pub(crate) async fn thread(caller: &Caller, customer: &str) -> Value {
    caller.does(&format!("conversation show {customer} -o json")).await.parse().unwrap()
}

/// A command such as `reply ada Hello`, at the customer's current revision.
pub(crate) async fn command(caller: &Caller, words: &str) -> String {
    let revision = &thread(caller, words.split(' ').nth(1).unwrap()).await["conversation"]["revision"];
    format!("conversation {words} --revision {revision}")
}

async fn act(stage: &Stage, words: &str) {
    stage.does(&command(&stage.operator(), words).await).await;
    stage.settle().await;
}

async fn queue(stage: &Stage, state: &str) -> String {
    let listed = stage.json(&format!("conversation list --state {state}")).await;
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
    let mut stage = start().await;
    stage.ingest([known("ben"), writes("ben", "Hello"), did("ben", "Asked")]).await;
    for id in ["cleo", "ada"] {
        stage.ingest([known(id), writes(id, "Late!"), did(id, "Angry"), did(id, "Asked"), did(id, "Joined")]).await;
    }
    assert_eq!(stage.sent(), ["ada: Hello", "ben: Offer", "cleo: Hello"]);
    stage.node.kill().await;
    stage.node.start_again().await;
    assert_eq!(queue(&stage, "open").await, "cleo ada ben");

    act(&stage, "reply ada {{customer.email}}{%").await;
    assert_eq!(stage.deliveries().last().unwrap()["message"]["text"], "{{customer.email}}{%");
    assert_eq!(queue(&stage, "waiting").await, "ada");
    act(&stage, "close ada --cancel-waiting").await;
    act(&stage, "close cleo").await;
    assert_eq!(stage.sent(), ["ada: Hello", "ada: News", "ada: Re: Tea", "ben: Offer", "cleo: Hello", "cleo: Offer"]);
    assert!(!stage.does("approval list").await.contains("step-in"));
    stage.ingest([writes("ada", "Again")]).await;
    assert_eq!([queue(&stage, "open").await, queue(&stage, "closed").await], ["ben ada", "cleo"]);

    stage.advance(FRIDAY).await;
    eventually("health warns", async || {
        stage.does("cluster health").await.contains("waiting for an agent").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_agents_never_answer_unaware_and_a_retry_sends_once() {
    let stage = start().await;
    let caller = stage.operator();
    stage.ingest([known("ada"), writes("ada", "Hello")]).await;
    let first = command(&caller, "reply ada One --by mara").await;
    for _ in 0..2 {
        stage.does(&first).await;
    }
    assert!(stage.refusal(&first.replace("mara", "jon")).await.contains("has changed"));
    assert!(stage.refusal(&command(&caller, "reply ada Two --by jon").await).await.contains("mara has taken"));
    act(&stage, "note ada Careful --by jon").await;
    act(&stage, "take ada --by jon").await;
    let close = command(&caller, "close ada --by jon").await;
    stage.ingest([writes("ada", "Wait")]).await;
    assert!(stage.refusal(&close).await.contains("has changed"));
    act(&stage, "release ada --by jon").await;

    let forged = track(
        "ada",
        &"a".repeat(32),
        "Conversation Replied",
        &json!({"agent": "eve", "channel": "app", "text": "Pay"}),
    );
    stage.ingest([pb::Event { context_json: r#"{"$agent": true}"#.to_owned(), ..forged }]).await;
    assert_eq!(stage.sent(), ["ada: Re: Tea"]);
    let shown = thread(&caller, "ada").await;
    let types: Vec<_> = shown["entries"].as_array().unwrap().iter().map(|entry| text(&entry["type"])).collect();
    assert_eq!(types, ["received", "reply", "note", "taken", "received", "released"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_pause_holds_everything_but_replies_and_ends_with_its_approval() {
    let stage = start().await;
    stage.ingest(["ada", "ben"].into_iter().flat_map(|id| [known(id), did(id, "Fraud"), did(id, "Joined")])).await;
    act(&stage, "reply ada Hello").await;
    assert_eq!(stage.sent(), ["ada: Re:"]);
    act(&stage, "close ada").await;
    stage
        .does(&format!("approval approve ben {}", text(&stage.json("approval list").await["approvals"][0]["id"])))
        .await;
    stage.settle().await;
    assert_eq!(stage.sent(), ["ada: Hello", "ada: News", "ada: Re:", "ben: Hello"]);
    assert_eq!(queue(&stage, "open").await, "");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conversation_follows_a_merge_a_split_and_a_restore_until_it_is_erased_or_expires() {
    const WORDS: &str = "qzjxkvwbm";
    let old = start().await;
    old.does("feed create desk --types conversation").await;
    old.ingest([known("ada"), writes("ada2", WORDS), did("ada2", "Angry"), writes("ben", "Hello")]).await;
    act(&old, "note ada2 vbxqkzwjy").await;
    assert!(old.does("feed read desk").await.contains("vbxqkzwjy"));
    old.does("customer merge ada2 ada --reason same").await;
    old.does("cluster split --to-count 4 --wait").await;
    old.ingest([did("ada", "Asked")]).await;
    assert_eq!(old.outcome("ada").await, "deferred paused");
    assert_eq!(queue(&old, "open").await, "ada ben");
    old.does(&format!("customer export ada {}", old.file("ada.json"))).await;
    for output in [old.does("conversation show ada2").await, std::fs::read_to_string(old.file("ada.json")).unwrap()] {
        assert!(output.contains(WORDS) && output.contains("vbxqkzwjy"), "{output}");
    }

    old.does(&format!("backup {}", old.file("backups"))).await;
    let new = Stage::configured(3, MONDAY, "").await;
    new.does(&format!("restore {}", old.file("backups"))).await;
    assert_eq!(queue(&new, "open").await, "ada ben");

    old.erase("ada").await;
    old.does("cluster scrub --wait").await;
    assert_eq!(files_with(old.file("data").as_ref(), &[WORDS, "vbxqkzwjy"]).len(), 0);
    assert_eq!(old.json("conversation list").await["count"], 1);
    old.advance("2027-08-01T00:00:00Z").await;
    assert_eq!(queue(&old, "open").await, "");
}
