//! Limits how many enrolments a customer has, and how many of their messages are pending.
//!
//! Marketing that finds [no place](baton_governance::has_place) is refused. Any other enrolment is *queued* if its
//! state or its message has no place: it is live, so that exits, keys and merges apply to it, but it runs no step. Such
//! enrolments have two bounds. Above the first, a sender that can retry is asked to. The second is for the events that
//! nobody would send again.

use baton_governance::{MessageLookup, has_place};
use baton_journey::journey::Journey;
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;

use crate::state::weight::{enrolment_weight, entry_weight};
use crate::turn::Turn;
use crate::{Enrolment, WaitState};

/// The bytes of live enrolments above which the queue is full. As with places, a journey can take only half of them.
const FULL_WEIGHT: usize = 1 << 20;

/// The bytes above which even the entry of an event that nobody would send again is refused. Each decision handles all
/// live enrolments, so more would delay the other customers of the shard.
const WEIGHT_MAX: usize = 3 << 20;

/// A smaller enrolment counts as this many bytes, so that the bounds also limit their number.
const WEIGHT_MIN: usize = 1 << 10;

/// Checks that a new enrolment can run or wait. If it overfills the queue, that is noted in the turn.
pub(crate) fn check_entry(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> Result<(), Reason> {
    if !may_queue(turn, journey) {
        return if has_free_place(turn, journey) { Ok(()) } else { Err(refusal(turn)) };
    }
    if has_free_place(turn, journey) && !must_queue(turn, journey, event) {
        return Ok(());
    }
    // The journey's own enrolments count twice, so that it leaves as many bytes free as it holds.
    let weight =
        |live: &Enrolment| enrolment_weight(live).max(WEIGHT_MIN) * if live.journey == journey.id { 2 } else { 1 };
    let needed = turn.state.enrolments.live.values().map(weight).sum::<usize>() + entry_weight(event).max(WEIGHT_MIN);
    turn.output.has_overfilled_queue |= needed > FULL_WEIGHT;
    if needed > WEIGHT_MAX { Err(refusal(turn)) } else { Ok(()) }
}

/// Whether the journey's enrolments wait for a place, instead of being refused.
pub(crate) fn may_queue(turn: &Turn<'_>, journey: &Journey) -> bool {
    journey.category != Category::Marketing && turn.supports(DataFormat::QUEUED_ENROLMENTS)
}

/// Whether a new enrolment must wait, because it has no room or would pass others of its journey.
pub(crate) fn must_queue(turn: &Turn<'_>, journey: &Journey, event: &StoredEvent) -> bool {
    let mut live = turn.state.enrolments.live.values();
    may_queue(turn, journey)
        && (live.any(|live| live.journey == journey.id && live.is_queued()) || !can_run(turn, journey, event))
}

/// Whether the enrolment's step would send a message that must not be lost, and that has no place.
pub(crate) fn must_wait_to_send(turn: &Turn<'_>, enrolment: &Enrolment) -> bool {
    let message = turn.messages.message(enrolment.version, &enrolment.journey, &enrolment.position.step);
    let Some(category) = message.map(|message| message.category) else { return false };
    if category == Category::Marketing || !turn.supports(DataFormat::QUEUED_ENROLMENTS) {
        return false;
    }
    // Only messages that are at least as urgent count, so that deferred marketing blocks no receipt.
    let pending = turn.state.ledger.pending().filter(|send| send.kind.category >= category);
    let journeys = pending.map(|send| &send.kind.journey).chain(turn.intents.iter().map(|intent| &intent.journey));
    let (total, own) =
        journeys.fold((0, 0), |(total, own), journey| (total + 1, own + usize::from(*journey == enrolment.journey)));
    !has_place(category, total, own, turn.environment.settings.format)
}

/// Makes the next queued enrolment that has a place runnable, and returns it. Each journey's enrolments start in order.
pub(crate) fn start_next(turn: &mut Turn<'_>) -> Option<EnrolmentId> {
    let mut firsts = Vec::<&Enrolment>::new();
    let order = |live: &Enrolment| (live.entered_at, live.event.number);
    for queued in turn.state.enrolments.live.values().filter(|live| live.is_queued()) {
        match firsts.iter_mut().find(|first| first.journey == queued.journey) {
            Some(first) => *first = std::cmp::min_by_key(*first, queued, |live| order(live)),
            None => firsts.push(queued),
        }
    }
    firsts.retain(|first| {
        turn.journey_of(first).is_none_or(|journey| can_run(turn, &journey, &first.event))
            && !must_wait_to_send(turn, first)
    });
    let id = firsts.into_iter().min_by_key(|first| order(first))?.id;
    turn.enrolment_mut(id)?.position.waiting = WaitState::Arriving;
    Some(id)
}

/// Whether the number of running enrolments allows one more in this journey. Those that may queue have their own
/// bounds, and take no place from marketing.
pub(crate) fn has_free_place(turn: &Turn<'_>, journey: &Journey) -> bool {
    let own = running(turn).filter(|live| live.journey == journey.id).count();
    let fits = |total| has_place(journey.category, total, own, turn.environment.settings.format);
    let competes = |live: &&Enrolment| turn.journey_of(live).is_none_or(|other| !may_queue(turn, &other));
    fits(running(turn).count()) || (!may_queue(turn, journey) && fits(running(turn).filter(competes).count()))
}

/// Whether the customer's state has room for the event. If nothing runs, nothing could make room, so one enrolment may.
fn can_run(turn: &Turn<'_>, journey: &Journey, event: &StoredEvent) -> bool {
    running(turn).next().is_none() || turn.state.has_room_for(event, None, journey)
}

fn running<'t>(turn: &'t Turn<'_>) -> impl Iterator<Item = &'t Enrolment> {
    turn.state.enrolments.live.values().filter(|live| !live.is_queued())
}

fn refusal(turn: &Turn<'_>) -> Reason {
    let detail = format!("the customer already has {} live enrolments", turn.state.enrolments.live.len());
    Reason::new(ReasonCode::LiveEnrolments, detail)
}

impl Enrolment {
    /// Whether it waits for a place.
    pub(crate) fn is_queued(&self) -> bool {
        self.position.waiting == WaitState::Queued
    }
}
