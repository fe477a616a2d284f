//! Background tasks that keep the `NodeGatekeeper` up to date with the cluster's API keys, members and security mode.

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

use super::NodeGatekeeper;
use crate::membership::identity::NodeIdentity;
use crate::system::SystemGroup;

/// The pause between two iterations of each task.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long another node may take to report the members that it knows.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

impl NodeGatekeeper {
    /// Tracks how current this node's copy of the API keys is.
    pub async fn watch_freshness(self: Arc<Self>, system: Arc<SystemGroup>) {
        let mut loaded_index = None;
        loop {
            let as_of = system.group().fresh_as_of().await;
            // The keys are only as fresh as the replica once the topology has been reloaded from its rows.
            let applied = *system.group().applied().borrow();
            if applied == loaded_index || system.refresh().await.is_ok() {
                loaded_index = applied;
                self.fresh_as_of.send_modify(|known| *known = as_of.max(*known));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Warns if the cluster is unsecured. Once it is secured (requires TLS and API keys), records that in the identity
    /// file, so that this node never starts unsecured again.
    pub async fn persist_when_secured(
        self: Arc<Self>,
        system: Arc<SystemGroup>,
        mut identity: NodeIdentity,
        directory: PathBuf,
    ) {
        if !self.is_secured() {
            tracing::warn!(
                "this cluster is unsecured: any client that can reach it can read and change all data; run \
                 `baton cluster secure` to require TLS and API keys"
            );
            if system.watch_topology().wait_for(|topology| topology.keyring.is_secured).await.is_err() {
                return;
            }
            tracing::info!("this cluster is secured: calls require TLS and an API key");
        }
        self.is_secured.store(true, Ordering::Relaxed);
        self.metrics.access.secured.set(1);
        // `closed` is the identity file's name for secured.
        while !identity.closed {
            let mut secured = identity.clone();
            let directory = directory.clone();
            secured.closed = true;
            match spawn_blocking(move || secured.write(&directory)).await {
                Ok(Ok(())) => identity.closed = true,
                Ok(Err(error)) => {
                    tracing::error!(%error, "failed to record on disk that the cluster is secured");
                }
                Err(_) => return,
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Fetches the member lists of the known nodes and the seeds whenever an unknown node calls. Otherwise a node that
    /// is new or has been down could reject the very leader that would update its member list.
    pub async fn resolve_unknown_nodes(self: Arc<Self>, peers: PeerChannels, seeds: Vec<String>) {
        loop {
            self.unknown_node_called.notified().await;
            let topology = self.topology();
            let known: BTreeSet<&String> =
                topology.nodes.values().map(|node| &node.peer_address).chain(&seeds).collect();
            let mut requests: FuturesUnordered<_> =
                known.into_iter().map(|at| fetch_access_report(&peers, at, false, RESPONSE_TIMEOUT)).collect();
            while let Some(response) = requests.next().await {
                self.reported_nodes.send_modify(|reported| reported.extend(response.unwrap_or_default().nodes));
            }
            sleep(POLL_INTERVAL).await;
        }
    }
}
