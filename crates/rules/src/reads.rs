//! The facts that a rule reads, so that it is evaluated again only after an input that can change it.

use std::collections::BTreeSet;

use baton_model::text_id::{EventName, JourneyId, SegmentId};

/// The facts a rule's value depends on. Windows, too, change with time alone; [`crate::RuleOutcome::next_flip`] says
/// when.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent fact, read by name")]
pub struct RuleReads {
    /// Events of these names in the history.
    pub events: BTreeSet<EventName>,
    /// Any event in the history.
    pub all_events: bool,
    /// Membership of these segments.
    pub segments: BTreeSet<SegmentId>,
    /// `customer.segments`: membership of any segment.
    pub all_segments: bool,
    /// Whether the customer is in these journeys.
    pub journeys: BTreeSet<JourneyId>,
    /// The traits.
    pub traits: bool,
    /// The consents.
    pub consents: bool,
    /// The subscriptions.
    pub subscriptions: bool,
    /// Addresses, devices and the suppression list.
    pub addresses: bool,
    /// The open tickets.
    pub tickets: bool,
    /// The messages and their statuses.
    pub sends: bool,
    /// The customer's zone: calendar spans, local dates, `customer.timezone`.
    pub zone: bool,
    /// The variable `event`.
    pub event: bool,
    /// The enrolment's context.
    pub context: bool,
    /// The variables of a message.
    pub vars: bool,
    /// The variable `now`.
    pub now: bool,
}

impl RuleReads {
    /// Adds what `other` reads.
    pub fn merge(&mut self, other: &Self) {
        self.events.extend(other.events.iter().cloned());
        self.segments.extend(other.segments.iter().cloned());
        self.journeys.extend(other.journeys.iter().cloned());
        self.all_events |= other.all_events;
        self.all_segments |= other.all_segments;
        self.traits |= other.traits;
        self.consents |= other.consents;
        self.subscriptions |= other.subscriptions;
        self.addresses |= other.addresses;
        self.tickets |= other.tickets;
        self.sends |= other.sends;
        self.zone |= other.zone;
        self.event |= other.event;
        self.context |= other.context;
        self.vars |= other.vars;
        self.now |= other.now;
    }
}
