//! Derives the settings for customers' decisions from the topology (the replicated cluster state), and keeps them
//! current.
//!
//! A *catch-up* follows a restore or the rebuild of a shard: events are only stored, and later decided as of their own
//! time.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use baton_config::ClusterConfig;
use baton_consensus::group::groups::RaftGroups;
use baton_customer::DecisionSettings;
use baton_model::capabilities::Capabilities;
use baton_model::format::DataFormat;
use baton_model::identity::MergeMode;
use baton_model::ids::ShardId;
use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::span::CalendarSpan;
use baton_storage::records::ClusterRecord;
use jiff::SignedDuration;

use crate::system::SystemGroup;
use crate::system::fencing::ArchiveCheck;
use crate::system::topology::Topology;

/// A shard's handle to its current decision settings.
pub type SharedSettings = Arc<RwLock<Arc<DecisionSettings>>>;

/// Builds the decision settings. Returns defaults until the cluster is initialised.
pub(crate) fn decision_settings(
    topology: &Topology,
    capabilities: &Capabilities,
    default_country: Option<&str>,
) -> DecisionSettings {
    let Some(cluster) = &topology.cluster else {
        return DecisionSettings { format: DataFormat::OLDEST, ..DecisionSettings::default() };
    };
    let days = |days: u32| SignedDuration::from_hours(24 * i64::from(days));
    let zone = baton_model::time::zone(&cluster.fallback_zone);
    let restoration = topology.restoration.as_ref();
    let mut settings = DecisionSettings {
        trigger_max_age: SignedDuration::from_hours(i64::from(cluster.trigger_max_age_hours)),
        dedup_retention: days(cluster.dedup_days),
        history_retention: days(cluster.history_days),
        records_retention: days(cluster.records_days),
        lifted_kill_switches: topology.kill_switches.lifted.clone(),
        cleared_kill_switches: topology.kill_switches.cleared.clone(),
        lineage: restoration.map(|restoration| restoration.lineage),
        releases: restoration.map_or_default(|restoration| restoration.releases.clone()),
        catch_up: restoration.and_then(|restoration| restoration.catch_up),
        unadopted_version: topology.restore_source.unadopted_version,
        continued_journeys: topology.restore_source.continued_journeys.clone(),
        awaits_archive: topology.archive_check == ArchiveCheck::Pending,
        capabilities: capabilities.clone(),
        default_country: default_country.map(str::to_owned),
        merge: topology.merge.clone(),
        former_zones: topology
            .former_zones
            .iter()
            .filter_map(|(name, until)| Some((baton_model::time::zone(name)?, *until)))
            .collect(),
        format: DataFormat(cluster.format),
        ..DecisionSettings::default()
    };
    // The time zone was validated when it was set, but a later time zone database may lack it.
    if let Some(zone) = zone {
        settings.fallback_zone = zone;
        settings.fallback_zone_name.clone_from(&cluster.fallback_zone);
    }
    let (backed_up, on) = topology.kill_switches.on.iter().cloned().partition(|switch| topology.is_backed_up(switch));
    settings.backed_up_kill_switches = backed_up;
    for KillSwitch { scope, hold } in on {
        match scope {
            // Shards that catch up send nothing anyway, and decide as of a time before the switch.
            KillSwitchScope::Everything if topology.catch_up().is_some() => {}
            KillSwitchScope::Everything => settings.cluster_pause = Some(hold),
            KillSwitchScope::Journey(journey) => drop(settings.journey_pauses.insert(journey, hold)),
            KillSwitchScope::Channel(channel) => drop(settings.channel_pauses.insert(channel, hold)),
            // The courier applies these, after the decision.
            KillSwitchScope::Delivery { .. } => {}
        }
    }
    settings
}

/// Keeps each shard's decision settings in line with the topology.
pub struct SettingsUpdater {
    /// The settings that the decisions of each shard read. They differ only in the catch-up after a rebuild.
    shards: Mutex<BTreeMap<ShardId, SharedSettings>>,
    system: Arc<SystemGroup>,
    capabilities: Capabilities,
    default_country: Option<String>,
    /// The topology from which the shards' settings were built.
    built_from: Mutex<Arc<Topology>>,
}

impl SettingsUpdater {
    /// Starts with the settings in the current topology.
    pub fn new(system: Arc<SystemGroup>, capabilities: Capabilities, default_country: Option<String>) -> Self {
        let known = system.topology();

        Self { shards: Mutex::default(), system, capabilities, default_country, built_from: Mutex::new(known) }
    }

    /// Builds the settings from the current topology.
    pub fn current(&self) -> DecisionSettings {
        decision_settings(&self.system.topology(), &self.capabilities, self.default_country.as_deref())
    }

    /// The settings of a shard, which are kept up to date from now on.
    pub fn for_shard(&self, shard: ShardId) -> SharedSettings {
        self.update();
        let known = self.built_from.lock().unwrap_or_else(PoisonError::into_inner);
        let mut shards = self.shards.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(shards.entry(shard).or_insert_with(|| Arc::new(RwLock::new(self.build(&known, shard)))))
    }

    /// Rebuilds the shards' settings if a relevant part of the topology has changed.
    pub fn update(&self) {
        let mut known = self.built_from.lock().unwrap_or_else(PoisonError::into_inner);
        let now = self.system.topology();
        if affects_decisions(&known, &now) {
            for (shard, shared) in &*self.shards.lock().unwrap_or_else(PoisonError::into_inner) {
                *shared.write().unwrap_or_else(PoisonError::into_inner) = self.build(&now, *shard);
            }
            *known = now;
        }
    }

