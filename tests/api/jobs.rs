//! Scheduled jobs remember their last run.

use tests::caller::TestCaller;

use crate::harness::{NodeProcess, eventually};

const DOCUMENTS: &str =
    "{kind: Journey, id: unused, category: service, entry: {event: Never}, steps: [{id: wait, delay: {for: 1d}}]}";

fn operator(node: &NodeProcess) -> TestCaller {
    TestCaller::new(node.endpoint().to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_became_due_while_the_node_was_down_runs_once() {
    let mut node = NodeProcess::with_test_clock(1, "2026-03-02T09:00:00Z", "").await;
    operator(&node).apply(DOCUMENTS).await;
    node.stop().await;
    let settings = node.sink().with_file_name("node.toml");
    std::fs::write(&settings, std::fs::read_to_string(&settings).unwrap().replace("2026-03-02", "2026-06-20")).unwrap();
    node.start_again().await;
    eventually("the review has a finding", async || operator(&node).run("proposal list -o json").await.find("unused"))
        .await;
    eventually("the review has ended", async || operator(&node).last_run("daily-review").await).await;
    assert!(
        operator(&node).get(node.http(), "/metrics").await.1.contains("baton_job_failing{name=\"daily-review\"} 0")
    );

    node.stop().await;
    #[expect(clippy::disallowed_methods, reason = "the nodes use the wall clock of this machine")]
    let stopped_at = jiff::Timestamp::now();
    node.start_again().await;
    let last = eventually("the last run is known", async || operator(&node).last_run("daily-review").await).await;
    assert!(last < stopped_at);
}
