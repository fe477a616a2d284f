//! Tells an event's sender what its decision did not do. The messages omit times and ids, so that nodes can count
//! identical warnings together.

use baton_governance::Provenance;
use baton_journey::journey::{EventPattern, JOURNEY_PROPERTY, Journey, OnDuplicateKey};
use baton_journey::step::StepKind;
use baton_journey::step::wait_for::WaitCondition;

use baton_model::decision::{DecisionOutcome, DecisionRecord, EnrolmentRef, SendStatusChange};
use baton_model::event::{Event, EventWarning};
use baton_model::history::StoredEvent;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::text_id::JourneyId;

use crate::phases::{event_order, patterns};
use crate::turn::Turn;
use crate::unsigned::is_unsigned;
use crate::{Enrolment, profile};

const NOT_STARTED: &str = "not_started";
const NOT_SENT: &str = "not_sent";
const NOT_ENDED: &str = "not_ended";

/// The most refusals that one event reports. The statistics count all of them.
const REFUSALS_MAX: usize = 8;

/// Returns a warning for each refusal in `records` that the sender would not expect. `started` is the journey that the
/// event names itself, for which every refusal is reported.
pub(super) fn refusals(turn: &Turn<'_>, records: &[DecisionRecord], started: Option<&JourneyId>) -> Vec<EventWarning> {
    let warning = |record: &DecisionRecord| match &record.verdict {
        DecisionOutcome::EntryRefused { journey: id, reason } => {
            let journey = turn.current.journeys.get(id)?;
            let field = match reason.code {
                _ if started == Some(id) => &format!("properties.{JOURNEY_PROPERTY}"),
                _ if is_intended(turn, journey, reason.code) => return None,
                ReasonCode::TooOld => "timestamp",
                ReasonCode::MissingKey | ReasonCode::CustomerTooLarge => "properties",
                _ => "name",
            };
            let advice = advice(journey, reason).map_or_default(|advice| format!(": {advice}"));
            Some(EventWarning::new(
                NOT_STARTED,
                field,
                format!("the customer did not enter `{id}`: {}{advice}", reason.name()),
            ))
        }
        DecisionOutcome::NoSend { enrolled, reason, .. } if reason.code == ReasonCode::PendingSends => {
            let message = format!(
                "`{}` sent no message: pending_sends: too many of the customer's messages are waiting",
                enrolled.journey
            );
            Some(EventWarning::new(NOT_SENT, "name", message))
        }
        DecisionOutcome::NoSend { enrolled, reason, .. }
        | DecisionOutcome::Send { enrolled, fate: SendStatusChange::Dropped(reason), .. }
            if reason.code == ReasonCode::Unreachable && is_silent_receipt(turn, records, enrolled) =>
        {
            let message =
                format!("`{}` sent no message: unreachable: the customer has no address for it", enrolled.journey);
            Some(EventWarning::new(NOT_SENT, "traits", message))
        }
        DecisionOutcome::Exited { enrolled, step: Some(step), reason, .. }
            if reason == ReasonCode::StepError.as_str() =>
        {
            let message =
                format!("`{}` ended at `{step}`: step_error: the customer's timeline has the cause", enrolled.journey);
            Some(EventWarning::new(NOT_SENT, "properties", message))
        }
        _ => None,
    };
    let mut warnings: Vec<_> = records.iter().filter_map(warning).take(REFUSALS_MAX).collect();
    warnings.dedup();
    warnings
}

/// Whether a transactional enrolment has sent nothing in this decision.
fn is_silent_receipt(turn: &Turn<'_>, records: &[DecisionRecord], enrolled: &EnrolmentRef) -> bool {
    let is_under_way = |record: &DecisionRecord| {
        matches!(&record.verdict, DecisionOutcome::Send { enrolled: sender, fate, .. }
            if sender == enrolled && matches!(fate, SendStatusChange::Released | SendStatusChange::Deferred(_)))
    };
    turn.current.journeys.get(&enrolled.journey).is_some_and(|journey| journey.category == Category::Transactional)
        && !records.iter().any(is_under_way)
}

/// Returns a warning if the event is an exit of a live enrolment or is awaited by one, but lacks the key that would
/// match it.
pub(super) fn end_without_key(turn: &mut Turn<'_>, event: &StoredEvent) -> Option<EventWarning> {
    let looks_for_event = |enrolment: &Enrolment| {
        let journey = turn.journey_of(enrolment)?;
        let is_named = |pattern: &EventPattern| pattern.match_key && turn.is_named_by(event, pattern);
        let is_sought = journey.exit_events().any(is_named) || awaited_events(&journey, enrolment).any(is_named);
        is_sought.then_some(journey)
    };
    let journey = turn.state.enrolments.live.values().filter(|it| it.key.is_some()).find_map(looks_for_event)?;
    if patterns::key_of(turn, &journey, event).is_some() {
        return None;
    }
    let advice = advice(&journey, &Reason::new(ReasonCode::MissingKey, ""))?;
    let message = format!("the event had no effect on `{}`: missing_key: {advice}", journey.id);
    Some(EventWarning::new(NOT_ENDED, "properties", message))
}

