//! Joining the cluster that this node belongs to.

use baton_model::format::Format;
use baton_model::ids::{Epoch, NodeId, ShardId};
use baton_ports::gateway::{
    Configured, FoundRequest, Founded, JoinRequest, Joined, Membership, MembershipError, RecallRequest, Recalled,
};
use futures::FutureExt;
use futures::future::BoxFuture;

use super::Gateway;

impl Membership for Gateway {
    fn found(&self, _request: FoundRequest) -> BoxFuture<'_, Result<Founded, MembershipError>> {
        futures::future::ready(Err(MembershipError::Founded { cluster: self.cluster })).boxed()
    }

    fn join(&self, request: JoinRequest) -> BoxFuture<'_, Result<Joined, MembershipError>> {
        self.system.join(request, &self.peers).boxed()
    }

    fn wall_clock_ms(&self) -> i64 {
        self.clock.wall_now().as_millisecond()
    }

    fn format(&self) -> Format {
        self.format
    }

    fn declines_leadership(&self) -> bool {
        self.readiness.declines_leadership()
    }

    fn configured(&self) -> Option<Configured> {
        Some(self.configured.clone())
    }

    fn was_removed(&self, node: NodeId) -> bool {
        self.system.topology().was_removed(node)
    }

    fn cannot_reach(&self, node: NodeId) -> bool {
        let (topology, peers) = (self.system.topology(), &self.leadership.peers);
        match topology.nodes.get(&node).and_then(|old| topology.replacement_of(old)) {
            // It still runs somewhere, and its address leads to the new node.
            Some(new) => peers.of(new.node).is_some_and(|peer| peer.away.is_none()),
            None => peers.cannot_reach(node),
        }
    }

    fn led_shards(&self) -> Vec<(ShardId, Epoch)> {
        self.led().iter().map(|served| (served.shard, served.group.gate().epoch)).collect()
    }

    fn recall(&self, request: RecallRequest) -> Recalled {
        self.incarnations.recall(request)
    }
}
