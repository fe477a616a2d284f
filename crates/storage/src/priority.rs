//! Runs background work on low-priority threads.
//!
//! A compaction can wait for a minute, but an API call cannot. A restarted node can also replay its journals and load
//! its customers slowly, because other nodes are serving in its place. Only Linux has per-thread priorities, so
//! elsewhere all threads have the same one.

use std::thread;

/// With this niceness, a thread gets a tenth of the time of a normal thread that competes for the same core.
#[cfg(target_os = "linux")]
const NICE_INCREMENT: i32 = 10;

/// Runs `run` on a low-priority thread and waits for the result. Threads that it spawns inherit the priority
/// permanently.
pub fn at_low_priority<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    let result = thread::scope(|scope| {
        let handle = scope.spawn(|| {
            #[cfg(target_os = "linux")]
            if let Err(error) = rustix::process::nice(NICE_INCREMENT) {
                tracing::debug!(%error, "cannot lower the thread priority; all threads run at the same priority");
            }
            run()
        });
        handle.join()
    });
    result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::time::Duration;

    use rustix::process::{Pid, getpriority_process};

    use super::*;
    use crate::engine::fjall::{FjallStore, WORKER_THREADS};

    /// Returns the niceness of fjall's worker threads, which are found by name.
    fn priorities() -> Vec<i32> {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
        let workers = threads.filter(|thread| {
            fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name.trim_end() == "fjall:worker")
        });
        let ids = workers.filter_map(|thread| Pid::from_raw(thread.file_name().to_str()?.parse().ok()?));
        // Ignore threads that have exited: concurrent tests close their stores.
        ids.filter_map(|id| getpriority_process(Some(id)).ok()).collect()
    }

    #[test]
    fn only_the_threads_of_the_store_have_a_low_priority() {
        let own = getpriority_process(None).unwrap();
        let directory = tempfile::tempdir().unwrap();
        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        // Poll, because a thread gets its name only when it first runs.
        let found = (0..10_000).find_map(|_| {
            thread::sleep(Duration::from_millis(1));
            Some(priorities()).filter(|priorities| priorities.len() >= WORKER_THREADS)
        });
        let priorities = found.expect("fjall's threads should be named `fjall:worker`");
        assert!(priorities.iter().all(|nice| *nice == (own + NICE_INCREMENT).min(19)), "{priorities:?}");
        assert_eq!(getpriority_process(None).unwrap(), own);
        drop(store);
    }
}
