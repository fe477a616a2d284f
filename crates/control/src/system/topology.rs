//! The topology: an in-memory view of the cluster-wide state that the system Raft group stores. Every node reloads it
//! as its replica applies changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::access::Keyring;
use baton_model::audit::AuditChange;
use baton_model::catch_up::{CatchUpPhase, RestoreState};
use baton_model::format::DataFormat;
use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::kill_switch::KillSwitches;
use baton_model::slots::{SlotTable, initial_slots};
use baton_model::source::PartitionId;
use baton_model::text_id::CustomerId;
use baton_placement::balancer::BalancerSettings;
use baton_placement::operation::{MoveOperation, OperationId};
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_storage::records::archive::{self, ArchiveStatus, RestoreSource};
use baton_storage::records::job_runs::{JobRun, job_runs};
use baton_storage::records::rebuilds::{RebuildRecord, SystemRebuildRecord, rebuilds, system_rebuild};
use baton_storage::records::scrubs::{ScrubSchedule, scrubs};
use baton_storage::records::sessions::{EndedSessions, ended_sessions};
use baton_storage::records::splits::{SplitRecord, slot_table, splits};
use baton_storage::records::suppression_list::{self, ListGroup};
use baton_storage::records::{
    ClusterRecord, LinkKey, NodeRecord, NodeRestrictionRecord, PlacementRecord, ReadRowError, ShardRecord, audit_write,
    balancer, cluster, cluster_write, keyring, kill_switches, link_key, node_restrictions, nodes, operations,
    placement, restoration, shards,
};
use jiff::Timestamp;
use tokio::sync::watch;

use super::audit::AuditedCall;
use super::fencing::ArchiveCheck;
use super::{GroupWriteError, SystemGroup, SystemReadError};
use crate::clock::TestClock;

/// The job run which records that a cluster without documents has customers.
const WITHOUT_DOCUMENTS: (&str, &str) = ("earlier-customers", "");

/// A snapshot of the cluster's members, shard placement and settings.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Topology {
    /// The cluster's identity and settings. `None` until it is initialised.
    pub cluster: Option<ClusterRecord>,
    /// The member nodes.
    pub nodes: BTreeMap<NodeId, NodeRecord>,
    /// The shards and their replicas. Empty until all expected nodes have joined.
    pub shards: BTreeMap<ShardId, ShardRecord>,
    /// Which shard owns which customers.
    pub slots: SlotTable,
    /// The shard splits that are in progress or ended recently.
    pub splits: BTreeMap<OperationId, SplitRecord>,
    /// The placement version, the last operation id, the pinned leaders, the moved shards and the lost nodes.
    pub placement: PlacementRecord,
    /// The replica moves that are in progress or ended recently.
    pub operations: BTreeMap<OperationId, MoveOperation>,
    /// The nodes that are in maintenance or being decommissioned.
    pub restrictions: BTreeMap<NodeId, NodeRestrictionRecord>,
    /// The settings for automatic replica moves.
    pub balancer: BalancerSettings,
    /// The switches with which operators pause sending.
    pub kill_switches: KillSwitches,
    /// The key that signs links in messages. It is created with the cluster, or else when its format is raised.
    pub link_key: Option<LinkKey>,
    /// The API keys, and whether they are required.
    pub keyring: Keyring,
    /// The Raft group of the suppression list. It is created after the shards.
    pub list_group: Option<ListGroup>,
    /// Whether profiles have opt-outs from before data format 11 that the suppression list still lacks.
    pub has_unlisted_opt_outs: bool,
    /// The record of the cluster's restore, if it was restored. Restores below data format 8 left none.
    pub restoration: Option<RestoreState>,
    /// What the cluster was restored from.
    pub restore_source: RestoreSource,
    /// The progress of the archive, the continuous backup.
    pub archive: Option<ArchiveStatus>,
    /// Whether this node knows how the cluster compares with that archive. It is not stored.
    pub archive_check: ArchiveCheck,
    /// The removal of erased customers from disk.
    pub scrubs: ScrubSchedule,
    /// Whether events merge customers.
    pub merge: baton_model::identity::MergeSettings,
    /// When inactive customers are erased.
    pub retention: baton_model::erasure::CustomerRetention,
    /// The time zones that statistics had before the present one.
    pub former_zones: baton_storage::records::former_zones::FormerZones,
    /// The latest rebuild (recovery from one surviving replica) of each shard that has had one.
    pub rebuilds: BTreeMap<ShardId, RebuildRecord>,
    /// The latest rebuild of the system group or the suppression list.
    pub system_rebuild: Option<SystemRebuildRecord>,
    /// The last runs of scheduled jobs.
    pub job_runs: Vec<JobRun>,
    /// The console sessions that were logged out.
    pub ended_sessions: EndedSessions,
    /// The node that last responded at each peer address that several nodes share. Observed locally, and not stored.
    pub occupants: BTreeMap<String, NodeId>,
}

