//! Injects network faults between nodes, through one TCP relay for each ordered pair.
//!
//! * `separate(1, 2)` closes and refuses connections in both directions, and both nodes notice.
//! * `silence(1, 2)` drops traffic from 1 to 2 but not from 2 to 1, and neither node gets an error.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;

use crate::error::ClusterStartError;
use crate::relay::{FlowCounts, RelayDirection, RelayMode, TcpRelay};

/// The relays between a cluster's nodes. Empty unless the configuration enables `relays`.
#[derive(Debug)]
pub struct ClusterLinks {
    /// Keyed by the connecting node and the accepting node.
    relays: BTreeMap<(usize, usize), TcpRelay>,
}

impl ClusterLinks {
    /// One relay for each ordered pair of `peers`, which are the addresses of nodes 1, 2 …
    pub(crate) fn start(peers: &[SocketAddr]) -> Result<Self, ClusterStartError> {
        let mut relays = BTreeMap::new();
        for from in 1..=peers.len() {
            for (to, target) in (1..).zip(peers).filter(|(to, _)| *to != from) {
                relays.insert((from, to), TcpRelay::start(*target)?);
            }
        }
        Ok(Self { relays })
    }

    pub(crate) fn none() -> Self {
        Self { relays: BTreeMap::new() }
    }

    /// The relay through which `from` opens connections to `to`.
    ///
    /// # Panics
    /// If there is none: the cluster was started without relays, or has no such nodes.
    pub fn relay(&self, from: usize, to: usize) -> &TcpRelay {
        let relay = self.relays.get(&(from, to));
        relay.unwrap_or_else(|| panic!("no relay from node {from} to node {to}: start the cluster with relays"))
    }

    /// Returns each relay with its connecting node and its accepting node.
    pub fn relays(&self) -> impl Iterator<Item = (usize, usize, &TcpRelay)> {
        self.relays.iter().map(|((from, to), relay)| (*from, *to, relay))
    }

    /// Cuts two nodes off from each other; both notice at once.
    pub async fn separate(&self, one: usize, other: usize) {
        self.relay(one, other).cut().await;
        self.relay(other, one).cut().await;
    }

    /// Cuts a node off from all others.
    pub async fn isolate(&self, node: usize) {
        let others: Vec<usize> = self.relays.keys().filter(|(from, _)| *from == node).map(|(_, to)| *to).collect();
        for other in others {
            self.separate(node, other).await;
        }
    }

    /// The relays through which the others open connections to a node. Cutting them is a firewall in front of its peer
    /// port.
    pub fn towards(&self, node: usize) -> impl Iterator<Item = &TcpRelay> {
        self.relays().filter(move |(_, to, _)| *to == node).map(|(_, _, relay)| relay)
    }

    /// Applies `mode` to traffic from `from` to `to`, whichever opened the connection. The other direction is
    /// unaffected.
    pub fn one_way(&self, from: usize, to: usize, mode: RelayMode) {
        self.relay(from, to).set(RelayDirection::Forth, mode);
        self.relay(to, from).set(RelayDirection::Back, mode);
    }

    /// Silently drops traffic from `from` to `to`. The other direction is unaffected.
    pub fn silence(&self, from: usize, to: usize) {
        self.one_way(from, to, RelayMode::Drop);
    }

    /// Returns the byte counts of traffic from `from` to `to`, whichever opened the connection.
    pub fn one_way_flow(&self, from: usize, to: usize) -> FlowCounts {
        self.relay(from, to).counts().forth + self.relay(to, from).counts().back
    }

    /// Ends all faults. Connections that lost bytes are closed, and those that were cut can be opened again.
    pub fn heal(&self) -> io::Result<()> {
        self.relays.values().try_for_each(TcpRelay::heal)
    }

    /// Maps each peer's address to that of the relay which `from` dials instead.
    pub(crate) fn dial(&self, from: usize, peers: &[SocketAddr]) -> BTreeMap<SocketAddr, SocketAddr> {
        let to = |(number, peer): (usize, &SocketAddr)| Some((*peer, self.relays.get(&(from, number))?.address()));
        (1..).zip(peers).filter_map(to).collect()
    }
}

#[cfg(test)]
mod tests;
