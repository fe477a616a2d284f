//! Runs scans (reads of many rows) without delaying other work.
//!
//! Each scan has its own low-priority thread, but only a few may read at once. A scan gives up its turn after
//! [`ROWS_PER_TURN`] rows, so a short scan does not wait for a long one to finish. A scan stops when its caller no
//! longer waits.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, PoisonError, Weak};

use baton_ports::record_store::{KeyRange, RecordError, Records, Row, Rows, until_error};
use baton_storage::priority::at_low_priority;
use bytes::Bytes;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::threads::{StorageJobError, StorageThreads};

/// How many started scans can wait for a turn. Further scans start only when a thread is free.
const WAITING_SCANS_MAX: usize = 7;

/// The rows that a scan reads in one turn, which takes a few milliseconds.
const ROWS_PER_TURN: u32 = 1_000;

/// The threads of a node's scans, and the permits for their turns.
#[derive(Clone)]
pub(crate) struct ScanPool {
    threads: StorageThreads,
    turns: Arc<Semaphore>,
}

impl ScanPool {
    pub(crate) fn start(parallel: usize) -> io::Result<Self> {
        let threads = at_low_priority(|| StorageThreads::start("scan", parallel + WAITING_SCANS_MAX))?;
        Ok(Self { threads, turns: Arc::new(Semaphore::new(parallel)) })
    }

    /// Runs `scan` over `records`. If the future is dropped, the scan gets a read error at its next turn.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        records: Arc<dyn Records>,
        scan: impl FnOnce(&dyn Records) -> T + Send + 'static,
    ) -> Result<T, StorageJobError> {
        let caller = Arc::new(());
        let pacer = ScanPacer {
            caller: Arc::downgrade(&caller),
            turns: Arc::clone(&self.turns),
            runtime: Handle::current(),
            turn: Mutex::default(),
            rows: AtomicU32::default(),
        };
        let result = self.threads.run(move || scan(&PacedRecords { records, pacer: Arc::new(pacer) })).await;
        drop(caller);
        result
    }

    pub(crate) async fn stop(&self) {
        self.threads.stop().await;
    }
}

/// Counts the rows of one scan, and makes it yield at the end of each turn.
struct ScanPacer {
    /// Alive as long as the caller waits for the result.
    caller: Weak<()>,
    turns: Arc<Semaphore>,
    runtime: Handle,
    turn: Mutex<Option<OwnedSemaphorePermit>>,
    rows: AtomicU32,
}

impl ScanPacer {
    /// Counts a row. Between turns, blocks until the next turn, or fails if the scan was cancelled.
    fn before_row(&self) -> Result<(), RecordError> {
        if !self.rows.fetch_add(1, Ordering::Relaxed).is_multiple_of(ROWS_PER_TURN) {
            return Ok(());
        }
        let mut turn = self.turn.lock().unwrap_or_else(PoisonError::into_inner);
        drop(turn.take());
        if self.caller.strong_count() == 0 {
            return Err(RecordError::Io { action: "continue a scan", source: "the caller has cancelled it".into() });
        }
        *turn = self.runtime.block_on(Arc::clone(&self.turns).acquire_owned()).ok();
        Ok(())
    }
}

/// Records that are read in turns.
struct PacedRecords {
    records: Arc<dyn Records>,
    pacer: Arc<ScanPacer>,
}

impl Records for PacedRecords {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, RecordError> {
        self.pacer.before_row()?;
        self.records.get(key)
    }

    fn range(&self, range: KeyRange) -> Rows {
        until_error(PacedRows { rows: self.records.range(range), pacer: Arc::clone(&self.pacer) })
    }
}

struct PacedRows {
    rows: Rows,
    pacer: Arc<ScanPacer>,
}

impl Iterator for PacedRows {
    type Item = Result<Row, RecordError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.pacer.before_row().map_or_else(|error| Some(Err(error)), |()| self.rows.next())
    }
}

impl DoubleEndedIterator for PacedRows {
    fn next_back(&mut self) -> Option<Self::Item> {
        self.pacer.before_row().map_or_else(|error| Some(Err(error)), |()| self.rows.next_back())
    }
}
