//! Manages the keyring (the cluster's API keys) across nodes: waits for a change to reach every node before responding,
//! and collects from all nodes when each key was last used.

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
use baton_rpc::peer::PeerCallError;
use baton_rpc::peer::access::{AccessReport, fetch_access_report};
use baton_rpc::peer::channels::PeerChannels;
use baton_storage::records::keyring_write;
use futures::future::join_all;
use tokio::time::{sleep, timeout};

/// How long a node may take to report, with its probes of the others.
const REPORT_MAX: Duration = Duration::from_secs(4);

/// How long a keyring change waits for all nodes to apply it, and how often it polls them.
const PROPAGATION_WAIT_MAX: Duration = Duration::from_secs(1);
const PROPAGATION_POLL_EVERY: Duration = Duration::from_millis(20);

/// How often the last use of each key is stored. Later uses are lost if the node that saw them fails.
const RECORD_USES_EVERY: Duration = Duration::from_mins(1);

/// Each node's report, or the reason why it could not be fetched.
pub(super) type AccessReports = BTreeMap<NodeId, Result<AccessReport, PeerCallError>>;

/// Changes the keyring and tracks the use of its keys.
pub(crate) struct KeyStore {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) peers: PeerChannels,
}

impl KeyStore {
    /// Returns this node's report. With `probe`, it also tests mutual TLS with every other node.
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

    /// Periodically stores when each key was last used, while this node leads the system group.
    pub(crate) async fn record_uses(self: Arc<Self>) {
        loop {
            sleep(RECORD_USES_EVERY).await;
            if self.system.topology().keyring.keys.is_empty() {
                continue;
            }
            let reports = self.collect_reports(false).await;
            // Write directly instead of as a placement change, which would invalidate a plan that an operator is
            // reviewing.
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

    /// Collects the reports of all nodes, including this one.
    pub(super) async fn collect_reports(&self, probe: bool) -> AccessReports {
        let topology = self.system.topology();
        let others = topology.nodes.values().filter(|node| node.node != self.system.node());
        let calls = others.map(async |node| {
            (node.node, fetch_access_report(&self.peers, &node.peer_address, probe, REPORT_MAX).await)
        });
        let (own, others) = futures::join!(self.report(probe), join_all(calls));
        others.into_iter().chain([(self.system.node(), Ok(own))]).collect()
    }

    /// Waits briefly until every reachable node has this node's version of the keyring.
    pub(crate) async fn wait_for_propagation(&self) {
        let version = self.system.topology().keyring.version;
        let spread = async {
            while self.collect_reports(false).await.values().flatten().any(|report| report.keyring_version < version) {
                sleep(PROPAGATION_POLL_EVERY).await;
            }
        };
        // A timeout is harmless: a node that takes longer knows that its keyring is stale.
        let _ = timeout(PROPAGATION_WAIT_MAX, spread).await;
    }

    pub(crate) async fn change<T: Send>(
        &self,
        call: AuditedCall,
        change: impl FnOnce(&mut Keyring) -> Result<T, KeyringError> + Send,
    ) -> Result<T, ClusterError> {
        let changed = self.system.administer(call, |placing| placing.change_keyring(change)).await?;
        self.wait_for_propagation().await;
        Ok(changed)
    }
}

/// Returns a copy of the keyring with the last uses that the nodes reported.
pub(super) fn with_uses(keyring: &Keyring, reports: &AccessReports) -> Keyring {
    let mut keyring = keyring.clone();
    for (name, at) in reports.values().flatten().flat_map(|report| &report.keys_last_used) {
        keyring.record_use(name, to_millis(*at));
    }
    keyring
}
