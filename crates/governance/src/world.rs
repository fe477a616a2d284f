//! What a decision about sends depends on besides the ledger. All of it is passed in.

use std::collections::{BTreeMap, BTreeSet};

use baton_learning::engagement::Engagement;
use baton_model::capabilities::Capabilities;
use baton_model::ids::{ClusterId, EnrolmentId, Epoch};
use baton_model::profile::{Profile, SendingPause};
use baton_model::send::OutboundMessage;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, SegmentId};
use baton_rules::{Facts, Recall};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::Provenance;
use crate::ledger::Ledger;
use crate::message::{Message, Messages};
use crate::policy::Policies;

/// The world at one instant, as one customer's decision sees it.
#[derive(Clone, Copy)]
pub struct World<'a> {
    /// Whose decision it is.
    pub customer: &'a CustomerId,
    /// Traits, consents, subscriptions, tickets, addresses, and the customer's own pause.
    pub profile: &'a Profile,
    /// The events.
    pub history: &'a dyn Recall,
    /// The segments the customer is in, and since when.
    pub segments: &'a BTreeMap<SegmentId, Timestamp>,
    /// The segments whose rules have no value.
    pub undecided: &'a [SegmentId],
    /// The journeys the customer is in.
    pub live_journeys: &'a BTreeSet<JourneyId>,
    /// The topics, purposes and channels of the current version.
    pub taxonomy: &'a Taxonomy,
    /// The policies of the current version: a new cap binds the sends of every version at once.
    pub policies: &'a Policies,
    /// When and where everybody interacts with messages, if that has been learned, with the number of the fit.
    pub engagement: Option<(u32, &'a Engagement)>,
    /// The message steps of the versions in use.
    pub messages: &'a dyn Messages,
    /// Where each live enrolment comes from.
    pub provenance: &'a dyn Fn(EnrolmentId) -> Provenance,
    /// What the providers can do.
    pub capabilities: &'a Capabilities,
    /// What people hold.
    pub holds: Holds<'a>,
    /// The customer's zone, or the cluster's if it is not known.
    pub zone: &'a TimeZone,
    /// The zone is not the customer's own: nothing better is known.
    pub zone_assumed: bool,
    /// The zone of the periods of budgets.
    pub cluster_zone: &'a TimeZone,
    /// The customer was erased.
    pub erased: bool,
    /// Part of every send id.
    pub cluster: ClusterId,
    /// The current activation of the shard.
    pub epoch: Epoch,
    /// Customer time.
    pub at: Timestamp,
}

/// What people hold. A hold whose end has passed holds nothing.
#[derive(Debug, Clone, Copy)]
pub struct Holds<'a> {
    /// The kill switch of the cluster.
    pub cluster: Option<&'a SendingPause>,
    /// The pause of a customer who is handed over to an agent. It holds no transactional message.
    pub conversation: Option<&'a SendingPause>,
    /// Journeys that are held.
    pub journeys: &'a BTreeMap<JourneyId, SendingPause>,
    /// Channels that are held.
    pub channels: &'a BTreeMap<ChannelId, SendingPause>,
    /// Until when a merge of the customer is in progress. [`Timestamp::MAX`] if only a further input ends it.
    pub merging_until: Option<Timestamp>,
}

impl<'a> World<'a> {
    /// What rules look at.
    pub(crate) fn facts<'f>(&self, ledger: &'f Ledger) -> Facts<'f>
    where
        'a: 'f,
    {
        Facts {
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

    /// Where a send comes from.
    pub(crate) fn provenance_of(&self, send: &OutboundMessage, ledger: &Ledger) -> Provenance {
        match ledger.resends().get(&send.id).and_then(|resend| resend.carried.as_ref()) {
            Some(carried) => Provenance::of(&carried.event),
            None => (self.provenance)(send.enrolment),
        }
    }

    /// The message step that a send comes from.
    pub(crate) fn message(&self, send: &OutboundMessage) -> Option<Message<'a>> {
        self.messages.message(send.kind.version, &send.kind.journey, &send.kind.step)
    }

    /// The zone whose clock a message follows: an assumed one yields to the fallback of its journey.
    pub(crate) fn zone_of(&self, message: &Message<'a>) -> &'a TimeZone {
        match message.fallback_zone {
            Some(fallback) if self.zone_assumed => fallback,
            _ => self.zone,
        }
    }
}
