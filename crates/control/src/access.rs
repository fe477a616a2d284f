//! Whom this node lets in: it gives the decision of `baton_model::access` the keys, the time and their age, and notes who came.

mod following;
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
use baton_net::{Certificates, PeerTls};
use baton_ports::clock::Clock;
use baton_ports::gatekeeper::{Gatekeeper, Listed, Visit};
use baton_ports::public_paths::{CONFIRM, LINKS, SURVEY, TRACK};
use baton_rpc::server::ServerOptions;
use baton_telemetry::Metrics;
use jiff::Timestamp;
use ring::rand::{SecureRandom, SystemRandom};
use sha2::{Digest, Sha256};
use tokio::sync::{Notify, watch};
use tokio::time::Instant;

use self::usage::Usage;
use crate::system::SystemGroup;
use crate::system::topology::Topology;

/// In the data folder: serves the API without a key.
pub const SOCKET_FILE: &str = "admin.sock";

/// The gatekeeper of a node.
pub struct Guard {
    /// The TLS certificates, if any are configured.
    pub certificates: Option<Arc<Certificates>>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
    /// The keys of this node's configuration. The cluster does not store them.
    configured: Keyring,
    clock: Arc<dyn Clock>,
    /// Shared with those who dial other nodes.
    is_closed: Arc<AtomicBool>,
    /// Set once the rows of the system group are read.
    topology: OnceLock<watch::Receiver<Arc<Topology>>>,
    /// Everything that the system group acknowledged before is in those rows.
    fresh_as_of: watch::Sender<Option<Instant>>,
    /// The node tables of other nodes, for as long as the own one is behind.
    vouched: watch::Sender<BTreeMap<NodeId, String>>,
    /// Somebody with a good certificate has called who is in neither.
    stranger: Notify,
    usage: Mutex<Usage>,
}

impl Guard {
    /// One that knows only the configured keys, and no node yet.
    pub fn new(
        keys: &BTreeMap<String, KeyConfig>,
        certificates: Option<Arc<Certificates>>,
        is_closed: bool,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
    ) -> Arc<Self> {
        Arc::new(Self {
            certificates,
            metrics,
            configured: configured(keys),
            clock,
            is_closed: Arc::new(is_closed.into()),
            topology: OnceLock::new(),
            fresh_as_of: watch::Sender::default(),
            vouched: watch::Sender::default(),
            stranger: Notify::new(),
            usage: Mutex::default(),
        })
    }

    /// From now on it knows what the rows of the system group say.
    pub fn read_from(&self, system: &SystemGroup) {
        self.topology.get_or_init(|| system.watch_topology());
    }

