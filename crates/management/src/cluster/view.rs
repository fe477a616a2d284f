//! Nodes and shards, as this node sees them.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_control::system::audit;
use baton_control::system::fencing::ArchiveCheck;
use baton_control::system::topology::Topology;
use baton_delivery::provider_health::FailingProvider;
use baton_jobs::archive::Archiver;
use baton_model::catch_up::CatchUpPhase;
use baton_model::ids::{NodeId, ShardId};
use baton_model::time::saturating_add;
use baton_placement::balancer::BalancerSettings;
use baton_placement::observed::{ObservedState, RaftGroup};
use baton_ports::gatekeeper::Gatekeeper;
use baton_ports::readiness::Readiness;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::NodeRecord;
use baton_storage::records::archive::{ArchiveStatus, RestoreSource};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_worker::health::vitals::Throughput;
use baton_worker::job_runner::JobStatus;
use jiff::SignedDuration;
use sha2::{Digest, Sha256};

use super::nodes::node_state;
use super::rebuild::system_rebuild_to_pb;
use super::{ClusterService, balancer, kill_switches, merge, scrub};

/// How long a node may take to report its status. A slower node is shown as unreachable, so that the caller still
/// learns about the others.
pub(super) const VIEW_MAX: Duration = Duration::from_secs(2);

impl ClusterService {
    /// The cluster as its nodes see it.
    pub(super) async fn view(&self, deadline: CallDeadline) -> Result<pb::Cluster, RpcError> {
        if !self.forwarder.may_forward() {
            return Ok(self.view_here());
        }
        let here = async { Ok(self.view_here()) };
        let there = method!(ClusterServiceClient::get_cluster);
        merge::views(
            self.forwarder.query_all_nodes(deadline.at_most(VIEW_MAX), &pb::GetClusterRequest {}, here, there).await,
        )
    }

    fn view_here(&self) -> pb::Cluster {
        let topology = self.system.topology();
        let lags = self.vitals.lags();
        let here = self.system.node();
        let known = topology.nodes.values().map(|node| (node.node, self.peer_view(node, &lags)));
        let mut nodes: BTreeMap<_, _> = known.collect();
        // A node that is not in the topology yet has no zone or capacity.
        let (zone, capacity) = nodes.remove(&here).map_or_default(|node| (node.zone, node.capacity));
        nodes.insert(here, pb::Node { zone, capacity, ..self.this_node() });
        let observed = self.system.observed(&topology);
        let grace = SignedDuration::from_millis(topology.balancer.removal_grace_ms().into());
        for (node, view) in &mut nodes {
            view.duty = topology.restrictions.get(node).map_or_default(audit::describe_restriction);
            view.state = node_state(&topology, *node).into();
            view.voter = observed.votes_in(RaftGroup::System, *node);
            let lost_since = topology.placement.lost_since.get(node);
            view.removal_time = lost_since.map(|since| instant::to_pb(saturating_add(*since, grace)));
        }
        // Include shards without a replica here, because no other node may report a shard that has no leader.
        let shards = topology.shards.keys().map(|shard| self.shard_view(*shard, &topology, &observed)).collect();
        let balancer = &topology.balancer;
        let balancer = BalancerSettings { paused: balancer.paused_at(self.system.now()).cloned(), ..balancer.clone() };
        let switches = self.system.kill_switches(self.clock.now());
        pb::Cluster {
            id: self.customers.cluster.to_string(),
            nodes: nodes.into_values().collect(),
            shards,
            definitions_version: self.definitions.version().0,
            balancer: Some(balancer::to_pb(balancer)),
            kill_switches: switches.iter().map(kill_switches::to_pb).collect(),
            catch_up: topology.catch_up().map(catch_up_to_pb),
            scrub: scrub::to_pb(&topology.scrubs, self.clock.now()),
            format: topology.format().map_or(0, |format| format.0),
            controller: self.system.leader().map_or(0, |node| node.0),
            closed: self.guard.is_secured(),
            archive: self.vitals.archive_age().map(|age| archive_to_pb(topology.archive.clone(), age)),
            restore_source: source_to_pb(topology.restore_source.clone()),
            restore_wait: self.guard.restore_wait().unwrap_or_default().into(),
            archive_location: self.archiver.as_deref().map_or_default(Archiver::location_address),
            lineage: topology.restoration.as_ref().map_or_default(|restoration| restoration.lineage.to_string()),
            successor: topology.successor().unwrap_or_default().to_owned(),
            awaits_archive: topology.archive_check == ArchiveCheck::Overdue && self.system.leader().is_some(),
            majority_lost: [RaftGroup::System, RaftGroup::SuppressionList]
                .into_iter()
                .any(|group| observed.has_lost_majority(group)),
            system_rebuild: topology.unreleased_system_rebuild().map(|record| system_rebuild_to_pb(record, true)),
        }
    }

