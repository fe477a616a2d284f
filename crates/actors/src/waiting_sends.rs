//! Collects the sends (outbound messages) that wait for providers, over all shards of a node.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use baton_model::ids::ShardId;

use crate::ports::WaitingSendGroup;

/// The messages of each shard that wait for providers.
#[derive(Debug, Default)]
pub struct WaitingSends(Mutex<BTreeMap<ShardId, Vec<WaitingSendGroup>>>);

impl WaitingSends {
    /// Replaces a shard's previous report.
    pub fn set(&self, shard: ShardId, waiting: Vec<WaitingSendGroup>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(shard, waiting);
    }

    /// Returns the waiting sends of all shards.
    pub fn all(&self) -> Vec<WaitingSendGroup> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values().flatten().cloned().collect()
    }

    /// Removes the report of a shard that has left this node.
    pub fn forget(&self, shard: ShardId) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&shard);
    }

    /// Returns how many sends wait for `provider`.
    pub fn count_for_provider(&self, provider: &str) -> u64 {
        let groups = self.all().into_iter().filter(|waiting| waiting.obstacle.provider.as_deref() == Some(provider));
        let waiting: usize = groups.map(|waiting| waiting.sends).sum();
        u64::try_from(waiting).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn waiting_messages_of_all_shards_are_counted() {
        let waiting = WaitingSends::default();
        let at = |provider: &str, sends| {
            let obstacle =
                baton_ports::courier::AdmissionBlocker { provider: Some(provider.to_owned()), reason: String::new() };
            WaitingSendGroup {
                obstacle,
                channel: None,
                category: baton_model::send::Category::Service,
                sends,
                longest_wait: Duration::ZERO,
            }
        };
        waiting.set(ShardId(1), vec![at("a", 2), at("b", 5)]);
        waiting.set(ShardId(2), vec![at("a", 3)]);
        assert_eq!(
            (waiting.count_for_provider("a"), waiting.count_for_provider("b"), waiting.count_for_provider("c")),
            (5, 5, 0)
        );
        waiting.forget(ShardId(1));
        assert_eq!((waiting.count_for_provider("a"), waiting.count_for_provider("b")), (3, 0));
    }
}
