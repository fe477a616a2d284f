//! The read-only inputs of a governance decision. The caller passes all of them in, which keeps this crate pure.
//!
//! A *send* is one message to one customer on one channel. *Documents* are the journeys, policies and other definitions
//! that users publish.

use std::collections::{BTreeMap, BTreeSet};

use baton_learning::engagement::EngagementFit;
use baton_model::capabilities::Capabilities;
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, EnrolmentId, Epoch};
use baton_model::profile::{Profile, SendingPause};
use baton_model::send::OutboundMessage;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId};
use baton_rules::{CustomerFacts, RuleHistory};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::Provenance;
use crate::intent::UpcomingMessage;
use crate::ledger::SendLedger;
use crate::message::{MessageLookup, MessageSpec};
use crate::policy::Policies;

/// Everything that a decision about one customer's sends reads at one instant, apart from the ledger of those sends.
#[derive(Clone, Copy)]
pub struct PolicyContext<'a> {
    /// The customer's id.
    pub customer: &'a CustomerId,
    /// Traits, consents, subscriptions, tickets, addresses, and the customer's own pause.
    pub profile: &'a Profile,
    /// The customer's events, for evaluating rules.
    pub history: &'a dyn RuleHistory,
    /// The segments the customer is in, and since when.
    pub segments: &'a BTreeMap<SegmentId, Timestamp>,
    /// The segments whose rules could not be evaluated, so the customer's membership is unknown.
    pub undecided: &'a [SegmentId],
    /// The journeys the customer is in.
    pub live_journeys: &'a BTreeSet<JourneyId>,
    /// The messages that steps will request soon. Empty unless a `look_ahead` check may need them.
    pub upcoming: &'a [UpcomingMessage],
    /// The topics, purposes and channels of the latest published documents.
    pub taxonomy: &'a Taxonomy,
    /// The latest published policies. They apply at once, even to sends of older versions of a journey.
    pub policies: &'a Policies,
    /// The sequence number and learned parameters of the engagement model, which predicts when and on which channels
    /// customers interact. `None` until one is trained.
    pub engagement: Option<(u32, &'a EngagementFit)>,
    /// Looks up message steps in the versions of the documents that are in use.
    pub messages: &'a dyn MessageLookup,
    /// Returns the addresses and trust that an active enrolment (a run through a journey) inherited from its event.
    pub provenance: &'a dyn Fn(EnrolmentId) -> Provenance,
    /// The providers of each channel, with the platforms that they reach and their support for idempotency keys.
    pub capabilities: &'a Capabilities,
    /// The kill switches and pauses that are not stored in the profile.
    pub pauses: SendPauses<'a>,
    /// The customer's time zone, or the cluster's if it is unknown.
    pub zone: &'a TimeZone,
    /// Whether `zone` is a fallback rather than the customer's own.
    pub zone_assumed: bool,
    /// The time zone in which the periods of spending budgets start and end.
    pub cluster_zone: &'a TimeZone,
    /// Whether the customer's data has been erased.
    pub erased: bool,
    /// The cluster's id, from which send ids are derived.
    pub cluster: ClusterId,
    /// The data format that all nodes can read.
    pub format: DataFormat,
    /// The shard's current period under one leader.
    pub epoch: Epoch,
    /// The time of the decision, on the cluster's logical clock, which tests can advance.
    pub at: Timestamp,
}

/// The pauses that can defer a send. Expired pauses are ignored.
#[derive(Debug, Clone, Copy)]
pub struct SendPauses<'a> {
    /// The kill switch of the cluster.
    pub cluster: Option<&'a SendingPause>,
    /// The pause of a customer who is handed over to a support agent. It does not apply to transactional messages.
    pub conversation: Option<&'a SendingPause>,
    /// The paused journeys.
    pub journeys: &'a BTreeMap<JourneyId, SendingPause>,
    /// The paused channels.
    pub channels: &'a BTreeMap<ChannelId, SendingPause>,
    /// Until when a merge of the customer is in progress. [`Timestamp::MAX`] if only a further input ends it.
    pub merging_until: Option<Timestamp>,
}

impl<'a> PolicyContext<'a> {
    /// Returns the customer data that rules are evaluated against.
    pub(crate) fn facts<'f>(&self, ledger: &'f SendLedger) -> CustomerFacts<'f>
    where
        'a: 'f,
    {
        CustomerFacts {
            customer: self.customer,
            profile: self.profile,
            history: self.history,
            sends: ledger.sends(),
            segments: self.segments,
            undecided: self.undecided,
            live_journeys: self.live_journeys,
            taxonomy: self.taxonomy,
            zone: self.zone,
        }
    }

    /// Returns the provenance of a send: from its own copy of the event if it has one, as a resend does, or else from
    /// its enrolment.
    pub(crate) fn provenance_for(&self, send: &OutboundMessage, ledger: &SendLedger) -> Provenance {
        match ledger.detached().get(&send.id).and_then(|entry| entry.enrolment_data.as_ref()) {
            Some(data) => Provenance::from_event(&data.event),
            None => (self.provenance)(send.enrolment),
        }
    }

    /// Returns the settings of the step that created the send, or `None` if the step no longer exists.
    pub(crate) fn message(&self, send: &OutboundMessage) -> Option<MessageSpec<'a>> {
        self.messages.message(send.kind.version, &send.kind.journey, &send.kind.step)
    }

    /// Returns the time zone for a message: the customer's own, or else the journey's fallback, or else the cluster's.
    pub(crate) fn zone_for(&self, message: &MessageSpec<'a>) -> &'a TimeZone {
        match message.fallback_zone {
            Some(fallback) if self.zone_assumed => fallback,
            _ => self.zone,
        }
    }
}
