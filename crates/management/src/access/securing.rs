//! Secures a running cluster, so that it requires TLS and an API key. First checks that this locks out no node, admin
//! or client.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use baton_control::access::NodeGatekeeper;
use baton_control::system::audit::AuditedCall;
use baton_control::system::topology::Topology;
use baton_control::system::update::TopologyUpdate;
use baton_model::access::Role;
use baton_net::PeerTls;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::access::{InsecureCaller, fetch_access_report};

use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};

use super::keys::{AccessReports, KeyStore, with_uses};

/// How long a handshake and a call to another node may take.
const PROBE_MAX: Duration = Duration::from_secs(2);

/// A client that called without a key or without TLS within this time is assumed to still do so.
const RECENT_CALL_WINDOW: SignedDuration = SignedDuration::from_mins(1);

impl KeyStore {
    pub(super) async fn secure_cluster(
        &self,
        request: pb::CloseClusterRequest,
        by: &AuditActor,
    ) -> Result<pb::Closing, RpcError> {
        let reports = self.collect_reports(true).await;
        let topology = self.system.topology();
        let now = self.system.now();
        let mut callers: Vec<InsecureCaller> =
            reports.values().flatten().flat_map(|report| report.callers.clone()).collect();
        callers.sort_by_key(|caller| Reverse(caller.last_call_at));
        let last_call = callers.first().map(|caller| caller.last_call_at);
        let callers = callers.into_iter().map(Into::into).collect();
        if topology.keyring.is_secured {
            return Ok(pb::Closing { closed: true, obstacles: Vec::new(), callers });
        }
        let mut found = lockout_reasons(&self.guard, &topology, &reports, now);
        if !request.force && last_call.is_some_and(|last| now.duration_since(last) < RECENT_CALL_WINDOW) {
            found.push(
                "a client called without an API key or without TLS in the last minute: configure it with both, or use \
                 --force to lock it out"
                    .to_owned(),
            );
        }
        if request.dry_run || !found.is_empty() {
            return Ok(pb::Closing { closed: false, obstacles: found, callers });
        }
        let close = |placing: &mut TopologyUpdate| {
            // Check again: a node may have joined meanwhile, or the admin key may have been removed.
            if let Some(reason) = lockout_reasons(&self.guard, &placing.topology, &reports, now).into_iter().next() {
                return Err(ClusterError::Refused { reason });
            }
            placing.change_keyring(|keyring| {
                keyring.secure();
                Ok(())
            })
        };
        self.system.administer(AuditedCall::new("close", by), close).await?;
        self.wait_for_propagation().await;
        Ok(pb::Closing { closed: true, obstacles: Vec::new(), callers })
    }

    /// Calls every other node over mutual TLS, as a secured cluster would, and describes each failure.
    pub(super) async fn probe_mutual_tls(&self) -> Vec<String> {
        let here = self.system.node();
        let Some(certificates) = self.guard.certificates.clone() else {
            return vec![format!(
                "node {here} has no certificate: add a `tls` section to its configuration and restart it"
            )];
        };
        let tls = PeerTls { certificates, is_required: Arc::new(true.into()) };
        let peers = self.peers.with_tls(tls);
        let topology = self.system.topology();
        let probes = topology.nodes.values().filter(|node| node.node != here).map(async |node| {
            let reason = fetch_access_report(&peers, &node.peer_address, false, PROBE_MAX).await.err()?;
            Some(format!("node {here} cannot reach node {} over mutual TLS: {reason}", node.node))
        });
        join_all(probes).await.into_iter().flatten().collect()
    }
}

/// Returns the reasons why securing the cluster would lock out a node or the admins.
fn lockout_reasons(
    guard: &NodeGatekeeper,
    topology: &Topology,
    reports: &AccessReports,
    now: Timestamp,
) -> Vec<String> {
    let mut found = Vec::new();
    for node in topology.nodes.keys() {
        match reports.get(node) {
            Some(Ok(report)) => found.extend(report.obstacles.iter().cloned()),
            Some(Err(reason)) => {
                found.push(format!("node {node} did not report whether it is ready to be secured: {reason}"));
            }
            None => found.push(format!("node {node} has just joined: try again")),
        }
    }
    let keyring = with_uses(&guard.all_keys(topology), reports);
    if !keyring
        .keys
        .values()
        .any(|key| key.has_role(Role::Admin) && !key.has_expired(now) && key.last_used >= Some(key.issued_at))
    {
        found.push(
            "no admin API key has been used yet: create one with `baton key create NAME --role admin` and make a call \
             with it"
                .to_owned(),
        );
    }
    found
}
