//! The checks that can refuse a customer's entry into a journey.

use baton_governance::entry_refusal;
use baton_journey::journey::{EntryTrigger, Journey, OnDuplicateKey, ReentryPolicy};
use baton_model::conversation::is_automatic;
use baton_model::decision::CheckRecord;
use baton_model::event::MESSAGE_RECEIVED;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{CorrelationKey, JourneyId, PolicyId};
use jiff::{SignedDuration, Timestamp};

use crate::phases::{digest_items, event_order, exits, patterns, places};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{Enrolment, WaitState};

/// In debug builds, a decision panics when it tries to enter a journey with this id. Tests use it to make decisions
/// fail.
const PANICKING_JOURNEY: &str = "inject-panic";

/// The most messages that a journey sends within an hour before received emails stop starting it. Not every
/// autoresponder marks its emails as automatic.
const ANSWERS_PER_HOUR_MAX: usize = 5;

/// An entry that has passed all checks.
#[derive(Debug)]
pub(super) struct AdmittedEntry {
    /// The correlation key.
    pub key: Option<CorrelationKey>,
    /// The live enrolment with the same key, to which `on_duplicate_key` applies. Only a restart counts as an entry,
    /// which re-entry rules can refuse.
    pub live: Option<EnrolmentId>,
    pub on_duplicate_key: OnDuplicateKey,
    /// When time alone can next change the value of an exit rule.
    pub exit_flip: Option<Timestamp>,
}

/// Runs all entry checks in order, and appends the evaluated rules to `checks`.
pub(super) fn admit(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    checks: &mut Vec<CheckRecord>,
) -> Result<AdmittedEntry, Reason> {
    debug_assert!(journey.id.as_str() != PANICKING_JOURNEY, "an injected failure");
    if matches!(
        &journey.entry.on,
        EntryTrigger::Segment { segment, .. } if turn.state.segments.undecided.contains(segment)
    ) {
        return Err(Reason::new(ReasonCode::EntryWhere, "the segment has no value"));
    }
    if !journey.valid.contains(turn.at, &turn.zone_for(journey)) {
        return Err(Reason::new(ReasonCode::NotValid, ""));
    }
    let view = EvaluationView {
        journey: Some(journey),
        event: Some(event),
        context: Some(&event.properties),
        ..EvaluationView::default()
    };
    let rules = [("entry.where", &journey.entry.filter), ("audience", &journey.audience)];
    for (name, rule) in rules {
        let Some(rule) = rule else {
            continue;
        };
        let failures = turn.budget.failures();
        let check = turn.check_rule(name, rule, view);
        let passed = check.passed;
        checks.push(check);
        if turn.budget.failures() > failures {
            let detail = format!("`{name}` has no value because it, or a segment that it reads, is too expensive");
            return Err(Reason::new(ReasonCode::StepBudget, detail));
        }
        if !passed {
            return Err(Reason::new(ReasonCode::EntryWhere, name));
        }
    }
    check_mail_loop(turn, journey, event)?;
    let key = patterns::key_of(turn, journey, event);
    if key.is_none() && journey.entry.key.is_some() {
        return Err(Reason::new(ReasonCode::MissingKey, "the event has no string or number at `entry.key`"));
    }
    let live = find_live(turn, journey, key.as_ref());
    event_order::check_entry(turn, journey, event, key.as_ref(), live)?;
    let on_duplicate_key = on_duplicate_key(turn, journey, live);
    if live.is_some() && on_duplicate_key != OnDuplicateKey::Restart {
        if on_duplicate_key == OnDuplicateKey::Update {
            check_state_size(turn, journey, event, live)?;
        }
        return Ok(AdmittedEntry { key, live, on_duplicate_key, exit_flip: None });
    }
    if live.is_none() && on_duplicate_key == OnDuplicateKey::Ignore {
        check_digests(turn, journey, event, key.as_ref())?;
    }
    check_reentry(turn, journey, key.as_ref())?;
    check_concurrency(turn, journey)?;
    check_limits(turn, journey, event, live)?;
    let exit_flip = exits::check_at_entry(turn, journey, view).map_err(|ending| {
        checks.extend(ending.checks);
        ending.reason
    })?;
    // This comes last, so that the hold-out contains only customers who would have entered.
    if live.is_none() && is_held_out(turn, journey) {
        return Err(Reason::new(ReasonCode::Holdout, ""));
    }
    Ok(AdmittedEntry { key, live, on_duplicate_key, exit_flip })
}

