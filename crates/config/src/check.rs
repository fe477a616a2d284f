//! Checks the ranges of configuration values. A value that is rejected here would otherwise stop the node later, or
//! make it spin without doing any work.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::ops::RangeInclusive;

use baton_consensus::config::{ELECTION_TIMEOUT_MAX_MS, ELECTION_TIMEOUT_MIN_MS, HEARTBEAT_MS};
use baton_governance::destination::is_country;
use baton_model::format::DataFormat;
use baton_model::ids::ClusterId;
use baton_placement::layout::CAPACITY_MAX;

use super::access::{self, SECRET_CHARS_MIN};
use super::error::{NodeConfigError, suggest};
use super::raw_value::RawValue;
use super::{ActorsSection, ClusterConfig, Config, DeliveryConfig, ProviderKind, RaftConfig, StorageConfig};

/// Ten years in days: more than any retention needs, less than what calendars overflow at.
pub const DAYS_MAX: u32 = 3_660;

/// A day in milliseconds: a longer wait between two attempts is a mistake in the unit.
const RETRY_WAIT_MAX_MS: u64 = 24 * 60 * 60 * 1_000;

/// Rejects values that are out of range.
pub(super) fn check(config: &Config) -> Result<(), NodeConfigError> {
    cluster(&config.cluster)?;
    raft(&config.raft)?;
    storage(&config.storage)?;
    actors(&config.actors)?;
    delivery(&config.delivery)?;
    config.sources.check()?;
    access::check_keys(&config.keys)?;
    config.oidc.check()?;
    check_range("embeddings.timeout_ms", config.embeddings.timeout_ms, 10..=2_000)?;
    // An opt-out is archived within ten seconds.
    check_range("archive.interval_seconds", config.archive.interval_seconds, 1..=8)?;
    check_range("archive.base_hours", config.archive.base_hours, 1..=168)?;
    check_range("archive.keep_days", config.archive.keep_days, 0..=365)?;
    // Commands that show the configuration would print a secret key.
    if config.archive.recipients.iter().any(|key| !key.starts_with("age1") && key != "none") {
        return refuse(
            "archive.recipients",
            "invalid",
            "expected public keys that begin with `age1`, as `age-keygen -y FILE` prints them, or `none`",
        );
    }
    check_range("telemetry.trace_ratio", config.telemetry.trace_ratio, 0.0..=1.0)?;
    let token = config.cluster.join_token.as_ref();
    if config.cluster.bootstrap && token.is_none_or(|token| token.expose().len() < SECRET_CHARS_MIN) {
        let advice = format!("cluster.bootstrap requires at least {SECRET_CHARS_MIN} random characters");
        return refuse("cluster.join_token", "missing or too short", advice);
    }
    // A single seed could not tell a new cluster from the loss of its own disk.
    if config.cluster.bootstrap && config.cluster.seeds.iter().collect::<BTreeSet<_>>().len() < 3 {
        let advice = "cluster.bootstrap requires all nodes, and at least three; for one node, use `baton serve --init`";
        return refuse("cluster.seeds", "too short", advice);
    }
    check_range("node.capacity", config.node.capacity, 1..=CAPACITY_MAX)?;
    check_range("node.certificate_minutes", config.node.certificate_minutes, 1..=365 * 24 * 60)?;
    check_range("clock.time_scale", config.clock.time_scale, 1..=1_000_000)?;
    if config.clock.time_scale != 1 && config.clock.test_start.is_some() {
        let advice = "clock.test_start freezes customer time, so set only one of the two";
        return refuse("clock.time_scale", config.clock.time_scale, advice);
    }
    if let Some(file) = config.clock.test_offset_file.as_ref().filter(|_| config.clock.test_start.is_some()) {
        let advice =
            "clock.test_start freezes customer time regardless of the system clock, so set only one of the two";
        return refuse("clock.test_offset_file", file.display(), advice);
    }
    check_range("limits.connections_max", config.limits.connections_max, 1..=1_000_000)?;
    check_range("limits.streams_max", config.limits.streams_max, 1..=1_000_000)?;
    check_range("limits.request_seconds", config.limits.request_seconds, 1..=3_600)?;
    if let Some(key) = config.tls.missing_key() {
        return refuse(key, "missing", "TLS requires `certificate`, `key` and `ca`; create them with `baton cert`");
    }
    Ok(())
}