    fn build(&self, topology: &Topology, shard: ShardId) -> Arc<DecisionSettings> {
        let mut settings = decision_settings(topology, &self.capabilities, self.default_country.as_deref());
        // A cluster that is behind its archive begins a catch-up after any earlier rebuild.
        let since = settings.catch_up.map(|catch_up| catch_up.since);
        if let Some(rebuild) = topology.rebuilds.get(&shard).filter(|rebuild| Some(rebuild.catch_up.since) >= since) {
            settings.catch_up = Some(rebuild.catch_up);
            settings.continued_journeys.clear();
        }
        Arc::new(settings)
    }

    /// Updates the settings at each topology change, until the system group's replica stops.
    pub async fn run(self: Arc<Self>) {
        let mut topology = self.system.watch_topology();
        self.update();
        while topology.changed().await.is_ok() {
            self.update();
        }
    }
}

/// Returns whether two topologies differ in a field from which decision settings are built.
fn affects_decisions(before: &Topology, after: &Topology) -> bool {
    before.cluster != after.cluster
        || before.kill_switches != after.kill_switches
        || before.restoration != after.restoration
        || before.restore_source != after.restore_source
        || before.archive_check != after.archive_check
        || before.merge != after.merge
        || before.rebuilds != after.rebuilds
}

/// Returns how long events are retained, which limits how far rules can look back.
pub(crate) fn history_retention(cluster: Option<&ClusterRecord>) -> CalendarSpan {
    days(cluster.map_or_else(|| ClusterConfig::default().history_days, |cluster| cluster.history_days))
}

/// Converts a number of days to a span.
pub fn days(days: u32) -> CalendarSpan {
    format!("{days}d").parse().expect("a number of days is a span")
}

/// Keeps the rate limit of Raft snapshots in line with the topology. `configured` is the rate in
/// MiB/s that applies unless an operator has set one for the cluster.
pub async fn sync_snapshot_settings(system: Arc<SystemGroup>, groups: RaftGroups, configured: u64) {
    let mut topology = system.watch_topology();
    loop {
        let now = Arc::clone(&topology.borrow_and_update());
        let cluster_rate = now.balancer.snapshot_mib_per_second;
        groups.limit_snapshot_transfers(cluster_rate.map_or(configured, u64::from) << 20);
        if topology.changed().await.is_err() {
            return;
        }
    }
}

/// Warns about configured values that differ from the cluster's stored settings. They have no effect once the cluster
/// is initialised.
pub async fn warn_about_ignored_settings(system: Arc<SystemGroup>, configured: ClusterConfig) {
    let mut topology = system.watch_topology();
    let Ok(known) = topology.wait_for(|topology| topology.cluster.is_some()).await.map(|known| Arc::clone(&known))
    else {
        return;
    };
    let merge = (![MergeMode::On, known.merge.mode].contains(&configured.merge)).then(|| IgnoredSetting {
        setting: "cluster.merge",
        configured: configured.merge.to_string(),
        cluster: known.merge.mode.to_string(),
    });

    for IgnoredSetting { setting, configured, cluster } in
        known.cluster.iter().flat_map(|cluster| ignored_settings(&configured, cluster)).chain(merge)
    {
        tracing::warn!(
            setting,
            configured,
            cluster,
            "ignoring the configured value of a cluster-wide setting: change it with `baton cluster settings`"
        );
    }
}

/// A setting whose configured value differs from the cluster's.
#[derive(Debug, PartialEq, Eq)]
struct IgnoredSetting {
    setting: &'static str,
    configured: String,
    cluster: String,
}

fn ignored_settings(configured: &ClusterConfig, cluster: &ClusterRecord) -> Vec<IgnoredSetting> {
    let default = ClusterConfig::default();
    let numbers = |numbers: [u32; 3]| numbers.map(|number| number.to_string());
    let settings = [
        (
            "cluster.fallback_time_zone",
            [&configured.fallback_zone, &default.fallback_zone, &cluster.fallback_zone].map(String::clone),
        ),
        (
            "cluster.trigger_max_age_hours",
            numbers([configured.trigger_max_age_hours, default.trigger_max_age_hours, cluster.trigger_max_age_hours]),
        ),
        ("cluster.dedup_days", numbers([configured.dedup_days, default.dedup_days, cluster.dedup_days])),
        ("cluster.history_days", numbers([configured.history_days, default.history_days, cluster.history_days])),
        ("cluster.records_days", numbers([configured.records_days, default.records_days, cluster.records_days])),
    ];
    // A node that joined takes its settings from the cluster, so values left at their defaults need no warning.
    let is_explicit =
        |configured_value: &str, default: &str| configured.join_token.is_none() || configured_value != default;
    let differing =
        settings.into_iter().filter(|(_, [value, default, cluster])| value != cluster && is_explicit(value, default));
    differing.map(|(setting, [configured, _, cluster])| IgnoredSetting { setting, configured, cluster }).collect()
}

#[cfg(test)]
mod tests {
    use baton_model::ids::DefinitionsVersion;

    use super::*;

    #[test]
    fn a_new_restore_source_affects_decisions_but_a_replica_move_does_not() {
        let before = Topology::default();
        let mut after = before.clone();
        after.placement.version += 1;
        assert!(!affects_decisions(&before, &after));
        after.restore_source.unadopted_version = DefinitionsVersion(2);
        assert!(affects_decisions(&before, &after));
    }
}
