//! How a node becomes part of a cluster.
//!
//! * If `node.json` exists, the node has the identity in that file. The other cases are for an empty disk.
//! * With `--init`, `dev` or `demo`, it initialises a single-node cluster as node 1.
//! * With `cluster.join_token`, it asks the seeds until one admits it. If `cluster.bootstrap` is set and all seeds are
//!   new, the first seed becomes node 1 instead.
//! * Otherwise it waits for `baton cluster init`, and becomes node 1.

mod waiting;

use std::sync::Arc;

use baton_config::Config;
use baton_control::membership::bootstrap::{advice, check_join_config, initialise, join};
use baton_control::membership::identity::NodeIdentity;
use baton_net::NodeCertificates;
use baton_ports::readiness::ReadinessBlocker;
use baton_rpc::server::bootstrap::BootstrapRequest;

use crate::start_error::StartError;

/// The actor in the audit log when a node initialises a cluster by itself.
const SYSTEM_ACTOR: &str = "baton";

/// What a node does with an empty disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BootstrapMode {
    /// It initialises a single-node cluster: `--init`, `dev`, `demo`.
    SingleNode,
    /// It joins the cluster that is configured, or waits for `baton cluster init`.
    AsConfigured,
}

/// Reads this node's identity from its disk, or gets one by initialising or joining a cluster.
pub(crate) async fn load_or_create_identity(
    config: &Config,
    mode: BootstrapMode,
    certificates: Option<&Arc<NodeCertificates>>,
) -> Result<NodeIdentity, StartError> {
    let identity = match NodeIdentity::read(&config.storage.dir)? {
        Some(identity) => identity,
        None => create_identity(config, mode, certificates).await?,
    };
    check_identity(config, &identity).map(|()| identity)
}

async fn create_identity(
    config: &Config,
    mode: BootstrapMode,
    certificates: Option<&Arc<NodeCertificates>>,
) -> Result<NodeIdentity, StartError> {
    match mode {
        BootstrapMode::SingleNode => {
            Ok(initialise(config, &BootstrapRequest { nodes: 1, cluster: None, by: SYSTEM_ACTOR.to_owned() })?.0)
        }
        BootstrapMode::AsConfigured if config.cluster.join_token.is_some() => {
            let detail = format!(
                "this node is joining its cluster, but no seed has accepted it yet: {} (cluster.seeds). {}",
                config.cluster.seeds.join(", "),
                advice(&config.cluster)
            );
            let guard = waiting::guard(config, certificates);
            let obstacle = ReadinessBlocker { reason: "no_cluster", detail };
            Box::pin(waiting::serve_probes_during(config, &guard, obstacle, async {
                Ok(join(config, certificates).await?)
            }))
            .await
        }
        BootstrapMode::AsConfigured => {
            Box::pin(waiting::wait_for_init(config, &waiting::guard(config, certificates))).await
        }
    }
}

/// Rejects a configuration that [`load_or_create_identity`] would reject.
pub(crate) fn check(config: &Config) -> Result<(), StartError> {
    match NodeIdentity::read(&config.storage.dir) {
        Ok(Some(identity)) => check_identity(config, &identity),
        // Disk errors are ignored, because the check may run on another machine than the node.
        Ok(None) | Err(_) if config.cluster.join_token.is_some() => Ok(check_join_config(config)?),
        Ok(None) | Err(_) => Ok(()),
    }
}

fn check_identity(config: &Config, identity: &NodeIdentity) -> Result<(), StartError> {
    identity.check(&config.cluster)?;
    if identity.closed && identity.cluster_ca.is_none() && !config.tls.is_on() {
        return Err(StartError::NoCertificate);
    }
    if identity.closed || config.node.insecure_plaintext { Ok(()) } else { Err(StartError::Unsecured) }
}
