//! Simulated clock skew: tests write an offset for the wall clock into a file.

use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use jiff::SignedDuration;

/// How long the offset is cached. A test that changes the file must wait at least this long.
const RELOAD_INTERVAL: Duration = Duration::from_millis(100);

/// An offset that is added to the system time, cached with the instant at which its file was read.
#[derive(Debug)]
pub(super) struct TestOffset {
    file: PathBuf,
    last: Mutex<Option<(Instant, SignedDuration)>>,
}

impl TestOffset {
    pub(super) fn new(file: PathBuf) -> Self {
        Self { file, last: Mutex::default() }
    }

    /// Returns the offset. The file contains a signed number of milliseconds. A missing or malformed file means zero.
    pub(super) fn current(&self) -> SignedDuration {
        let mut last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, offset)) = last.filter(|(read_at, _)| read_at.elapsed() < RELOAD_INTERVAL) {
            return offset;
        }
        let text = std::fs::read_to_string(&self.file).unwrap_or_default();
        let offset = SignedDuration::from_millis(text.trim().parse().unwrap_or(0));
        *last = Some((Instant::now(), offset));
        offset
    }
}

#[cfg(test)]
mod tests;
