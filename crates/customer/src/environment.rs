//! What a decision depends on besides the customer and the command.

use std::collections::BTreeMap;

use baton_journey::library::DefinitionsLibrary;
use baton_model::capabilities::Capabilities;
use baton_model::catch_up::{CatchUpFinish, CatchUpPhase};
use baton_model::format::DataFormat;
use baton_model::identity::MergeSettings;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch};
use baton_model::kill_switch::KillSwitchScope;
use baton_model::kill_switch::{KillSwitch, LiftedSwitch};
use baton_model::profile::SendingPause;
use baton_model::text_id::{ChannelId, JourneyId};
use baton_stats::StatsCalendar;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// The documents, settings and time under which a decision is made.
#[derive(Debug, Clone, Copy)]
pub struct DecisionEnvironment<'a> {
    /// The versions of the published documents (journeys, segments, policies and so on) that are in use.
    pub library: &'a DefinitionsLibrary,
    /// The cluster; part of every send id, unless there is a [`DecisionSettings::lineage`].
    pub cluster: ClusterId,
    /// The current epoch, which changes whenever a leader starts to serve the shard.
    pub epoch: Epoch,
    /// The cluster-wide settings.
    pub settings: &'a DecisionSettings,
    /// The time of the decision, on the clock that rules and timers use.
    pub at: Timestamp,
}

/// Settings of the cluster that decisions depend on.
#[derive(Debug, Clone)]
pub struct DecisionSettings {
    /// The time zone to use if neither the customer nor the journey has one.
    pub fallback_zone: TimeZone,
    /// The name of [`DecisionSettings::fallback_zone`].
    pub fallback_zone_name: String,
    /// The [former zones](StatsCalendar::former_zones) of statistics.
    pub former_zones: Vec<(TimeZone, Timestamp)>,
    /// Events older than this trigger nothing.
    pub trigger_max_age: SignedDuration,
    /// How long a `message_id` alone makes an event a duplicate.
    pub dedup_retention: SignedDuration,
    /// How long inputs and sends are kept; a client timestamp older than this is rejected.
    pub history_retention: SignedDuration,
    /// How long decision records are kept.
    pub records_retention: SignedDuration,
    /// The kill switch that pauses all sending, if it is on.
    pub cluster_pause: Option<SendingPause>,
    /// The kill switches of journeys.
    pub journey_pauses: BTreeMap<JourneyId, SendingPause>,
    /// The kill switches of channels.
    pub channel_pauses: BTreeMap<ChannelId, SendingPause>,
    /// The kill switches that were turned off early. Customers who wait for them need a
    /// [`CustomerCommand::Unhold`](crate::CustomerCommand::Unhold).
    pub lifted_kill_switches: Vec<LiftedSwitch>,
    /// When each automatic kill switch last ended.
    pub cleared_kill_switches: BTreeMap<KillSwitchScope, Timestamp>,
    /// The cluster whose send ids this one continues, if it was restored.
    pub lineage: Option<ClusterId>,
    /// The releases after the restores that have led to this cluster.
    pub releases: Vec<CatchUpFinish>,
    /// The version that customers adopt during a catch-up, because the cluster that was backed up was still rolling it
    /// out.
    pub unadopted_version: DefinitionsVersion,
    /// The journeys whose messages a catch-up sends even if the lost cluster may have sent them.
    pub continued_journeys: Vec<JourneyId>,
    /// Whether shards must not begin to decide, because the cluster may still find that it is behind its archive.
    pub awaits_archive: bool,
    /// The catch-up, which decides stored events and overdue timers after a restore, if there was one.
    pub catch_up: Option<CatchUpPhase>,
    /// The kill switches in the restored backup, each ending with the restore at the latest. They apply only to the
    /// steps of the catch-up.
    pub backed_up_kill_switches: Vec<KillSwitch>,
    /// What the providers can do.
    pub capabilities: Capabilities,
    /// The country of national phone numbers whose customer has none.
    pub default_country: Option<String>,
    /// Whether events merge customers.
    pub merge: MergeSettings,
    /// The data format that all nodes can read.
    pub format: DataFormat,
    /// Evaluates every rule with every input. Tests use this to check that skipping unaffected rules changes no
    /// decision.
    pub evaluates_all_rules: bool,
}

impl DecisionSettings {
    /// Returns the zone that the days of statistics and budgets have at an instant.
    pub fn zone_at(&self, at: Timestamp) -> &TimeZone {
        baton_stats::zone_at(&self.former_zones, &self.fallback_zone, at)
    }

    /// Returns the calendar of statistics at `now`.
    pub fn calendar(&self, now: Timestamp) -> StatsCalendar {
        StatsCalendar { zone: self.fallback_zone.clone(), former_zones: self.former_zones.clone(), now }
    }
}

impl Default for DecisionSettings {
    fn default() -> Self {
        let days = |days: i64| SignedDuration::from_hours(24 * days);
        Self {
            fallback_zone: TimeZone::UTC,
            fallback_zone_name: "UTC".to_owned(),
            former_zones: Vec::new(),
            trigger_max_age: days(1),
            dedup_retention: days(7),
            history_retention: days(400),
            records_retention: days(90),
            cluster_pause: None,
            journey_pauses: BTreeMap::new(),
            channel_pauses: BTreeMap::new(),
            lifted_kill_switches: Vec::new(),
            cleared_kill_switches: BTreeMap::new(),
            lineage: None,
            releases: Vec::new(),
            unadopted_version: DefinitionsVersion(0),
            continued_journeys: Vec::new(),
            awaits_archive: false,
            catch_up: None,
            backed_up_kill_switches: Vec::new(),
            capabilities: Capabilities::default(),
            default_country: None,
            merge: MergeSettings::default(),
            format: DataFormat::NEWEST,
            evaluates_all_rules: false,
        }
    }
}
