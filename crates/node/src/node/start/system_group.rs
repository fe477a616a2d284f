//! This node's replica of the system group, from which it knows the cluster.

use std::sync::Arc;

use baton_consensus::group::candidacy::LeaderEligibility;
use baton_consensus::group::groups::{GroupSpec, ReplicaStartMode};
use baton_consensus::state_machine::generations::GroupId;
use baton_control::controller::upgrade::{self, OutdatedPeerError};
use baton_control::system::SystemGroup;
use baton_control::system::observing::LocalNode;
use baton_control::system::reconcile::raft_member;
use baton_model::format::DataFormat;
use baton_worker::job_runner::Job;
use tokio::sync::watch;

use super::StartContext;
use super::disk::NodeStorage;
use super::raft::RaftRuntime;
use crate::start_error::StartError;

/// Shard *n* is group *n* + 1.
const SYSTEM_GROUP: GroupId = GroupId(0);

pub(super) async fn open(
    context: &StartContext,
    disk: &NodeStorage,
    raft: &RaftRuntime,
) -> Result<Arc<SystemGroup>, StartError> {
    let replica = context.identity.system_replica();
    let start_mode = match context.identity.init_settings {
        Some(_) => ReplicaStartMode::Bootstrap {
            members: [(replica, raft_member(&context.first_node()))].into(),
            first_candidate: replica,
        },
        None => ReplicaStartMode::Join,
    };
    let records = Arc::clone(&disk.system);
    // This group stores the list of peers, so its election must not wait until clocks have been compared with them.
    let group = SYSTEM_GROUP;
    let eligibility = LeaderEligibility::Always;
    let group = raft.groups.create_group(GroupSpec { group, replica, start_mode, eligibility, records }).await?;
    let local = LocalNode {
        groups: raft.groups.clone(),
        channels: raft.peers.clone(),
        raft_threads: raft.threads.handle().clone(),
        poll_channels: context.peers(),
        fitness: disk.readiness.fitness(),
        disk: disk.readiness.disk(),
        loads: Arc::default(),
        free_min_bytes: context.config.storage.free_min_mib << 20,
    };
    let system = SystemGroup::new(group, context.clock(), context.node(), local);
    system.recall_removal(&context.config.storage.dir);
    system.refresh().await?;
    upgrade::check(&system, DataFormat(context.config.cluster.format_max))?;
    context.guard.follow_topology(&system, &context.config);
    Ok(system)
}

/// Returns a watch that becomes `Some` if this node must stop, because another is too old for a rolling upgrade.
pub(super) fn watch_peer_formats(
    context: &StartContext,
    system: &Arc<SystemGroup>,
) -> watch::Receiver<Option<OutdatedPeerError>> {
    let (found, outdated_peer) = watch::channel(None);
    let state = (Arc::clone(system), context.peers(), found);
    context.jobs.spawn(Job::continuous("peer-formats", &state, |(system, peers, found)| async move {
        found.send_replace(upgrade::check_peers(&system, &peers).await.err());
    }));
    outdated_peer
}