    /// For the gRPC servers.
    pub fn entrance(self: &Arc<Self>, config: &Config) -> ServerOptions {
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

    /// For calls to other nodes.
    pub fn peer_tls(&self) -> Option<PeerTls> {
        Some(PeerTls { certificates: self.certificates.clone()?, is_required: Arc::clone(&self.is_closed) })
    }

    /// A node's current peer address, if this node knows it.
    pub fn peer_address(&self, node: NodeId) -> Option<String> {
        self.topology().nodes.get(&node).map(|record| record.peer_address.clone())
    }

    /// Who has called.
    pub fn usage(&self) -> MutexGuard<'_, Usage> {
        self.usage.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks the secret that issued an inbox key, as if its holder called now.
    pub fn admit_issuer(&self, secret: KeyHash) -> Result<Principal, AccessError> {
        self.decide(&self.attempt(AccessRequirement::AnyKey, CallerTransport::Tls, Some(secret)))
    }

    /// The stored keys together with the configured ones.
    pub fn all_keys(&self, topology: &Topology) -> Keyring {
        let mut all = topology.keyring.clone();
        all.keys.extend(self.configured.keys.clone());
        all
    }

    fn decide(&self, attempt: &AccessRequest) -> Result<Principal, AccessError> {
        if attempt.key.as_ref().is_none_or(|hash| self.configured.find(hash).is_none()) {
            return self.topology().keyring.admit(attempt);
        }
        // The cluster cannot revoke a configured key, so it works even on a node that has lost contact.
        self.configured.admit(&AccessRequest {
            is_secured: self.is_closed(),
            keyring_age: Duration::ZERO,
            ..attempt.clone()
        })
    }

    fn attempt(&self, need: AccessRequirement, transport: CallerTransport, key: Option<KeyHash>) -> AccessRequest {
        AccessRequest {
            requirement: need,
            transport,
            key,
            now: self.clock.wall_now(),
            is_secured: self.is_closed.load(Ordering::Relaxed),
            keyring_age: self.fresh_as_of.borrow().map_or(Duration::MAX, |as_of| as_of.elapsed()),
        }
    }

    fn topology(&self) -> Arc<Topology> {
        self.topology.get().map(|topology| Arc::clone(&topology.borrow())).unwrap_or_default()
    }
}

impl Gatekeeper for Guard {
    fn admit(&self, visit: &Visit) -> Result<Principal, AccessError> {
        if let Some(person) = &visit.person {
            return person.admit(visit.method.requirement, visit.transport, self.is_closed());
        }
        let attempt = self.attempt(visit.method.requirement, visit.transport, visit.key.as_deref().map(hash));
        let admitted = self.decide(&attempt);
        match (&admitted, visit.from) {
            (Ok(principal), _) => self.usage().served(visit, principal, attempt.now),
            (Err(AccessError::UnknownKey), Some(caller)) => {
                tracing::warn!(%caller, "rejected a call with an unknown API key");
                if self.usage().fails_often(caller, Instant::now()) {
                    return Err(AccessError::ManyFailures);
                }
            }
            (Err(_), _) => {}
        }
        admitted
    }

    fn pace(&self, principal: &Principal) -> Result<(), AccessError> {
        let Principal::Key(key) = principal else { return Ok(()) };
        let Some(rate) = key.rate else { return Ok(()) };
        let paced = self.usage().pace(&key.name, rate, Instant::now());
        paced.map_err(|after| AccessError::Rate { key: key.name.clone(), rate, after })
    }

    fn count(&self, reason: &'static str) {
        self.metrics.access.refusal(reason);
    }

    fn is_closed(&self) -> bool {
        self.is_closed.load(Ordering::Relaxed) || self.topology().keyring.is_secured
    }

    fn knows_origin(&self, origin: &str) -> bool {
        self.topology().keyring.allows_origin(origin)
    }

    fn node(&self, node: NodeId) -> Listed {
        let topology = self.topology();
        if topology.was_removed(node) {
            return Listed::Removed;
        }
        let own = topology.nodes.get(&node).map(|record| record.peer_address.clone());
        let Some(address) = own.or_else(|| self.vouched.borrow().get(&node).cloned()) else {
            self.stranger.notify_one();
            return Listed::Unknown;
        };
        Listed::At(address)
    }
}

/// The keyring of a configuration that has been checked.
fn configured(keys: &BTreeMap<String, KeyConfig>) -> Keyring {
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

/// The links whose holder can act as a customer: unsubscribe, or count as an open or a click.
pub fn signed_links(config: &Config) -> SignedLinks {
    config.public.url.as_ref().map(|url| SignedLinks::new(url, &[CONFIRM, LINKS, SURVEY, TRACK])).unwrap_or_default()
}

/// A new secret, and what is kept of it.
pub fn draw_secret() -> (String, KeyHash) {
    let secret = draw(KEY_PREFIX);
    let hash = hash(&secret);
    (secret, hash)
}

/// A new secret for the site of a browser key. It does not begin as a key does, so that nobody takes it for one.
pub fn draw_signing_secret() -> SigningSecret {
    SigningSecret(draw("batonsig_"))
}

fn draw(prefix: &str) -> String {
    let mut bits = [0; 32];
    SystemRandom::new().fill(&mut bits).expect("the system has random numbers once it runs");
    format!("{prefix}{}", BASE64_URL_SAFE_NO_PAD.encode(bits))
}

/// What is kept of a secret.
pub fn hash(secret: &str) -> KeyHash {
    KeyHash(Sha256::digest(secret).to_vec())
}
