//! How a node comes to belong to a cluster: it is founded here, joined, or was joined before.
//!
//! ```text
//! node.json there ─────────────────────────────────────────────▶ the node of that file
//! empty disk ─┬─ --init, dev, demo ── found a cluster of one ──▶ node 1
//!             ├─ cluster.join_token ── ask a seed, until it says yes ──▶ node n
//!             └─ else ── wait for `baton cluster init` ────────▶ node 1
//! ```

pub(crate) mod address_proof;
mod waiting;

use std::fmt;
use std::fs;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baton_channels::Secret;
use baton_model::format::Format;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::{Certificates, PeerTls};
use baton_ports::gateway::{FoundRequest, Founded, JoinRequest, JoinToken, Joined};
use baton_ports::readiness::Obstacle;
use baton_rpc::{Caller, JoinError, PeerChannels};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::net::TcpListener;

use crate::config::address::host_and_port;
use crate::config::{ClusterConfig, Config};
use crate::identity::{Identity, IdentityError};
use crate::start_error::StartError;
use crate::system::founding::{FIRST_NODE, FIRST_REPLICA};

/// Where a node that joins notes what it made up, before it asks: so that asking again after a crash makes no second node.
pub(crate) const NONCE_FILE: &str = "node.joining";

/// Who founds a cluster that a node begins by itself, in the audit log.
const BY_ITSELF: &str = "baton";

/// The wait before a seed is asked again.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// After so many rounds over the seeds, why none has taken this node is logged again.
const ROUNDS_PER_LINE: u32 = 40;

/// The token of a cluster that is gone keeps a node from initialising a new one.
const IF_CLUSTER_IS_GONE: &str = "If that cluster no longer exists, delete cluster.join_token and cluster.id (in join.env, .env or \
                                  the secret baton-join), restart this node and run `baton cluster init`";

/// What a node does with an empty disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Birth {
    /// It founds a cluster of itself alone: `--init`, `dev`, `demo`.
    Alone,
    /// It joins the cluster that is configured, or waits for `baton cluster init`.
    AsConfigured,
}

/// What a cluster is founded with, beside its settings. Kept in the node's identity until the rows are written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Founding {
    /// How many nodes must be there before the shards are made.
    pub nodes: u32,
    /// Of the token that lets a node join.
    pub token_hash: String,
    /// The token itself, if the cluster may keep it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token: Option<KeptToken>,
    /// Who asked for it.
    pub by: String,
    /// It is closed from birth.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub closed: bool,
}

/// The token that lets a node join.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptToken(pub(crate) String);

impl fmt::Debug for KeptToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeptToken(hidden)")
    }
}

/// Who this node is: as its disk says, or as it is born.
pub(crate) async fn identity(
    config: &Config,
    birth: Birth,
    certificates: Option<&Arc<Certificates>>,
) -> Result<Identity, StartError> {
    if let Some(identity) = Identity::read(&config.storage.dir)? {
        check_born(config, &identity)?;
        return Ok(identity);
    }
    if birth == Birth::Alone || config.cluster.join_token.is_none() {
        check_founding(config)?;
    }
    match birth {
        Birth::Alone => Ok(found(config, &FoundRequest { nodes: 1, cluster: None, by: BY_ITSELF.to_owned() })?.0),
        Birth::AsConfigured if config.cluster.join_token.is_some() => {
            let detail = format!(
                "this node joins its cluster, and no seed has taken it yet: {} (cluster.seeds). {IF_CLUSTER_IS_GONE}",
                config.cluster.seeds.join(", ")
            );
            let (guard, obstacle) = (waiting::guard(config, certificates), Obstacle { reason: "no_cluster", detail });
            Box::pin(waiting::alive(config, &guard, obstacle, join(config, certificates))).await
        }
        Birth::AsConfigured => Box::pin(waiting::founded(config, &waiting::guard(config, certificates))).await,
    }
}

