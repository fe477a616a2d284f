//! How long the rows of a batch wait to be written while the node is busy with checkpoints and snapshots.
//!
//! The record store alone, on a real disk, as a node uses it: two threads write the batches of many shards into one store,
//! which is what an apply does. Meanwhile, one after the other: nothing else; a checkpoint after each 64 MiB; a reader that
//! goes through all rows of a shard, as a snapshot is sent; a shard that is filled anew and taken, as one is installed.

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
/// What makes a checkpoint due.
const CHECKPOINT_BYTES: u64 = 64 << 20;
/// How often it is looked whether one is.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Bytes of one row.
const ROW_BYTES: usize = 512;
/// Rows of a snapshot that are written at once, as a replica does.
const SNAPSHOT_ROWS: usize = 64;
/// Such parts of one snapshot, and those that are read or written in a second: 64 MiB, what a node lets one take by default.
const SNAPSHOT_PARTS: u32 = 2_048;
/// The cache of a node's store.
const CACHE_BYTES: u64 = 128 << 20;

/// Writes batches of rows and reports the longest waits.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Rows of one batch
    #[arg(long, default_value_t = 32)]
    rows: usize,
    /// Batches in a second, by the clock; by default what a node writes that takes some tens of thousands of events a second
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Length of each of the four measurements
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Given by `cargo bench`
    #[arg(long, hide = true)]
    bench: bool,
}

/// What goes on beside the writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Beside {
    Nothing,
    Checkpoints,
    Sending,
    Installing,
}

/// A store under load.
struct Load {
    store: Arc<dyn RecordStore>,
    shards: Vec<Arc<dyn Keyspace>>,
    rows: usize,
    /// Between two batches of one writer.
    between: Duration,
    written_bytes: AtomicU64,
    ended: AtomicBool,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    // The build folder lies on a disk; the system's folder for temporary files may lie in memory.
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).context("no folder")?;
    let store = StorageEngine::Fjall.open(folder.path(), CACHE_BYTES)?;
    let mut out = std::io::stdout();
    writeln!(out, "{} batches a second, of {} rows of {ROW_BYTES} bytes", options.rate, options.rows)?;
    for beside in [Beside::Nothing, Beside::Checkpoints, Beside::Sending, Beside::Installing] {
        let shards = (0..SHARDS).map(|shard| store.open(&name(&format!("shard-{shard}"))?).context("no keyspace"));
        let load = Load {
            store: Arc::clone(&store),
            shards: shards.collect::<anyhow::Result<_>>()?,
            rows: options.rows,
            between: Duration::from_secs(WRITERS) / options.rate,
            written_bytes: AtomicU64::new(0),
            ended: AtomicBool::new(false),
        };
        let (mut waits, done) = load.measure(beside, Duration::from_secs(options.seconds))?;
        waits.sort_unstable();
        let at = |thousandths: usize| waits[waits.len() * thousandths / 1_000];
        let longest = waits.last().context("nothing was written")?;
        writeln!(
            out,
            "{beside:?}, {done} times: {} batches, {} MiB; p50 {:.1?}, p99 {:.1?}, p99.9 {:.1?}, longest {longest:.1?}",
            waits.len(),
            load.written_bytes.load(Ordering::Relaxed) >> 20,
            at(500),
            at(990),
            at(999),
        )?;
    }
    Ok(())
}

impl Load {
    /// How long each batch took, and how often the other work was done.
    fn measure(&self, beside: Beside, length: Duration) -> anyhow::Result<(Vec<Duration>, u64)> {
        thread::scope(|scope| {
            let writers: Vec<_> = (0..WRITERS).map(|writer| scope.spawn(move || self.write(writer))).collect();
            let other = scope.spawn(move || self.work(beside));
            thread::sleep(length);
            self.ended.store(true, Ordering::Relaxed);
            let mut waits = Vec::new();
            for writer in writers {
                waits.extend(writer.join().expect("a writer does not panic")?);
            }
            Ok((waits, other.join().expect("the other work does not panic")?))
        })
    }

    /// A wait counts from the instant at which the batch was due, so a stall is seen by all that it delays.
    fn write(&self, writer: u64) -> anyhow::Result<Vec<Duration>> {
        let mut waits = Vec::new();
        let mut due = Instant::now();
        for number in 0_u64.. {
            if self.ended() {
                break;
            }
            let shard = &self.shards[usize::try_from((number * WRITERS + writer) % SHARDS)?];
            let rows: Vec<RowWrite> = (0..self.rows).map(|row| row_of(number * 1_000 + row as u64)).collect();
            due += self.between;
            thread::sleep(due.saturating_duration_since(Instant::now()));
            shard.write(&rows)?;
            waits.push(due.elapsed());
            self.written_bytes.fetch_add((self.rows * ROW_BYTES) as u64, Ordering::Relaxed);
        }
        Ok(waits)
    }

    /// Does the other work until the end; says how often.
    fn work(&self, beside: Beside) -> anyhow::Result<u64> {
        let mut done = 0;
        let mut persisted = 0;
        let mut pace = Pace(Instant::now());
        while !self.ended() {
            let written = self.written_bytes.load(Ordering::Relaxed);
            match beside {
                Beside::Checkpoints if written - persisted >= CHECKPOINT_BYTES => {
                    self.store.persist()?;
                    persisted = written;
                }
                Beside::Sending => self.send(&mut pace)?,
                Beside::Installing => self.install(&mut pace)?,
                Beside::Nothing | Beside::Checkpoints => {
                    thread::sleep(LOOK_EVERY);
                    continue;
                }
            }
            done += 1;
        }
        Ok(done)
    }

    fn send(&self, pace: &mut Pace) -> anyhow::Result<()> {
        let snapshot = self.shards[0].snapshot()?;
        for (read, row) in snapshot.range(KeyRange::all()).enumerate() {
            row?;
            if read % SNAPSHOT_ROWS == 0 {
                pace.keep();
            }
        }
        Ok(())
    }

    fn install(&self, pace: &mut Pace) -> anyhow::Result<()> {
        let name = name("installed")?;
        let rows = self.store.open(&name)?;
        for part in 0..u64::from(SNAPSHOT_PARTS) {
            let part: Vec<RowWrite> =
                (0..SNAPSHOT_ROWS).map(|row| row_of(part * SNAPSHOT_ROWS as u64 + row as u64)).collect();
            rows.write(&part)?;
            pace.keep();
        }
        drop(rows);
        self.store.persist()?;
        Ok(self.store.drop_keyspace(&name)?)
    }

    fn ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }
}

/// The instant up to which parts were let through.
struct Pace(Instant);

impl Pace {
    /// Waits until one more part may pass.
    fn keep(&mut self) {
        let now = Instant::now();
        self.0 = self.0.max(now) + Duration::from_secs(1) / SNAPSHOT_PARTS;
        thread::sleep(self.0 - now);
    }
}

fn name(text: &str) -> anyhow::Result<KeyspaceName> {
    KeyspaceName::new(text).context("not the name of a keyspace")
}

/// Keys come in no order, as those of customers do.
fn row_of(number: u64) -> RowWrite {
    let key = xxhash_rust::xxh3::xxh3_64(&number.to_be_bytes()).to_be_bytes();
    let value: Vec<u8> = key.iter().copied().cycle().take(ROW_BYTES).collect();
    RowWrite { key: Bytes::copy_from_slice(&key), value: Some(value.into()) }
}
