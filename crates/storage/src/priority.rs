//! Threads of low priority, for work that nobody waits for.
//!
//! A compaction can wait a minute, but whoever calls cannot. And a node that comes back reads its journals and its customers again
//! while others stand in for it. Only Linux gives single threads a priority; elsewhere everything has the same.

use std::thread;

/// So much nicer than the rest of the process: a tenth of its time where both want the same processor.
#[cfg(target_os = "linux")]
const NICER: i32 = 10;

/// Runs this on a thread of low priority. Threads that it starts have the same for as long as they live.
pub fn at_low_priority<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    let ran = thread::scope(|scope| {
        let behind = scope.spawn(|| {
            #[cfg(target_os = "linux")]
            if let Err(error) = rustix::process::nice(NICER) {
                tracing::debug!(%error, "cannot lower the thread priority; all threads run at the same priority");
            }
            run()
        });
        behind.join()
    });
    ran.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::fs;
    use std::time::Duration;

    use rustix::process::{Pid, getpriority_process};

    use super::*;
    use crate::engine::fjall::{FjallStore, WORKER_THREADS};

    /// The priorities of fjall's threads, as it calls them.
    fn priorities() -> Vec<i32> {
        let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
        let workers = threads.filter(|thread| {
            fs::read_to_string(thread.path().join("comm")).is_ok_and(|name| name.trim_end() == "fjall:worker")
        });
        let ids = workers.filter_map(|thread| Pid::from_raw(thread.file_name().to_str()?.parse().ok()?));
        // Other tests have stores, too, and close them meanwhile.
        ids.filter_map(|id| getpriority_process(Some(id)).ok()).collect()
    }

    #[test]
    fn only_the_threads_of_the_store_have_a_low_priority() {
        let own = getpriority_process(None).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let store = FjallStore::open(folder.path(), 1 << 20).unwrap();
        // A thread takes its name when it first runs.
        let found = (0..10_000).find_map(|_| {
            thread::sleep(Duration::from_millis(1));
            Some(priorities()).filter(|priorities| priorities.len() >= WORKER_THREADS)
        });
        let priorities = found.expect("fjall has other threads than these");
        assert!(priorities.iter().all(|nice| *nice == (own + NICER).min(19)), "{priorities:?}");
        assert_eq!(getpriority_process(None).unwrap(), own);
        drop(store);
    }
}
