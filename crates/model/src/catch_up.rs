//! The state of a cluster that was restored from a backup: the original cluster's id, and the *catch-up*
//! phase, in which events are only stored until an operator lets processing resume.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::ids::ClusterId;
use crate::money::Money;
use crate::text_id::{ChannelId, CustomerId, JourneyId, StepId};

/// The restore of a cluster. Backups include it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoreState {
    /// The first cluster in the chain of backups and restores. The ids of outbound messages are derived from it, so
    /// they survive any number of restores.
    pub lineage: ClusterId,
    /// `None` while the restore is running, or if an earlier release has restored the cluster without that phase.
    pub catch_up: Option<CatchUpPhase>,
    /// The releases of the chain for which an operator stated the time of the failure, oldest first.
    pub releases: Vec<CatchUpFinish>,
}

/// The phase after a restore in which events are stored, and no timer fires and no message is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatchUpPhase {
    /// The newest time in the backup, on the clock that rules and timers use.
    pub backup_at: Timestamp,
    /// When the restore ended.
    pub since: Timestamp,
    /// Set once the operator has finished the phase. Each shard then applies its stored events.
    pub finish: Option<CatchUpFinish>,
}

/// How an operator finished a catch-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatchUpFinish {
    /// When the operator finished the phase.
    pub at: Timestamp,
    /// Messages that were due before this time are not sent.
    pub drop_before: Option<Timestamp>,
}

/// What finishing a catch-up would do.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CatchUpPreview {
    /// The number of stored events.
    pub events: u64,
    /// The number of events without a timestamp, which count as having happened when they arrived.
    pub undated_events: u64,
    /// Customers whose decisions fail, or are suspended after repeated failures (parked). Their messages are not
    /// counted.
    pub skipped_customers: u64,
    /// The messages, by journey, step and channel.
    pub messages: BTreeMap<(JourneyId, StepId, ChannelId), OverdueMessages>,
}

/// Counts the overdue messages of one step on one channel.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OverdueMessages {
    /// Messages that would be sent at once.
    pub send: u64,
    /// Messages that would be dropped.
    pub drop: u64,
    /// The dropped messages whose delivery had begun when the backup was taken.
    pub attempted: u64,
    /// The lists of providers that the dropped messages name. An empty list means the channel's providers.
    pub routes: BTreeSet<Vec<String>>,
    /// The dropped messages that count towards the journey's budget, by the name of the budget's period.
    pub charged: BTreeMap<String, ChargedMessages>,
    /// Messages that a policy or a pause would defer.
    pub defer: u64,
    /// When the oldest message was due.
    pub first_due: Option<Timestamp>,
    /// Example recipients of the messages that would be sent.
    pub customers: Vec<CustomerId>,
}

/// Messages that count towards one period of a budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ChargedMessages {
    /// Their number.
    pub count: u64,
    /// The highest cost of one.
    pub cost: Money,
}

impl OverdueMessages {
    /// The maximum number of example recipients, which is enough for spot checks.
    pub const CUSTOMERS_MAX: usize = 5;
}

impl RestoreState {
    /// The oldest release is forgotten beyond this, after which a replay of its time derives other send ids.
    pub const RELEASES_MAX: usize = 100;

    /// Returns the catch-up, until the operator finishes it.
    pub fn unfinished_catch_up(&self) -> Option<CatchUpPhase> {
        self.catch_up.filter(|catch_up| catch_up.finish.is_none())
    }
}