/// The newest event restarts a journey without waits in two cases, in which it would otherwise be lost. One that only
/// changes data is live only while a pause or a queue keeps it from beginning. One with messages has already decided
/// them, so an update would come too late.
fn on_duplicate_key(turn: &Turn<'_>, journey: &Journey, live: Option<EnrolmentId>) -> OnDuplicateKey {
    let stated = turn.on_duplicate_key(journey);
    let Some(live) = live.and_then(|id| turn.enrolment(id)) else { return stated };
    if journey.has_wait() {
        return stated;
    }
    let is_replaced = if journey.has_message_step() {
        stated == OnDuplicateKey::Update
    } else {
        journey.reentry.is_default
            && (live.is_queued() || (live.position.waiting == WaitState::Arriving && turn.is_paused(live)))
    };
    if is_replaced { OnDuplicateKey::Restart } else { stated }
}

/// Checks that no digest has an item with this key, which stands for a live enrolment.
fn check_digests(
    turn: &Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    key: Option<&CorrelationKey>,
) -> Result<(), Reason> {
    let Some(key) = key.filter(|_| journey.has_digest() && !turn.provenance_of(event).is_guest()) else {
        return Ok(());
    };
    let has_item = |live: &&Enrolment| {
        live.journey == journey.id && digest_items::stands_for(turn, live, key) && !live.provenance().is_guest()
    };
    let collector = turn.state.enrolments.live.values().find(has_item);
    collector.map_or(Ok(()), |collector| Err(Reason::new(ReasonCode::AlreadyLive, collector.id.to_string())))
}

/// Checks that a journey with messages would not answer an autoresponder, which would answer again.
fn check_mail_loop(turn: &Turn<'_>, journey: &Journey, event: &StoredEvent) -> Result<(), Reason> {
    if event.name.as_str() != MESSAGE_RECEIVED || !journey.has_message_step() {
        return Ok(());
    }
    if is_automatic(&event.properties) && !journey.entry.filter.as_ref().is_some_and(|it| it.mentions("automatic")) {
        return Err(Reason::new(
            ReasonCode::MailLoop,
            "a program wrote it, and `entry.where` does not read `automatic`",
        ));
    }
    let sends = turn.state.ledger.sends().iter();
    let recent = sends.filter(|send| {
        send.kind.journey == journey.id && turn.at.duration_since(send.decided_at) < SignedDuration::from_hours(1)
    });
    if event.properties.text("type") == Some("email") && recent.count() >= ANSWERS_PER_HOUR_MAX {
        let detail = format!("the journey has sent the customer {ANSWERS_PER_HOUR_MAX} messages within an hour");
        return Err(Reason::new(ReasonCode::MailLoop, detail));
    }
    Ok(())
}

/// Whether the customer is in the journey's hold-out, the share that is kept out for comparison. That follows from
/// their id, unless they were already held out or admitted under an id that was merged into it.
pub(super) fn is_held_out(turn: &Turn<'_>, journey: &Journey) -> bool {
    let holdout = &journey.holdout;
    let enrolments = &turn.state.enrolments;
    if holdout.share > 0.0 && !turn.state.identity.aliases.is_empty() {
        let sides = &enrolments.experiments.holdouts;
        if let Some(side) = sides.get(&(journey.id.clone(), holdout.seed.clone())) {
            return side.held_out;
        }
        // A customer who has entered before stays admitted, unless that was under another seed of the hold-out.
        if enrolments.runs.contains_journey(&journey.id) && sides.keys().all(|(known, _)| *known != journey.id) {
            return false;
        }
    }
    holdout.contains(turn.id)
}

