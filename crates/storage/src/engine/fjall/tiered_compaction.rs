//! Tiered compaction of a keyspace: a row is written again once for each tier, however much there is.
//!
//! fjall's own compaction is leveled. It merges what is new with all that there is: a shard of 200 MiB is written again for each 30 MiB
//! that are new. Here sorted runs are compacted with others of about their size, and the result waits for more like it. A reader looks for a
//! key in the newest run first, so runs keep their order.
//!
//! ```text
//! level        0                   2                4                 6
//! sorted runs  flushed memtables   compacted once   compacted twice   all that is older
//! ```
//!
//! fjall has two steps for this: to compact all of a level and the next one, and to move a level to the next one, which writes nothing.
//! So the level between two tiers is empty but for a moment: a compaction writes there, and its result moves on. If a crash came in
//! between, the next compaction begins with the move.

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
    /// Where its sorted runs are, newest first.
    level: u8,
    /// So many runs are compacted into one. A reader looks into each run; the fewer there may be, the more tiers and compactions there
    /// are.
    fan_in: usize,
}

/// Flushed memtables are compacted by a thread of its own: fjall slows writers down when [many of them](LEVEL_0_MAX) wait, and compacting
/// what is older takes minutes in a large shard.
const YOUNG: [Tier; 1] = [Tier { level: 0, fan_in: 6 }];
const OLD: [Tier; 3] = [Tier { level: 2, fan_in: 4 }, Tier { level: 4, fan_in: 4 }, Tier { level: OLDEST, fan_in: 4 }];
/// The last level, whose runs stay here when they are compacted. Nothing is older, so tombstones go.
pub(super) const OLDEST: u8 = 6;
/// With more SSTables than this in level 0, fjall compacts them by itself, should the thread here be late. From 20 on it slows writers down.
const LEVEL_0_MAX: u8 = 19;
/// Keyspaces that wait for a compaction. A node has fewer; should one not fit, it comes again when it has grown once more.
const WAITING_MAX: usize = 256;
/// A compaction needs as much disk as what it compacts until it is done, and leaves at least so much free: twice what a node needs by
/// default to take events. What does not fit waits for room, and readers look into more runs.
pub(super) const FREE_BYTES_MIN: u64 = 1 << 30;
/// How long whoever closes the store waits for a compaction in flight: until then nobody else can open it. The process may end before
/// a large one does, as by a crash: fjall begins it anew.
const LAST_COMPACTION_WAIT_MAX: Duration = Duration::from_secs(5);

/// The strategy that fjall follows by itself: to do nothing, unless flushed memtables pile up. It writes that down with the keyspace.
pub(super) fn fallback_strategy() -> Leveled {
    Leveled::default().with_l0_threshold(LEVEL_0_MAX).with_table_target_size(1 << 40)
}

/// Whether a keyspace is compacted here. Those that were created by an earlier Baton are not: fjall follows the strategy of then.
pub(super) fn is_tiered(tree: &Tree) -> bool {
    tree.config.compaction_strategy.get_config() == fallback_strategy().get_config()
}

/// A keyspace that has grown, so a compaction may be due.
struct Candidate {
    database: Database,
    tree: Tree,
}

/// Compacts the keyspaces of one store, and frees what they no longer need, on threads that end with this.
pub(super) struct Compactor {
    /// Until this ends.
    work: Option<(SyncSender<Candidate>, Reclaimer)>,
    ended: Arc<AtomicBool>,
    threads: Vec<JoinHandle<()>>,
    young: Arc<Tiers>,
    old: Arc<Tiers>,
}

/// The tiers of one thread.
struct Tiers {
    all: &'static [Tier],
    /// Held during each step in them, because two steps at once could put an older run in front of a newer one.
    stepping: Mutex<()>,
}

impl Tiers {
    fn new(all: &'static [Tier]) -> Arc<Self> {
        Arc::new(Self { all, stepping: Mutex::default() })
    }
}

impl Compactor {
    /// The threads have the priority of whoever calls this.
    pub(super) fn start() -> io::Result<Self> {
        let (grown, young) = sync_channel(WAITING_MAX);
        let (compacted, old) = sync_channel(WAITING_MAX);
        let (reclaimer, reclaiming) = Reclaimer::start()?;
        let ended = Arc::new(AtomicBool::new(false));
        let young_tiers = Tiers::new(&YOUNG);
        let old_tiers = Tiers::new(&OLD);
        let compact = |name: &str, candidates, tiers: &Arc<Tiers>, then: Option<SyncSender<Candidate>>| {
            let tiers = Arc::clone(tiers);
            let ended = Arc::clone(&ended);
            let reclaimer = reclaimer.clone();
            thread::Builder::new()
                .name(name.to_owned())
                .spawn(move || compact_each(candidates, &tiers, then.as_ref(), &ended, &reclaimer))
        };
        let threads = vec![
            reclaiming,
            compact("compact-young", young, &young_tiers, Some(compacted))?,
            compact("compact-old", old, &old_tiers, None)?,
        ];
        Ok(Self { work: Some((grown, reclaimer)), ended, threads, young: young_tiers, old: old_tiers })
    }