impl Topology {
    /// Returns the time that the development clock was last stepped to, if any.
    pub fn test_clock(&self) -> Option<Timestamp> {
        self.cluster.as_ref()?.test_clock
    }

    /// Returns the cluster's data format, or `None` until the cluster is initialised.
    pub fn format(&self) -> Option<DataFormat> {
        self.cluster.as_ref().map(|cluster| DataFormat(cluster.format))
    }

    /// Whether the cluster's data format is older than any that this release can write. Until the format is raised,
    /// only the system group runs, and it accepts no other write.
    pub fn is_outdated(&self) -> bool {
        self.format().is_some_and(|format| format < DataFormat::OLDEST)
    }

    /// Returns the unfinished catch-up after a restore, during which shards store events and send nothing.
    pub fn catch_up(&self) -> Option<CatchUpPhase> {
        self.restoration.as_ref()?.unfinished_catch_up()
    }

    /// Returns a shard's rebuild if the operator has not yet released the shard to send again.
    pub fn unreleased_rebuild(&self, shard: ShardId) -> Option<&RebuildRecord> {
        self.rebuilds.get(&shard).filter(|rebuild| rebuild.catch_up.finish.is_none())
    }

    /// Returns the rebuild of the system group or the suppression list, if the operator has not yet released it.
    pub fn unreleased_system_rebuild(&self) -> Option<&SystemRebuildRecord> {
        self.system_rebuild.as_ref().filter(|rebuild| !rebuild.is_released)
    }

    /// Returns the number of shards that the cluster was initialised with. Exports and source partitions are divided by
    /// this number, which splits do not change.
    pub fn initial_shard_count(&self) -> u32 {
        self.cluster.as_ref().map_or(1, |cluster| cluster.shard_count)
    }

    /// Returns the shard that reads a broker partition and stores its offset.
    pub fn partition_reader(&self, partition: &PartitionId) -> ShardId {
        let count = self.initial_shard_count();
        self.slots.owner(initial_slots(partition.initial_shard(count), count).start)
    }

    /// The splits whose children have replicas.
    pub fn running_splits(&self) -> impl Iterator<Item = &SplitRecord> {
        self.splits.values().filter(|split| split.state.is_running())
    }

    /// A shard, and those that it was split from, as far as their splits are still listed.
    pub fn lineage(&self, shard: ShardId) -> impl Iterator<Item = ShardId> {
        std::iter::successors(Some(shard), |child| {
            self.splits.values().find(|split| split.child_ids().contains(child)).map(|split| split.shard)
        })
    }

    /// The running split of which a shard is a child.
    pub fn split_creating(&self, child: ShardId) -> Option<&SplitRecord> {
        self.running_splits().find(|split| split.child_ids().contains(&child))
    }

    /// The last successful run of a scheduled job.
    pub fn job_run(&self, job: &str, instance: &str) -> Option<&JobRun> {
        self.job_runs.iter().find(|run| run.job == job && run.instance == instance)
    }

    /// Returns whether a node used to be a member. A newly joined node is not mistaken for a removed one, because a
    /// topology that lacks it has not issued its id either.
    pub fn was_removed(&self, node: NodeId) -> bool {
        let was_issued = self.cluster.as_ref().is_some_and(|cluster| node.0 > 0 && node.0 < cluster.next_node);
        was_issued && !self.nodes.is_empty() && !self.nodes.contains_key(&node)
    }

