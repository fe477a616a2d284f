//! Lets a node find out that it was removed, and remember that. Otherwise several removed nodes that return with their
//! old disks could form a quorum of their own, and send what the cluster has since forbidden.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_rpc::peer::clock::read_clock;
use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::SystemGroup;

/// An empty file in the data directory of a removed node.
const MARKER_FILE: &str = "node.removed";

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

impl SystemGroup {
    /// Records that this node was removed from the cluster.
    pub fn mark_removed(&self) {
        if !self.removed.swap(true, Ordering::Relaxed) {
            tracing::error!(
                "this node was removed from the cluster: stop it and wipe its disk, which erasures no longer reach. To \
                 add it again, start it with an empty `storage.dir`"
            );
        }
    }

    /// Returns whether this node was removed from the cluster, and so no longer receives updates.
    pub fn is_removed(&self) -> bool {
        self.removed.load(Ordering::Relaxed) || self.topology.borrow().was_removed(self.node)
    }

    /// Marks this node as removed if it has learnt that before this start.
    pub fn recall_removal(&self, directory: &Path) {
        if directory.join(MARKER_FILE).exists() {
            self.mark_removed();
        }
    }

    /// Waits for this node's removal, and records it on disk.
    ///
    /// The polls of the members reveal a removal too, but an old disk may know only members that are gone as well.
    /// While any is unreachable, the seeds that are not members are therefore asked.
    pub async fn watch_removal(self: Arc<Self>, seeds: Vec<String>, directory: PathBuf) -> io::Result<()> {
        while !self.is_removed() {
            sleep(POLL_INTERVAL).await;
            let topology = self.topology();
            let is_down = |node: &NodeId| self.peers.get(*node).is_some_and(|peer| peer.outage.is_some());
            let is_stranger = |seed: &&String| topology.nodes.values().all(|node| node.peer_address != **seed);
            if topology.nodes.keys().any(|node| is_down(node) && !topology.awaits_removal(*node)) {
                let ask = |seed| read_clock(&self.local.channels, NodeId::default(), seed, RESPONSE_TIMEOUT);
                let responses = join_all(seeds.iter().filter(is_stranger).map(|seed| ask(seed.as_str()))).await;
                if responses.iter().any(|response| response.as_ref().is_err_and(|error| error.removed)) {
                    break;
                }
            }
        }
        self.mark_removed();
        let write = move || {
            std::fs::write(directory.join(MARKER_FILE), "")?;
            std::fs::File::open(directory)?.sync_all()
        };
        spawn_blocking(write).await?
    }
}
