//! Brings newly published documents to the shards that this node leads.

use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::leadership::GroupLeadership;
use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use futures::future::join_all;
use tokio::time::timeout;

use crate::shards::{LocalShards, ServedShard};

/// The wait before retrying a shard that could not adopt the documents.
const ADOPT_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// Makes the shards adopt each new version, until the system group's replica stops. A shard that was just being
/// activated is retried.
pub async fn adopt_documents(system: Arc<SystemGroup>, definitions: Arc<DefinitionStore>, shards: Arc<LocalShards>) {
    let leadership = system.group().leadership();
    while !matches!(*leadership.borrow(), GroupLeadership::Stopped) {
        let version = definitions.version();
        let behind = |served: &Arc<ServedShard>| {
            served.handle.status().leading && served.group.gate().definitions_version < version
        };
        let behind: Vec<_> = shards.all().into_iter().filter(behind).collect();
        join_all(behind.iter().map(|served| served.handle.adopt(version))).await;
        let _ = timeout(ADOPT_AGAIN_AFTER, definitions.next_load()).await;
    }
}