    fn this_node(&self) -> pb::Node {
        let obstacles: Vec<_> = self.readiness.blockers().into_iter().map(|obstacle| obstacle.detail).collect();
        let (disk_free_bytes, disk_size_bytes) =
            self.vitals.disk.borrow().map_or((0, 0), |disk| (disk.free_bytes, disk.size_bytes));
        let Throughput { events, messages, window: within } = *self.vitals.throughput.borrow();
        let per_second = |count: u32| {
            if within.is_zero() { 0.0 } else { (f64::from(count) / within.as_secs_f64() * 10.0).round() / 10.0 }
        };
        pb::Node {
            id: self.system.node().0,
            address: self.forwarder.routing.local_node().grpc_address,
            ready: obstacles.is_empty(),
            obstacles,
            event_warnings: self.warnings.list(),
            failing_providers: self.providers.failing().into_iter().map(failing_to_pb).collect(),
            delivery_problems: [
                self.vitals.problems(),
                self.providers.problems(&self.list),
                self.definitions.withheld_messages(),
                self.syncs.problems(),
                self.feed.problems(),
            ]
            .concat(),
            delivery_warnings: [
                self.vitals.warnings(),
                self.providers.warnings(),
                self.providers.inbound_warnings(self.definitions.newest().current()),
                self.syncs.warnings(),
                self.feed.warnings(),
                self.archiver.as_deref().map_or_default(Archiver::warnings),
                self.conversations.warnings(),
                self.embeddings.warnings(),
                self.definitions.newest().current().rebuild_warnings(),
                self.definitions.stored_refusals(),
            ]
            .concat(),
            failing_jobs: self
                .readiness
                .jobs
                .statuses()
                .iter()
                .filter(|job| job.is_failing)
                .map(JobStatus::problem)
                .chain(self.archiver.iter().flat_map(|archiver| archiver.problems()))
                .collect(),
            provider_digest: hex::encode(&Sha256::digest(format!("{:?}", self.customers.settings().capabilities))[..8]),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            uptime_seconds: self.vitals.uptime().as_secs(),
            disk_free_bytes,
            disk_size_bytes,
            events_per_second: per_second(events),
            messages_per_second: per_second(messages),
            ..Default::default()
        }
    }

    /// Describes another node from its topology record and this node's observations. It is marked unreachable until its
    /// own view replaces this one.
    fn peer_view(&self, record: &NodeRecord, lags: &BTreeMap<NodeId, u64>) -> pb::Node {
        let NodeRecord { node, grpc_address, zone, capacity, .. } = record;
        let obstacle = match self.system.topology().replacement_of(record) {
            Some(new) => {
                format!("being replaced by node {}, which now has its peer address {}", new.node, new.peer_address)
            }
            None => "unreachable".to_owned(),
        };
        pb::Node {
            id: node.0,
            address: grpc_address.clone(),
            obstacles: vec![obstacle],
            zone: zone.clone(),
            capacity: *capacity,
            lag_entries: lags.get(node).copied().unwrap_or(0),
            away_since_time: self.vitals.peers.get(*node).and_then(|peer| Some(instant::to_pb(peer.outage?.since))),
            ..Default::default()
        }
    }

