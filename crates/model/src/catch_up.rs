//! What a restored cluster knows about its restore: whose send ids it continues, and whether it is catching up.

use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::ids::ClusterId;
use crate::text_id::{ChannelId, CustomerId, JourneyId, StepId};

/// The restore of a cluster. Backups include it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Restoration {
    /// The first cluster in the chain of backups and restores. Send ids are derived from it, so they survive any number of restores.
    pub lineage: ClusterId,
    /// `None` after a plain restore.
    pub catch_up: Option<CatchUp>,
}

/// The phase after a restore in which events are stored, and no timer fires and no message is sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatchUp {
    /// The newest customer time in the backup.
    pub backup_at: Timestamp,
    /// When the restore ended.
    pub since: Timestamp,
    /// Set once the operator has finished the phase. Each shard then applies its stored events.
    pub finish: Option<Finish>,
}

/// How an operator finished a catch-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Finish {
    /// When.
    pub at: Timestamp,
    /// Messages that were due before this time are not sent.
    pub drop_before: Option<Timestamp>,
}

/// What finishing a catch-up would do.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Preview {
    /// The stored events.
    pub events: u64,
    /// Those without a timestamp, which count as having happened when they arrived.
    pub undated_events: u64,
    /// Customers who are parked, or whose decisions fail. Their messages are not counted.
    pub skipped_customers: u64,
    /// The messages, by journey, step and channel.
    pub messages: BTreeMap<(JourneyId, StepId, ChannelId), OverdueMessages>,
}

/// The messages of one step on one channel.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct OverdueMessages {
    /// Those that would be sent at once.
    pub send: u64,
    /// Those that would be dropped.
    pub drop: u64,
    /// Those that a policy or a pause would hold until later.
    pub defer: u64,
    /// When the oldest of all these was due.
    pub first_due: Option<Timestamp>,
    /// Some recipients of those that would be sent.
    pub customers: Vec<CustomerId>,
}

impl OverdueMessages {
    /// The most recipients that are named: enough to look a few up.
    pub const CUSTOMERS_MAX: usize = 5;
}

impl Restoration {
    /// The catch-up, until the operator finishes it.
    pub fn unfinished(self) -> Option<CatchUp> {
        self.catch_up.filter(|catch_up| catch_up.finish.is_none())
    }
}
