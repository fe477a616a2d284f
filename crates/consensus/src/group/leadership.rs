//! Publishes the leadership of a Raft group on a watch channel.

use baton_model::ids::ReplicaId;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::metrics::RaftServerMetrics;
use openraft::vote::RaftLeaderId;
use tokio::sync::watch;

use super::RaftHandle;
use super::error::LeaderHint;
use crate::type_config::TypeConfig;

/// A replica's view of who leads its group. A watcher may miss a brief state, but two periods in which this replica
/// leads always have different terms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupLeadership {
    /// This replica leads. Older entries may not be applied yet, so wait for an `Activate` entry to be applied before
    /// making decisions.
    Leading {
        /// The Raft term.
        term: u64,
    },
    /// Another replica leads, or there is no leader.
    Following {
        /// The leader, if known.
        leader: Option<LeaderHint>,
    },
    /// The group has stopped on this node, and nothing more will change.
    Stopped,
}

/// Spawns a task that publishes leadership changes until the group stops. If a fatal error stops it, calls `on_failure`
/// with the message.
pub(super) fn watch_leadership(
    raft: &RaftHandle,
    on_failure: impl FnOnce(String) + Send + 'static,
) -> watch::Receiver<GroupLeadership> {
    let mut metrics = raft.server_metrics();
    let (leadership, watched) = watch::channel(leadership_from_metrics(&metrics.borrow_watched()));
    let raft = raft.clone();
    tokio::spawn(async move {
        while metrics.changed().await.is_ok() {
            let now = leadership_from_metrics(&metrics.borrow_watched());
            if matches!(now, GroupLeadership::Leading { .. }) && *leadership.borrow() != now {
                // openraft accepts no entry until a quorum has acknowledged a heartbeat, so send one at once. An error
                // means that the group is stopping, which is handled below.
                let _ = raft.trigger().heartbeat().await;
            }
            leadership.send_if_modified(|before| std::mem::replace(before, now.clone()) != now);
        }
        match &raft.metrics().borrow_watched().running_state {
            Err(Fatal::Stopped) | Ok(()) => tracing::debug!("a group was stopped"),
            Err(fatal) => {
                tracing::error!(%fatal, "a group has stopped");
                on_failure(fatal.to_string());
            }
        }
        leadership.send_replace(GroupLeadership::Stopped);
    });
    watched
}

fn leadership_from_metrics(metrics: &RaftServerMetrics<TypeConfig>) -> GroupLeadership {
    if metrics.state == ServerState::Leader && metrics.vote.committed {
        return GroupLeadership::Leading { term: metrics.vote.leader_id.term() };
    }
    let other = metrics.current_leader.filter(|leader| *leader != metrics.id);
    let leader = other.map(|replica| LeaderHint {
        replica: ReplicaId(replica),
        member: metrics.membership_config.get_node(&replica).cloned(),
    });
    GroupLeadership::Following { leader }
}
