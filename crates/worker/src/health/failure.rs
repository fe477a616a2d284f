//! Fatal errors, such as a disk whose contents are no longer known or a Raft group that has stopped. The process exits,
//! so that its supervisor starts a new one, which can recover.

use baton_consensus::group::failure::GroupFatalError;
use baton_control::controller::upgrade::OutdatedPeerError;
use baton_control::membership::incarnations::DiskConflictError;
use baton_storage::engine::fail_stop::StoreFailedError;
use baton_storage::log::error::LogFailedError;
use tokio::sync::watch;

/// Why a node cannot continue.
#[derive(Debug, Clone, thiserror::Error)]
pub enum FatalNodeError {
    /// The log cannot be written.
    #[error(transparent)]
    Log(#[from] LogFailedError),
    /// Records cannot be written.
    #[error(transparent)]
    Records(#[from] StoreFailedError),
    /// A group has stopped.
    #[error(transparent)]
    Group(#[from] GroupFatalError),
    /// This disk does not match what the other nodes remember of it.
    #[error(transparent)]
    Disk(#[from] DiskConflictError),
    /// Another node is too old for a rolling upgrade.
    #[error(transparent)]
    OutdatedPeer(#[from] OutdatedPeerError),
}

/// The components that can report a fatal error.
#[derive(Clone)]
pub struct FatalErrorSources {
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
    /// The comparison of this node's data formats with the peers'.
    pub formats: watch::Receiver<Option<OutdatedPeerError>>,
}

impl FatalErrorSources {
    /// Waits for the first error. Storage is checked first, because a failed disk also stops the groups.
    pub async fn first(mut self) -> FatalNodeError {
        tokio::select! {
            biased;
            failed = wait_for_error(&mut self.log) => failed.into(),
            failed = wait_for_error(&mut self.system) => failed.into(),
            failed = wait_for_error(&mut self.customers) => failed.into(),
            failed = wait_for_error(&mut self.disk) => failed.into(),
            failed = wait_for_error(&mut self.formats) => failed.into(),
            failed = wait_for_error(&mut self.groups) => failed.into(),
        }
    }
}

async fn wait_for_error<F: Clone>(failed: &mut watch::Receiver<Option<F>>) -> F {
    match failed.wait_for(Option::is_some).await.map(|failed| failed.clone()) {
        Ok(Some(failed)) => failed,
        // A component that has shut down gracefully can no longer fail.
        Ok(None) | Err(_) => std::future::pending().await,
    }
}
