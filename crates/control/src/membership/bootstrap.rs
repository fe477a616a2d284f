//! Gives a node with an empty disk its identity. The node either initialises a new cluster, or joins one through a
//! *seed*, a node listed in `cluster.seeds`.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use baton_config::address::{AdvertisedAddresses, host_and_port};
use baton_config::{ClusterConfig, Config};
use baton_model::access::{CompleteJoinToken, DamagedJoinTokenError};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, NodeId};
use baton_net::{CertificateAuthority, IssueError, NodeCertificates, PeerTls, TrustedCas};
use baton_rpc::peer::channels::{PeerChannels, PeerIdentity};
use baton_rpc::peer::join::{ANY_CLUSTER, JoinError, JoinRequest, JoinResponse, JoinToken};
use baton_rpc::server::bootstrap::{BootstrapRequest, BootstrapResponse};
use futures::future::join_all;
use tokio::net::TcpListener;

use super::address_proof;
use super::identity::{IdentityError, InitSettings, NodeIdentity, StoredJoinToken};
use super::join_secrets::{generate_token, hash, load_or_create_nonce, shown_token};
use crate::system::initialisation::{FIRST_NODE, FIRST_REPLICA};

/// The delay between two rounds of join requests to the seeds.
const JOIN_RETRY_DELAY: Duration = Duration::from_millis(250);

/// The reasons why no seed has accepted this node are logged once in this many rounds.
const ROUNDS_PER_LOG_LINE: u32 = 40;

/// Advice for when the join token of a deleted cluster keeps a node from initialising a new one.
const STALE_TOKEN_ADVICE: &str = "If that cluster no longer exists, delete cluster.join_token and cluster.id (in \
                                  join.env, .env or a Kubernetes secret), restart this node and run `baton cluster \
                                  init`";

/// Why a node refuses to send its join token to a seed that it cannot verify.
const NO_CA_IN_TOKEN: &str = "cluster.join_token names no CA, so it would be sent unencrypted: add a `tls` section if \
                              the cluster has its own certificates, or set node.insecure_plaintext if it is not secured";

/// How often the first seed checks whether all other seeds belong to no cluster.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);

/// Why a node cannot initialise or join a cluster.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// The node's configuration does not allow it to join.
    #[error("this node cannot join: {reason}")]
    InvalidConfig {
        /// What is wrong, and how to fix it.
        reason: String,
    },
    /// A node of the cluster refuses it.
    #[error("this node cannot join: {seed}: {reason}")]
    Refused {
        /// The seed that refused.
        seed: String,
        /// What is wrong, and how to fix it.
        reason: String,
    },
    /// Its data directory cannot be used.
    #[error("cannot use the directory {}", path.display())]
    Directory {
        /// The directory.
        path: PathBuf,
        /// What happened.
        source: io::Error,
    },
    /// Its identity cannot be written.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// The cluster's CA cannot be created.
    #[error(transparent)]
    Authority(#[from] IssueError),
}

/// Initialises a cluster on an empty disk. Returns this node's identity, and what other nodes need to join.
pub fn initialise(
    config: &Config,
    request: &BootstrapRequest,
) -> Result<(NodeIdentity, BootstrapResponse), BootstrapError> {
    initialise_with_token(config, request, generate_token())
}

fn initialise_with_token(
    config: &Config,
    request: &BootstrapRequest,
    token: JoinToken,
) -> Result<(NodeIdentity, BootstrapResponse), BootstrapError> {
    let configured = config.cluster.id.parse().ok();
    let random = || ClusterId(uuid::Uuid::new_v4().as_u128());
    let cluster = request.cluster.or(configured).unwrap_or_else(random);
    let init_settings = InitSettings {
        nodes: request.nodes.max(1),
        token_hash: hash(&token),
        token: Some(StoredJoinToken(token.0.clone())),
        by: request.by.clone(),
        closed: config.starts_secured(),
    };
    let mut identity =
        NodeIdentity::new(cluster, FIRST_NODE, FIRST_REPLICA, config.cluster.shard_count, Some(init_settings));
    identity.closed = config.starts_secured();
    if identity.closed && !config.tls.is_on() {
        identity.cluster_ca = Some(CertificateAuthority::create_for_cluster()?);
    }
    identity.write(&config.storage.dir)?;
    let seed = AdvertisedAddresses::from_config(config).peer;
    let token = shown_token(token.0, cluster, identity.cluster_ca.as_ref(), std::slice::from_ref(&seed));
    Ok((identity, BootstrapResponse { cluster, token: JoinToken(token), seed }))
}

/// What a node with an empty disk needs to join a cluster.
struct JoinSettings<'c> {
    cluster: ClusterId,
    secret: String,
    /// The CA in the token, unless the node has a `tls` section.
    pinned_ca: Option<TrustedCas>,
    seeds: &'c [String],
}

impl<'c> JoinSettings<'c> {
    fn from_config(node_config: &'c Config) -> Result<Self, BootstrapError> {
        let config = &node_config.cluster;
        let refused = |reason: &str| BootstrapError::InvalidConfig { reason: reason.to_owned() };
        let cluster = if config.bootstrap && config.id.is_empty() { Ok(ANY_CLUSTER) } else { config.id.parse() };
        let cluster = cluster
            .map_err(|_| refused("cluster.id is missing: set it to the id that `baton cluster token` prints"))?;
        if config.seeds.is_empty() {
            return Err(refused("cluster.seeds is empty: add the peer address of a node, such as `node-1:7401`"));
        }
        for seed in &config.seeds {
            host_and_port(seed).map_err(|problem| refused(&format!("an entry of cluster.seeds {problem}")))?;
        }
        let missing =
            || refused("cluster.join_token is missing: set it to the token that `baton cluster token` prints");
        let token = config.join_token.as_ref().ok_or_else(missing)?.expose();
        let damaged = || refused(&format!("cluster.join_token {DamagedJoinTokenError}"));
        let (secret, ca) = match CompleteJoinToken::parse(token).map_err(|_| damaged())? {
            Some(_) if config.bootstrap => {
                return Err(refused("this token is for an existing cluster: remove cluster.bootstrap"));
            }
            Some(token) => (token.secret, (!node_config.tls.is_on()).then_some(token.ca)),
            None if node_config.tls.is_on() || node_config.node.insecure_plaintext => (token.to_owned(), None),
            None => return Err(refused(NO_CA_IN_TOKEN)),
        };
        let pinned_ca = ca.map(TrustedCas::from_cluster_ca).transpose().map_err(|_| damaged())?;
        Ok(Self { cluster, secret, pinned_ca, seeds: &config.seeds })
    }
}

