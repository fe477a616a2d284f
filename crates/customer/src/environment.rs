//! What a decision depends on besides the customer and the command.

use std::collections::BTreeMap;

use baton_journey::library::Library;
use baton_model::capabilities::Capabilities;
use baton_model::catch_up::CatchUpPhase;
use baton_model::format::DataFormat;
use baton_model::identity::MergeSettings;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch};
use baton_model::kill_switch::{KillSwitch, LiftedSwitch};
use baton_model::profile::SendingPause;
use baton_model::text_id::{ChannelId, JourneyId};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// The world of one decision.
#[derive(Debug, Clone, Copy)]
pub struct Environment<'a> {
    /// The published documents that are in use.
    pub library: &'a Library,
    /// The cluster; part of every send id, unless there is a [`Settings::lineage`].
    pub cluster: ClusterId,
    /// The current activation of the shard.
    pub epoch: Epoch,
    /// What is set alike on all nodes.
    pub settings: &'a Settings,
    /// Customer time.
    pub at: Timestamp,
}

/// Settings of the cluster that decisions depend on.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The zone of customers about whom nothing better is known.
    pub fallback_zone: TimeZone,
    /// The name of [`Settings::fallback_zone`].
    pub fallback_zone_name: String,
    /// Events older than this trigger nothing.
    pub trigger_max_age: SignedDuration,
    /// How long a `message_id` alone makes an event a repeat.
    pub dedup_retention: SignedDuration,
    /// How long inputs and sends are kept; a client timestamp older than this is rejected.
    pub history_retention: SignedDuration,
    /// How long decision records are kept.
    pub records_retention: SignedDuration,
    /// Everything is held.
    pub cluster_hold: Option<SendingPause>,
    /// Journeys that are held.
    pub journey_holds: BTreeMap<JourneyId, SendingPause>,
    /// Channels that are held.
    pub channel_holds: BTreeMap<ChannelId, SendingPause>,
    /// Holds that were lifted before their end: whoever waits for that is to be asked
    /// ([`Command::Unhold`](crate::Command::Unhold)).
    pub lifted_holds: Vec<LiftedSwitch>,
    /// The cluster whose send ids this one continues, if it was restored.
    pub lineage: Option<ClusterId>,
    /// The documents that customers adopt during a catch-up, because the lost cluster was still taking them to its customers.
    pub unadopted_version: DefinitionsVersion,
    /// The catch-up after that restore, if there was one.
    pub catch_up: Option<CatchUpPhase>,
    /// The kill switches of its backup, each ending with the restore at the latest. They apply only to the steps of the catch-up.
    pub backed_up_holds: Vec<KillSwitch>,
    /// What the providers can do.
    pub capabilities: Capabilities,
    /// The country of national phone numbers whose customer has none.
    pub default_country: Option<String>,
    /// Whether events merge customers.
    pub merge: MergeSettings,
    /// What all nodes read of the rows that are written.
    pub format: DataFormat,
    /// Every rule is evaluated with every input, whatever changed. It makes no difference to what is decided, which is what tests compare.
    pub asks_everybody: bool,
}

impl Default for Settings {
    fn default() -> Self {
        let days = |days: i64| SignedDuration::from_hours(24 * days);
        Self {
            fallback_zone: TimeZone::UTC,
            fallback_zone_name: "UTC".to_owned(),
            trigger_max_age: days(1),
            dedup_retention: days(7),
            history_retention: days(400),
            records_retention: days(90),
            cluster_hold: None,
            journey_holds: BTreeMap::new(),
            channel_holds: BTreeMap::new(),
            lifted_holds: Vec::new(),
            lineage: None,
            unadopted_version: DefinitionsVersion(0),
            catch_up: None,
            backed_up_holds: Vec::new(),
            capabilities: Capabilities::default(),
            default_country: None,
            merge: MergeSettings::default(),
            format: DataFormat::NEWEST,
            asks_everybody: false,
        }
    }
}