    /// Describes a shard from its local replica. Without one, only its placement is known.
    fn shard_view(&self, shard: ShardId, topology: &Topology, observed: &ObservedState) -> pb::Shard {
        let served = self.shards.get(shard);
        let status = served.as_ref().map_or_default(|served| served.handle.status());
        // A leader that has lost its quorum makes no decisions, although it may still consider itself the leader.
        let leads = status.leading && served.as_ref().is_some_and(|served| served.group.has_quorum());
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let slots = topology.slots.slots(shard).unwrap_or_default();
        pb::Shard {
            id: shard.0,
            first_slot: slots.start.0.into(),
            slot_count: (slots.end.0 - slots.start.0).into(),
            leader: if leads { self.system.node().0 } else { 0 },
            epoch: status.epoch.0,
            seq: status.seq.0,
            definitions_version: status.definitions_version.0,
            apply_lag: served.as_ref().map_or(0, |served| served.lag()),
            active_customers: count(status.active_customers),
            outbox: count(status.outbox),
            replicas: placed.map(|replica| replica.node.0).collect(),
            bytes: served.as_ref().map_or(0, |served| served.group.disk_bytes()),
            catching_up: status.catching_up,
            hot_customer_id: baton_jobs::string_or_empty(self.system.local().loads.read(shard).hot_customer),
            majority_lost: observed.has_lost_majority(RaftGroup::Shard(shard)),
            rebuild: topology.unreleased_rebuild(shard).map(|rebuild| catch_up_to_pb(rebuild.catch_up)),
            pinned: topology.placement.pins.iter().any(|pin| pin.shard == shard),
        }
    }
}

/// Reduces the view to node addresses and shard leaders, for a caller without the read role. The other fields can name
/// customers and people.
pub fn routes_only(cluster: pb::Cluster) -> pb::Cluster {
    let pb::Cluster { nodes, shards, closed, .. } = cluster;
    let shards = shards.into_iter().map(|shard| pb::Shard { hot_customer_id: String::new(), ..shard }).collect();
    let node = |pb::Node { id, address, ready, zone, .. }| pb::Node { id, address, ready, zone, ..pb::Node::default() };
    pb::Cluster { nodes: nodes.into_iter().map(node).collect(), shards, closed, ..pb::Cluster::default() }
}

fn failing_to_pb(failing: FailingProvider) -> pb::FailingProvider {
    let FailingProvider { provider, since, last_response: answer, last_response_at, waiting } = failing;
    let since_time = Some(instant::to_pb(since));
    let answer_time = Some(instant::to_pb(last_response_at));
    pb::FailingProvider { provider, since_time, answer, answer_time, waiting }
}

fn count(len: usize) -> u64 {
    u64::try_from(len).unwrap_or(u64::MAX)
}

fn catch_up_to_pb(catch_up: CatchUpPhase) -> pb::CatchUp {
    pb::CatchUp {
        backup_time: Some(instant::to_pb(catch_up.backup_at)),
        start_time: Some(instant::to_pb(catch_up.since)),
    }
}

fn archive_to_pb(status: Option<ArchiveStatus>, age: Duration) -> pb::Archive {
    let age_seconds = age.as_secs();
    let Some(ArchiveStatus { address, restorable_at, problem, .. }) = status else {
        return pb::Archive { age_seconds, ..Default::default() };
    };
    pb::Archive { address, restorable_time: restorable_at.map(instant::to_pb), age_seconds, problem }
}

fn source_to_pb(source: RestoreSource) -> Option<pb::RestoreSource> {
    let (archive, round) = source.archive.or_else(|| source.is_rehearsal.then(Default::default))?;
    Some(pb::RestoreSource {
        archive,
        round,
        unadopted_version: source.unadopted_version.0,
        rehearsal: source.is_rehearsal,
        restored_time: source.restored_time.map(instant::to_pb),
        replaced_archives: source.replaced_archives.into_iter().collect(),
        behind_archive: source.is_behind_archive,
    })
}
