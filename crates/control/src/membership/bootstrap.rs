//! How a node with an empty disk gets its identity: it initialises a cluster, or a seed admits it to one.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_config::address::{Addresses, host_and_port};
use baton_config::{ClusterConfig, Config};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::{Certificates, PeerTls};
use baton_rpc::peer::channels::{PeerChannels, PeerIdentity};
use baton_rpc::peer::join::{ANY_CLUSTER, JoinError, JoinRequest, JoinResponse, JoinToken, join as ask_to_join};
use baton_rpc::server::bootstrap::{BootstrapRequest, BootstrapResponse};
use futures::future::join_all;
use tokio::net::TcpListener;

use super::address_proof;
use super::identity::{Founding, Identity, IdentityError, KeptToken};
use super::join_secrets::{draw_token, hash, nonce};
use crate::system::founding::{FIRST_NODE, FIRST_REPLICA};

/// The wait before a seed is asked again.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// After so many rounds over the seeds, why none has taken this node is logged again.
const ROUNDS_PER_LINE: u32 = 40;

/// The token of a cluster that is gone keeps a node from initialising a new one.
const IF_CLUSTER_IS_GONE: &str = "If that cluster no longer exists, delete cluster.join_token and cluster.id (in join.env, .env or \
                                  a Kubernetes secret), restart this node and run `baton cluster init`";

/// How often the first seed checks whether all others are new.
const PROBE_EVERY: Duration = Duration::from_secs(1);

/// Why a node cannot join a cluster.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// Its configuration does not allow it.
    #[error("this node cannot join: {reason}")]
    Unfit {
        /// Why, and what to write instead.
        reason: String,
    },
    /// A node of the cluster refuses it.
    #[error("this node cannot join: {seed}: {reason}")]
    Refused {
        /// The seed that was asked.
        seed: String,
        /// Why, and what to write instead.
        reason: String,
    },
    /// Its data directory cannot be used.
    #[error("cannot use the directory {}", folder.display())]
    Folder {
        /// The directory.
        folder: PathBuf,
        /// What happened.
        source: io::Error,
    },
    /// Its identity cannot be written.
    #[error(transparent)]
    Identity(#[from] IdentityError),
}

/// Founds a cluster on an empty disk.
pub fn found(config: &Config, request: &BootstrapRequest) -> Result<(Identity, BootstrapResponse), IdentityError> {
    found_with(config, request, draw_token())
}

fn found_with(
    config: &Config,
    request: &BootstrapRequest,
    token: JoinToken,
) -> Result<(Identity, BootstrapResponse), IdentityError> {
    let configured = config.cluster.id.parse().ok();
    let drawn = || ClusterId(uuid::Uuid::new_v4().as_u128());
    let cluster = request.cluster.or(configured).unwrap_or_else(drawn);
    let founding = Founding {
        nodes: request.nodes.max(1),
        token_hash: hash(&token),
        token: (config.cluster.format_max >= DataFormat::JOIN_TOKEN.0).then(|| KeptToken(token.0.clone())),
        by: request.by.clone(),
        closed: config.tls.is_on(),
    };
    let mut identity = Identity::new(cluster, FIRST_NODE, FIRST_REPLICA, config.cluster.shard_count, Some(founding));
    identity.closed = config.tls.is_on();
    identity.write(&config.storage.dir)?;
    Ok((identity, BootstrapResponse { cluster, token, seed: Addresses::of(config).peer }))
}

/// What a node with an empty disk needs to join a cluster.
struct Joining<'c> {
    cluster: ClusterId,
    token: &'c str,
    seeds: &'c [String],
}

impl<'c> Joining<'c> {
    fn of(config: &'c ClusterConfig) -> Result<Self, BootstrapError> {
        let refused = |reason: &str| BootstrapError::Unfit { reason: reason.to_owned() };
        let cluster = if config.bootstrap && config.id.is_empty() { Ok(ANY_CLUSTER) } else { config.id.parse() };
        let cluster = cluster
            .map_err(|_| refused("cluster.id is missing: set it to the id that `baton cluster token` prints"))?;
        if config.seeds.is_empty() {
            return Err(refused("cluster.seeds is empty: add the peer address of a node, such as `node-1:7401`"));
        }
        for seed in &config.seeds {
            host_and_port(seed).map_err(|wrong| refused(&format!("an entry of cluster.seeds {wrong}")))?;
        }
        let token = config.join_token.as_ref();
        let missing =
            || refused("cluster.join_token is missing: set it to the token that `baton cluster token` prints");
        Ok(Self { cluster, token: token.ok_or_else(missing)?.expose(), seeds: &config.seeds })
    }
}

