//! Runs background work on low-priority threads, because a compaction can wait for a minute, but an API call cannot.
//!
//! Only Linux has per-thread priorities, so elsewhere all threads have the same one.

use std::sync::atomic::{AtomicU16, Ordering};
use std::{fs, io, panic, thread};

use rustix::process::{Pid, getpriority_process, setpriority_process};

/// With this niceness, a thread gets a tenth of the time of a normal thread that competes for the same core.
const BACKGROUND_NICE_DEFAULT: u16 = 10;

static BACKGROUND_NICE: AtomicU16 = AtomicU16::new(BACKGROUND_NICE_DEFAULT);

/// Sets how much niceness this process adds to the background threads that it starts from now on.
pub fn set_background_nice(increment: u16) {
    BACKGROUND_NICE.store(increment, Ordering::Relaxed);
}

/// Runs `run` on a low-priority thread and waits for the result. Threads that it spawns inherit the priority
/// permanently.
pub fn at_low_priority<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    let lowered = || {
        lower(None);
        run()
    };
    thread::scope(|scope| scope.spawn(lowered).join()).unwrap_or_else(|panic| panic::resume_unwind(panic))
}

/// Runs `run` at normal priority, and then lowers the priority of the threads that it has spawned as `name`.
///
/// A new thread has the name of its parent until it first runs. `run` therefore gets a thread with that name too.
pub(crate) fn with_low_priority_workers<T: Send>(name: &str, run: impl FnOnce() -> T + Send) -> io::Result<T> {
    let parent = thread::Builder::new().name(name.to_owned());
    let result = thread::scope(|scope| parent.spawn_scoped(scope, run).map(thread::ScopedJoinHandle::join))?;
    for worker in threads_named(name) {
        lower(Some(worker));
    }
    Ok(result.unwrap_or_else(|panic| panic::resume_unwind(panic)))
}

/// Gives a thread a lower priority than the calling thread has now. `None` is the calling thread itself.
fn lower(thread: Option<Pid>) {
    let increment = i32::from(BACKGROUND_NICE.load(Ordering::Relaxed));
    if cfg!(target_os = "linux")
        && let Err(error) = getpriority_process(None).and_then(|own| setpriority_process(thread, own + increment))
    {
        tracing::debug!(%error, "cannot lower the priority of a background thread");
    }
}

fn threads_named(name: &str) -> impl Iterator<Item = Pid> {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    threads
        .filter(move |thread| fs::read_to_string(thread.path().join("comm")).is_ok_and(|own| own.trim_end() == name))
        .filter_map(|thread| Pid::from_raw(thread.file_name().to_str()?.parse().ok()?))
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;
    use crate::engine::fjall::{FjallStore, WORKER_NAME, WORKER_THREADS};

    fn own_niceness() -> i32 {
        getpriority_process(None).unwrap()
    }

    fn background_niceness() -> i32 {
        (own_niceness() + i32::from(BACKGROUND_NICE_DEFAULT)).min(19)
    }

    #[test]
    fn workers_are_lowered_but_not_the_work_that_starts_them() {
        let (release, released) = mpsc::sync_channel(1);
        let start = || (own_niceness(), thread::spawn(move || released.recv().map(|()| own_niceness())));
        let (while_starting, worker) = with_low_priority_workers("test:worker", start).unwrap();
        release.send(()).unwrap();
        assert_eq!(while_starting, own_niceness());
        assert_eq!(worker.join().unwrap(), Ok(background_niceness()));
    }

    #[test]
    fn only_the_threads_of_the_store_have_a_low_priority() {
        let own = own_niceness();
        let directory = tempfile::tempdir().unwrap();
        let _store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        // Poll, because concurrent tests open and close stores too.
        let are_lowered = (0..600).any(|_| {
            thread::sleep(Duration::from_millis(50));
            let all: Vec<_> = threads_named(WORKER_NAME).filter_map(|id| getpriority_process(Some(id)).ok()).collect();
            all.len() >= WORKER_THREADS && all.iter().all(|nice| *nice == background_niceness())
        });
        assert!(are_lowered, "fjall's threads should be named `{WORKER_NAME}`, and have a low priority");
        assert_eq!(own_niceness(), own);
    }
}