/// Returns a warning if a live enrolment waits for this event, which is too old to advance it.
pub(super) fn too_late_for_wait(turn: &mut Turn<'_>, event: &StoredEvent) -> Option<EventWarning> {
    let live: Vec<_> = turn.state.enrolments.live.values().cloned().collect();
    let waiting = live.iter().find(|enrolment| {
        let Some(journey) = turn.journey_of(enrolment) else { return false };
        !event_order::predates(turn, event, enrolment.id)
            && awaited_events(&journey, enrolment)
                .any(|pattern| patterns::matches(turn, pattern, &journey, enrolment.id, enrolment.key.as_ref(), event))
    })?;
    let message = format!(
        "`{}` keeps waiting at `{}`: too_old: the event is older than `cluster.trigger_max_age_hours`, and so \
         counts as historical",
        waiting.journey, waiting.position.step
    );
    Some(EventWarning::new(NOT_ENDED, "timestamp", message))
}

/// The events that an enrolment's current step waits for.
fn awaited_events<'j>(journey: &'j Journey, enrolment: &Enrolment) -> impl Iterator<Item = &'j EventPattern> + use<'j> {
    let branches = match journey.find(&enrolment.position.step).map(|(_, step)| &step.kind) {
        Some(StepKind::WaitFor(wait)) => &wait.branches[..],
        _ => &[],
    };
    branches.iter().filter_map(|branch| match &branch.condition {
        WaitCondition::Event(pattern) => Some(pattern),
        _ => None,
    })
}

/// Whether the journey's author has asked for such a refusal.
fn is_intended(turn: &Turn<'_>, journey: &Journey, code: ReasonCode) -> bool {
    match code {
        ReasonCode::MissingKey
        | ReasonCode::TooOld
        | ReasonCode::LiveEnrolments
        | ReasonCode::MaxConcurrent
        | ReasonCode::JourneyConcurrency
        | ReasonCode::CustomerTooLarge
        | ReasonCode::StepBudget => false,
        ReasonCode::EntryWhere | ReasonCode::NotValid | ReasonCode::Holdout => true,
        ReasonCode::AlreadyLive if turn.on_duplicate_key(journey) == OnDuplicateKey::Update => true,
        ReasonCode::AlreadyLive if journey.category == Category::Service => !journey.is_plain_notice(),
        _ => journey.category != Category::Transactional,
    }
}

fn advice(journey: &Journey, reason: &Reason) -> Option<String> {
    Some(match reason.code {
        ReasonCode::MissingKey => format!("send a string or a number as `{}`", journey.entry.key.as_ref()?.source()),
        ReasonCode::AlreadyLive => {
            "the customer is still enrolled; each start needs its own value of `entry.key`".to_owned()
        }
        ReasonCode::TooOld if reason.name() == reason.code.as_str() => reason.detail.clone(),
        ReasonCode::TooOld => "an event that happened later has already replaced or ended it".to_owned(),
        ReasonCode::LiveEnrolments => "the customer has too many live enrolments".to_owned(),
        ReasonCode::MaxConcurrent | ReasonCode::CustomerTooLarge | ReasonCode::StepBudget => reason.detail.clone(),
        _ => return None,
    })
}

/// Returns the warning about a historical event that asks to start a journey.
pub(super) fn historical_start(journey: &JourneyId) -> EventWarning {
    let why = "historical: the event is marked as historical, or is too old to trigger journeys";
    let message = format!("the customer did not enter `{journey}`: {why}");
    EventWarning::new(NOT_STARTED, &format!("properties.{JOURNEY_PROPERTY}"), message)
}

/// Returns the event that first had a duplicate's id, unless the two are allowed to differ.
pub(super) fn first_with_id<'t>(turn: &'t Turn<'_>, event: &Event) -> Option<&'t StoredEvent> {
    let may_differ = is_unsigned(event) || turn.id.is_sign_up() || event.origin().counts_once();
    turn.log.newest_with_id(&event.message_id).filter(|_| !may_differ).map(AsRef::as_ref)
}

/// Returns a warning if a duplicate differs from the event that first had its id.
pub(super) fn reused_id(turn: &Turn<'_>, event: &Event) -> Option<EventWarning> {
    let first = first_with_id(turn, event)?;
    let mut event = event.clone();
    turn.current.index.extract_sensitive(&mut event);
    let earlier = if first.name != event.name {
        format!("`{}`", first.name)
    } else if first.properties.to_fields() != event.properties.to_fields() {
        "an event with other properties".to_owned()
    } else {
        return None;
    };
    let message = format!(
        "`{}` was ignored, because its id was already used for {earlier}: give each event its own id",
        event.name
    );
    Some(EventWarning::new(EventWarning::ID_REUSED, "message_id", message))
}

/// Returns a warning if the event is from a guest (another person in the customer's browser), or is a statement that
/// the opposite one overrules.
pub(super) fn no_effect(turn: &Turn<'_>, event: &Event, provenance: &Provenance) -> Option<EventWarning> {
    if provenance.is_guest() {
        let message = "the address is not that of the customer who signed in under this anonymous id, so it is used \
                       only for the guest's transactional messages: reset the anonymous id at sign-out";
        return Some(EventWarning::new("guest", "traits", message.to_owned()));
    }
    let preference = profile::statement_of(event, turn.at).ok()??.value;
    match (preference.is_opt_out(), turn.state.profile.has_opted_out(&preference)) {
        (false, true) => Some(EventWarning::opt_out_kept()),
        (true, false) if !profile::is_backfill(event) => {
            let message = "the recipient has opted in since this time, so the opt-in stays: omit `timestamp` if the \
                           opt-out is new";
            Some(EventWarning::new("opt_in_kept", "timestamp", message.to_owned()))
        }

        _ => None,
    }
}