/// Why an enrolment of a merged customer cannot run beside the live ones.
pub(crate) fn capacity_refusal(turn: &mut Turn<'_>, enrolment: &Enrolment) -> Option<Reason> {
    let journey = turn.journey_of(enrolment)?;
    check_concurrency(turn, &journey).and_then(|()| check_limits(turn, &journey, &enrolment.event, None)).err()
}

pub(super) fn find_live(turn: &Turn<'_>, journey: &Journey, key: Option<&CorrelationKey>) -> Option<EnrolmentId> {
    if turn.runs_for_each_event(journey) {
        return None;
    }
    let mut live = turn.state.enrolments.live.values();
    live.find(|enrolment| enrolment.journey == journey.id && enrolment.key.as_ref() == key).map(|live| live.id)
}

/// Checks the re-entry policy and `min_interval` for this key.
pub(super) fn check_reentry(turn: &Turn<'_>, journey: &Journey, key: Option<&CorrelationKey>) -> Result<(), Reason> {
    let Some(runs) = turn.state.enrolments.runs.get(&journey.id, key) else {
        return Ok(());
    };
    if journey.reentry.policy == ReentryPolicy::Never {
        return Err(Reason::new(ReasonCode::ReentryNever, ""));
    }
    let Some(interval) = &journey.reentry.min_interval else {
        return Ok(());
    };
    let from = interval.after(runs.last_entry, &turn.zone_for(journey));
    if turn.at < from {
        return Err(Reason::new(ReasonCode::MinInterval, format!("not before {from}")));
    }
    Ok(())
}

/// Checks that policies allow this journey alongside the customer's other journeys.
pub(super) fn check_concurrency(turn: &Turn<'_>, journey: &Journey) -> Result<(), Reason> {
    let current = &turn.current;
    let lists_policy = |journey: &JourneyId, policy: &PolicyId| {
        current.journeys.get(journey).is_some_and(|journey| journey.policies.contains(policy))
    };
    let segments = &turn.state.segments.members;
    let undecided = &turn.state.segments.undecided;
    let refusal =
        entry_refusal(&current.policies, &journey.id, &turn.state.live_journeys, segments, undecided, lists_policy);
    refusal.map_or(Ok(()), Err)
}

/// Checks that the entry event fits within the size limit of the customer's state.
fn check_state_size(
    turn: &Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    live: Option<EnrolmentId>,
) -> Result<(), Reason> {
    if turn.state.has_room_for(event, live, journey) {
        return Ok(());
    }
    Err(Reason::new(ReasonCode::CustomerTooLarge, "storing the entry event would exceed the customer's size limit"))
}

/// Checks the limits on the number and size of live enrolments. A restart replaces one, so only its size counts.
fn check_limits(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &StoredEvent,
    live: Option<EnrolmentId>,
) -> Result<(), Reason> {
    if live.is_none() {
        places::check_entry(turn, journey, event)?;
        check_max_concurrent(turn, journey)?;
    }
    if places::may_queue(turn, journey) { Ok(()) } else { check_state_size(turn, journey, event, live) }
}

fn check_max_concurrent(turn: &Turn<'_>, journey: &Journey) -> Result<(), Reason> {
    let Some(max) = journey.reentry.max_concurrent else {
        return Ok(());
    };
    if count_live(turn, journey) >= usize::try_from(max).unwrap_or(usize::MAX) {
        return Err(Reason::new(ReasonCode::MaxConcurrent, format!("the limit of {max} per customer is reached")));
    }
    Ok(())
}

fn count_live(turn: &Turn<'_>, journey: &Journey) -> usize {
    turn.state.enrolments.live.values().filter(|enrolment| enrolment.journey == journey.id).count()
}