/// Founds a cluster on an empty disk.
fn found(config: &Config, request: &FoundRequest) -> Result<(Identity, Founded), IdentityError> {
    let configured = config.cluster.id.parse().ok();
    let drawn = || ClusterId(uuid::Uuid::new_v4().as_u128());
    let cluster = request.cluster.or(configured).unwrap_or_else(drawn);
    let token = draw_token();
    let founding = Founding {
        nodes: request.nodes.max(1),
        token_hash: hash(&token),
        token: (config.cluster.format_max >= Format::JOIN_TOKEN.0).then(|| KeptToken(token.0.clone())),
        by: request.by.clone(),
        closed: config.tls.is_on(),
    };
    let mut identity = Identity::new(cluster, FIRST_NODE, FIRST_REPLICA, config.cluster.shard_count, Some(founding));
    identity.closed = config.tls.is_on();
    identity.write(&config.storage.dir)?;
    Ok((identity, Founded { cluster, token, seed: Addresses::of(config).peer }))
}

/// What a node with an empty disk needs to join a cluster.
struct Joining<'c> {
    cluster: ClusterId,
    token: &'c Secret,
    seeds: &'c [String],
}

impl<'c> Joining<'c> {
    fn of(config: &'c ClusterConfig) -> Result<Self, StartError> {
        let refused = |reason: &str| StartError::Join { reason: reason.to_owned() };
        let cluster = config.id.parse();
        let cluster =
            cluster.map_err(|_| refused("cluster.id is missing: write the id that `baton cluster token` shows"))?;
        if config.seeds.is_empty() {
            return Err(refused("cluster.seeds is empty: write the peer address of a node, such as `node-1:7401`"));
        }
        for seed in &config.seeds {
            host_and_port(seed).map_err(|wrong| refused(&format!("a seed of cluster.seeds {wrong}")))?;
        }
        let token = config.join_token.as_ref();
        let missing = || refused("cluster.join_token is missing: write the one that `baton cluster token` shows");
        Ok(Self { cluster, token: token.ok_or_else(missing)?, seeds: &config.seeds })
    }
}

/// Refuses what [`identity`] would refuse of a configuration.
pub(crate) fn check(config: &Config) -> Result<(), StartError> {
    match Identity::read(&config.storage.dir) {
        Ok(Some(identity)) => check_born(config, &identity),
        // Whether a disk can be used shows where the node runs, which may be elsewhere.
        Ok(None) | Err(_) if config.cluster.join_token.is_some() => Joining::of(&config.cluster).map(drop),
        Ok(None) => check_founding(config),
        Err(_) => Ok(()),
    }
}

fn check_born(config: &Config, identity: &Identity) -> Result<(), StartError> {
    identity.check(&config.cluster)?;
    if identity.closed && !config.tls.is_on() { Err(StartError::NoCertificate) } else { Ok(()) }
}

fn check_founding(config: &Config) -> Result<(), StartError> {
    let format = Format(config.cluster.format_max);
    if config.tls.is_on() && format < Format::KEYS { Err(StartError::NoKeys(format)) } else { Ok(()) }
}

/// Joins the configured cluster.
async fn join(config: &Config, certificates: Option<&Arc<Certificates>>) -> Result<Identity, StartError> {
    let Joining { cluster, token, seeds } = Joining::of(&config.cluster)?;
    let joining = &config.cluster;
    let (folder, addresses) = (&config.storage.dir, Addresses::of(config));
    let nonce = nonce(folder).map_err(|source| StartError::Folder { folder: folder.clone(), source })?;
    let listener = TcpListener::bind(config.node.peer).await.map_err(|error| StartError::Join {
        reason: format!("cannot listen on {} (node.peer): {error}", config.node.peer),
    })?;
    let request = JoinRequest {
        token: JoinToken(token.expose().to_owned()),
        nonce: nonce.clone(),
        peer_address: addresses.peer,
        grpc_address: addresses.grpc,
        zone: config.node.zone.clone(),
        capacity: config.node.capacity,
        shard_count: joining.chosen_shard_count(),
        format: Format(joining.format_max),
    };
    // The token goes out in plain text only from a node that is allowed plain text.
    let is_required = Arc::new(config.node.exposed().is_some().into());
    let tls = certificates.cloned().map(|certificates| PeerTls { certificates, is_required });
    let peers = PeerChannels::new(Caller { cluster, node: NodeId(0) }, config.node.dial.clone(), tls);
    let joined = tokio::select! {
        joined = ask_seeds(&peers, seeds, &request) => joined?,
        never = address_proof::answer(listener, &nonce) => match never {},
    };
    let mut identity = Identity::new(cluster, joined.node, joined.system_replica, joined.shard_count, None);
    identity.closed = joined.is_closed;
    identity.write(folder)?;
    Ok(identity)
}

