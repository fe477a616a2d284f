//! Tests the thread pool for blocking storage jobs: results, panics and shutdown.

use futures::FutureExt as _;

use super::*;

#[tokio::test]
async fn a_job_runs_on_a_named_thread() {
    let threads = StorageThreads::start("records", 1).unwrap();
    let name = threads.run(|| std::thread::current().name().map(str::to_owned)).await.unwrap();
    assert_eq!(name.as_deref(), Some("records-0"));
}

#[tokio::test]
async fn a_panic_is_reported_and_the_thread_survives() {
    let threads = StorageThreads::start("records", 1).unwrap();
    let lost = threads.run(|| panic!("for the test")).await;
    assert_eq!(lost, Err::<(), _>(StorageJobError::Panicked));
    assert_eq!(threads.run(|| 7).await, Ok(7));
}

#[tokio::test]
async fn stopping_runs_the_queued_jobs_and_rejects_new_ones() {
    let threads = StorageThreads::start("records", 1).unwrap();
    let (unblock, blocked) = oneshot::channel::<()>();
    // The first poll queues a job. The first job blocks the only thread, so the second stays in the queue.
    assert!(threads.run(move || blocked.blocking_recv()).now_or_never().is_none());
    let mut queued = Box::pin(threads.run(|| 7));
    assert_eq!((&mut queued).now_or_never(), None);
    let mut stopping = Box::pin(threads.stop());
    assert_eq!((&mut stopping).now_or_never(), None);
    assert_eq!(threads.run(|| ()).await, Err(StorageJobError::Stopped));
    unblock.send(()).unwrap();
    stopping.await;
    assert_eq!(queued.now_or_never(), Some(Ok(7)));
}