/// Checks the settings that are equal on every node. Also used when they are changed later.
pub fn cluster(cluster: &ClusterConfig) -> Result<(), NodeConfigError> {
    check_range("cluster.shard_count", cluster.shard_count, 1..=4_096)?;
    if baton_model::time::zone(&cluster.fallback_zone).is_none() {
        return refuse(
            "cluster.fallback_time_zone",
            &cluster.fallback_zone,
            "expected an IANA time zone such as `Europe/Berlin`",
        );
    }
    if !cluster.id.is_empty() && cluster.id.parse::<ClusterId>().is_err() {
        return refuse(
            "cluster.id",
            &cluster.id,
            "expected 32 hexadecimal digits; leave it empty to generate an id when the cluster is initialised",
        );
    }
    check_range("cluster.trigger_max_age_hours", cluster.trigger_max_age_hours, 1..=24 * DAYS_MAX)?;
    check_range("cluster.history_days", cluster.history_days, 1..=DAYS_MAX)?;
    check_range("cluster.records_days", cluster.records_days, 1..=DAYS_MAX)?;
    if cluster.format_max < DataFormat::OLDEST.0 {
        let advice = format!(
            "this release needs data format {}. Removing the key raises the format permanently: first read `Upgrade \
             from a release before {}` in docs/operations/upgrades.md",
            DataFormat::OLDEST,
            DataFormat::OLDEST_RELEASE
        );
        return refuse("cluster.format_max", cluster.format_max, advice);
    }
    check_range("cluster.format_max", cluster.format_max, DataFormat::OLDEST.0..=DataFormat::NEWEST.0)?;
    // Duplicates are recognised by the event's history row, so the window cannot exceed the history.
    check_range("cluster.dedup_days", cluster.dedup_days, 1..=cluster.history_days)
}

/// Refuses a key that a provider of its type does not have, such as a misspelt limit. The parser skips those.
pub(super) fn provider_keys(config: &Config, raw: &RawValue) -> Result<(), NodeConfigError> {
    for (name, provider) in &config.delivery.providers {
        let key = format!("delivery.providers.{name}");
        let provider = serde_json::to_value(provider).unwrap_or_default();
        let known: Vec<&str> = provider.as_object().into_iter().flatten().map(|(name, _)| name.as_str()).collect();
        let mut names = raw.find(&key).into_iter().flat_map(RawValue::names);
        if let Some(name) = names.find(|name| !known.contains(&name.as_str())) {
            let message = format!("is not a key of this type of provider: expected {}", suggest(name, &known));
            return Err(NodeConfigError::new(format!("{key}.{name}"), message));
        }
    }
    Ok(())
}

fn raft(raft: &RaftConfig) -> Result<(), NodeConfigError> {
    check_range("raft.heartbeat_ms", raft.heartbeat_ms, HEARTBEAT_MS)?;
    check_range("raft.snapshot_mib_per_second", raft.snapshot_mib_per_second, 1..=100_000)?;
    check_range("raft.election_min_ms", raft.election_min_ms, ELECTION_TIMEOUT_MIN_MS)?;
    check_range("raft.election_max_ms", raft.election_max_ms, ELECTION_TIMEOUT_MAX_MS)?;
    if raft.election_min_ms < 3 * raft.heartbeat_ms || raft.election_max_ms <= raft.election_min_ms {
        let value = format!("{} / {} / {} ms", raft.heartbeat_ms, raft.election_min_ms, raft.election_max_ms);
        let advice = "election_min_ms must be at least three times heartbeat_ms, and election_max_ms must be greater \
            than election_min_ms";
        return refuse("raft", value, advice);
    }
    Ok(())
}