/// Asks one seed after the other until one accepts this node, or refuses it permanently.
async fn ask_seeds(peers: &PeerChannels, seeds: &[String], request: &JoinRequest) -> Result<Joined, StartError> {
    let mut round = 0;
    loop {
        for seed in seeds {
            match baton_rpc::join(peers, seed, request.clone()).await {
                Ok(joined) => {
                    tracing::info!(node = %joined.node, seed, "this node joined the cluster");
                    return Ok(joined);
                }
                Err(JoinError::Refused { seed, reason }) => return Err(StartError::Refused { seed, reason }),
                Err(JoinError::Unavailable { seed, reason }) => {
                    if round % ROUNDS_PER_LINE == 0 {
                        tracing::info!(
                            seed,
                            reason,
                            "no seed has taken this node yet; it keeps asking. {IF_CLUSTER_IS_GONE}"
                        );
                    }
                }
            }
        }
        round += 1;
        tokio::time::sleep(ASK_AGAIN_AFTER).await;
    }
}

/// Where others reach a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Addresses {
    pub(crate) peer: String,
    pub(crate) grpc: String,
}

impl Addresses {
    /// As they are configured, or else those that are bound.
    pub(crate) fn of(config: &Config) -> Self {
        let told = |advertised: &str, bound: SocketAddr| match advertised {
            "" => bound.to_string(),
            address => address.to_owned(),
        };
        let node = &config.node;
        Self { peer: told(&node.advertise_peer, node.peer), grpc: told(&node.advertise_grpc, node.grpc) }
    }
}

/// Another token.
pub(crate) fn draw_token() -> JoinToken {
    JoinToken(format!("{}{}", uuid::Uuid::new_v4().simple(), uuid::Uuid::new_v4().simple()))
}

/// What joins are checked against.
pub(crate) fn hash(token: &JoinToken) -> String {
    Sha256::digest(token.0.as_bytes()).iter().fold(String::new(), |text, byte| format!("{text}{byte:02x}"))
}

/// What this node made up when it first asked to join. It is on the disk before a seed is asked, so one that a crash left
/// half written was never used, and another one takes its place.
fn nonce(folder: &Path) -> io::Result<String> {
    let path = folder.join(NONCE_FILE);
    match fs::read_to_string(&path) {
        Ok(nonce) if is_nonce(&nonce) => return Ok(nonce),
        Ok(_) => {}
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData) => {}
        Err(error) => return Err(error),
    }
    let nonce = uuid::Uuid::new_v4().simple().to_string();
    fs::create_dir_all(folder)?;
    let file = fs::File::create(&path)?;
    io::Write::write_all(&mut &file, nonce.as_bytes())?;
    file.sync_all()?;
    fs::File::open(folder)?.sync_all()?;
    Ok(nonce)
}

/// Whether that is a whole nonce: 32 hexadecimal digits. The node that founded the cluster has none, so an empty one must
/// never be taken for a node's.
pub(crate) fn is_nonce(nonce: &str) -> bool {
    nonce.len() == 32 && nonce.bytes().all(|digit| digit.is_ascii_hexdigit())
}

#[cfg(test)]
mod tests;
