//! Manages the process's limit on file descriptors, which connections, Raft log segments and SSTables share.

use std::io;

use rustix::io::Errno;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// More file descriptors than any node needs.
const TARGET_LIMIT: u64 = 65_536;

/// The most SSTables that are kept open, which is fjall's default.
const TABLES_MAX: u64 = 900;

/// Raises the soft limit to the target, as far as the hard limit allows. Returns the resulting limit.
pub fn raise_limit() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    let wanted = maximum.unwrap_or(TARGET_LIMIT).min(TARGET_LIMIT);
    if current.is_some_and(|current| current < wanted) {
        // On failure, the limit stays unchanged.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum });
    }
    current_limit()
}

/// Returns whether `error` means that the process or the system has run out of file descriptors.
pub(crate) fn is_exhausted(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

/// Returns how many SSTables a record store may keep open: at most a quarter of the limit.
pub(crate) fn table_cache_capacity() -> usize {
    usize::try_from((current_limit() / 4).min(TABLES_MAX)).unwrap_or(usize::MAX)
}

fn current_limit() -> u64 {
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}
