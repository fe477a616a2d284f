//! This node's part in a split: while it leads the parent, it copies the rows into both children and then seals the
//! parent.
//!
//! The steps are in `baton_storage::records::split_copy`. They continue from the children's rows, so nothing here
//! outlives a crash or a leader change.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_consensus::state_machine::rows::AppliedState;
use baton_placement::split::SplitState;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry};
use baton_storage::records::split_copy::{CopyProgress, ReplicaSnapshot, SplitCopier, seal};
use baton_storage::records::splits::SplitRecord;
use futures::future::try_join;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::customers::LocalCustomers;
use crate::shards::ServedShard;

/// How much of the parent's rows and of its log one step reads.
const SCAN_BYTES: usize = 512 << 10;
const LOG_BYTES: usize = 2 << 20;

const POLL_EVERY: Duration = Duration::from_millis(50);

/// How long one try to seal the parent waits for delivery attempts. No new attempt begins meanwhile, not even for a
/// login code, so a single slow attempt is waited out over many short tries.
///
/// For a provider that is always slow, the limit grows by the time since the first failed try, divided by
/// [`DRAIN_GROWTH`].
const DRAIN_MIN: Duration = Duration::from_secs(2);
const DRAIN_GROWTH: u32 = 60;

/// How long the paused parent waits for its children. Then it decides again.
const PAUSE_MAX: Duration = Duration::from_secs(1);

type Result<T> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Takes part in one split after another, until the system group's replica stops.
pub async fn run(customers: Arc<LocalCustomers>) -> Result<()> {
    let mut topology = customers.system.watch_topology();
    while topology.wait_for(|topology| topology.running_splits().next().is_some()).await.is_ok() {
        if let Some(local) = LocalSplit::find(&customers) {
            tokio::select! {
                biased;
                _ = topology.wait_for(|topology| {
                    topology.running_splits().all(|split| split.id != local.split.id)
                }) => {}
                failed = local.work() => failed?,
            }
        }
        sleep(POLL_EVERY).await;
    }
    Ok(())
}

/// Reads the copy progress of this node's replica of a child.
pub(crate) async fn progress(child: &GroupHandle) -> Result<Option<CopyProgress>> {
    Ok(child.read(|records| Ok(CopyProgress::read(records))).await??)
}

/// A split whose three replicas run on this node.
struct LocalSplit<'a> {
    customers: &'a LocalCustomers,
    split: SplitRecord,
    parent: Arc<ServedShard>,
    children: [(GroupHandle, SplitCopier); 2],
}

impl<'a> LocalSplit<'a> {
    fn find(customers: &'a LocalCustomers) -> Option<Self> {
        let topology = customers.system.topology();
        let node = customers.system.node();
        let split = topology.running_splits().find(|split| topology.replica_on(split.shard, node).is_some())?.clone();
        let [lower, upper] = topology.slots.halves(split.shard)?;
        let child = |shard, slots, is_first| {
            Some((customers.shards.group(shard)?, SplitCopier { node, slots, is_first, scan_bytes: SCAN_BYTES }))
        };
        let children = [child(split.first.shard, lower, true)?, child(split.second.shard, upper, false)?];
        Some(Self { customers, parent: customers.shards.get(split.shard)?, split, children })
    }

    async fn work(&self) -> Result<()> {
        let groups = &self.customers.shards.groups;
        let mut first_failure: Option<Instant> = None;
        let mut next_seal = Instant::now();
        loop {
            let began = Instant::now();
            let progress = self.progress().await?;
            groups.set_copied(self.parent.group.id(), progress.iter().flatten().map(|known| known.index).min());
            if !self.gather_leadership().await || self.customers.readiness.disk_is_low() {
                sleep(POLL_EVERY).await;
                continue;
            }
            if !self.copy().await? {
                continue;
            }
            if !progress.iter().all(|known| known.as_ref().is_some_and(CopyProgress::is_scanned)) {
                sleep_until(began + groups.transfer_time(SCAN_BYTES)).await;
                continue;
            }
            let drain = DRAIN_MIN + first_failure.map_or(Duration::ZERO, |at| at.elapsed() / DRAIN_GROWTH);
            if self.may_seal() && Instant::now() >= next_seal && !self.try_seal(drain).await? {
                // Let the shard send messages for at least as long as this try blocked them.
                next_seal = Instant::now() + began.elapsed().max(PAUSE_MAX);
                first_failure.get_or_insert(began);
            }
            sleep(POLL_EVERY).await;
        }
    }

    async fn progress(&self) -> Result<[Option<CopyProgress>; 2]> {
        Ok(try_join(progress(&self.children[0].0), progress(&self.children[1].0)).await?.into())
    }

