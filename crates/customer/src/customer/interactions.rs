//! Extracts one customer's training data for the engagement model.

use baton_governance::interactions;
use baton_journey::step::call::CALL_CHANNEL;
use baton_learning::engagement::EngagementHistory;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Customer;

impl Customer {
    /// Returns the local hours at which the customer interacted, and their messages up to `sent_by`. `zone` applies if
    /// their own time zone is unknown.
    pub fn interactions(&self, zone: &TimeZone, sent_by: Timestamp) -> EngagementHistory {
        let mut messages = interactions::by_message(&self.state.ledger, sent_by);
        messages.retain(|(channel, _)| channel.as_str() != CALL_CHANNEL);
        EngagementHistory {
            hours: interactions::local_hours(&self.state.ledger, self.state.zone.get().unwrap_or(zone)),
            messages,
        }
    }
}
