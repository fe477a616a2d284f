//! A group as the port that shards are written against.

use std::sync::Arc;
use std::time::Instant;

use baton_model::ids::NodeId;
use baton_ports::record_store::{RecordError, Records};
use baton_ports::replica::{self, ApplyListener, ReadFailed, ReadJob};
use baton_shard_protocol::entry::{Applied, Entry};
use baton_shard_protocol::gate::Gate;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{self, BoxStream, StreamExt};

use super::Group;
use super::error::{LeaderHint, ProposeError, ReadError};
use super::leadership::Leadership;

impl replica::Replica for Group {
    fn propose(&self, entry: Entry) -> BoxFuture<'static, Result<Applied, replica::ProposeError>> {
        // Submitted here and now, so that the order of calls is the order of entries.
        let submitted = self.submit(&entry);
        async move { submitted?.await }.map(|answer| answer.map_err(Into::into)).boxed()
    }

    fn leadership(&self) -> BoxStream<'static, replica::Leadership> {
        let watched = Group::leadership(self);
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
        async move { group.linearizable().await.map_err(Into::into) }.boxed()
    }

    fn fresh_as_of(&self) -> BoxFuture<'static, Option<Instant>> {
        let group = self.clone();
        async move { Group::fresh_as_of(&group).await.map(tokio::time::Instant::into_std) }.boxed()
    }

    fn read(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>> {
        let group = self.clone();
        async move { Group::read(&group, told(job)).await.map_err(|error| read_failed(&error)) }.boxed()
    }

    fn read_ahead(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>> {
        let group = self.clone();
        async move { Group::read_ahead(&group, told(job)).await.map_err(|error| read_failed(&error)) }.boxed()
    }

    fn walk(&self, job: ReadJob) -> BoxFuture<'static, Result<(), ReadFailed>> {
        let group = self.clone();
        async move { Group::walk(&group, told(job)).await.map_err(|error| read_failed(&error)) }.boxed()
    }

    fn gate(&self) -> Gate {
        Group::gate(self)
    }

    fn is_in_succession(&self) -> bool {
        self.succession().contains(&self.replica_id())
    }

    fn is_preferred_leader(&self) -> bool {
        self.succession().first() == Some(&self.replica_id())
    }

    fn set_apply_listener(&self, follower: Arc<dyn ApplyListener>) {
        self.inner().replica.set_apply_listener(follower);
    }
}

/// A job that tells its result itself.
fn told(job: ReadJob) -> impl FnOnce(&dyn Records) -> Result<(), RecordError> + Send {
    move |records| {
        job(records);
        Ok(())
    }
}

fn read_failed(error: &ReadError) -> ReadFailed {
    ReadFailed { reason: error.to_string() }
}

impl From<Leadership> for replica::Leadership {
    fn from(leadership: Leadership) -> Self {
        match leadership {
            Leadership::Leading { term } => Self::Leading { term },
            Leadership::Following { leader } => Self::Following { leader: leader.as_ref().and_then(node_of) },
            Leadership::Stopped => Self::Following { leader: None },
        }
    }
}

impl From<ProposeError> for replica::ProposeError {
    fn from(error: ProposeError) -> Self {
        match error {
            ProposeError::NotLeader { hint } => Self::NotLeading { leader: hint.as_ref().and_then(node_of) },
            ProposeError::Unknown => Self::Unknown { reason: error.to_string() },
            // None of these was appended.
            ProposeError::Busy => Self::Busy,
            ProposeError::ReservedKey { .. } => Self::Stopped { reason: error.to_string() },
            ProposeError::Stopped { reason } => Self::Stopped { reason },
        }
    }
}

impl From<ReadError> for replica::ProposeError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::NotLeader { hint } => Self::NotLeading { leader: hint.as_ref().and_then(node_of) },
            ReadError::Stopped { reason } => Self::Stopped { reason },
            ReadError::Records(_) | ReadError::Lost(_) => Self::Stopped { reason: error.to_string() },
        }
    }
}

fn node_of(hint: &LeaderHint) -> Option<NodeId> {
    hint.member.as_ref().map(|member| member.node)
}