    /// Returns the other node that has taken over `node`'s peer address, if any. An address belongs to the node that
    /// last responded there, or else to the one that joined last.
    pub fn replacement_of(&self, node: &NodeRecord) -> Option<&NodeRecord> {
        let responder = self.occupants.get(&node.peer_address).and_then(|occupant| self.nodes.get(occupant));
        let newest = || self.nodes.values().rfind(|other| other.peer_address == node.peer_address);
        responder.or_else(newest).filter(|occupant| occupant.node != node.node)
    }

    /// Returns all nodes except those whose address now belongs to a replacement.
    pub fn current_nodes(&self) -> impl Iterator<Item = &NodeRecord> {
        self.nodes.values().filter(|node| self.replacement_of(node).is_none())
    }

    /// Returns whether the node's stored gRPC address, zone or capacity differs from `configured`.
    pub(crate) fn has_outdated_config(&self, node: NodeId, configured: &AdvertisedConfig) -> bool {
        let AdvertisedConfig { grpc_address, zone, capacity } = configured;
        self.nodes.get(&node).is_some_and(|stored| {
            stored.grpc_address != *grpc_address || stored.zone != *zone || stored.capacity != *capacity
        })
    }

    /// The replica that a node has of a shard, or of a child that is being copied.
    pub fn replica_on(&self, shard: ShardId, node: NodeId) -> Option<ReplicaId> {
        let child = || self.running_splits().flat_map(SplitRecord::children).find(|child| child.shard == shard);
        let record = self.shards.get(&shard).or_else(child)?;
        record.replicas.iter().find(|placed| placed.node == node).map(|placed| placed.replica)
    }
}

impl SystemGroup {
    /// Returns the latest topology that this node has loaded.
    pub fn topology(&self) -> Arc<Topology> {
        Arc::clone(&self.topology.borrow())
    }

    /// The shard that owns a customer.
    pub fn shard_of(&self, customer: &CustomerId) -> ShardId {
        self.topology.borrow().slots.shard_of(customer)
    }

    /// Returns whether documents have ever been published or restored.
    pub fn has_documents(&self) -> bool {
        self.group().gate().definitions_version.0 > 0
    }

    /// Returns whether the cluster has documents or customers, so that nothing can be restored into it.
    pub fn is_in_use(&self) -> bool {
        self.has_documents() || self.topology().job_run(WITHOUT_DOCUMENTS.0, WITHOUT_DOCUMENTS.1).is_some()
    }

    /// Records that the cluster is in use although it has no documents, as earlier releases allowed.
    pub async fn record_use_without_documents(&self) -> Result<(), ClusterError> {
        self.record_job_run(WITHOUT_DOCUMENTS.0, WITHOUT_DOCUMENTS.1, "").await
    }

    /// Returns whether a restore has begun, and has not yet published its documents.
    pub fn is_being_restored(&self) -> bool {
        !self.is_in_use() && self.topology().restore_source.has_begun
    }

    /// Returns whether the cluster may write an archive. An isolated one may not, and nor may a cluster without
    /// documents, which may be waiting for a restore.
    pub fn may_archive(&self) -> bool {
        self.has_documents() && !self.topology().is_isolated()
    }

    /// Subscribes to changes of the topology.
    pub fn watch_topology(&self) -> watch::Receiver<Arc<Topology>> {
        self.topology.subscribe()
    }

