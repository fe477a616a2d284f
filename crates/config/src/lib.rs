//! Loads and validates the configuration of a node.
//!
//! [`LoadedConfig`] merges four layers into a [`Config`]. Each overrides the previous one: defaults, the TOML file,
//! `BATON__SECTION__KEY` environment variables, and command-line flags. It records the origin of every value, so a
//! [`NodeConfigError`] can name the line or the variable to fix.
//!
//! Settings that must be equal on every node are stored in the system group once the cluster is initialised, and are
//! changed with `baton cluster settings`. This crate must not depend on the crates that run a node, such as
//! `baton-control` and `baton-node`.

mod access;
pub mod address;
mod archive;
pub mod check;
mod delivery;
mod embeddings;
mod environment;
mod error;
mod file;
mod inline;
mod listeners;
mod loading;
mod memory;
mod oidc;
mod parse_with;
mod provider_keys;
mod public;
mod raw_value;
mod reader;
mod recipe;
mod secret_files;
mod sources;
mod warnings;

pub use access::{KeyConfig, LimitsConfig, TlsConfig};
pub use address::{AddressError, listen_address};
pub use archive::ArchiveConfig;
pub use delivery::{
    ChannelConfig, DeliveryConfig, ProviderKind, ProviderSection, RecipeConfig, SmtpInboundConfig, SmtpOAuthConfig,
    SmtpSecurity,
};
pub use embeddings::EmbeddingsConfig;
pub use error::NodeConfigError;
pub use listeners::NodeConfig;
pub use loading::{ConfigRow, LoadedConfig};
pub use oidc::OidcConfig;
pub use public::PublicConfig;
pub use recipe::{ReadRecipeError, read_recipe};
pub use sources::{BrokerSecurity, ConnectionConfig, SigningConfig, SourcesConfig};

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use baton_actors::ActorsConfig;
use baton_model::access::CompleteJoinToken;
use baton_model::format::DataFormat;
use baton_model::identity::MergeMode;
use baton_providers::Secret;
use serde::{Deserialize, Serialize};

/// Everything that is set on one node.
#[derive(Debug, Clone, Deserialize, Serialize, Default)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// The node's zone, capacity and addresses.
    pub node: NodeConfig,
    /// The cluster it belongs to.
    pub cluster: ClusterConfig,
    /// Its certificate.
    pub tls: TlsConfig,
    /// API keys that it accepts in addition to those that the cluster stores, by name.
    pub keys: BTreeMap<String, KeyConfig>,
    /// Single sign-on for the console.
    pub oidc: OidcConfig,
    /// The limits on connections and requests.
    pub limits: LimitsConfig,
    /// Consensus.
    pub raft: RaftConfig,
    /// The disk.
    pub storage: StorageConfig,
    /// Continuous backup.
    pub archive: ArchiveConfig,
    /// The actors and their bounds.
    pub actors: ActorsSection,
    /// Time.
    pub clock: ClockConfig,
    /// Providers and channels.
    pub delivery: DeliveryConfig,
    /// The signing secrets of sources, and the brokers that they read.
    pub sources: SourcesConfig,
    /// The public listener.
    pub public: PublicConfig,
    /// The endpoint for classifiers.
    pub embeddings: EmbeddingsConfig,
    /// Logs and traces.
    pub telemetry: TelemetryConfig,
}

/// The `cluster` section: how to join a cluster, and the settings of one that is initialised on this node.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterConfig {
    /// 32 hexadecimal digits, or empty for a random id. A fixed id makes send ids repeatable, as in the demo.
    pub id: String,
    /// The secret that lets this node join a cluster, as `baton cluster token` shows it. The token of a cluster with
    /// managed certificates also supplies `id` and `seeds`.
    #[serde(serialize_with = "delivery::masked_if_set", deserialize_with = "non_empty_secret")]
    pub join_token: Option<Secret>,
    /// The peer addresses of nodes to join through, as `host:port`. Unused once the node has joined.
    pub seeds: Vec<String>,
    /// The first seed initialises a cluster with `join_token` when all seeds have empty disks. `id` is then optional.
    pub bootstrap: bool,
    /// Whether the cluster is one of `baton dev`, which replaces no other and so takes events before it has documents.
    /// It is not a configuration key.
    #[serde(skip)]
    pub is_temporary: bool,
    /// The number of shards with which the cluster is initialised, from 1 to 4,096. This value never changes
    /// afterwards.
    pub shard_count: u32,
    /// The IANA time zone of customers whose own is unknown.
    #[serde(rename = "fallback_time_zone")]
    pub fallback_zone: String,
    /// An event older than this updates the customer but triggers nothing.
    pub trigger_max_age_hours: u32,
    /// How long an event counts as a duplicate by its message id alone.
    pub dedup_days: u32,
    /// How long events are kept.
    pub history_days: u32,
    /// How long decision records are kept.
    pub records_days: u32,
    /// Whether events merge visitors and subscribers into known customers.
    pub merge: MergeMode,
    /// The newest data format that this node agrees to. A lower value keeps the cluster's format unchanged after an
    /// upgrade, so that the upgrade can be rolled back.
    pub format_max: u32,
}

