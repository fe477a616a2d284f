//! Tests journey statistics, experiments and audience previews.

use std::collections::BTreeSet;

use baton_client::Answer;
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;

use crate::harness::{baton, eventually, identify, track};

/// Half past eleven at night, in the cluster's zone.
const SETTINGS: &str = "clock = {test_start = '2024-01-01T18:00:00Z'}\ncluster = {fallback_time_zone = 'Asia/Kolkata'}";

const CONTENT: &str = "
{kind: Channel, id: bell, type: inbox}
---
{kind: Template, id: note, text: A note}
---
";

const OFFER: &str = "
kind: Journey
id: offer
category: service
entry: {event: Looked}
holdout: {share: 0.5}
exit: [{event: Bought, as: goal}, {when: customer.traits.banned == true, reason: banned}]
goal: {event: Bought, where: event.properties.shelf == context.shelf, within: 7d, value: event.properties.total}
steps:
  - {id: tone, split: {experiment: tone, control: plain, variants: [{id: warm, weight: 0.5, then: tell}, {id: plain, weight: 0.5, then: tell}]}}
  - {id: tell, message: {channel: bell, template: note}}
  - {id: rest, delay: {for: 30d}}
";

/// A cluster with a test clock, and a caller for it.
pub(crate) struct StatsFixture {
    pub(crate) cluster: LocalCluster,
    pub(crate) caller: TestCaller,
}

impl StatsFixture {
    pub(crate) async fn open(nodes: usize, documents: &str) -> Self {
        let shop = Self::empty(nodes).await;
        shop.caller.apply(&format!("{CONTENT}{documents}")).await;
        shop
    }

    pub(crate) async fn empty(nodes: usize) -> Self {
        let mut config = LocalClusterConfig {
            shard_count: 3,
            elections: Some(ElectionTimeouts::RELAXED),
            ..LocalClusterConfig::temporary(baton(), nodes)
        };
        config.every_node.settings = SETTINGS.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let caller = TestCaller::new(cluster.node(1).endpoint());
        Self { cluster, caller }
    }

    pub(crate) async fn ingest(&self, events: impl IntoIterator<Item = pb::Event>) {
        let answers = self.caller.client().ingest(events.into_iter().collect()).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");
    }

    pub(crate) async fn advance_to(&self, instant: &str) {
        self.caller.run(&format!("cluster advance-clock {instant}")).await;
    }

    pub(crate) async fn stats(&self, words: &str) -> Value {
        self.json(&format!("journey stats {words}")).await
    }

    pub(crate) async fn json(&self, words: &str) -> Value {
        self.caller.run(&format!("{words} -o json")).await.parse().unwrap()
    }

    /// The message of each customer who has one.
    pub(crate) async fn messages(&self) -> Vec<pb::Message> {
        let listed = self.json("message list --journey offer --limit 0").await;
        let text = |message: &Value, name: &str| message[name].as_str().unwrap().to_owned();
        let message = |one| pb::Message {
            id: text(one, "id"),
            customer_id: text(one, "customer_id"),
            step: text(one, "step"),
            ..Default::default()
        };
        listed["messages"].as_array().unwrap().iter().map(message).collect()
    }
}

