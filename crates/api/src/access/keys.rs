//! The keyring across the cluster: changes reach every node before they are answered, and the uses of keys are gathered from all nodes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_control::access::NodeGatekeeper;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_model::access::{Keyring, KeyringError};
use baton_model::ids::NodeId;
use baton_model::time::to_millis;
use baton_ports::errors::ClusterError;
use baton_rpc::peer::access::{AccessReport, fetch_access_report};
use baton_rpc::peer::channels::PeerChannels;
use baton_storage::records::keyring_write;
use futures::future::join_all;
use tokio::time::{sleep, timeout};

/// How long a node may take to report, with its probes of the others.
const REPORT_MAX: Duration = Duration::from_secs(4);

/// How long the answer to a change waits for nodes to know of it, and how often they are asked.
const SPREAD_MAX: Duration = Duration::from_secs(1);
const SPREAD_ASK_EVERY: Duration = Duration::from_millis(20);

/// How often the last uses of keys are written. Those since are lost with the node that saw them.
const NOTE_USES_EVERY: Duration = Duration::from_mins(1);

/// What each node reports, or why it does not.
pub(super) type Reports = BTreeMap<NodeId, Result<AccessReport, String>>;

/// Changes the keyring, and knows how it is used.
pub(crate) struct KeyStore {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) peers: PeerChannels,
}

impl KeyStore {
    /// What this node knows. With `probe` it also tries mutual TLS with each other node.
    pub(crate) async fn report(&self, probe: bool) -> AccessReport {
        let obstacles = if probe { self.probe_mutual_tls().await } else { Vec::new() };
        let topology = self.system.topology();
        let mut usage = self.guard.usage();
        AccessReport {
            keyring_version: topology.keyring.version,
            keys_last_used: usage.last_used(&self.guard.all_keys(&topology)),
            callers: usage.unsecured_callers(self.system.node()),
            nodes: topology.nodes.values().map(|node| (node.node, node.peer_address.clone())).collect(),
            obstacles,
        }
    }

    /// Writes down when keys were used, whenever this node leads the system group.
    pub(crate) async fn note_uses(self: Arc<Self>) {
        loop {
            sleep(NOTE_USES_EVERY).await;
            if self.system.topology().keyring.keys.is_empty() {
                continue;
            }
            let reports = self.reports(false).await;
            // Not by way of `place`: a plan that an operator is reading stays valid.
            let Ok(mut writer) = self.system.writer().await else { continue };
            let Ok(topology) = self.system.read_topology().await else { continue };
            let used = with_uses(&topology.keyring, &reports);
            let version = writer.version();
            if used != topology.keyring
                && let Err(error) = writer.write(vec![keyring_write(&used)], version).await
            {
                tracing::debug!(%error, "failed to record API key usage; will retry");
            }
        }
    }

    /// Asks all nodes, this one too.
    pub(super) async fn reports(&self, probe: bool) -> Reports {
        let topology = self.system.topology();
        let others = topology.nodes.values().filter(|node| node.node != self.system.node());
        let asked = others.map(async |node| {
            (node.node, fetch_access_report(&self.peers, &node.peer_address, probe, REPORT_MAX).await)
        });
        let (own, others) = futures::join!(self.report(probe), join_all(asked));
        others.into_iter().chain([(self.system.node(), Ok(own))]).collect()
    }

    /// Waits until the nodes that answer admit by the keyring of this one.
    pub(crate) async fn spread(&self) {
        let version = self.system.topology().keyring.version;
        let spread = async {
            while self.reports(false).await.values().flatten().any(|report| report.keyring_version < version) {
                sleep(SPREAD_ASK_EVERY).await;
            }
        };
        // One that is later knows that it is behind.
        let _ = timeout(SPREAD_MAX, spread).await;
    }

    pub(crate) async fn change<T: Send>(
        &self,
        call: AuditedCall,
        change: impl FnOnce(&mut Keyring) -> Result<T, KeyringError> + Send,
    ) -> Result<T, ClusterError> {
        let changed = self.system.administer(call, |placing| placing.change_keyring(change)).await?;
        self.spread().await;
        Ok(changed)
    }
}

/// The keyring with the uses that nodes report.
pub(super) fn with_uses(keyring: &Keyring, reports: &Reports) -> Keyring {
    let mut keyring = keyring.clone();
    for (name, at) in reports.values().flatten().flat_map(|report| &report.keys_last_used) {
        keyring.record_use(name, to_millis(*at));
    }
    keyring
}
