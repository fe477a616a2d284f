//! Authenticates and authorises this node's callers.
//!
//! The rules are in `baton_model::access`. This module supplies their inputs (the API keys, the age of this node's copy
//! of them, and the time) and records usage. A *secured* cluster requires TLS and an API key.

mod background;
mod restore_gate;
mod usage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_config::{Config, KeyConfig};
use baton_model::access::{
    AccessError, AccessRequest, AccessRequirement, ApiKey, CallerTransport, KEY_PREFIX, KeyHash, Keyring, Principal,
    SigningSecret,
};
use baton_model::ids::NodeId;
use baton_model::redaction::SignedLinks;
use baton_net::{IssuedCertificate, NodeCertificates, PeerTls, node_host};
use baton_ports::clock::Clock;
use baton_ports::gatekeeper::{Gatekeeper, IncomingCall, NodeListing};
use baton_ports::public_paths::{CONFIRM, SURVEY, TRACK, UNSUBSCRIBE, VIEW};
use baton_rpc::server::ServerOptions;
use baton_telemetry::Metrics;
use baton_wire::methods;
use baton_wire::pb::admin::v1::RestoreWait;
use jiff::Timestamp;
use ring::rand::{SecureRandom, SystemRandom};
use sha2::{Digest, Sha256};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use self::restore_gate::RestoreGate;
use self::usage::CallerUsage;
use crate::system::SystemGroup;
use crate::system::topology::Topology;

/// The Unix socket in the data directory that serves the API without a key.
pub const SOCKET_FILE: &str = "admin.sock";

/// Decides which clients and nodes may call this node.
pub struct NodeGatekeeper {
    /// The TLS certificates, configured or managed.
    pub certificates: Option<Arc<NodeCertificates>>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
    /// The keys of this node's configuration. The cluster does not store them.
    configured_keys: Keyring,
    clock: Arc<dyn Clock>,
    /// Whether the cluster is secured. Shared with outgoing peer connections, which then require TLS.
    is_secured: Arc<AtomicBool>,
    /// The replicated cluster state, which includes the stored keys. Set once the system group has been read.
    topology: OnceLock<watch::Receiver<Arc<Topology>>>,
    /// Set together with `topology`.
    restore_gate: OnceLock<RestoreGate>,
    /// `topology` includes every write that the system group acknowledged before this instant.
    fresh_as_of: watch::Sender<Option<Instant>>,
    /// The peer addresses of members as other nodes report them, for use while `topology` is behind.
    reported_nodes: watch::Sender<BTreeMap<NodeId, String>>,
    /// Notified when a node with a valid certificate calls, but is in neither `topology` nor `reported_nodes`.
    unknown_node_called: Notify,
    usage: Mutex<CallerUsage>,
}