/// Those fields of each row; null where it has none.
pub(crate) fn columns(rows: &Value, names: &[&str]) -> Value {
    rows.as_array().unwrap().iter().map(|row| names.iter().map(|name| row[name].clone()).collect::<Value>()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_count_each_thing_once_on_its_day_and_find_the_lift() {
    let mut shop = StatsFixture::open(3, OFFER).await;
    let all: Vec<_> = (0..300).map(|number| format!("c{number}")).collect();
    shop.ingest(all.iter().map(|id| track(id, "looked", "Looked", &json!({"shelf": "tea"})))).await;
    shop.advance_to("2024-01-02T06:00:00Z").await;
    let messages = shop.messages().await;
    let entered: BTreeSet<_> = messages.iter().map(|message| &message.customer_id).collect();
    let held_out: Vec<_> = all.iter().filter(|id| !entered.contains(id)).collect();
    // One batch each, so that the statistics journals are folded into pages. A repeated open does not count again.
    for message in messages.iter().take(120).chain(&messages[..5]) {
        let customer_id = message.customer_id.clone();
        let message_id = message.id.clone();
        let outcome = pb::MessageOutcome::Opened.into();
        let report = pb::ReportOutcomeRequest { customer_id, message_id, outcome, ..Default::default() };
        shop.caller
            .client()
            .tell(report, async |node, report| node.messages().report_outcome(report).await)
            .await
            .unwrap();
    }
    for id in entered.iter().take(90).chain(held_out.iter().take(15)) {
        shop.ingest([track(id, "bought", "Bought", &json!({"shelf": "tea", "total": 2.5}))]).await;
    }
    // Too late for the goal of the experiment.
    shop.advance_to("2024-01-09T06:00:00Z").await;
    shop.ingest([
        track(held_out[20], "bought", "Bought", &json!({"shelf": "tea"})),
        track(held_out[20], "again", "Looked", &json!({"shelf": "tea"})),
    ])
    .await;

    let before = shop.stats("offer --by step").await;
    let count = entered.len();
    assert_eq!(
        columns(&before["rows"], &["step", "entered", "waiting", "sent", "opened", "goals", "goal_value"]),
        json!([
            [null, count, 0, 0, 0, 90, 225],
            ["rest", count, count - 90, 0, 0, 0, 0],
            ["tell", count, 0, count, 120, 0, 0],
            ["tone", count, 0, 0, 0, 0, 0]
        ])
    );
    assert_eq!(columns(&before["rows"][0]["refused"], &["name", "count"]), json!([["holdout", held_out.len() + 1]]));
    assert_eq!(columns(&before["rows"][2]["left"], &["name", "to", "count"]), json!([["accepted", "rest", count]]));
    let [holdout, tone] = [0, 1].map(|place| &before["experiments"][place]["arms"]);
    assert_eq!(
        columns(holdout, &["name", "units", "goals", "finding"]),
        json!([["held_out", held_out.len(), 15, null], ["entered", count, 90, "better"]])
    );
    assert_eq!((&before["customers"], columns(tone, &["name"])), (&json!(300), json!([["plain"], ["warm"]])));
    let variants = shop.stats("offer --by variant").await;
    assert_eq!(
        columns(&variants["rows"], &["entered", "sent", "goals"]).as_array().unwrap()[1..],
        columns(tone, &["units", "units", "goals"]).as_array().unwrap()[..]
    );
    assert_eq!(shop.stats("offer --variant tone warm").await["rows"], json!([variants["rows"][2]]));
    assert_eq!(
        columns(
            &shop.stats("offer --by day --until 2024-01-08").await["rows"],
            &["start_time", "sent", "opened", "goals"]
        ),
        json!([["2023-12-31T18:30:00Z", count, 120, 0], ["2024-01-01T18:30:00Z", 0, 0, 90]])
    );
    let hours = columns(&shop.stats("offer --by hour --until 2024-01-02 --days 2").await["rows"], &["start_time"]);
    assert_eq!(hours, json!([["2024-01-01T17:30:00Z"], ["2024-01-02T05:30:00Z"]]));

    shop.cluster.node_mut(2).kill().await.unwrap();
    let reread =
        eventually("others lead", async || shop.caller.try_run("journey stats offer --by step -o json").await.ok())
            .await;
    assert_eq!(reread.parse::<Value>().unwrap(), before);
    assert!(shop.caller.run("journey stats offer").await.contains("better"));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_eligible_customers_are_held_out_and_experiments_survive_other_edits() {
    let shop = StatsFixture::open(1, &OFFER.replace("share: 0.5", "share: 1")).await;
    let looks = |id: &str, number: &str| track(id, number, "Looked", &json!({"shelf": "tea"}));
    shop.ingest([
        identify("eve", "is", &json!({"banned": true})),
        looks("eve", "1"),
        looks("ada", "1"),
        looks("ada", "2"),
    ])
    .await;
    let stats = shop.stats("offer --by version").await;
    assert_eq!(
        columns(&stats["rows"][0]["refused"], &["name", "count", "customer_ids"]),
        json!([["holdout", 2, ["ada"]], ["exit_holds", 1, ["eve"]]])
    );
    let holdout = async |words| {
        let experiment = shop.stats(words).await["experiments"][0].take();
        json!([experiment["since_version"], columns(&experiment["arms"], &["units", "goals", "finding"])])
    };
    shop.caller.apply(&OFFER.replace("share: 0.5", "share: 1").replace("30d", "20d")).await;
    shop.ingest([
        looks("ben", "1"),
        track("ada", "3", "Bought", &json!({"shelf": "tea"})),
        track("ada", "4", "Bought", &json!({"shelf": "tea"})),
    ])
    .await;
    assert_eq!(holdout("offer").await, json!([1, [[2, 1, null], [0, 0, "too_early"]]]));
    assert_eq!(holdout("offer --at-version 1").await, json!([1, [[1, 1, null], [0, 0, "too_early"]]]));
    shop.caller.apply(OFFER).await;
    assert_eq!(holdout("offer").await, json!([1, [[2, 1, null], [0, 0, "too_early"]]]), "another share");
    shop.caller.apply(&OFFER.replace("share: 0.5", "share: 0.5, seed: again")).await;
    assert_eq!(holdout("offer").await, json!([4, [[0, 0, null], [0, 0, "too_early"]]]), "another seed");
    for (words, output) in [
        ("ofer --by step", "did you mean `offer`?"),
        ("--at-version 1", "journey: is required when a version"),
        ("offer --at-version 9", "version `9` does not exist"),
        ("offer --by day,hour", "at most one of day and hour"),
        ("offer --until yesterday", "such as 2024-03-31"),
    ] {
        let refusal = shop.caller.try_run(&format!("journey stats {words}")).await.unwrap_err();
        assert!(refusal.contains(output), "{words}: {refusal}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tables_follow_the_steps_and_an_empty_result_is_explained() {
    let documents = "
{kind: Segment, id: buyers, rule: {did: {event: Bought, within: 30d}}}
---
kind: Journey
id: offer
category: service
entry: {event: Looked}
steps: [{id: wait, delay: {for: 1d}}, {id: rest, delay: {for: 30d}}]
";
    let shop = StatsFixture::open(1, documents).await;
    assert_eq!(shop.caller.run("journey stats offer").await, "no statistics were recorded");
    for command in ["journey stats", "message list --journey", "message retry --journey", "approval list --journey"] {
        let printed = shop.caller.run(&format!("{command} ofer")).await;
        assert!(printed.starts_with("journey `ofer` does not exist; did you mean `offer`?"), "{command}: {printed}");
    }

    shop.ingest([track("ada", "looked", "Looked", &json!({}))]).await;
    shop.advance_to("2024-01-03T00:00:00Z").await;
    shop.ingest([track("bob", "looked", "Looked", &json!({}))]).await;
    shop.advance_to("2024-01-03T01:00:00Z").await;
    let printed = shop.caller.run("journey stats offer").await;
    let (sums, details) = printed.split_once("detailed statistics").unwrap();
    for text in [sums, details] {
        assert!(text.find(" wait ").unwrap() < text.find(" rest ").unwrap(), "{printed}");
    }

    let refusal = shop.caller.try_run("cluster settings --history-days 10").await.unwrap_err();
    assert!(refusal.contains("try: publish that document with a shorter window"), "{refusal}");

    shop.caller.run("delete journey offer").await;
    assert!(shop.caller.run("message list --journey offer").await.starts_with("ID"));
}

#[tokio::test(flavor = "multi_thread")]
async fn audience_preview_matches_the_recipients() {
    let documents = r#"
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: news, legal_basis: consent}
---
{kind: Policy, id: night, applies_to: all, checks: [{quiet_hours: {from: '22:00', to: '08:00'}}]}
---
kind: Journey
id: news
category: marketing
topic: news
purpose: news
entry: {event: Printed}
audience: customer.traits.plan == "pro"
steps: [{id: tell, message: {channel: bell, template: note, guard: customer.id != "finn"}}]
"#;
    let shop = StatsFixture::open(1, documents).await;
    let customers = [
        ("ada", "pro", "Europe/London"),
        ("ben", "pro", "Asia/Kolkata"),
        ("cleo", "pro", "UTC"),
        ("dan", "free", "UTC"),
        ("eve", "pro", "UTC"),
        ("finn", "pro", "UTC"),
    ];
    shop.ingest(customers.map(|(id, plan, zone)| identify(id, "is", &json!({"plan": plan, "timezone": zone})))).await;
    let consent = json!({"purpose": "news", "status": "granted"});
    shop.ingest(["ada", "ben", "dan", "eve", "finn"].map(|id| track(id, "yes", "Consent Changed", &consent))).await;
    let audience: Value = shop.caller.run("journey audience news tell -o json").await.parse().unwrap();
    let summarise = |counts: &Value| columns(counts, &["name", "count", "customer_ids"]);
    assert_eq!(
        json!(["sent", "held", "not_sent", "kept_out"].map(|fate| summarise(&audience[fate]))),
        json!([
            [[null, 2, ["ada", "eve"]]],
            [["quiet_hours", 1, ["ben"]]],
            [["consent", 1, ["cleo"]], ["guard", 1, ["finn"]]],
            [["entry_where", 1, ["dan"]]]
        ])
    );
    assert_eq!(shop.stats("news --days 1").await["rows"], Value::Null, "asking counts nothing");
    assert!(shop.caller.try_run("journey audience news tel").await.unwrap_err().contains("expected `tell`"));

    shop.ingest(customers.map(|(id, ..)| track(id, "printed", "Printed", &json!({})))).await;
    shop.advance_to("2024-01-01T18:00:01Z").await;
    let row = shop.stats("news --days 1").await["rows"][0].take();
    assert_eq!(row["sent"], 2);
    for (row_field, audience_field) in [("held", "held"), ("not_sent", "not_sent"), ("refused", "kept_out")] {
        assert_eq!(summarise(&row[row_field]), summarise(&audience[audience_field]));
    }
    assert_eq!(columns(&row["held_now"], &["name", "count"]), json!([["quiet_hours", 1]]));
}
