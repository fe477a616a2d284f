//! Loads and validates the configuration of a node.
//!
//! [`LoadedConfig`] merges four layers into a [`Config`]. Each overrides the previous one: defaults, the TOML file,
//! `BATON__SECTION__KEY` environment variables, and command-line flags. It records the origin of every value, so a
//! [`ConfigError`] can name the line or the variable to fix.
//!
//! Settings that must be equal on every node are stored in the system group once the cluster is initialised, and are
//! changed with `baton cluster settings`. This crate must not depend on the crates that run a node, such as
//! `baton-control` and `baton-node`.

mod access;
pub mod address;
mod aliases;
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
mod reader;
mod recipe;
mod secret_files;
mod sources;
mod warnings;
mod written;

pub use access::{KeyConfig, LimitsConfig, TlsConfig};
pub use address::listen_address;
pub use archive::ArchiveConfig;
pub use delivery::{ChannelConfig, DeliveryConfig, ProviderConfig, ProviderKind, RecipeConfig, SmtpSecurity};
pub use embeddings::EmbeddingsConfig;
pub use error::ConfigError;
pub use listeners::NodeConfig;
pub use loading::{ConfigRow, LoadedConfig};
pub use oidc::OidcConfig;
pub use public::PublicConfig;
pub use recipe::read_recipe;
pub use sources::{BrokerSecurity, ConnectionConfig, SigningConfig, SourcesConfig};

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use baton_actors::ActorsConfig;
use baton_model::format::DataFormat;
use baton_model::identity::MergeMode;
use baton_providers::Secret;
use serde::{Deserialize, Serialize};

/// Everything that is set on one node.
#[derive(Debug, Clone, Deserialize, Serialize, Default)]
#[serde(default, deny_unknown_fields)]
pub struct Config {
    /// Who the node is and where it listens.
    pub node: NodeConfig,
    /// The cluster it belongs to.
    pub cluster: ClusterConfig,
    /// Its certificate.
    pub tls: TlsConfig,
    /// API keys that it accepts in addition to those that the cluster stores, by name.
    pub keys: BTreeMap<String, KeyConfig>,
    /// Single sign-on for the console.
    pub oidc: OidcConfig,
    /// How much its callers may hold.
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
    /// What sources are signed with, and the brokers that they read.
    pub sources: SourcesConfig,
    /// The pages for customers.
    pub public: PublicConfig,
    /// The endpoint for classifiers.
    pub embeddings: EmbeddingsConfig,
    /// Logs and traces.
    pub telemetry: TelemetryConfig,
}

/// The cluster, as set when it is born on this node.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClusterConfig {
    /// 32 hexadecimal digits; drawn at birth when empty. A fixed one makes send ids repeatable, as the demo does.
    pub id: String,
    /// What lets this node join a cluster, as `baton cluster token` shows it. Needs `id` and `seeds`. Secret.
    #[serde(serialize_with = "delivery::masked_if_there", deserialize_with = "unless_empty")]
    pub join_token: Option<Secret>,
    /// Peer addresses of nodes that are asked to take this one, as `host:port`. Not used once it is a node.
    pub seeds: Vec<String>,
    /// The first seed initialises a cluster with `join_token` when all seeds have empty disks. `id` is then optional.
    pub bootstrap: bool,
    /// How many shards the cluster is born with; 1 to 4,096. Never changed afterwards.
    pub shard_count: u32,
    /// The zone of customers about whom nothing better is known: an IANA name.
    #[serde(rename(deserialize = "fallback_time_zone"))]
    pub fallback_zone: String,
    /// An older event updates what is known and triggers nothing. Hours.
    pub trigger_max_age_hours: u32,
    /// How long a message id alone makes an event a repeat. Days.
    pub dedup_days: u32,
    /// How long events are kept. Days.
    pub history_days: u32,
    /// How long decision records are kept. Days.
    pub records_days: u32,
    /// Whether `identify` and `alias` events merge visitors into known customers.
    pub merge: MergeMode,
    /// The newest format that this node takes part in. Below the newest one the cluster stays as it is after an upgrade, so that its nodes
    /// can go back to the release before.
    pub format_max: u32,
}

/// Compose sets a variable that has no value yet to the empty string.
fn unless_empty<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<Secret>, D::Error> {
    Ok(Option::<Secret>::deserialize(deserializer)?.filter(|secret| !secret.expose().is_empty()))
}

impl Default for ClusterConfig {
    fn default() -> Self {
        Self {
            id: String::new(),
            join_token: None,
            seeds: Vec::new(),
            bootstrap: false,
            shard_count: 12,
            fallback_zone: "UTC".to_owned(),
            trigger_max_age_hours: 24,
            dedup_days: 7,
            history_days: 400,
            records_days: 90,
            merge: MergeMode::Off,
            format_max: DataFormat::NEWEST.0,
        }
    }
}

impl ClusterConfig {
    /// The number of shards that was chosen for this node. A node at the default takes what the cluster has.
    pub fn chosen_shard_count(&self) -> Option<u32> {
        (self.shard_count != Self::default().shard_count).then_some(self.shard_count)
    }
}

/// Consensus.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct RaftConfig {
    /// Between two heartbeats of a leader. Milliseconds.
    pub heartbeat_ms: u64,
    /// A follower that hears nothing for this long at least stands for election. Milliseconds.
    pub election_min_ms: u64,
    /// And for this long at most. Milliseconds.
    pub election_max_ms: u64,
    /// What one snapshot on its way to a peer takes of the network. MiB a second.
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
    /// The folder of everything the node keeps.
    pub dir: PathBuf,
    /// Which engine holds the customers' records.
    pub customers: RecordEngine,
    /// Below this much free space the node refuses to write. MiB.
    pub free_min_mib: u64,
    /// A checkpoint at the latest after this time; or after 64 MiB of log. Seconds.
    pub checkpoint_seconds: u64,
    /// So much log is kept for nodes that are away. MiB.
    pub log_for_absent_mib: u64,
    /// The cache of the record store, in MiB; 0 follows the machine's memory.
    pub cache_mib: u64,
    /// Starts also on a disk that is older than others remember it.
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
    /// What active customers may take in memory, all shards together, in MiB; 0 follows the machine's memory.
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
    #[serde(deserialize_with = "instant")]
    pub test_start: Option<jiff::Timestamp>,
    /// Development only: customer time runs so many times as fast as the clock, from the start of the node on; 1 to 1,000,000.
    /// Not kept: a node that starts again starts at the time of the day, and a shard that was ahead stands still until then.
    pub time_scale: u32,
    /// Tests only: a file with milliseconds that are added to the machine's wall clock, read again and again. A missing file
    /// adds nothing.
    pub test_offset_file: Option<PathBuf>,
}

impl Default for ClockConfig {
    fn default() -> Self {
        Self { test_start: None, time_scale: 1, test_offset_file: None }
    }
}

/// An instant, where one is written.
fn instant<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<jiff::Timestamp>, D::Error> {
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
