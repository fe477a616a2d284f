//! An erased id that is allowed again has no past, except for its opt-outs, and never repeats a send id.

use std::collections::BTreeSet;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use super::{CustomerFixture, MONDAY, THURSDAY, TUESDAY, columns, did, items, subscription, text, with_email};
use crate::harness::{identify, read_timeline, track};

/// Later than `cluster.records_days` after the events of these tests.
const AUGUST: &str = "2026-08-03T09:00:00Z";

fn consent(purpose: &str, status: &str) -> pb::Event {
    track("finn", purpose, "Consent Changed", &json!({"purpose": purpose, "status": status}))
}

/// Finn has been welcomed, and has given and refused one consent and one subscription each.
async fn with_finn() -> CustomerFixture {
    let fixture = CustomerFixture::start().await;
    let known = identify("finn", "known", &json!({"email": "finn@example.org", "plan": "pro"}));
    fixture.ingest([known, did("finn", "Joined"), did("finn", "Browsed")]).await;
    let subscriptions = [subscription("finn", "offers", "unsubscribed"), subscription("finn", "news", "subscribed")];
    fixture.ingest([consent("ads", "denied"), consent("research", "granted")].into_iter().chain(subscriptions)).await;
    fixture
}

#[tokio::test(flavor = "multi_thread")]
async fn a_returning_customer_has_only_their_opt_outs_and_new_send_ids() {
    let fixture = with_finn().await;
    assert_eq!(fixture.lookup("customer allow finn").await, None, "he has not been erased");
    let before = fixture.json("customer get finn").await;
    let opt_outs = |customer: &Value, list: &str, value: &str| -> Value {
        let is_opt_out = |statement: &&Value| statement["value"] == value;
        items(&customer[list]).iter().filter(is_opt_out).map(|it| json!([it["subject"], value, it["time"]])).collect()
    };

    // The second erasure passes on what the first one has kept.
    for day in [TUESDAY, THURSDAY] {
        fixture.advance(day).await;
        fixture.erase("finn").await;
        fixture.assert_rejects("finn").await;
        // Repeating the command is harmless.
        for _ in 0..2 {
            fixture.run("customer allow finn").await;
        }
        assert!(!fixture.exists("finn").await, "only an event creates the customer");

        fixture.ingest([with_email("finn", "new@example.org"), did("finn", "Joined")]).await;
        assert_eq!(fixture.history("finn").await, ["new@example.org", "Joined"]);
        let finn = fixture.json("customer get finn").await;
        let state = json!([finn["traits"], finn["segments"], finn["enrolments"]]);
        assert_eq!(state, json!([{"email": "new@example.org"}, null, null]));
        for (list, value) in [("consents", "denied"), ("subscriptions", "unsubscribed")] {
            assert_eq!(items(&finn[list]).len(), 1, "{finn}");
            assert_eq!(columns(&finn[list], &["subject", "value", "time"]), opt_outs(&before, list, value));
        }
        assert_eq!(items(&fixture.json("message list --customer finn").await["messages"]).len(), 1);
    }
    assert_eq!(fixture.sent(), ["finn: Hello"; 3]);
    let deliveries = fixture.deliveries();
    assert_eq!(deliveries.iter().map(|sent| text(&sent["send_id"])).collect::<BTreeSet<_>>().len(), 3);
    assert_eq!(fixture.json("cluster check").await["customers"], 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_newer_subscription_replaces_an_unsubscribe_from_before_the_erasure() {
    let fixture = with_finn().await;
    fixture.erase("finn").await;
    fixture.run("customer allow finn").await;
    let subscribed = subscription("finn", "offers", "subscribed");
    let older = pb::Event { message_id: "older".to_owned(), timestamp: MONDAY.to_owned(), ..subscribed.clone() };
    fixture.ingest([pb::Event { historical: true, ..older }]).await;
    assert_eq!(fixture.first_outcome("finn", "new@example.org", "Asked").await, "dropped unsubscribed");

    fixture.ingest([subscribed, track("finn", "again", "Asked", &json!({}))]).await;
    assert_eq!(fixture.outcome("finn").await, "accepted");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_of_a_returning_customer_makes_the_same_decisions() {
    let fixture = with_finn().await;
    fixture.erase("finn").await;
    fixture.run("customer allow finn").await;
    assert_eq!(fixture.first_outcome("finn", "new@example.org", "Joined").await, "accepted");
    fixture.ingest([did("finn", "Asked")]).await;
    assert_eq!(fixture.outcome("finn").await, "dropped unsubscribed");

    let decision = |record: &pb::DecisionRecord| format!("{} {} {}", record.enrolment, record.send, record.summary);
    let recorded: Vec<_> = read_timeline(fixture.node.connection(), "finn").await.records().map(decision).collect();
    let request = pb::SimulateRequest { customer_id: "finn".to_owned(), as_decided: true, ..Default::default() };
    let replayed = fixture.node.connection().journeys().simulate(request).await.unwrap().into_inner();
    assert_eq!(replayed.decisions.iter().map(decision).collect::<Vec<_>>(), recorded);

    // Once the decision records have expired, an explanation comes from a replay.
    let messages = fixture.json("message list --customer finn").await;
    let explanations = async || {
        let mut explanations = Vec::new();
        for id in items(&messages["messages"]).iter().map(|message| text(&message["id"])) {
            let explained = fixture.json(&format!("customer explain finn --message {id} --as-of {TUESDAY}")).await;
            assert!(explained["records"].is_array() && explained["begins_late"] == false, "{explained}");
            explanations.push(columns(&explained["records"], &["at", "fate", "reason"]));
        }
        explanations
    };
    let from_records = explanations().await;
    fixture.advance(AUGUST).await;
    assert_eq!(read_timeline(fixture.node.connection(), "finn").await.records().count(), 0, "the records have expired");
    assert_eq!(explanations().await, from_records);
}