/// Checks that the configuration has everything that [`join`] needs.
pub fn check_join_config(config: &Config) -> Result<(), BootstrapError> {
    JoinSettings::from_config(config).map(drop)
}

/// Returns advice for the operator if no seed accepts this node.
pub fn advice(config: &ClusterConfig) -> &'static str {
    let automatic = "A new cluster starts when all seeds are running, each with its entry of cluster.seeds as \
                     node.advertise_peer. An existing cluster needs a quorum: if that is lost, keep the remaining \
                     disks and run `baton backup --survivors-of`";
    if config.bootstrap { automatic } else { STALE_TOKEN_ADVICE }
}

/// Joins the configured cluster. With `cluster.bootstrap`, the first seed initialises it instead if it does not exist.
pub async fn join(
    config: &Config,
    certificates: Option<&Arc<NodeCertificates>>,
) -> Result<NodeIdentity, BootstrapError> {
    let JoinSettings { cluster, secret, pinned_ca, seeds } = JoinSettings::from_config(config)?;
    let cluster_config = &config.cluster;
    let directory = &config.storage.dir;
    let addresses = AdvertisedAddresses::from_config(config);
    let nonce = load_or_create_nonce(directory)
        .map_err(|source| BootstrapError::Directory { path: directory.clone(), source })?;
    let listener = TcpListener::bind(config.node.peer).await.map_err(|error| BootstrapError::InvalidConfig {
        reason: format!("cannot listen on {} (node.peer): {error}", config.node.peer),
    })?;
    let request = JoinRequest {
        token: JoinToken(secret),
        nonce: nonce.clone(),
        peer_address: addresses.peer,
        grpc_address: addresses.grpc,
        zone: config.node.zone.clone(),
        capacity: config.node.capacity,
        shard_count: cluster_config.chosen_shard_count(),
        format: DataFormat(cluster_config.format_max),
    };
    let caller = PeerIdentity { cluster, node: NodeId(0) };
    let is_required = Arc::new((!config.node.insecure_plaintext).into());
    let tls = certificates.cloned().map(|certificates| PeerTls { certificates, is_required });
    let peers = match pinned_ca {
        Some(ca) => PeerChannels::pinned(caller, config.node.dial.clone(), ca),
        None => PeerChannels::new(caller, config.node.dial.clone(), tls),
    };
    let joined = tokio::select! {
        joined = join_through_seeds(&peers, cluster_config, &request) => joined?,
        never = address_proof::serve_probes(listener, &nonce, &request.peer_address) => match never {},
        () = wait_until_all_new(&peers, &seeds[1..]),
            if cluster_config.bootstrap && seeds[0] == request.peer_address =>
        {
            tracing::warn!("no seed belongs to a cluster: initialising a new one (cluster.bootstrap)");
            let nodes = u32::try_from(seeds.len()).unwrap_or(u32::MAX);
            let init = BootstrapRequest { nodes, cluster: None, by: "bootstrap".to_owned() };
            return Ok(initialise_with_token(config, &init, request.token.clone())?.0);
        }
    };
    let cluster = joined.cluster.or((cluster != ANY_CLUSTER).then_some(cluster)).ok_or_else(|| {
        BootstrapError::InvalidConfig {
            reason: "the cluster has nodes of an earlier release: set cluster.id".to_owned(),
        }
    })?;
    let mut identity = NodeIdentity::new(cluster, joined.node, joined.system_replica, joined.shard_count, None);
    identity.closed = joined.is_secured;
    identity.cluster_ca = joined.cluster_ca;
    identity.write(directory)?;
    Ok(identity)
}

/// Waits until every seed confirms that it belongs to no cluster. A majority is not enough, because an unreachable seed
/// may have a cluster's data.
async fn wait_until_all_new(peers: &PeerChannels, seeds: &[String]) {
    while join_all(seeds.iter().map(|seed| address_proof::is_new(peers.dial_address(seed), seed)))
        .await
        .contains(&false)
    {
        tokio::time::sleep(PROBE_INTERVAL).await;
    }
}

/// Asks one seed after the other until one accepts this node, or refuses it permanently.
async fn join_through_seeds(
    peers: &PeerChannels,
    config: &ClusterConfig,
    request: &JoinRequest,
) -> Result<JoinResponse, BootstrapError> {
    let mut round = 0;
    loop {
        for seed in &config.seeds {
            match baton_rpc::peer::join::join(peers, seed, request.clone()).await {
                Ok(joined) => {
                    tracing::info!(node = %joined.node, seed, "this node joined the cluster");
                    return Ok(joined);
                }
                Err(JoinError::Refused { seed, reason }) => return Err(BootstrapError::Refused { seed, reason }),
                Err(JoinError::Unavailable { seed, reason }) => {
                    if round % ROUNDS_PER_LOG_LINE == 0 {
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
        tokio::time::sleep(JOIN_RETRY_DELAY).await;
    }
}
