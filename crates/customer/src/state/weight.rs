//! What the sections of a customer take, roughly, in bytes, and the bound on them.
//!
//! Only what events bring along can be large, so only that is refused when there is no room: an entry, a new context, a capture.
//! The event itself is taken, and timers, outcomes and withdrawals are never refused.

use baton_governance::Carried;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::value::EncodedFields;

use super::State;
use crate::Enrolment;

/// The most bytes of a customer's sections, events and records apart: what one decision may have to write at once. What would
/// exceed it is refused: `customer_too_large`.
const SECTIONS_WEIGHT_MAX: usize = 1024 * 1024;

/// What a send takes: its ids, texts and instants.
const SEND_WEIGHT: usize = 400;

/// What an enrolment takes beside the texts that customers and their events bring.
const ENROLMENT_WEIGHT: usize = 300;

/// What one count, exposure, membership or open goal takes.
const FACT_WEIGHT: usize = 100;

impl State {
    /// The bytes that are left for what events bring along.
    pub fn room(&self) -> usize {
        SECTIONS_WEIGHT_MAX.saturating_sub(self.weight())
    }

    /// Whether there is room for an enrolment that carries `event`, if it takes the place of another one.
    pub fn has_room_for(&self, event: &StoredEvent, instead_of: Option<EnrolmentId>) -> bool {
        let replaced = instead_of.and_then(|id| self.enrolments.live.get(&id)).map_or(0, enrolment);
        ENROLMENT_WEIGHT + carried(event) <= self.room() + replaced
    }

    /// The bytes of all sections but the history.
    fn weight(&self) -> usize {
        let enrolments = &self.enrolments;
        let live: usize = enrolments.live.values().map(enrolment).sum();
        let facts = enrolments.runs.len()
            + enrolments.exposures.len()
            + enrolments.open_goals.len()
            + enrolments.throttles.len()
            + enrolments.served.len()
            + self.segments.members.len()
            + self.timers.armed.len();
        let resends = self.ledger.resends().values().filter_map(|resend| resend.carried.as_ref());
        let sends = self.ledger.sends().len() * SEND_WEIGHT + resends.map(Carried::weight).sum::<usize>();
        self.profile.weight() + live + facts * FACT_WEIGHT + sends + self.ledger.contents().weight()
    }
}

fn enrolment(enrolment: &Enrolment) -> usize {
    let context = enrolment.context.as_ref().map_or(0, EncodedFields::weight);
    let visits = enrolment.visits.len() * FACT_WEIGHT;
    ENROLMENT_WEIGHT + carried(&enrolment.event) + context + visits
}

fn carried(event: &StoredEvent) -> usize {
    event.properties.weight() + event.context.weight()
}
