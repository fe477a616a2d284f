//! Measures the write latency of the record store during checkpoints and snapshots.
//!
//! Only the store runs, on a real disk. Two threads write the batches of many shards, as a node does when it applies
//! log entries. There are four measurements: without other work, with a checkpoint every 64 MiB, while a shard is
//! scanned as for sending a snapshot, and while one is refilled as for installing a snapshot.

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use anyhow::Context;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName, RecordStore};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use bytes::Bytes;
use clap::Parser;
use tokio::time::Instant;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Threads that apply, as in a node.
const WRITERS: u64 = 2;
/// Shards whose rows they write in turn.
const SHARDS: u64 = 16;
/// Bytes written between checkpoints.
const CHECKPOINT_BYTES: u64 = 64 << 20;
/// How often to check whether a checkpoint is due.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Bytes of one row.
const ROW_BYTES: usize = 512;
/// Rows of a snapshot that are written at once, as a replica does.
const SNAPSHOT_ROWS: usize = 64;
/// Chunks of `SNAPSHOT_ROWS` rows per snapshot, and also per second. That is 64 MiB/s, a node's default limit.
const SNAPSHOT_PARTS: u32 = 2_048;
/// The cache of a node's store.
const CACHE_BYTES: u64 = 128 << 20;

/// Writes batches of rows and reports the longest waits.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Rows of one batch
    #[arg(long, default_value_t = 32)]
    rows: usize,
    /// Batches per second; the default matches a node that ingests tens of thousands of events per second
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Duration of each of the four measurements
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

/// The work that competes with the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum BackgroundWork {
    Nothing,
    Checkpoints,
    Sending,
    Installing,
}

/// A store under load.
struct LoadedStore {
    store: Arc<dyn RecordStore>,
    shards: Vec<Arc<dyn Keyspace>>,
    rows: usize,
    /// Between two batches of one writer.
    batch_interval: Duration,
    written_bytes: AtomicU64,
    ended: AtomicBool,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    // The target directory is on a disk, whereas the system's temporary directory may be in memory.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).context("cannot create a temporary directory")?;
    let store = StorageEngine::Fjall.open(directory.path(), CACHE_BYTES)?;
    let mut out = std::io::stdout();
    writeln!(out, "{} batches a second, of {} rows of {ROW_BYTES} bytes", options.rate, options.rows)?;
    for background in
        [BackgroundWork::Nothing, BackgroundWork::Checkpoints, BackgroundWork::Sending, BackgroundWork::Installing]
    {
        let shards = (0..SHARDS).map(|shard| store.open(&name(&format!("shard-{shard}"))?).context("no keyspace"));
        let load = LoadedStore {
            store: Arc::clone(&store),
            shards: shards.collect::<anyhow::Result<_>>()?,
            rows: options.rows,
            batch_interval: Duration::from_secs(WRITERS) / options.rate,
            written_bytes: AtomicU64::new(0),
            ended: AtomicBool::new(false),
        };
        let (mut waits, done) = load.measure(background, Duration::from_secs(options.seconds))?;
        waits.sort_unstable();
        let at = |thousandths: usize| waits[waits.len() * thousandths / 1_000];
        let longest = waits.last().context("nothing was written")?;
        writeln!(
            out,
            "{background:?}, {done} times: {} batches, {} MiB; p50 {:.1?}, p99 {:.1?}, p99.9 {:.1?}, longest {longest:.1?}",
            waits.len(),
            load.written_bytes.load(Ordering::Relaxed) >> 20,
            at(500),
            at(990),
            at(999),
        )?;
    }
    Ok(())
}