/// Treats an empty secret as absent, because Docker Compose sets a variable without a value to the empty string.
fn non_empty_secret<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Secret>, D::Error> {
    Ok(Option::<Secret>::deserialize(deserializer)?.filter(|secret| !secret.expose().is_empty()))
}

impl Default for ClusterConfig {
    fn default() -> Self {
        Self {
            id: String::new(),
            join_token: None,
            seeds: Vec::new(),
            bootstrap: false,
            is_temporary: false,
            shard_count: 12,
            fallback_zone: "UTC".to_owned(),
            trigger_max_age_hours: 24,
            dedup_days: 7,
            history_days: 400,
            records_days: 90,
            merge: MergeMode::On,
            format_max: DataFormat::NEWEST.0,
        }
    }
}

impl ClusterConfig {
    /// Adds the id and the seeds that the join token contains, if it does.
    fn complete_from_token(&mut self) -> Result<(), NodeConfigError> {
        let refuse = |message: String| NodeConfigError::new("cluster.join_token", message);
        let token = CompleteJoinToken::parse(self.join_token.as_ref().map_or_default(Secret::expose));
        let Some(token) = token.map_err(|error| refuse(error.to_string()))? else { return Ok(()) };
        if !self.id.is_empty() && self.id.parse() != Ok(token.cluster) {
            return Err(refuse(format!("belongs to cluster {}: remove cluster.id, or correct it", token.cluster)));
        }
        self.id = token.cluster.to_string();
        for seed in token.seeds {
            if !self.seeds.contains(&seed) {
                self.seeds.push(seed);
            }
        }
        Ok(())
    }

    /// Returns the configured number of shards, or `None` at the default, where the node accepts the cluster's number.
    pub fn chosen_shard_count(&self) -> Option<u32> {
        (self.shard_count != Self::default().shard_count).then_some(self.shard_count)
    }
}

/// Consensus.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct RaftConfig {
    /// The interval between a leader's heartbeats.
    pub heartbeat_ms: u64,
    /// The minimum time without contact from the leader before a follower starts an election.
    pub election_min_ms: u64,
    /// The maximum of that election timeout.
    pub election_max_ms: u64,
    /// The bandwidth limit of one snapshot transfer.
    pub snapshot_mib_per_second: u64,
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self { heartbeat_ms: 150, election_min_ms: 450, election_max_ms: 750, snapshot_mib_per_second: 64 }
    }
}

/// Which engine holds the customers' records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, Serialize, Default)]
#[serde(rename_all = "snake_case")]
pub enum RecordEngine {
    /// A log-structured merge tree.
    #[default]
    Fjall,
    /// A B+ tree; for small data.
    Sled,
}

/// The disk.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct StorageConfig {
    /// The data directory.
    pub dir: PathBuf,
    /// Which engine holds the customers' records.
    pub customers: RecordEngine,
    /// Below this much free space, the node refuses writes.
    pub free_min_mib: u64,
    /// The longest time between checkpoints. One is also made after 64 MiB of log.
    pub checkpoint_seconds: u64,
    /// How much log is kept for unreachable nodes.
    pub log_for_absent_mib: u64,
    /// The cache of the record store, in MiB; 0 follows the machine's memory.
    pub cache_mib: u64,
    /// The niceness that is added to the threads for compactions, scans and scrubs.
    pub background_nice: u16,
    /// Starts even on a disk that is older than the other nodes remember it.
    pub accept_old_disk: bool,
}

