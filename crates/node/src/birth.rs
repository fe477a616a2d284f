//! How a node comes to belong to a cluster: it is founded here, joined, or was joined before.
//!
//! ```text
//! node.json there ─────────────────────────────────────────────▶ the node of that file
//! empty disk ─┬─ --init, dev, demo ── found a cluster of one ──▶ node 1
//!             ├─ cluster.join_token ── ask a seed, until it says yes ──▶ node n
//!             │    └─ cluster.bootstrap, first seed, and all seeds are new ──▶ node 1
//!             └─ else ── wait for `baton cluster init` ────────▶ node 1
//! ```

mod waiting;

use std::sync::Arc;

use baton_config::Config;
use baton_control::membership::bootstrap::{advice, check_join_config, initialise, join};
use baton_control::membership::identity::NodeIdentity;
use baton_model::format::DataFormat;
use baton_net::Certificates;
use baton_ports::readiness::ReadinessBlocker;
use baton_rpc::server::bootstrap::BootstrapRequest;

use crate::start_error::StartError;

/// Who founds a cluster that a node begins by itself, in the audit log.
const BY_ITSELF: &str = "baton";

/// What a node does with an empty disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Birth {
    /// It founds a cluster of itself alone: `--init`, `dev`, `demo`.
    Alone,
    /// It joins the cluster that is configured, or waits for `baton cluster init`.
    AsConfigured,
}

/// Who this node is: as its disk says, or as it is born.
pub(crate) async fn identity(
    config: &Config,
    birth: Birth,
    certificates: Option<&Arc<Certificates>>,
) -> Result<NodeIdentity, StartError> {
    if let Some(identity) = NodeIdentity::read(&config.storage.dir)? {
        check_born(config, &identity)?;
        return Ok(identity);
    }
    if birth == Birth::Alone || config.cluster.join_token.is_none() {
        check_founding(config)?;
    }
    match birth {
        Birth::Alone => {
            Ok(initialise(config, &BootstrapRequest { nodes: 1, cluster: None, by: BY_ITSELF.to_owned() })?.0)
        }
        Birth::AsConfigured if config.cluster.join_token.is_some() => {
            let detail = format!(
                "this node is joining its cluster, but no seed has accepted it yet: {} (cluster.seeds). {}",
                config.cluster.seeds.join(", "),
                advice(&config.cluster)
            );
            let guard = waiting::guard(config, certificates);
            let obstacle = ReadinessBlocker { reason: "no_cluster", detail };
            Box::pin(waiting::alive(config, &guard, obstacle, async { Ok(join(config, certificates).await?) })).await
        }
        Birth::AsConfigured => Box::pin(waiting::founded(config, &waiting::guard(config, certificates))).await,
    }
}

/// Refuses what [`identity`] would refuse of a configuration.
pub(crate) fn check(config: &Config) -> Result<(), StartError> {
    match NodeIdentity::read(&config.storage.dir) {
        Ok(Some(identity)) => check_born(config, &identity),
        // Whether a disk can be used shows where the node runs, which may be elsewhere.
        Ok(None) | Err(_) if config.cluster.join_token.is_some() => Ok(check_join_config(&config.cluster)?),
        Ok(None) => check_founding(config),
        Err(_) => Ok(()),
    }
}

fn check_born(config: &Config, identity: &NodeIdentity) -> Result<(), StartError> {
    identity.check(&config.cluster)?;
    if identity.closed && !config.tls.is_on() { Err(StartError::NoCertificate) } else { Ok(()) }
}

fn check_founding(config: &Config) -> Result<(), StartError> {
    let format = DataFormat(config.cluster.format_max);
    if config.tls.is_on() && format < DataFormat::KEYS { Err(StartError::NoKeys(format)) } else { Ok(()) }
}
