//! How the guard keeps up with the cluster.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_ports::gatekeeper::Gatekeeper;
use baton_rpc::peer::access::fetch_access_report;
use baton_rpc::peer::channels::PeerChannels;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use super::Guard;
use crate::membership::identity::Identity;
use crate::system::SystemGroup;

/// Between two looks at the system group, and the least time between two questions about strangers.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// How long another node may take to tell its node table.
const ANSWER_MAX: Duration = Duration::from_secs(2);

impl Guard {
    /// Keeps track of how new the keys are.
    pub async fn watch_freshness(self: Arc<Self>, system: Arc<SystemGroup>) {
        let mut read_at = None;
        loop {
            let as_of = system.group().fresh_as_of().await;
            // Fresh rows count once they are read.
            let applied = *system.group().applied().borrow();
            if applied == read_at || system.refresh().await.is_ok() {
                read_at = applied;
                self.fresh_as_of.send_modify(|known| *known = as_of.max(*known));
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Says that the cluster is open, and once it is closed sees to it that this node never starts open again.
    pub async fn note_closing(self: Arc<Self>, system: Arc<SystemGroup>, mut identity: Identity, folder: PathBuf) {
        if !self.is_closed() {
            tracing::warn!(
                "this cluster is unsecured: any client that can reach it can read and change all data; run \
                 `baton cluster secure` to require TLS and API keys"
            );
            if system.watch_topology().wait_for(|topology| topology.keyring.is_secured).await.is_err() {
                return;
            }
            tracing::info!("this cluster is secured: calls require TLS and an API key");
        }
        self.is_closed.store(true, Ordering::Relaxed);
        self.metrics.access.closed.set(1);
        while !identity.closed {
            let mut closed = identity.clone();
            let folder = folder.clone();
            closed.closed = true;
            match spawn_blocking(move || closed.write(&folder)).await {
                Ok(Ok(())) => identity.closed = true,
                Ok(Err(error)) => tracing::error!(%error, "failed to record on disk that the cluster is secured"),
                Err(_) => return,
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Asks the nodes that this one knows, and its seeds, who else belongs to the cluster, whenever a stranger calls. A node that is new
    /// or was away would otherwise refuse the very leader that brings its node table up to date.
    pub async fn ask_about_strangers(self: Arc<Self>, peers: PeerChannels, seeds: Vec<String>) {
        loop {
            self.stranger.notified().await;
            let topology = self.topology();
            let known: BTreeSet<&String> =
                topology.nodes.values().map(|node| &node.peer_address).chain(&seeds).collect();
            let mut asked: FuturesUnordered<_> =
                known.into_iter().map(|at| fetch_access_report(&peers, at, false, ANSWER_MAX)).collect();
            while let Some(answer) = asked.next().await {
                self.vouched.send_modify(|vouched| vouched.extend(answer.unwrap_or_default().nodes));
            }
            sleep(LOOK_EVERY).await;
        }
    }
}