    /// Transfers the children to the parent's leader. Returns whether this node leads all three.
    async fn gather_leadership(&self) -> bool {
        let leads = |group: &GroupHandle| matches!(*group.leadership().borrow(), GroupLeadership::Leading { .. });
        let leader = match &*self.parent.group.leadership().borrow() {
            GroupLeadership::Following { leader: Some(hint) } => hint.member.as_ref().map(|member| member.node),
            _ => None,
        };
        for ((child, _), record) in self.children.iter().zip(self.split.children()) {
            if let Some(placed) = record.replicas.iter().find(|placed| Some(placed.node) == leader)
                && leads(child)
                && let Err(error) = child.transfer_leadership(placed.replica).await
            {
                tracing::debug!(
                    shard = %record.shard,
                    %error,
                    "failed to transfer a child to the leader of its parent"
                );
            }
        }
        leads(&self.parent.group) && self.children.iter().all(|(child, _)| leads(child))
    }

    /// Takes one step for each child. Returns whether both have the entries that the parent had applied before.
    async fn copy(&self) -> Result<bool> {
        let through = self.parent.group.applied().borrow().unwrap_or(0);
        let [first, second] = self.children.each_ref().map(|(child, copier)| self.step(child, copier, through));
        Ok(try_join(first, second).await? == (true, true))
    }

    async fn step(&self, child: &GroupHandle, copier: &SplitCopier, through: u64) -> Result<bool> {
        let parent = self.parent.group.clone();
        let log = match progress(child).await? {
            Some(known) => {
                self.customers
                    .shards
                    .groups
                    .read_changes(parent.id(), known.index, known.gate, through, LOG_BYTES)
                    .await?
            }
            None => None,
        };
        let is_current = log.as_ref().is_none_or(|log| log.index >= through);
        // A backlog of the log is not throttled, so the scan waits for it.
        let copier = SplitCopier { scan_bytes: if is_current { copier.scan_bytes } else { 0 }, ..copier.clone() };
        let target = child.clone();
        let step = move |parent: &dyn Records| -> Result<Option<GroupEntry>> {
            target.read_blocking(|child| Ok(copier.step(snapshot(parent)?, log, snapshot(child)?)?))?
        };
        let Some(entry) = spawn_blocking(move || parent.read_blocking(step)).await??? else { return Ok(true) };
        let applied = child.propose(&entry).await;
        if applied.is_err() {
            sleep(POLL_EVERY).await;
        }
        Ok(is_current && matches!(applied, Ok(ApplyOutcome::Accepted)))
    }

    fn may_seal(&self) -> bool {
        let status = self.parent.handle.status();
        let state = self.customers.system.topology().splits.get(&self.split.id).map(|split| split.state);
        state == Some(SplitState::Sealing) && status.leading && !status.catching_up
    }

    /// The children cannot learn the outcome of an attempt that the parent has begun, so none may be in flight.
    async fn try_seal(&self, drain: Duration) -> Result<bool> {
        let ServedShard { shard, handle, group, .. } = &*self.parent;
        let drained_in = handle.status().epoch;
        let Some(rest) = handle.pause_delivery(drain).await.filter(|rest| rest.all_settled) else { return Ok(false) };
        if !self.catch_up(drain).await? {
            return Ok(false);
        }
        let paused_at = Instant::now();
        let sealed = handle.transfer_leadership(rest, async {
            self.catch_up(PAUSE_MAX).await?;
            Ok(match seal(&self.progress().await?) {
                // Without a time limit: the shard must stay paused while the outcome is unknown.
                Some(entry @ GroupEntry::Seal { epoch, .. }) if epoch == drained_in => {
                    matches!(group.propose(&entry).await, Ok(ApplyOutcome::Accepted))
                }
                _ => false,
            })
        });
        let sealed: Result<bool> = sealed.await.unwrap_or(Ok(false));
        tracing::info!(
            %shard,
            paused_ms = paused_at.elapsed().as_millis(),
            sealed = matches!(sealed, Ok(true)),
            "paused a shard to split it"
        );
        sealed
    }

    async fn catch_up(&self, within: Duration) -> Result<bool> {
        let copy = async {
            while !self.copy().await? {}
            Ok(true)
        };
        timeout(within, copy).await.unwrap_or(Ok(false))
    }
}

impl Drop for LocalSplit<'_> {
    fn drop(&mut self) {
        self.customers.shards.groups.set_copied(self.parent.group.id(), None);
    }
}

fn snapshot(rows: &dyn Records) -> Result<ReplicaSnapshot<'_>> {
    let state = AppliedState::read(rows)?;
    Ok(ReplicaSnapshot { rows, index: state.position.map_or(0, |entry| entry.index), gate: state.gate })
}
