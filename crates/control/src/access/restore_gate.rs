//! Whether the cluster is waiting for its restore. Until it has the backup's customers, keys and link secret, it would
//! reject or forget what its callers send, so they are asked to try again.

use std::sync::{Arc, Weak};

use baton_config::Config;
use baton_wire::pb::admin::v1::RestoreWait;

use crate::system::SystemGroup;

/// Closed only while the cluster has no documents. Both a restore and the setup of a new cluster end with a publish.
pub(super) struct RestoreGate {
    /// The group's transport holds the gatekeeper, so a strong reference would be a cycle.
    system: Weak<SystemGroup>,
    is_requested: bool,
    has_archive: bool,
}

impl RestoreGate {
    pub(super) fn new(system: &Arc<SystemGroup>, config: &Config) -> Self {
        Self {
            system: Arc::downgrade(system),
            is_requested: config.cluster.await_restore,
            has_archive: config.archive.location.is_some(),
        }
    }

    /// Why the gate is closed, if it is.
    pub(super) fn reason(&self) -> Option<RestoreWait> {
        let system = self.system.upgrade().filter(|system| !system.has_documents())?;
        if self.is_requested {
            Some(RestoreWait::Requested)
        } else if system.is_being_restored() {
            Some(RestoreWait::Begun)
        } else {
            self.has_archive.then_some(RestoreWait::Possible)
        }
    }
}