impl NodeGatekeeper {
    /// Creates a gatekeeper that knows only the configured keys, and no nodes yet.
    pub fn new(
        keys: &BTreeMap<String, KeyConfig>,
        certificates: Option<Arc<NodeCertificates>>,
        is_secured: bool,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            certificates,
            metrics,
            configured_keys: configured_keyring(keys),
            clock,
            is_secured: Arc::new(is_secured.into()),
            topology: OnceLock::new(),
            restore_gate: OnceLock::new(),
            fresh_as_of: watch::Sender::default(),
            reported_nodes: watch::Sender::default(),
            unknown_node_called: Notify::new(),
            usage: Mutex::default(),
        })
    }

    /// Starts using the keys and nodes that the system group stores.
    pub fn follow_topology(&self, system: &Arc<SystemGroup>, config: &Config) {
        self.topology.get_or_init(|| system.watch_topology());
        self.restore_gate.get_or_init(|| RestoreGate::new(system, config));
    }

    /// Why the cluster asks its callers to try again, if it does.
    pub fn restore_wait(&self) -> Option<RestoreWait> {
        self.restore_gate.get()?.reason()
    }

    /// Returns the access control settings and limits for the gRPC servers.
    pub fn server_access(self: &Arc<Self>, config: &Config) -> ServerOptions {
        ServerOptions {
            gatekeeper: Arc::clone(self) as _,
            certificates: self.certificates.clone(),
            socket: Some(config.storage.dir.join(SOCKET_FILE)),
            connections_max: config.limits.connections_max,
            streams_max: config.limits.streams_max,
            request_timeout: Duration::from_secs(config.limits.request_seconds),
            links: signed_links(config),
        }
    }

    /// Returns the TLS settings for calls to other nodes, or `None` without certificates.
    pub fn peer_tls(&self) -> Option<PeerTls> {
        Some(PeerTls { certificates: self.certificates.clone()?, is_required: Arc::clone(&self.is_secured) })
    }

    /// The cluster's CA, if this node's certificate is managed.
    pub fn cluster_ca(&self) -> Option<&IssuedCertificate> {
        self.certificates.as_ref()?.cluster_ca()
    }

    /// A node's current peer address, if this node knows it.
    pub fn peer_address(&self, node: NodeId) -> Option<String> {
        self.topology().nodes.get(&node).map(|record| record.peer_address.clone())
    }

    /// Locks and returns the record of this node's callers.
    pub fn usage(&self) -> MutexGuard<'_, CallerUsage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks that the API key with this hash would still be admitted. Used for keys to a customer's in-app inbox,
    /// which depend on the API key that issued them.
    pub fn admit_issuer(&self, secret: KeyHash) -> Result<Principal, AccessError> {
        self.decide(&self.attempt(AccessRequirement::AnyKey, CallerTransport::Tls, Some(secret)))
    }

    /// The stored keys together with the configured ones.
    pub fn all_keys(&self, topology: &Topology) -> Keyring {
        let mut all = topology.keyring.clone();
        all.keys.extend(self.configured_keys.keys.clone());
        all
    }

    fn decide(&self, attempt: &AccessRequest) -> Result<Principal, AccessError> {
        if attempt.key.as_ref().is_none_or(|hash| self.configured_keys.find(hash).is_none()) {
            return self.topology().keyring.admit(attempt);
        }
        // The cluster cannot revoke a configured key, so it works even on a node that has lost contact.
        self.configured_keys.admit(&AccessRequest {
            is_secured: self.is_secured(),
            keyring_age: Duration::ZERO,
            ..attempt.clone()
        })
    }

    fn attempt(
        &self,
        requirement: AccessRequirement,
        transport: CallerTransport,
        key: Option<KeyHash>,
    ) -> AccessRequest {
        AccessRequest {
            requirement,
            transport,
            key,
            now: self.clock.wall_now(),
            is_secured: self.is_secured.load(Ordering::Relaxed),
            keyring_age: self.fresh_as_of.borrow().map_or(Duration::MAX, |as_of| as_of.elapsed()),
        }
    }

    fn topology(&self) -> Arc<Topology> {
        self.topology.get().map_or_default(|topology| Arc::clone(&topology.borrow()))
    }
}

impl Gatekeeper for NodeGatekeeper {
    fn admit(&self, call: &IncomingCall) -> Result<Principal, AccessError> {
        let refusal = self.restore_refusal();
        if refusal == Some(AccessError::Removed) && methods::needs_membership(call.method.path) {
            return Err(AccessError::Removed);
        }
        if let Some(refusal) = refusal.clone().filter(|_| methods::waits_for_restore(call.method.path)) {
            return Err(refusal);
        }
        if let Some(person) = &call.person {
            return person.admit(call.method.requirement, call.transport, self.is_secured());
        }
        let attempt = self.attempt(call.method.requirement, call.transport, call.key.as_deref().map(hash));
        let admitted = self.decide(&attempt);
        match (&admitted, call.from) {
            (Ok(principal), _) => self.usage().record_call(call, principal, attempt.now),
            // A service would give up, although the restore may bring its key. An operator needs the true reason.
            (Err(AccessError::UnknownKey), _)
                if let Some(refusal) = refusal
                    && call.method.path.starts_with("/baton.v1.") =>
            {
                return Err(refusal);
            }
            (Err(AccessError::UnknownKey), Some(caller)) => {
                tracing::warn!(%caller, "rejected a call with an unknown API key");
                if self.usage().record_failure(caller, Instant::now()) {
                    return Err(AccessError::ManyFailures);
                }
            }
            (Err(_), _) => {}
        }
        admitted
    }

