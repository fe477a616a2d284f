//! Where many rows are read: as long as it takes, in nobody's way.
//!
//! A walk has a thread of low priority to itself. Of all walks of a node one reads at a time, and the next has its turn after
//! [`ROWS_AT_A_TURN`], so a short one does not wait for the end of a long one. A walk for whose end nobody waits any more reads no further.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows, until_error};
use baton_storage::priority::at_low_priority;
use bytes::Bytes;
use tokio::sync::OwnedMutexGuard;

use super::threads::{JobLost, StorageThreads};

/// Walks that may be in flight. Further ones wait until one has ended.
const WALKS_MAX: usize = 8;

/// Rows that a walk reads while others wait: some milliseconds.
const ROWS_AT_A_TURN: u32 = 1_000;

/// The threads on which walks run.
#[derive(Clone)]
pub(crate) struct Walkers {
    threads: StorageThreads,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Walkers {
    pub(crate) fn start() -> io::Result<Self> {
        let threads = at_low_priority(|| StorageThreads::start("walk", WALKS_MAX))?;
        Ok(Self { threads, turn: Arc::default() })
    }

    /// Has `walk` read `records`. When the future is dropped, its next turn is refused.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        records: Arc<dyn Records>,
        walk: impl FnOnce(&dyn Records) -> T + Send + 'static,
    ) -> Result<T, JobLost> {
        let waiting = Arc::new(());
        let pace = Pace { waiting: Arc::downgrade(&waiting), turns: Arc::clone(&self.turn), ..Pace::default() };
        let walked = self.threads.run(move || walk(&Paced { records, pace: Arc::new(pace) })).await;
        drop(waiting);
        walked
    }

    pub(crate) async fn stop(&self) {
        self.threads.stop().await;
    }
}

/// How far a walk is in its turn.
#[derive(Default)]
struct Pace {
    /// Held by whoever waits for the end.
    waiting: Weak<()>,
    turns: Arc<tokio::sync::Mutex<()>>,
    turn: Mutex<Option<OwnedMutexGuard<()>>>,
    rows: AtomicU32,
}

impl Pace {
    /// Before each row: lets others go first when a turn is over.
    fn step(&self) -> Result<(), RecordError> {
        if !self.rows.fetch_add(1, Ordering::Relaxed).is_multiple_of(ROWS_AT_A_TURN) {
            return Ok(());
        }
        let mut turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        drop(turn.take());
        if self.waiting.strong_count() == 0 {
            return Err(RecordError::Io { action: "continue a scan", source: "the caller has cancelled it".into() });
        }
        *turn = Some(Arc::clone(&self.turns).blocking_lock_owned());
        Ok(())
    }
}

/// Records that are read in turns.
struct Paced {
    records: Arc<dyn Records>,
    pace: Arc<Pace>,
}

impl Records for Paced {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.pace.step()?;
        self.records.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        until_error(PacedRows { rows: self.records.range(range), pace: Arc::clone(&self.pace) })
    }
}

struct PacedRows {
    rows: Rows,
    pace: Arc<Pace>,
}

impl Iterator for PacedRows {
    type Item = Result<Row, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.pace.step().map_or_else(|error| Some(Err(error)), |()| self.rows.next())
    }
}

impl DoubleEndedIterator for PacedRows {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.pace.step().map_or_else(|error| Some(Err(error)), |()| self.rows.next_back())
    }
}
