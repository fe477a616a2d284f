//! The `digest` step. The first enrolment opens a digest and waits. Later ones with the same key add their context to
//! it, and exit as `merged`.

use baton_governance::Provenance;
use baton_journey::step::digest::{DIGEST_FIELD, DigestOrder, DigestStep, DigestWindow};
use baton_model::ids::EnrolmentId;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, context, evaluate_to_string, is_past};
use crate::WaitState;
use crate::calendar::local_time::next_local_time;
use crate::phases::exits::EnrolmentExit;
use crate::turn::Turn;
use crate::turn::record::check;

const KEY: &str = "key";
const COUNT: &str = "count";
const ITEMS: &str = "items";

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
    if let Some((collector, opened)) = find_open_digest(turn, step_visit, &key) {
        add_item(turn, collector, item, digest);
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
    let digest_fields = Fields::from_iter([(KEY.to_owned(), Value::from(key.as_str()))]);
    context::try_store(turn, step_visit.id, Fields::from_iter([(DIGEST_FIELD.to_owned(), Value::Map(digest_fields))]));
    add_item(turn, step_visit.id, item, digest);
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

/// Counts an item, and keeps it if there is room.
fn add_item(turn: &mut Turn<'_>, collector: EnrolmentId, item: Value, digest: &DigestStep) {
    let Some(enrolment) = turn.enrolment(collector) else { return };
    let Some(Value::Map(mut digest_fields)) = enrolment.context().get(DIGEST_FIELD) else { return };
    let count = if let Some(Value::Int(count)) = digest_fields.get(COUNT) { *count } else { 0 };
    digest_fields.insert(COUNT.to_owned(), Value::from(count + 1));
    let mut items = match digest_fields.remove(ITEMS) {
        Some(Value::List(items)) => items,
        _ => Vec::new(),
    };
    let count_only = with_items(&digest_fields, items.clone());
    let max = usize::try_from(digest.max_items).unwrap_or(usize::MAX);
    match digest.order {
        DigestOrder::Oldest if items.len() < max => items.push(item),
        DigestOrder::Oldest => {}
        DigestOrder::Newest => {
            items.insert(0, item);
            items.truncate(max);
        }
    }
    let fits = context::try_store(turn, collector, with_items(&digest_fields, items));
    if !fits {
        context::try_store(turn, collector, count_only);
    }
}

fn with_items(digest_fields: &Fields, items: Vec<Value>) -> Fields {
    let mut digest_fields = digest_fields.clone();
    digest_fields.insert(ITEMS.to_owned(), Value::List(items));
    Fields::from_iter([(DIGEST_FIELD.to_owned(), Value::Map(digest_fields))])
}
