//! A customer's armed timers. They correspond exactly to the customer's timer rows in the shard.

use baton_model::small_map::SmallMap;
use jiff::Timestamp;

use crate::TimerKey;

/// The timers section of a customer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ArmedTimers {
    /// The due time of each timer.
    pub armed: SmallMap<TimerKey, Timestamp>,
}
