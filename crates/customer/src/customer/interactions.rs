//! What the engagement fit learns from one customer.

use baton_governance::interactions;
use baton_journey::step::call::CALL;
use baton_learning::engagement::History;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::Customer;

impl Customer {
    /// The customer's interactions, and their messages that were sent by an instant. `zone` stands in for an unknown time zone.
    pub fn interactions(&self, zone: &TimeZone, sent_by: Timestamp) -> History {
        let mut messages = interactions::messages(&self.state.ledger, sent_by);
        messages.retain(|(channel, _)| channel.as_str() != CALL);
        History { hours: interactions::hours(&self.state.ledger, self.state.zone.get().unwrap_or(zone)), messages }
    }
}