    /// Does one step towards moving the SSTables of a level to the next tier, or rewriting those of the last level, even if that is not
    /// due. `false` if nothing was done.
    pub(super) fn force(&self, database: &Database, tree: &Tree, level: u8) -> Result<bool, LsmError> {
        let Some((_, reclaimer)) = &self.work else { return Ok(false) };
        let tier = Tier { level: level - level % 2, fan_in: 1 };
        let tiers = if tier.level < OLD[0].level { &self.young } else { &self.old };
        Candidate { database: database.clone(), tree: tree.clone() }.compact(&[tier], &tiers.stepping, reclaimer)
    }

    /// Compacts what is due in a keyspace of that database that has grown, as soon as it is its turn.
    pub(super) fn grew(&self, database: &Database, tree: &Tree) {
        if let Some((grown, reclaimer)) = &self.work {
            reclaimer.drop_later(tree.tree.active_memtable(), |memtable| Arc::strong_count(memtable) > 1);
            let _ = grown.try_send(Candidate { database: database.clone(), tree: tree.clone() });
        }
    }
}

impl Drop for Compactor {
    fn drop(&mut self) {
        self.ended.store(true, Ordering::Relaxed);
        self.work = None;
        let begun = Instant::now();
        while begun.elapsed() < LAST_COMPACTION_WAIT_MAX && !self.threads.iter().all(JoinHandle::is_finished) {
            thread::sleep(Duration::from_millis(1));
        }
    }
}

/// Compacts these tiers of each candidate, and passes it on.
fn compact_each(
    candidates: Receiver<Candidate>,
    tiers: &Tiers,
    then: Option<&SyncSender<Candidate>>,
    ended: &AtomicBool,
    reclaimer: &Reclaimer,
) {
    for candidate in candidates {
        let is_there = candidate.is_there();
        while !ended.load(Ordering::Relaxed) && is_tiered(&candidate.tree) && is_there() {
            match candidate.compact(tiers.all, &tiers.stepping, reclaimer) {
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
        if let Some(then) = then {
            let _ = then.try_send(candidate);
        }
    }
}

impl Candidate {
    /// Tells whether the store still has the keyspace. Of one that was dropped fjall does not let go while anybody holds it.
    fn is_there(&self) -> impl Fn() -> bool + Send + use<> {
        let keyspaces = Arc::clone(&self.database.supervisor.keyspaces);
        let name = self.tree.name().clone();
        let id = self.tree.id();
        move || keyspaces.read().is_ok_and(|keyspaces| keyspaces.get(&name).is_some_and(|tree| tree.id() == id))
    }

    /// Does one step, and has the SSTables that it replaces deleted in the background.
    fn compact(&self, tiers: &[Tier], stepping: &Mutex<()>, reclaimer: &Reclaimer) -> Result<bool, LsmError> {
        let _stepping = stepping.lock().unwrap_or_else(PoisonError::into_inner);
        let before = self.tree.tree.current_version();
        if !self.step(tiers, self.free_bytes())? {
            return Ok(false);
        }
        // fjall has a file for each version of the tree, and lets go of the oldest first.
        let tree = self.tree.clone();
        let last = self.tree.tree.current_version().id() - 1;
        let is_there = self.is_there();
        reclaimer.drop_later(before, move |_| tree.path().join(format!("v{last}")).exists() && is_there());
        Ok(true)
    }

    /// What is free on the disk.
    fn free_bytes(&self) -> u64 {
        let space = rustix::fs::statvfs(&self.tree.tree.tree_config().path);
        // Should the disk not say it, a compaction does once it is full.
        space.map_or(u64::MAX, |space| space.f_bavail.saturating_mul(space.f_frsize))
    }

    /// Does the first thing that is due in these tiers and has room on the disk. `false` if nothing was done.
    fn step(&self, tiers: &[Tier], free_bytes: u64) -> Result<bool, LsmError> {
        let version = self.tree.tree.current_version();
        let runs = |level: u8| version.level(level.into()).map_or(0, |level| level.run_count());
        let fits = |level: u8| {
            version.level(level.into()).is_none_or(|level| free_bytes >= level.size().saturating_add(FREE_BYTES_MIN))
        };
        let due = tiers.iter().find_map(|Tier { level, fan_in }| -> Option<Arc<dyn CompactionStrategy>> {
            let between = if *level == OLDEST { level - 1 } else { level + 1 };
            match (runs(*level) >= *fan_in && fits(*level), *level) {
                _ if runs(between) == 1 => Some(Arc::new(MoveDown(between, between + 1))),
                // A move would make one run of them, and a reader would not look for rows in both.
                _ if runs(between) > 1 => Some(Arc::new(PullDown(between, between + 1))),
                (true, OLDEST) => Some(Arc::new(PullDown(between, OLDEST))),
                (true, level) => Some(Arc::new(PullDown(level, between))),
                (false, _) => None,
            }
        });
        let Some(due) = due else { return Ok(false) };
        self.tree.tree.compact(due, self.database.supervisor.snapshot_tracker.get_seqno_safe_to_gc())?;
        // fjall does nothing where it is compacting already.
        Ok(self.tree.tree.current_version().id() != version.id())
    }
}

#[cfg(test)]
mod tests;
