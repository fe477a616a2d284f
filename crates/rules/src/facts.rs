//! The inputs of a rule: one customer's data, and the variables of the current evaluation.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::history::StoredEvent;
use baton_model::profile::Profile;
use baton_model::sends::CustomerSends;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{CustomerId, JourneyId, SegmentId};
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::rule::state::RuleHistory;

/// The data of one customer that rules can read.
#[derive(Debug, Clone, Copy)]
pub struct CustomerFacts<'a> {
    /// The customer's id.
    pub customer: &'a CustomerId,
    /// Traits, consents, subscriptions, tickets, addresses.
    pub profile: &'a Profile,
    /// The events.
    pub history: &'a dyn RuleHistory,
    /// The messages.
    pub sends: &'a CustomerSends,
    /// The segments the customer is in, and since when.
    pub segments: &'a BTreeMap<SegmentId, Timestamp>,
    /// The segments whose rules have no value. A rule that reads one has no value either.
    pub undecided: &'a [SegmentId],
    /// The journeys the customer is in.
    pub live_journeys: &'a BTreeSet<JourneyId>,
    /// The published topics, purposes and channels.
    pub taxonomy: &'a Taxonomy,
    /// The time zone for calendar spans such as `1d`.
    pub zone: &'a TimeZone,
}

/// The variables of one evaluation, other than `customer`.
#[derive(Debug, Clone, Copy)]
pub struct RuleScope<'a> {
    /// The variable `event`; without one its fields are missing.
    pub event: Option<&'a StoredEvent>,
    /// The variable `context`: what the enrolment carries; without one its fields are missing.
    pub context: Option<&'a EncodedFields>,
    /// The variable `vars`, with its catalog items.
    pub vars: Option<&'a Fields>,
    /// The variable `now`, and the end of every window.
    pub at: Timestamp,
}

impl RuleScope<'_> {
    /// A scope with nothing but an instant.
    pub fn at(at: Timestamp) -> Self {
        Self { event: None, context: None, vars: None, at }
    }
}