fn storage(storage: &StorageConfig) -> Result<(), NodeConfigError> {
    if storage.dir.as_os_str().is_empty() {
        return refuse("storage.dir", "empty", "expected the path of the node's data directory");
    }
    // At least one log segment, and at most a petabyte so that the size in bytes cannot overflow.
    check_range("storage.free_min_mib", storage.free_min_mib, 64..=1 << 30)?;
    check_range("storage.checkpoint_seconds", storage.checkpoint_seconds, 1..=3_600)?;
    check_range("storage.background_nice", storage.background_nice, 0..=19)?;
    check_range("storage.cache_mib", storage.cache_mib, 0..=1_048_576)?;
    check_range("storage.log_for_absent_mib", storage.log_for_absent_mib, 0..=1_048_576)
}

fn actors(actors: &ActorsSection) -> Result<(), NodeConfigError> {
    check_range("actors.threads", actors.threads, 0..=1_024)?;
    check_range("actors.customer_queue_max", actors.customer_queue_max, 1..=65_536)?;
    check_range("actors.shard_queue_max", actors.shard_queue_max, 1..=1 << 20)?;
    check_range("actors.active_customers_max", actors.active_customers_max, 1..=10_000_000)?;
    if actors.memory_mib != 0 {
        check_range("actors.memory_mib", actors.memory_mib, 16..=1_048_576)?;
    }
    check_range("actors.idle_seconds", actors.idle_seconds, 1..=7 * 24 * 60 * 60)
}

fn delivery(delivery: &DeliveryConfig) -> Result<(), NodeConfigError> {
    if let Some(country) = delivery.default_country.as_ref().filter(|country| !is_country(country)) {
        return refuse(
            "delivery.default_country",
            country,
            "expected a two-letter ISO 3166-1 country code such as `DE`",
        );
    }
    check_range("delivery.retry_wait_ms", delivery.retry_wait_ms, 1..=RETRY_WAIT_MAX_MS)?;
    check_range("delivery.retry_wait_max_ms", delivery.retry_wait_max_ms, delivery.retry_wait_ms..=RETRY_WAIT_MAX_MS)?;
    check_range("delivery.attempts_max", delivery.attempts_max, 1..=1_000)?;
    check_range("delivery.bounces_percent_max", delivery.bounces_percent_max, 0.001..=100.0)?;
    check_range("delivery.complaints_percent_max", delivery.complaints_percent_max, 0.001..=100.0)?;
    check_range("delivery.undelivered_percent_max", delivery.undelivered_percent_max, 0.001..=100.0)?;
    for (name, provider) in &delivery.providers {
        let key = |field: &str| format!("delivery.providers.{name}.{field}");
        check_range(key("in_flight_max"), provider.in_flight_max, 1..=10_000)?;
        provider.per_second.map(|rate| check_range(key("per_second"), rate, 0.001..=1_000_000.0)).transpose()?;
        check_range(key("timeout_seconds"), provider.timeout_seconds, 1..=600)?;
        if let ProviderKind::Smtp { port, .. } = &provider.kind {
            check_range(key("port"), *port, 1..=u16::MAX)?;
        }
    }
    for (name, channel) in &delivery.channels {
        let key = || format!("delivery.channels.{name}.providers");
        if channel.providers.is_empty() {
            return refuse(key(), "[]", "list at least one provider from delivery.providers, or remove the channel");
        }
        if let Some(unknown) = channel.providers.iter().find(|name| !delivery.providers.contains_key(*name)) {
            return refuse(key(), unknown, "expected a provider that is configured under delivery.providers");
        }
    }
    Ok(())
}

fn check_range<T: PartialOrd + Display>(
    key: impl Into<String>,
    value: T,
    range: RangeInclusive<T>,
) -> Result<(), NodeConfigError> {
    if range.contains(&value) {
        return Ok(());
    }
    refuse(key, value, format!("expected a value from {} to {}", range.start(), range.end()))
}

fn refuse(key: impl Into<String>, value: impl Display, advice: impl Into<String>) -> Result<(), NodeConfigError> {
    Err(NodeConfigError::new(key, format!("is {value}: {}", advice.into())))
}

#[cfg(test)]
mod tests;
