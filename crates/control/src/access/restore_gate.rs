//! Whether the cluster asks its callers to try again. Until a replacement has the backup's customers, keys and link
//! secret, it would reject or forget what they send. What a replaced cluster accepts never reaches its successor.

use std::sync::{Arc, Weak};

use baton_config::Config;
use baton_wire::pb::admin::v1::RestoreWait;

use crate::system::SystemGroup;

/// Any new cluster may be the replacement of a lost one, so the gate is closed until a restore or the first publish.
pub(super) struct RestoreGate {
    /// The group's transport holds the gatekeeper, so a strong reference would be a cycle.
    system: Weak<SystemGroup>,
    is_temporary: bool,
}

impl RestoreGate {
    pub(super) fn new(system: &Arc<SystemGroup>, config: &Config) -> Self {
        Self { system: Arc::downgrade(system), is_temporary: config.cluster.is_temporary }
    }

    /// Whether this node was removed, so that its data is out of date.
    pub(super) fn is_removed(&self) -> bool {
        self.system.upgrade().is_some_and(|system| system.is_removed())
    }

    /// Returns the system group, unless the node is stopping.
    pub(super) fn system(&self) -> Option<Arc<SystemGroup>> {
        self.system.upgrade()
    }

    /// Why the gate is closed, if it is.
    pub(super) fn reason(&self) -> Option<RestoreWait> {
        let system = self.system.upgrade()?;
        if system.is_in_use() {
            system.topology().successor().map(|_| RestoreWait::Replaced)
        } else if system.is_being_restored() {
            Some(RestoreWait::Begun)
        } else {
            (!self.is_temporary).then_some(RestoreWait::Possible)
        }
    }
}
