//! Tiered compaction of a keyspace: each row is rewritten once per tier, whatever the size of the keyspace.
//!
//! fjall's own compaction is leveled. It merges new data with all existing data, so it rewrites a shard of 200 MiB for
//! every 30 MiB of new rows. Here a sorted run is merged only with runs of similar size, and the result joins the next
//! tier. Readers search the newest run first, so runs must keep their order.
//!
//! ```text
//! level        0                   2                4                 6
//! sorted runs  flushed memtables   compacted once   compacted twice   all older data
//! ```
//!
//! Two fjall operations implement this: `PullDown` merges a whole level with the next, and `MoveDown` moves a level to
//! the next without rewriting it. A compaction writes to the empty level between two tiers, and its result is then
//! moved to the next tier. After a crash between the two steps, the next compaction starts with the move.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use ::fjall::compaction::Leveled;
use ::fjall::{AbstractTree, Database, Keyspace as Tree, LsmError};
use lsm_tree::compaction::{CompactionStrategy, MoveDown, PullDown};
use tokio::time::Instant;

use super::reclaimer::Reclaimer;

/// One tier of a keyspace.
#[derive(Debug, Clone, Copy)]
struct Tier {
    /// The fjall level that holds the tier's sorted runs, newest first.
    level: u8,
    /// The number of runs that are merged into one. A lower value means fewer runs for readers to search, but more
    /// tiers and compactions.
    fan_in: usize,
}

/// Flushed memtables have their own compaction thread, because fjall throttles writers when [too many](LEVEL_0_MAX)
/// pile up, and compacting the older tiers of a large shard takes minutes.
const YOUNG_TIERS: [Tier; 1] = [Tier { level: 0, fan_in: 6 }];
const OLD_TIERS: [Tier; 3] =
    [Tier { level: 2, fan_in: 4 }, Tier { level: 4, fan_in: 4 }, Tier { level: LAST_LEVEL, fan_in: 4 }];
/// The last level, which is compacted in place. No data is older, so its compactions drop tombstones.
pub(super) const LAST_LEVEL: u8 = 6;
/// The number of level 0 SSTables at which fjall compacts them itself, in case our thread is late. At 20, fjall
/// throttles writers.
const LEVEL_0_MAX: u8 = 19;
/// The number of keyspaces that can be queued for compaction, which is more than a node has. A keyspace that does not
/// fit is queued again after further writes.
const QUEUE_CAPACITY: usize = 256;
/// The disk space that must stay free during a compaction, which temporarily needs as much space as its input. This is
/// twice the default minimum at which a node accepts events. A compaction that does not fit is postponed, and readers
/// search more runs meanwhile.
pub(super) const FREE_BYTES_MIN: u64 = 1 << 30;
/// How long closing the store waits for a running compaction, which prevents the store from being reopened. The process
/// may exit before a large compaction ends. As after a crash, that compaction is then started again.
const LAST_COMPACTION_WAIT_MAX: Duration = Duration::from_secs(5);

/// Returns the strategy for fjall's own threads: do nothing unless flushed memtables pile up. fjall persists it with
/// the keyspace.
pub(super) fn fallback_strategy() -> Leveled {
    Leveled::default().with_l0_threshold(LEVEL_0_MAX).with_table_target_size(1 << 40)
}

/// Returns whether this module compacts the keyspace. A keyspace that was created with another strategy keeps it, and
/// fjall compacts it.
pub(super) fn is_tiered(tree: &Tree) -> bool {
    tree.config.compaction_strategy.get_config() == fallback_strategy().get_config()
}

/// A keyspace that has grown, so a compaction may be due.
struct Candidate {
    database: Database,
    tree: Tree,
}

/// Compacts the keyspaces of one store and frees their obsolete tables, on threads that stop when it is dropped.
pub(super) struct Compactor {
    /// The inputs of the threads. `drop` sets this to `None` to stop them.
    work: Option<(SyncSender<Candidate>, Reclaimer)>,
    stopped: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
    young: Arc<TierSet>,
    old: Arc<TierSet>,
}

/// The tiers that one thread compacts.
struct TierSet {
    all: &'static [Tier],
    /// Held during each step in these tiers, because concurrent steps could put an older run in front of a newer one.
    step_lock: Mutex<()>,
}

impl TierSet {
    fn new(all: &'static [Tier]) -> Arc<Self> {
        Arc::new(Self { all, step_lock: Mutex::default() })
    }
}

impl Compactor {
    /// Starts the threads, which inherit the caller's priority.
    pub(super) fn start() -> io::Result<Self> {
        let (grown, young) = sync_channel(QUEUE_CAPACITY);
        let (compacted, old) = sync_channel(QUEUE_CAPACITY);
        let (reclaimer, reclaiming) = Reclaimer::start()?;
        let stopped = Arc::new(AtomicBool::new(false));
        let young_tiers = TierSet::new(&YOUNG_TIERS);
        let old_tiers = TierSet::new(&OLD_TIERS);
        let compact = |name: &str, candidates, tiers: &Arc<TierSet>, next_stage: Option<SyncSender<Candidate>>| {
            let tiers = Arc::clone(tiers);
            let stopped = Arc::clone(&stopped);
            let reclaimer = reclaimer.clone();
            thread::Builder::new()
                .name(name.to_owned())
                .spawn(move || compact_each(candidates, &tiers, next_stage.as_ref(), &stopped, &reclaimer))
        };
        let threads = vec![
            reclaiming,
            compact("compact-young", young, &young_tiers, Some(compacted))?,
            compact("compact-old", old, &old_tiers, None)?,
        ];
        Ok(Self { work: Some((grown, reclaimer)), stopped, threads, young: young_tiers, old: old_tiers })
    }