    /// Reads the topology from the local replica.
    pub async fn read_topology(&self) -> Result<Topology, SystemReadError> {
        let occupants = self.topology().occupants.clone();
        let archive_check = self.topology().archive_check;
        self.read(move |records| {
            let nodes = nodes(records)?.into_iter().map(|node| (node.node, node)).collect();
            let shards = shards(records)?.into_iter().map(|shard| (shard.shard, shard)).collect();
            let operations = operations(records)?.into_iter().map(|operation| (operation.id, operation)).collect();
            let restrictions =
                node_restrictions(records)?.into_iter().map(|restriction| (restriction.node, restriction)).collect();
            let cluster = cluster(records)?;
            let placement = placement(records)?;
            let balancer = balancer(records)?;
            let kill_switches = kill_switches(records)?;
            let link_key = link_key(records)?;
            Ok::<_, ReadRowError>(Topology {
                cluster,
                nodes,
                shards,
                placement,
                operations,
                restrictions,
                balancer,
                kill_switches,
                link_key,
                slots: slot_table(records)?,
                splits: splits(records)?.into_iter().map(|split| (split.id, split)).collect(),
                keyring: keyring(records)?,
                list_group: suppression_list::group(records)?,
                has_unlisted_opt_outs: suppression_list::has_unlisted_opt_outs(records)?,
                restoration: restoration(records)?,
                restore_source: archive::restore_source(records)?,
                archive: archive::status(records)?,
                scrubs: scrubs(records)?,
                merge: baton_storage::records::merges::settings(records)?,
                retention: baton_storage::records::expiry::settings(records)?,
                former_zones: baton_storage::records::former_zones::former_zones(records)?,
                rebuilds: rebuilds(records)?.into_iter().map(|rebuild| (rebuild.shard, rebuild)).collect(),
                system_rebuild: system_rebuild(records)?,
                job_runs: job_runs(records)?,
                ended_sessions: ended_sessions(records)?,
                occupants,
                archive_check,
            })
        })
        .await
    }

    /// Reloads the topology, and notifies subscribers if it has changed.
    pub async fn refresh(&self) -> Result<(), SystemReadError> {
        let _guard = self.refreshing.lock().await;
        let mut now = self.read_topology().await?;
        self.topology.send_if_modified(|before| {
            // It may have changed during the read.
            now.archive_check = before.archive_check;
            let changed = **before != now;
            if changed {
                *before = Arc::new(now);
            }
            changed
        });
        Ok(())
    }

    /// Records that `node` responded at `address` to a request for another node.
    pub async fn record_occupant(&self, address: &str, node: NodeId) {
        let _guard = self.refreshing.lock().await;
        self.topology.send_if_modified(|topology| {
            topology.nodes.get(&node).is_some_and(|record| record.peer_address == address)
                && Arc::make_mut(topology).occupants.insert(address.to_owned(), node) != Some(node)
        });
    }

    /// Reloads the topology now and whenever the replica applies entries, until the replica stops.
    pub async fn follow(self: Arc<Self>) {
        let mut applied = self.group().applied();
        loop {
            if let Err(error) = self.refresh().await {
                tracing::error!(%error, "failed to refresh the cluster topology; this node's copy may be out of date");
            }
            if applied.changed().await.is_err() {
                return;
            }
        }
    }

    /// Stores the time that the test clock was stepped to, if it is later than the stored one. Fails unless this node
    /// leads.
    pub async fn write_test_clock(&self, to: Timestamp, by: &AuditActor) -> Result<(), GroupWriteError> {
        let mut writer = self.writer().await?;
        let read_failed = |error: SystemReadError| GroupWriteError::OutcomeUnknown { reason: error.to_string() };
        let known = self.read_topology().await.map_err(read_failed)?;
        let Some(mut cluster) = known.cluster.filter(|cluster| cluster.test_clock.is_none_or(|at| at < to)) else {
            return Ok(());
        };
        let before = cluster.test_clock.replace(to).map_or_default(|at| at.to_string());
        let change = AuditChange { what: "test clock".to_owned(), before, after: to.to_string() };
        let entry =
            self.next_audit_entry(AuditedCall::new("advance-clock", by), vec![change]).await.map_err(read_failed)?;
        let rows = std::iter::once(cluster_write(&cluster)).chain([audit_write(&entry)]);
        let version = writer.version();
        writer.write(rows.collect(), version).await
    }

    /// Keeps this node's test clock at the stored time, until the replica stops.
    pub async fn sync_test_clock(self: Arc<Self>, clock: Arc<TestClock>) {
        let mut topology = self.watch_topology();
        loop {
            if let Some(at) = topology.borrow_and_update().test_clock() {
                clock.step_to(at);
            }
            if topology.changed().await.is_err() {
                return;
            }
        }
    }
}
