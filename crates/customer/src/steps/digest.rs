//! The `digest` step. The first enrolment opens a digest and waits. Later ones with the same key add their context to
//! it, and exit as `merged`.

use baton_governance::Provenance;
use baton_journey::journey::{Journey, OnDuplicateKey};
use baton_journey::step::digest::{DIGEST_FIELD, DigestStep, DigestWindow};
use baton_model::format::DataFormat;
use baton_model::ids::EnrolmentId;
use baton_model::value::{EncodedFields, Value};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, context, evaluate_to_string, is_past};
use crate::WaitState;
use crate::calendar::local_time::next_local_time;
use crate::digest::{Digest, ItemOrigin, KEY};
use crate::phases::event_order::EventTime;
use crate::phases::exits::EnrolmentExit;
use crate::turn::Turn;
use crate::turn::record::check;

/// Adds to the open digest of the key, or opens one.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, digest: &DigestStep) -> StepOutcome {
    let key = match &digest.key {
        None => Some(String::new()),
        Some(key) => evaluate_to_string(turn, step_visit, key),
    };
    let Some(key) = key else {
        return StepOutcome::Error("`key` must evaluate to a string or a number".to_owned());
    };
    let item = item(turn, step_visit.id);
    let origin =
        turn.enrolment(step_visit.id).map(|own| ItemOrigin { key: own.key.clone(), time: EventTime::of(&own.event) });
    if let Some((collector, opened)) = find_open_digest(turn, step_visit, &key) {
        add_item(turn, collector, origin.as_ref(), &item, digest);
        if let DigestWindow::Sliding { .. } = digest.window {
            let deadline = deadline(turn, step_visit, digest, opened, turn.due);
            super::wait(turn, collector, WaitState::Until { deadline }, Some(deadline));
        }
        let digest_check = check("digest", true, format!("merged into {collector}"));
        return StepOutcome::Complete(EnrolmentExit {
            checks: vec![digest_check],
            ..EnrolmentExit::natural("merged", false)
        });
    }
    let base = step_visit.position.base;
    let deadline = deadline(turn, step_visit, digest, base, base);
    let origins = has_removable_items(turn, step_visit.journey).then(Vec::new);
    context::try_store(turn, step_visit.id, Digest { key, origins, ..Digest::default() }.into_context());
    add_item(turn, step_visit.id, origin.as_ref(), &item, digest);
    if is_past(deadline, base, turn.due) {
        return StepOutcome::Advance(super::elapsed(step_visit, "elapsed", deadline));
    }
    StepOutcome::Wait(WaitState::Until { deadline }, Some(deadline))
}

/// Waits for the same time of day in the customer's new zone.
pub(crate) fn on_zone_change(turn: &Turn<'_>, step_visit: StepVisit<'_>, digest: &DigestStep) -> Option<StepOutcome> {
    let DigestWindow::LocalTime { .. } = digest.window else {
        return None;
    };
    let base = step_visit.position.base;
    let deadline = deadline(turn, step_visit, digest, base, base);
    Some(StepOutcome::Wait(WaitState::Until { deadline }, Some(deadline)))
}

/// Returns the enrolment that collects items for this key and recipient, and when it began.
fn find_open_digest(turn: &Turn<'_>, step_visit: StepVisit<'_>, key: &str) -> Option<(EnrolmentId, Timestamp)> {
    let has_key =
        |context: &EncodedFields| context.at([DIGEST_FIELD, KEY]).is_some_and(|known| known.as_str() == Some(key));
    let own = turn.provenance(step_visit.id);
    let has_same_recipient = |other: Provenance| {
        let profile = &turn.state.profile;
        other.is_guest() == own.is_guest()
            && turn
                .current
                .taxonomy
                .address_channels()
                .all(|channel| other.address(channel, profile) == own.address(channel, profile))
    };
    let mut live = turn.state.enrolments.live.values();
    let collector = live.find(|other| {
        let is_at_step = other.journey == step_visit.journey.id && other.position.step == step_visit.step.id;
        is_at_step
            && matches!(other.position.waiting, WaitState::Until { .. })
            && has_key(other.context())
            && has_same_recipient(other.provenance())
    })?;
    Some((collector.id, collector.position.base))
}

/// Returns when a digest closes that opened at `opened`, and got its latest item at `last`.
fn deadline(
    turn: &Turn<'_>,
    step_visit: StepVisit<'_>,
    digest: &DigestStep,
    opened: Timestamp,
    last: Timestamp,
) -> Timestamp {
    let zone = turn.zone_for(step_visit.journey);
    match &digest.window {
        DigestWindow::Fixed(duration) => duration.after(opened, &zone),
        DigestWindow::Sliding { silence, longest } => {
            let latest = longest.as_ref().map(|longest| longest.after(opened, &zone));
            silence.after(last, &zone).min(latest.unwrap_or(Timestamp::MAX))
        }
        DigestWindow::LocalTime { time, days } => next_local_time(opened, *time, *days, &zone),
    }
}

/// Returns an enrolment's item: its context, without any earlier digest.
fn item(turn: &Turn<'_>, id: EnrolmentId) -> Value {
    let mut fields = turn.enrolment(id).map(|enrolment| enrolment.context().to_fields()).unwrap_or_default();
    fields.remove(DIGEST_FIELD);
    Value::Map(fields)
}

/// Counts an item, and keeps as much of it as there is room for.
fn add_item(turn: &mut Turn<'_>, collector: EnrolmentId, origin: Option<&ItemOrigin>, item: &Value, step: &DigestStep) {
    let Some(before) = turn.enrolment(collector).and_then(|it| Digest::from_context(it.context())) else { return };
    for (origin, item) in [(origin, Some(item)), (origin, None), (None, None)] {
        let mut digest = before.clone();
        digest.add(origin, item, step);
        if context::try_store(turn, collector, digest.into_context()) {
            return;
        }
    }
}

/// Whether an exit or a newer event can remove an item. Only then do the items' origins take up room.
fn has_removable_items(turn: &Turn<'_>, journey: &Journey) -> bool {
    turn.supports(DataFormat::EVENT_ORDER)
        && (!journey.exits.is_empty() || journey.reentry.on_duplicate_key != OnDuplicateKey::Ignore)
}
