//! The `digest` step. The first enrolment opens a digest and waits. Later ones with the same key add their context to
//! it, and exit as `merged`.

use baton_governance::Provenance;
use baton_journey::journey::{Journey, OnDuplicateKey};
use baton_journey::step::StepKind;
use baton_journey::step::digest::{DIGEST_FIELD, DigestOrder, DigestStep, DigestWindow};
use baton_model::ids::{EnrolmentId, Visit};
use baton_model::value::{EncodedFields, Value};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, context, evaluate_to_string, is_past};
use crate::WaitState;
use crate::calendar::local_time::next_local_time;
use crate::digest::{Digest, ItemOrigin, KEY};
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
    let brought = brought_items(turn, step_visit);
    if let Some((collector, opened)) = find_open_digest(turn, step_visit, &key) {
        add_items(turn, collector, &brought, digest);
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
    let empty = Digest { key, origins: Some(Vec::new()), ..Digest::default() };
    context::try_store(turn, step_visit.id, empty.into_context());
    add_items(turn, step_visit.id, &brought, digest);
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

/// Returns the items that an enrolment brings: those that it collected at another digest step, or else its context. In
/// a loop, the items of the step's last visit have already been dealt with.
fn brought_items(turn: &Turn<'_>, step_visit: StepVisit<'_>) -> Digest {
    let Some(own) = turn.enrolment(step_visit.id) else { return Digest::default() };
    let keeps_items = step_visit.position.visit == Visit(1) && !own.event.properties.contains(DIGEST_FIELD);
    Digest::from_context(own.context()).filter(|_| keeps_items).unwrap_or_else(|| {
        let mut fields = own.context().to_fields();
        fields.remove(DIGEST_FIELD);
        let origin = ItemOrigin::of(own);
        Digest { count: 1, items: vec![Value::Map(fields)], origins: Some(vec![origin]), ..Digest::default() }
    })
}

/// Adds the `brought` items in their order, and counts those that an earlier digest did not keep.
fn add_items(turn: &mut Turn<'_>, collector: EnrolmentId, brought: &Digest, step: &DigestStep) {
    // The sums are stored first, because the items take whatever room is left.
    let digest = turn.enrolment(collector).filter(|_| !step.sums.is_empty());
    if let Some(mut digest) = digest.and_then(|it| Digest::from_context(it.context())) {
        digest.add_totals(brought, step);
        context::store(turn, collector, digest.into_context());
    }
    let own = turn.enrolment(collector).map(ItemOrigin::of);
    let origins = brought.origins.as_deref().unwrap_or_default();
    let mut indexes: Vec<_> = (0..brought.items.len().max(origins.len())).collect();
    if step.order == DigestOrder::Newest {
        indexes[..brought.items.len()].reverse();
    }
    for &index in &indexes {
        let item = brought.items.get(index);
        let origin = origins.get(index).or(own.as_ref()).map(|origin| origin.with_amounts(item, step));
        add_item(turn, collector, origin.as_ref(), item, step);
    }
    let unlisted = brought.count - i64::try_from(indexes.len()).unwrap_or(i64::MAX);
    if unlisted > 0
        && let Some(digest) = turn.enrolment(collector).and_then(|it| Digest::from_context(it.context()))
    {
        context::try_store(turn, collector, Digest { count: digest.count + unlisted, ..digest }.into_context());
    }
}

/// Counts an item, and keeps as much of it as there is room for.
fn add_item(
    turn: &mut Turn<'_>,
    collector: EnrolmentId,
    origin: Option<&ItemOrigin>,
    item: Option<&Value>,
    step: &DigestStep,
) {
    let Some(before) = turn.enrolment(collector).and_then(|it| Digest::from_context(it.context())) else { return };
    let journey = turn.enrolment(collector).and_then(|it| turn.journey_of(it));
    let has_removals = journey.is_some_and(|journey| removes_items(turn, &journey));
    for (origin, item) in [(origin, item), (origin, None), (None, None)] {
        let mut digest = before.clone();
        digest.add(origin, item, step);
        if !has_removals {
            digest.keep_only_shown();
        }
        if context::try_store(turn, collector, digest.into_context()) {
            return;
        }
    }
}

/// Whether an exit, a wait or a newer event can remove an item. Only then do items that no message shows take up room.
fn removes_items(turn: &Turn<'_>, journey: &Journey) -> bool {
    let has_wait = journey.steps.iter().any(|step| matches!(step.kind, StepKind::WaitFor(_)));
    has_wait || !journey.exits.is_empty() || turn.on_duplicate_key(journey) != OnDuplicateKey::Ignore
}