    /// Performs one step towards moving the SSTables of `level` to the next tier, or rewriting those of the last level,
    /// even if none is due. Returns `false` if nothing was done.
    pub(super) fn force(&self, database: &Database, tree: &Tree, level: u8) -> Result<bool, LsmError> {
        let Some((_, reclaimer)) = &self.work else { return Ok(false) };
        let tier = Tier { level: level - level % 2, fan_in: 1 };
        let tiers = if tier.level < OLD_TIERS[0].level { &self.young } else { &self.old };
        Candidate { database: database.clone(), tree: tree.clone() }.compact(&[tier], &tiers.step_lock, reclaimer)
    }

    /// Queues a keyspace that has grown for any due compaction, and has its memtable freed in the background later.
    pub(super) fn notify_growth(&self, database: &Database, tree: &Tree) {
        if let Some((grown, reclaimer)) = &self.work {
            reclaimer.drop_later(tree.tree.active_memtable(), |memtable| Arc::strong_count(memtable) > 1);
            let _ = grown.try_send(Candidate { database: database.clone(), tree: tree.clone() });
        }
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.stopped.store(true, Ordering::Relaxed);
        self.work = None;
        let started = Instant::now();
        while started.elapsed() < LAST_COMPACTION_WAIT_MAX && !self.threads.iter().all(JoinHandle::is_finished) {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Compacts `tiers` of each candidate, and then forwards the candidate to `next_stage`.
fn compact_each(
    candidates: Receiver<Candidate>,
    tiers: &TierSet,
    next_stage: Option<&SyncSender<Candidate>>,
    stopped: &AtomicBool,
    reclaimer: &Reclaimer,
) {
    for candidate in candidates {
        let exists = candidate.existence_check();
        while !stopped.load(Ordering::Relaxed) && is_tiered(&candidate.tree) && exists() {
            match candidate.compact(tiers.all, &tiers.step_lock, reclaimer) {
                Ok(true) => {}
                Ok(false) => break,
                Err(error) => {
                    tracing::error!(
                        %error,
                        keyspace = %candidate.tree.name(),
                        "a compaction failed and will be retried after further writes"
                    );
                    break;
                }
            }
        }
        if let Some(next_stage) = next_stage {
            let _ = next_stage.try_send(candidate);
        }
    }
}

impl Candidate {
    /// Returns a closure that checks whether the store still has the keyspace. fjall does not delete a dropped keyspace
    /// while a handle to it exists.
    fn existence_check(&self) -> impl Fn() -> bool + Send + use<> {
        let keyspaces = Arc::clone(&self.database.supervisor.keyspaces);
        let name = self.tree.name().clone();
        let id = self.tree.id();
        move || keyspaces.read().is_ok_and(|keyspaces| keyspaces.get(&name).is_some_and(|tree| tree.id() == id))
    }

    /// Performs one step, and has the replaced SSTables deleted in the background. Returns `false` if nothing was done.
    fn compact(&self, tiers: &[Tier], step_lock: &Mutex<()>, reclaimer: &Reclaimer) -> Result<bool, LsmError> {
        let _stepping = step_lock.lock().unwrap_or_else(PoisonError::into_inner);
        let before = self.tree.tree.current_version();
        if !self.step(tiers, self.free_bytes())? {
            return Ok(false);
        }
        // fjall keeps a file for each version of the tree, and deletes the oldest first. The replaced SSTables are
        // unused once the file of the previous version is gone.
        let tree = self.tree.clone();
        let last = self.tree.tree.current_version().id() - 1;
        let exists = self.existence_check();
        reclaimer.drop_later(before, move |_| tree.path().join(format!("v{last}")).exists() && exists());
        Ok(true)
    }

    /// Returns the free space of the keyspace's disk.
    fn free_bytes(&self) -> u64 {
        let space = rustix::fs::statvfs(&self.tree.tree.tree_config().path);
        // If the free space is unknown, try anyway: the compaction fails if the disk fills up.
        space.map_or(u64::MAX, |space| space.f_bavail.saturating_mul(space.f_frsize))
    }

    /// Performs the first move or compaction in `tiers` that is due and fits on the disk. Returns `false` if nothing
    /// was done.
    fn step(&self, tiers: &[Tier], free_bytes: u64) -> Result<bool, LsmError> {
        let version = self.tree.tree.current_version();
        let runs = |level: u8| version.level(level.into()).map_or(0, |level| level.run_count());
        let fits = |level: u8| {
            version.level(level.into()).is_none_or(|level| free_bytes >= level.size().saturating_add(FREE_BYTES_MIN))
        };
        let due = tiers.iter().find_map(|Tier { level, fan_in }| -> Option<Arc<dyn CompactionStrategy>> {
            let between = if *level == LAST_LEVEL { level - 1 } else { level + 1 };
            match (runs(*level) >= *fan_in && fits(*level), *level) {
                _ if runs(between) == 1 => Some(Arc::new(MoveDown(between, between + 1))),
                // Merge these runs. A move would treat them as a single run, and readers would miss rows where they
                // overlap.
                _ if runs(between) > 1 => Some(Arc::new(PullDown(between, between + 1))),
                (true, LAST_LEVEL) => Some(Arc::new(PullDown(between, LAST_LEVEL))),
                (true, level) => Some(Arc::new(PullDown(level, between))),
                (false, _) => None,
            }
        });
        let Some(due) = due else { return Ok(false) };
        self.tree.tree.compact(due, self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc())?;
        // fjall ignores the request if it is already compacting these tables.
        Ok(self.tree.tree.current_version().id() != version.id())
    }
}

#[cfg(test)]
mod tests;