/// Refuses a configuration with which [`join`] cannot begin.
pub fn check_joining(config: &ClusterConfig) -> Result<(), BootstrapError> {
    Joining::of(config).map(drop)
}

/// What to do if no seed accepts this node.
pub fn advice(config: &ClusterConfig) -> &'static str {
    let automatic = "A new cluster starts when all seeds are running, each with its entry of cluster.seeds as \
                     node.advertise_peer. An existing cluster needs a quorum: if that is lost, keep the remaining \
                     disks and run `baton backup --survivors-of`";
    if config.bootstrap { automatic } else { IF_CLUSTER_IS_GONE }
}

/// Joins the configured cluster. With `cluster.bootstrap`, the first seed initialises it instead if it does not exist.
pub async fn join(config: &Config, certificates: Option<&Arc<Certificates>>) -> Result<Identity, BootstrapError> {
    let Joining { cluster, token, seeds } = Joining::of(&config.cluster)?;
    let joining = &config.cluster;
    let folder = &config.storage.dir;
    let addresses = Addresses::of(config);
    let nonce = nonce(folder).map_err(|source| BootstrapError::Folder { folder: folder.clone(), source })?;
    let listener = TcpListener::bind(config.node.peer).await.map_err(|error| BootstrapError::Unfit {
        reason: format!("cannot listen on {} (node.peer): {error}", config.node.peer),
    })?;
    let request = JoinRequest {
        token: JoinToken(token.to_owned()),
        nonce: nonce.clone(),
        peer_address: addresses.peer,
        grpc_address: addresses.grpc,
        zone: config.node.zone.clone(),
        capacity: config.node.capacity,
        shard_count: joining.chosen_shard_count(),
        format: DataFormat(joining.format_max),
    };
    // The token goes out in plain text only from a node that is allowed plain text.
    let is_required = Arc::new(config.node.exposed().is_some().into());
    let tls = certificates.cloned().map(|certificates| PeerTls { certificates, is_required });
    let peers = PeerChannels::new(PeerIdentity { cluster, node: NodeId(0) }, config.node.dial.clone(), tls);
    let joined = tokio::select! {
        joined = ask_seeds(&peers, joining, &request) => joined?,
        never = address_proof::answer(listener, &nonce, &request.peer_address) => match never {},
        () = all_are_new(&peers, &seeds[1..]), if joining.bootstrap && seeds[0] == request.peer_address => {
            tracing::warn!("no seed belongs to a cluster: initialising a new one (cluster.bootstrap)");
            let nodes = u32::try_from(seeds.len()).unwrap_or(u32::MAX);
            let init = BootstrapRequest { nodes, cluster: None, by: "bootstrap".to_owned() };
            return Ok(found_with(config, &init, request.token.clone())?.0);
        }
    };
    let cluster = joined.cluster.or((cluster != ANY_CLUSTER).then_some(cluster)).ok_or_else(|| {
        BootstrapError::Unfit { reason: "the cluster has nodes of an earlier release: set cluster.id".to_owned() }
    })?;
    let mut identity = Identity::new(cluster, joined.node, joined.system_replica, joined.shard_count, None);
    identity.closed = joined.is_secured;
    identity.write(folder)?;
    Ok(identity)
}

/// Waits until each of the seeds confirms that it belongs to no cluster. A silent one may have the data of a cluster, so a majority is not
/// enough.
async fn all_are_new(peers: &PeerChannels, seeds: &[String]) {
    while join_all(seeds.iter().map(|seed| address_proof::is_new(peers.dial_address(seed), seed)))
        .await
        .contains(&false)
    {
        tokio::time::sleep(PROBE_EVERY).await;
    }
}

/// Asks one seed after the other until one accepts this node, or refuses it permanently.
async fn ask_seeds(
    peers: &PeerChannels,
    config: &ClusterConfig,
    request: &JoinRequest,
) -> Result<JoinResponse, BootstrapError> {
    let mut round = 0;
    loop {
        for seed in &config.seeds {
            match ask_to_join(peers, seed, request.clone()).await {
                Ok(joined) => {
                    tracing::info!(node = %joined.node, seed, "this node joined the cluster");
                    return Ok(joined);
                }
                Err(JoinError::Refused { seed, reason }) => return Err(BootstrapError::Refused { seed, reason }),
                Err(JoinError::Unavailable { seed, reason }) => {
                    if round % ROUNDS_PER_LINE == 0 {
                        tracing::info!(
                            seed,
                            reason,
                            "no seed has accepted this node yet; retrying. {}",
                            advice(config)
                        );
                    }
                }
            }
        }
        round += 1;
        tokio::time::sleep(ASK_AGAIN_AFTER).await;
    }
}
