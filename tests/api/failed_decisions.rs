//! Tests that a decision which panics, as one that breaks an invariant does, fails only its own call. In debug builds,
//! an entry into the journey `inject-panic` panics.

use serde_json::json;
use tests::caller::TestCaller;

use crate::harness::{FILE_SINK, NodeProcess, get};

const FAILING: &str =
    "{kind: Journey, id: inject-panic, category: service, entry: {event: Poison}, steps: [{id: end, exit: completed}]}";

#[tokio::test(flavor = "multi_thread")]
async fn a_panic_in_a_replay_or_a_decision_leaves_the_node_running() {
    let node = NodeProcess::start_with(FILE_SINK).await;
    let caller = TestCaller::new(node.endpoint().to_owned());
    caller.apply("{kind: Channel, id: app, type: inbox}").await;
    caller.run("event send ana Poison").await;
    caller.apply(FAILING).await;

    let replayed = caller.post("/baton.v1.JourneyService/Simulate", &json!({"customer_id": "ana"}).to_string()).await;
    assert_eq!(replayed.status, 500, "{}", replayed.body);

    let refusal = caller.try_run("event send ana Poison").await.unwrap_err();
    assert!(refusal.contains("dead letter"), "{refusal}");
    caller.run("event send bob Arrived").await;
    let metrics = get(node.http(), "/metrics").await.unwrap().body;
    assert!(metrics.lines().any(|line| line == "baton_failed_decisions_total 1"), "{metrics}");
}
