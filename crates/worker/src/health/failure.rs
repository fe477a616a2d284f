//! What a node does not survive: a disk of which nobody knows what it holds, a group that has stopped. Another process can go on; this one
//! ends, so that whoever watches over it starts the next.

use baton_consensus::group::failure::GroupFatalError;
use baton_control::membership::incarnations::DiskConflictError;
use baton_storage::engine::fail_stop::StoreFailedError;
use baton_storage::log::error::LogFailedError;
use tokio::sync::watch;

/// Why a node cannot go on.
#[derive(Debug, Clone, thiserror::Error)]
pub enum NodeFailure {
    /// The log cannot be written.
    #[error(transparent)]
    Log(#[from] LogFailedError),
    /// Records cannot be written.
    #[error(transparent)]
    Records(#[from] StoreFailedError),
    /// A group has stopped.
    #[error(transparent)]
    Group(#[from] GroupFatalError),
    /// The disk and those of others do not fit together.
    #[error(transparent)]
    Disk(#[from] DiskConflictError),
}

/// Everybody who may tell of one.
#[derive(Clone)]
pub struct Failures {
    /// The Raft log.
    pub log: watch::Receiver<Option<LogFailedError>>,
    /// The store of the system group.
    pub system: watch::Receiver<Option<StoreFailedError>>,
    /// The store of customer records.
    pub customers: watch::Receiver<Option<StoreFailedError>>,
    /// The Raft groups.
    pub groups: watch::Receiver<Option<GroupFatalError>>,
    /// The comparison of this disk with the peers' records.
    pub disk: watch::Receiver<Option<DiskConflictError>>,
}

impl Failures {
    /// Returns the first failure. Groups stop with their disk, so that is asked first.
    pub async fn first(mut self) -> NodeFailure {
        tokio::select! {
            biased;
            failed = told(&mut self.log) => failed.into(),
            failed = told(&mut self.system) => failed.into(),
            failed = told(&mut self.customers) => failed.into(),
            failed = told(&mut self.disk) => failed.into(),
            failed = told(&mut self.groups) => failed.into(),
        }
    }
}

async fn told<F: Clone>(failed: &mut watch::Receiver<Option<F>>) -> F {
    match failed.wait_for(Option::is_some).await.map(|failed| failed.clone()) {
        Ok(Some(failed)) => failed,
        // What has ended in order does not fail any more.
        Ok(None) | Err(_) => std::future::pending().await,
    }
}