impl LoadedStore {
    /// Returns the latency of each batch, and how often the background work ran.
    fn measure(&self, background: BackgroundWork, duration: Duration) -> anyhow::Result<(Vec<Duration>, u64)> {
        thread::scope(|scope| {
            let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || self.write(writer))).collect();
            let other = scope.spawn(move || self.work(background));
            thread::sleep(duration);
            self.ended.store(true, Ordering::Relaxed);
            let mut waits = Vec::new();
            for writer in writers {
                waits.extend(writer.join().expect("a writer does not panic")?);
            }
            Ok((waits, other.join().expect("the other work does not panic")?))
        })
    }

    /// Writes batches and returns their latencies. Each counts from when the batch was due, so a stall shows in every
    /// batch that it delays.
    fn write(&self, writer: u64) -> anyhow::Result<Vec<Duration>> {
        let mut waits = Vec::new();
        let mut due = Instant::now();
        for number in 0_u64.. {
            if self.ended() {
                break;
            }
            let shard = &self.shards[usize::try_from((number * WRITERS + writer) % SHARDS)?];
            let rows: Vec<RowWrite> = (0..self.rows).map(|row| row_of(number * 1_000 + row as u64)).collect();
            due += self.batch_interval;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            shard.write(&rows)?;
            waits.push(due.elapsed());
            self.written_bytes.fetch_add((self.rows * ROW_BYTES) as u64, Ordering::Relaxed);
        }
        Ok(waits)
    }

    /// Repeats the background work until the measurement ends, and returns how often it ran.
    fn work(&self, background: BackgroundWork) -> anyhow::Result<u64> {
        let mut done = 0;
        let mut persisted = 0;
        let mut pace = Throttle(Instant::now());
        while !self.ended() {
            let written = self.written_bytes.load(Ordering::Relaxed);
            match background {
                BackgroundWork::Checkpoints if written - persisted >= CHECKPOINT_BYTES => {
                    self.store.persist()?;
                    persisted = written;
                }
                BackgroundWork::Sending => self.send(&mut pace)?,
                BackgroundWork::Installing => self.install(&mut pace)?,
                BackgroundWork::Nothing | BackgroundWork::Checkpoints => {
                    thread::sleep(POLL_INTERVAL);
                    continue;
                }
            }
            done += 1;
        }
        Ok(done)
    }

    fn send(&self, pace: &mut Throttle) -> anyhow::Result<()> {
        let snapshot = self.shards[0].snapshot()?;
        for (read, row) in snapshot.range(KeyRange::all()).enumerate() {
            row?;
            if read % SNAPSHOT_ROWS == 0 {
                pace.wait();
            }
        }
        Ok(())
    }

    fn install(&self, pace: &mut Throttle) -> anyhow::Result<()> {
        let name = name("installed")?;
        let rows = self.store.open(&name)?;
        for part in 0..u64::from(SNAPSHOT_PARTS) {
            let part: Vec<RowWrite> =
                (0..SNAPSHOT_ROWS).map(|row| row_of(part * SNAPSHOT_ROWS as u64 + row as u64)).collect();
            rows.write(&part)?;
            pace.wait();
        }
        drop(rows);
        self.store.persist()?;
        Ok(self.store.drop_keyspace(&name)?)
    }

    fn ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }
}

/// Limits the rate of snapshot chunks. Contains the time at which the last one was allowed.
struct Throttle(Instant);

impl Throttle {
    /// Sleeps until the next chunk is allowed.
    fn wait(&mut self) {
        let now = Instant::now();
        self.0 = self.0.max(now) + Duration::from_secs(1) / SNAPSHOT_PARTS;
        thread::sleep(self.0 - now);
    }
}

fn name(text: &str) -> anyhow::Result<KeyspaceName> {
    KeyspaceName::new(text).context("not the name of a keyspace")
}

/// Builds a row whose key is hashed, because customers' keys also arrive in no order.
fn row_of(number: u64) -> RowWrite {
    let key = xxhash_rust::xxh3::xxh3_64(&number.to_be_bytes()).to_be_bytes();
    let value: Vec<u8> = key.iter().copied().cycle().take(ROW_BYTES).collect();
    RowWrite { key: Bytes::copy_from_slice(&key), value: Some(value.into()) }
}
