//! Waits for Raft entries to become durable. The state machine applies an entry only once this node's own log has
//! synced it.

use tokio::sync::watch;

use super::error::LogFailedError;
use super::group::DurableState;

/// Watches how far one Raft group's log is durable.
#[derive(Debug, Clone)]
pub struct DurableWatch {
    durable: watch::Receiver<DurableState>,
    failed: watch::Receiver<Option<LogFailedError>>,
}

impl DurableWatch {
    pub(super) fn new(durable: watch::Receiver<DurableState>, failed: watch::Receiver<Option<LogFailedError>>) -> Self {
        Self { durable, failed }
    }

    /// Returns the index after the last durable entry, or 0 if the log has stopped.
    pub fn end(&self) -> u64 {
        match *self.durable.borrow() {
            DurableState::Below(end) => end,
            DurableState::Stopped => 0,
        }
    }

    /// Waits until the entry at `index` is durable. Fails if the log stops or the group is dropped.
    pub async fn wait_for_index(&mut self, index: u64) -> Result<(), LogFailedError> {
        let changed = self.durable.wait_for(|durable| match durable {
            DurableState::Below(end) => *end > index,
            DurableState::Stopped => true,
        });
        let stopped = match changed.await {
            Ok(durable) => *durable == DurableState::Stopped,
            Err(_) => return Err(LogFailedError { reason: "the group was dropped from this node".into() }),
        };
        if !stopped {
            return Ok(());
        }
        let unknown = || LogFailedError { reason: "its writer thread has exited".into() };
        Err(self.failed.borrow().clone().unwrap_or_else(unknown))
    }
}
