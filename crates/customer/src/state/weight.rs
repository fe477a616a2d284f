//! Estimates and limits the *weight* of a customer's state: its approximate size in bytes.
//!
//! Only data from events can be large, so only entries, context updates and captures are refused at the limit. The
//! event itself is accepted, and timers, outcomes and withdrawals are never refused.

use baton_governance::EnrolmentData;
use baton_journey::journey::Journey;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::send::Category;
use baton_model::value::EncodedFields;

use super::CustomerState;
use crate::Enrolment;

/// The limit on a customer's state, excluding events and decision records. One decision may have to write all of it.
/// Exceeding it is refused as `customer_too_large`.
const SECTIONS_WEIGHT_MAX: usize = 1024 * 1024;

/// The bytes above that limit which are reserved for the entry events of transactional journeys.
const RESERVED_WEIGHT: usize = 256 * 1024;

/// The weight of a send.
const SEND_WEIGHT: usize = 400;

/// The weight of an enrolment, without its event and context.
const ENROLMENT_WEIGHT: usize = 300;

/// The weight of one count, exposure, membership or open goal.
const FACT_WEIGHT: usize = 100;

impl CustomerState {
    /// Returns the bytes left below the limit.
    pub fn remaining_bytes(&self) -> usize {
        SECTIONS_WEIGHT_MAX.saturating_sub(self.weight())
    }

    /// Whether an enrolment with this entry event fits, optionally replacing the enrolment `instead_of`. A
    /// transactional journey may use the reserve, as long as it leaves as many bytes free as it holds.
    pub fn has_room_for(&self, event: &StoredEvent, instead_of: Option<EnrolmentId>, journey: &Journey) -> bool {
        let replaced = instead_of.and_then(|id| self.enrolments.live.get(&id)).map_or(0, enrolment_weight);
        let needed = entry_weight(event);
        let fits_reserve = || {
            let own = self.enrolments.live.values().filter(|live| live.journey == journey.id && !live.is_queued());
            self.weight() + needed + own.map(enrolment_weight).sum::<usize>() <= SECTIONS_WEIGHT_MAX + RESERVED_WEIGHT
        };
        needed <= self.remaining_bytes() + replaced || (journey.category == Category::Transactional && fits_reserve())
    }

    /// The bytes of all sections but the history. Queued enrolments have [their own bound](crate::phases::places).
    fn weight(&self) -> usize {
        let enrolments = &self.enrolments;
        let live: usize = enrolments.live.values().filter(|live| !live.is_queued()).map(enrolment_weight).sum();
        let facts = enrolments.runs.len()
            + enrolments.exposures.len()
            + enrolments.open_goals.len()
            + enrolments.throttles.len()
            + enrolments.served.len()
            + self.segments.members.len()
            + self.timers.armed.len();
        let resends = self.ledger.detached().values().filter_map(|resend| resend.enrolment_data.as_ref());
        let sends = self.ledger.sends().len() * SEND_WEIGHT + resends.map(EnrolmentData::size_bytes).sum::<usize>();
        self.profile.weight() + live + facts * FACT_WEIGHT + sends + self.ledger.contents().size_bytes()
    }
}

pub(crate) fn enrolment_weight(enrolment: &Enrolment) -> usize {
    let context = enrolment.context.as_ref().map_or(0, EncodedFields::weight);
    let visits = enrolment.visits.len() * FACT_WEIGHT;
    entry_weight(&enrolment.event) + context + visits
}

/// The weight of a new enrolment with this entry event.
pub(crate) fn entry_weight(event: &StoredEvent) -> usize {
    ENROLMENT_WEIGHT + event.properties.weight() + event.context.weight()
}
