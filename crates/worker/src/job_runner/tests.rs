//! Continuous jobs that fail. `tests/api/jobs.rs` covers scheduled ones.

use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::*;

fn failing(runner: &JobRunner) -> Vec<&'static str> {
    runner.registry().statuses().iter().filter(|job| job.is_failing).map(|job| job.name).collect()
}

async fn until(condition: impl Fn() -> bool) {
    let waiting = async {
        while !condition() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(Duration::from_secs(30), waiting).await.unwrap();
}

#[tokio::test]
async fn a_job_that_panics_is_reported_and_started_again() {
    let runner = JobRunner::default();
    let registry = runner.registry();
    let starts = Arc::new(AtomicU64::new(0));
    let fragile = Job::continuous("fragile", &starts, |starts| async move {
        assert!(starts.fetch_add(1, Ordering::Relaxed) > 0, "the first start");
        pending::<()>().await;
    });
    runner.spawn(fragile.essential());
    runner.spawn(Job::continuous("other", &(), |()| pending::<()>()));
    until(|| registry.stopped_essential().is_some()).await;
    assert!(registry.stopped_essential().unwrap().problem().contains("panicked: the first start"));

    until(|| registry.statuses().iter().all(|job| job.state == JobState::Running)).await;
    assert_eq!(failing(&runner), ["fragile"]);
    assert_eq!(registry.failure_totals(), [("fragile", 1), ("other", 0)].into());
}

#[tokio::test]
async fn a_failing_job_backs_off_and_runs_only_on_the_leader() {
    let runner = JobRunner::default();
    let began = Instant::now();
    let (term, current) = tokio::sync::watch::channel(Some(1));
    let broken = Job::continuous("broken", &(), |()| async { Err("no luck") });
    runner.spawn(broken.while_leading(JobScope::Controller, move || *current.borrow()));
    until(|| failing(&runner) == ["broken"]).await;
    assert_eq!(runner.registry().failure_totals()["broken"], 3);
    assert!(began.elapsed() >= 3 * BACKOFF_MIN);

    term.send_replace(None);
    until(|| runner.registry().statuses().is_empty()).await;
}
