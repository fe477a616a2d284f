//! Implements the replica trait of `baton-ports` for a Raft group, so that shard actors do not depend on this crate.

use std::sync::Arc;
use std::time::Instant;

use baton_model::ids::NodeId;
use baton_ports::record_store::{RecordError, Records};
use baton_ports::replica::{self, ApplyListener, ReadJob, ReplicaReadError};
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry};
use baton_shard_protocol::gate::EpochGate;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{self, BoxStream, StreamExt};

use super::GroupHandle;
use super::error::{GroupProposeError, GroupReadError, LeaderHint};
use super::leadership::GroupLeadership;

impl replica::ReplicaPort for GroupHandle {
    fn propose(&self, entry: GroupEntry) -> BoxFuture<'static, Result<ApplyOutcome, replica::ProposeError>> {
        // Submits before the future is polled, so that entries are appended in call order.
        let submitted = self.submit(&entry);
        async move { submitted?.await }.map(|result| result.map_err(Into::into)).boxed()
    }

    fn leadership(&self) -> BoxStream<'static, replica::ReplicaLeadership> {
        let watched = GroupHandle::leadership(self);
        stream::unfold((watched, true), |(mut watched, first)| async move {
            if !first && watched.changed().await.is_err() {
                return None;
            }
            let now = watched.borrow_and_update().clone().into();
            Some((now, (watched, false)))
        })
        .boxed()
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), replica::ProposeError>> {
        let group = self.clone();
        async move { group.ensure_linearizable().await.map_err(Into::into) }.boxed()
    }

    fn fresh_as_of(&self) -> BoxFuture<'static, Option<Instant>> {
        let group = self.clone();
        async move { GroupHandle::fresh_as_of(&group).await.map(tokio::time::Instant::into_std) }.boxed()
    }

    fn read(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        let group = self.clone();
        async move { GroupHandle::read(&group, infallible_job(job)).await.map_err(|error| to_port_error(&error)) }
            .boxed()
    }

    fn read_ahead(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        let group = self.clone();
        async move { GroupHandle::read_ahead(&group, infallible_job(job)).await.map_err(|error| to_port_error(&error)) }
            .boxed()
    }

    fn scan(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReplicaReadError>> {
        let group = self.clone();
        async move { GroupHandle::scan(&group, infallible_job(job)).await.map_err(|error| to_port_error(&error)) }
            .boxed()
    }

    fn gate(&self) -> EpochGate {
        GroupHandle::gate(self)
    }

    fn is_in_succession(&self) -> bool {
        self.succession().contains(&self.replica_id())
    }

    fn is_preferred_leader(&self) -> bool {
        self.succession().first() == Some(&self.replica_id())
    }

    fn set_apply_listener(&self, listener: Arc<dyn ApplyListener>) {
        self.inner().replica.set_apply_listener(listener);
    }
}

/// Wraps a job that delivers its own result into a closure that always returns `Ok`.
fn infallible_job(job: ReadJob) -> impl FnOnce(&dyn Records) -> Result<(), RecordError> + Send {
    move |records| {
        job(records);
        Ok(())
    }
}

fn to_port_error(error: &GroupReadError) -> ReplicaReadError {
    ReplicaReadError { reason: error.to_string() }
}

impl From<GroupLeadership> for replica::ReplicaLeadership {
    fn from(leadership: GroupLeadership) -> Self {
        match leadership {
            GroupLeadership::Leading { term } => Self::Leading { term },
            GroupLeadership::Following { leader } => Self::Following { leader: leader.as_ref().and_then(node_of) },
            GroupLeadership::Stopped => Self::Following { leader: None },
        }
    }
}

impl From<GroupProposeError> for replica::ProposeError {
    fn from(error: GroupProposeError) -> Self {
        match error {
            GroupProposeError::NotLeader { hint } => Self::NotLeading { leader: hint.as_ref().and_then(node_of) },
            GroupProposeError::Unknown => Self::Unknown { reason: error.to_string() },
            // None of these was appended.
            GroupProposeError::Busy => Self::Busy,
            GroupProposeError::ReservedKey { .. } => Self::Stopped { reason: error.to_string() },
            GroupProposeError::Stopped { reason } => Self::Stopped { reason },
        }
    }
}

impl From<GroupReadError> for replica::ProposeError {
    fn from(error: GroupReadError) -> Self {
        match error {
            GroupReadError::NotLeader { hint } => Self::NotLeading { leader: hint.as_ref().and_then(node_of) },
            GroupReadError::Stopped { reason } => Self::Stopped { reason },
            GroupReadError::Records(_) | GroupReadError::Lost(_) => Self::Stopped { reason: error.to_string() },
        }
    }
}

fn node_of(hint: &LeaderHint) -> Option<NodeId> {
    hint.member.as_ref().map(|member| member.node)
}