impl Default for StorageConfig {
    fn default() -> Self {
        Self {
            dir: PathBuf::from("data"),
            customers: RecordEngine::Fjall,
            free_min_mib: 512,
            checkpoint_seconds: 30,
            log_for_absent_mib: 1_024,
            cache_mib: 0,
            background_nice: 10,
            accept_old_disk: false,
        }
    }
}

/// The actors.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ActorsSection {
    /// Threads for actors; 0 is one per core.
    pub threads: usize,
    /// Commands that may wait for one customer.
    pub customer_queue_max: usize,
    /// Commands that may wait or be in flight in one shard.
    pub shard_queue_max: usize,
    /// Customers with an actor, per shard.
    pub active_customers_max: usize,
    /// The memory for the active customers of all shards. 0 derives it from the machine's memory.
    pub memory_mib: usize,
    /// Seconds without a command after which a customer is evicted.
    pub idle_seconds: u64,
}

impl Default for ActorsSection {
    fn default() -> Self {
        let actors = ActorsConfig::default();
        Self {
            threads: 0,
            customer_queue_max: actors.customer_queue_max,
            shard_queue_max: actors.shard_queue_max,
            active_customers_max: actors.active_customers_max,
            memory_mib: 0,
            idle_seconds: actors.idle_max.as_secs(),
        }
    }
}

impl Config {
    /// Whether a cluster that this node initialises is secured.
    pub fn starts_secured(&self) -> bool {
        self.tls.is_on() || !self.node.insecure_plaintext
    }

    /// The bounds of the actors, as several sections set them.
    pub fn actors(&self) -> ActorsConfig {
        let section = &self.actors;
        let delivery = &self.delivery;
        let default = ActorsConfig::default();
        ActorsConfig {
            customer_queue_max: section.customer_queue_max,
            shard_queue_max: section.shard_queue_max,
            active_customers_max: section.active_customers_max,
            idle_max: Duration::from_secs(section.idle_seconds),
            retry_wait: Duration::from_millis(delivery.retry_wait_ms),
            retry_wait_max: Duration::from_millis(delivery.retry_wait_max_ms),
            attempts_max: delivery.attempts_max,
            // Housekeeping reads timers ahead in machine time, however fast customer time runs.
            near_window: default.near_window.saturating_mul(self.clock.time_scale),
            ..default
        }
    }
}

/// Time.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClockConfig {
    /// Development only: customer time starts at this instant and moves only by `AdvanceClock`. RFC 3339.
    #[serde(deserialize_with = "deserialize_instant")]
    pub test_start: Option<jiff::Timestamp>,
    /// Development only: how many times faster than the wall clock customer time runs, from 1 to 1,000,000. The gain is
    /// not stored. A restarted node begins at the wall-clock time, and the time of a shard that was ahead stops until
    /// the node catches up.
    pub time_scale: u32,
    /// Tests only: a file with an offset in milliseconds for the machine's wall clock. It is read repeatedly, and a
    /// missing file means no offset.
    pub test_offset_file: Option<PathBuf>,
}

impl Default for ClockConfig {
    fn default() -> Self {
        Self { test_start: None, time_scale: 1, test_offset_file: None }
    }
}

/// Deserialises an optional RFC 3339 timestamp.
fn deserialize_instant<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<jiff::Timestamp>, D::Error> {
    let parse = |text: &str| {
        let wanted = "expected a timestamp such as `2026-03-02T09:00:00Z`";
        text.parse().map(Some).map_err(|_| format!("is `{text}`: {wanted}"))
    };
    deserializer.deserialize_str(parse_with::ParseWith(parse))
}

/// Logs and traces.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TelemetryConfig {
    /// What is logged, such as `info` or `info,baton_actors=debug`.
    pub filter: String,
    /// One JSON object a line instead of text.
    pub json: bool,
    /// The base URL of an OTLP/HTTP receiver. Without it, nothing is traced.
    #[serde(deserialize_with = "public::url")]
    pub otlp_endpoint: Option<String>,
    /// The share of calls without a `traceparent` that start a trace.
    pub trace_ratio: f64,
}

impl Default for TelemetryConfig {
    fn default() -> Self {
        Self {
            filter: "info,openraft=error,fjall=warn,lsm_tree=warn,sled=warn".to_owned(),
            json: false,
            otlp_endpoint: None,
            trace_ratio: 0.01,
        }
    }
}

#[cfg(test)]
mod tests;