    fn check_rate_limit(&self, principal: &Principal) -> Result<(), AccessError> {
        let Principal::Key(key) = principal else { return Ok(()) };
        let Some(rate) = key.rate else { return Ok(()) };
        let allowed = self.usage().check_rate(&key.name, rate, Instant::now());
        allowed.map_err(|after| AccessError::Rate { key: key.name.clone(), rate, after })
    }

    fn count_refusal(&self, reason: &'static str) {
        self.metrics.access.refusal(reason);
    }

    fn is_secured(&self) -> bool {
        self.is_secured.load(Ordering::Relaxed) || self.topology().keyring.is_secured
    }

    fn restore_refusal(&self) -> Option<AccessError> {
        if self.restore_gate.get()?.is_removed() {
            return Some(AccessError::Removed);
        }
        let is_replaced = self.restore_wait()? == RestoreWait::Replaced;
        Some(if is_replaced { AccessError::Replaced } else { AccessError::AwaitingRestore })
    }

    fn allows_origin(&self, origin: &str) -> bool {
        self.topology().keyring.allows_origin(origin)
    }

    fn node(&self, node: NodeId) -> NodeListing {
        let topology = self.topology();
        if topology.was_removed(node) {
            return NodeListing::Removed;
        }
        let own = topology.nodes.get(&node).map(|record| record.peer_address.clone());
        let Some(address) = own.or_else(|| self.reported_nodes.borrow().get(&node).cloned()) else {
            self.unknown_node_called.notify_one();
            let Some(system) = self.restore_gate.get().and_then(RestoreGate::system) else {
                return NodeListing::Unknown;
            };
            system.peers().record_call(node);
            // Without a quorum, no member may be left to vouch for a newer node. The cluster's CA has done so by
            // issuing a certificate for its id.
            let is_trusted = self.cluster_ca().is_some() && system.leader().is_none();
            return if is_trusted { NodeListing::Member(node_host(node)) } else { NodeListing::Unknown };
        };
        NodeListing::Member(if self.cluster_ca().is_some() { node_host(node) } else { address })
    }
}

/// Builds a keyring from the keys of a validated configuration.
fn configured_keyring(keys: &BTreeMap<String, KeyConfig>) -> Keyring {
    let keys = keys.iter().filter_map(|(name, key)| {
        let roles: BTreeSet<_> = key.roles.iter().flat_map(|role| role.parse()).collect();
        let key = ApiKey {
            name: ApiKey::configured_name(name)?,
            roles: roles.into_iter().collect(),
            hash: hash(key.secret.expose()),
            previous: key.previous.as_ref().map(|secret| (hash(secret.expose()), Timestamp::MAX)),
            issued_at: Timestamp::MIN,
            expires_at: None,
            rate: None,
            last_used: None,
            browser: None,
        };
        Some((key.name.clone(), Arc::new(key)))
    });
    Keyring { keys: keys.collect(), ..Keyring::default() }
}

/// Returns the set of public links whose holder can act as a customer, for example to unsubscribe or to record a click.
pub fn signed_links(config: &Config) -> SignedLinks {
    config.public.url.as_ref().map_or_default(|url| SignedLinks::new(url, &[CONFIRM, UNSUBSCRIBE, SURVEY, TRACK, VIEW]))
}

/// Generates the secret of an API key, and returns it with the hash to store.
pub fn generate_secret() -> (String, KeyHash) {
    let secret = random_secret(KEY_PREFIX);
    let hash = hash(&secret);
    (secret, hash)
}

/// Generates the signing secret for the website of a browser key. Its prefix differs from that of API keys, so that
/// users do not confuse the two.
pub fn generate_signing_secret() -> SigningSecret {
    SigningSecret(random_secret("batonsig_"))
}

fn random_secret(prefix: &str) -> String {
    let mut bits = [0; 32];
    SystemRandom::new().fill(&mut bits).expect("the operating system should provide random bytes");
    format!("{prefix}{}", BASE64_URL_SAFE_NO_PAD.encode(bits))
}

/// Returns the hash that is stored instead of a secret.
pub fn hash(secret: &str) -> KeyHash {
    KeyHash(Sha256::digest(secret).to_vec())
}
