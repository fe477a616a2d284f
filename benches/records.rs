//! Measures the cost of writes, compaction and customer reads while the record store grows.
//!
//! Only the store runs, on a real disk, with the events of 100,000 customers. Rows match those of `baton bench` in
//! number and size. One thread writes as fast as it can, and the CPU time of the others counts as compaction.

use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use baton_ports::record_store::{KeyRange, Keyspace, KeyspaceName};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::engine::StorageEngine;
use bytes::Bytes;
use clap::Parser;
use tokio::time::Instant;
use xxhash_rust::xxh3::xxh3_64;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Customers of the node.
const CUSTOMERS: u64 = 100_000;
/// Shards among which they are spread.
const SHARDS: u64 = 12;
/// Rows of one shard that are written at once.
const BATCH_ROWS: usize = 256;
/// The cache of a node's store.
const CACHE_BYTES: u64 = 64 << 20;
/// One event in so many is an order, of which the decisions are written, too.
const ORDER_EACH: u64 = 10;
/// The average number of inputs read when a customer is loaded: an index page covers 32 at a time.
const NEWEST_INPUTS: usize = 16;
/// Bytes of a key before the part of the customer.
const PREFIX_BYTES: usize = 17;
/// The unit of CPU times in `/proc`: `USER_HZ` is 100 on every Linux that Rust runs on.
const TICK: Duration = Duration::from_millis(10);

/// Writes the rows of events, and reports what they cost after each part.
#[derive(Debug, Clone, Copy, Parser)]
struct Options {
    /// Events, in millions
    #[arg(long, default_value_t = 6)]
    millions: u64,
    /// Customers that are read after each million
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..))]
    reads: u32,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    // The target directory is on a disk, whereas the system's temporary directory may be in memory.
    let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).context("cannot create a temporary directory")?;
    let store = StorageEngine::Fjall.open(directory.path(), CACHE_BYTES)?;
    let name = |shard| KeyspaceName::new(format!("group-{shard}.replica-1.generation-1")).context("not a name");
    let shards = (0..SHARDS).map(|shard| store.open(&name(shard)?).context("no keyspace"));
    let shards: Vec<Arc<dyn Keyspace>> = shards.collect::<anyhow::Result<_>>()?;
    let mut out = std::io::stdout();
    writeln!(out, "events     rows  compacting a row  writing a row  longest write  reading a customer  MiB on disk")?;
    let mut waiting: Vec<Vec<RowWrite>> = vec![Vec::new(); shards.len()];
    for million in 1..=options.millions {
        let (compacting, writing) = cpu_times()?;
        let mut rows = 0;
        let mut longest = Duration::ZERO;
        for event in (million - 1) * 1_000_000..million * 1_000_000 {
            let customer = xxh3_64(&event.to_be_bytes()) % CUSTOMERS;
            let shard = usize::try_from(customer % SHARDS)?;
            waiting[shard].extend(rows_of(event, customer));
            if waiting[shard].len() >= BATCH_ROWS {
                let began = Instant::now();
                shards[shard].write(&waiting[shard])?;
                longest = longest.max(began.elapsed());
                rows += u32::try_from(waiting[shard].len())?;
                waiting[shard].clear();
            }
        }
        let (compacted, written) = cpu_times()?;
        let began = Instant::now();
        for read in 0..u64::from(options.reads) {
            let customer = xxh3_64(&(read << 32 | million).to_be_bytes()) % CUSTOMERS;
            read_customer(shards[usize::try_from(customer % SHARDS)?].as_ref(), customer)?;
        }
        writeln!(
            out,
            "{million:>4} M {rows:>8} {:>17.1?} {:>14.1?} {longest:>14.0?} {:>19.0?} {:>12}",
            compacted.saturating_sub(compacting) / rows,
            written.saturating_sub(writing) / rows,
            began.elapsed() / options.reads,
            shards.iter().map(|shard| shard.disk_bytes()).sum::<u64>() >> 20,
        )?;
    }
    Ok(())
}

/// Returns the rows that a node writes for an event: its input and, for an order, the decision records, the send and
/// the changed sections.
fn rows_of(event: u64, customer: u64) -> Vec<RowWrite> {
    let mut rows = vec![put(part_key(customer, 0x80, Some(event)), 225, event)];
    if event.is_multiple_of(ORDER_EACH) {
        rows.extend((0..6).map(|record| put(record_key(customer, event * 8 + record), 150, event + record)));
        rows.extend((1..=3).map(|section| put(part_key(customer, section, None), 200, event)));
        let send = Bytes::from([&[0x21][..], &xxh3_64(&event.to_le_bytes()).to_be_bytes()].concat());
        rows.push(RowWrite { key: send.clone(), value: Some(Bytes::from_static(&[1])) });
        rows.push(RowWrite { key: send, value: None });
    }
    rows
}

fn put(key: Bytes, bytes: usize, seed: u64) -> RowWrite {
    let mut value = Vec::with_capacity(bytes);
    for word in 0.. {
        if value.len() >= bytes {
            break;
        }
        // About half of the bytes repeat in all rows, as field names do.
        let hash = xxh3_64(&(seed * 64 + word).to_be_bytes());
        value.extend_from_slice(format!("\"property\":\"{hash:x}\",").as_bytes());
    }
    value.truncate(bytes);
    RowWrite { key, value: Some(value.into()) }
}

fn part_key(customer: u64, part: u8, number: Option<u64>) -> Bytes {
    let mut key = format!("\u{10}customer-{customer:06}\0").into_bytes();
    key.push(part);
    key.extend(number.into_iter().flat_map(u64::to_be_bytes));
    key.into()
}

fn record_key(customer: u64, number: u64) -> Bytes {
    [format!("\u{11}customer-{customer:06}\0").as_bytes(), &number.to_be_bytes()].concat().into()
}

/// Reads the sections and the newest inputs, as for a customer who comes back.
fn read_customer(shard: &dyn Keyspace, customer: u64) -> anyhow::Result<()> {
    let mut rows = shard.range(KeyRange::prefix(part_key(customer, 0, None).slice(..PREFIX_BYTES)));
    while let Some(row) = rows.next().transpose()? {
        if row.key[PREFIX_BYTES] >= 0x80 {
            for _ in 0..NEWEST_INPUTS {
                rows.next_back().transpose()?;
            }
            return Ok(());
        }
    }
    anyhow::bail!("customer {customer} has no input")
}

/// Returns the CPU time of the store's background threads, and that of this thread.
fn cpu_times() -> anyhow::Result<(Duration, Duration)> {
    // Fields 14 and 15 of proc(5): user and kernel mode. Field 2 is a name in brackets that may hold spaces.
    let of = |path: &str| {
        let stat = std::fs::read_to_string(path).context("the benches run on Linux")?;
        let (_, after_name) = stat.rsplit_once(')').context("/proc names no thread")?;
        let ticks = after_name.split_whitespace().skip(11).take(2).map(str::parse::<u32>);
        anyhow::Ok(TICK * ticks.sum::<Result<u32, _>>()?)
    };
    let all = of("/proc/self/stat")?;
    let own = of("/proc/thread-self/stat")?;
    Ok((all.saturating_sub(own), own))
}
