//! The sends that wait for providers, collected over the shards of a node.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use baton_model::ids::ShardId;

use crate::ports::Waiting;

/// The messages of each shard that wait for providers.
#[derive(Debug, Default)]
pub struct WaitingSends(Mutex<BTreeMap<ShardId, Vec<Waiting>>>);

impl WaitingSends {
    /// Those of a shard, in place of what was told before.
    pub fn set(&self, shard: ShardId, waiting: Vec<Waiting>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(shard, waiting);
    }

    /// Those of all shards.
    pub fn all(&self) -> Vec<Waiting> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values().flatten().cloned().collect()
    }

    /// The shard is not here any more.
    pub fn forget(&self, shard: ShardId) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).remove(&shard);
    }

    /// How many wait for one provider.
    pub fn of(&self, provider: &str) -> u64 {
        let theirs = self.all().into_iter().filter(|waiting| waiting.obstacle.provider.as_deref() == Some(provider));
        let waiting: usize = theirs.map(|waiting| waiting.sends).sum();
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
                baton_ports::courier::Obstacle { provider: Some(provider.to_owned()), reason: String::new() };
            Waiting {
                obstacle,
                channel: None,
                category: baton_model::send::Category::Service,
                sends,
                oldest: Duration::ZERO,
            }
        };
        waiting.set(ShardId(1), vec![at("a", 2), at("b", 5)]);
        waiting.set(ShardId(2), vec![at("a", 3)]);
        assert_eq!((waiting.of("a"), waiting.of("b"), waiting.of("c")), (5, 5, 0));
        waiting.forget(ShardId(1));
        assert_eq!((waiting.of("a"), waiting.of("b")), (3, 0));
    }
}
