//! A digest: the first enrolment to come opens it and waits; others with the same key add what they carry and end: `merged`.

use baton_governance::Provenance;
use baton_journey::step::digest::{DIGEST, Digest, Order, Window};
use baton_model::ids::EnrolmentId;
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;

use super::{Outcome, Visiting, context, is_past, text_of};
use crate::Waiting;
use crate::calendar::local_time::next_local_time;
use crate::phases::exits::Ending;
use crate::turn::Turn;
use crate::turn::record::check;

const KEY: &str = "key";
const COUNT: &str = "count";
const ITEMS: &str = "items";

/// Adds to the open digest of the key, or opens one.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, digest: &Digest) -> Outcome {
    let key = match &digest.key {
        None => Some(String::new()),
        Some(key) => text_of(turn, visiting, key),
    };
    let Some(key) = key else {
        return Outcome::Error("`key` must evaluate to a string or a number".to_owned());
    };
    let item = item(turn, visiting.id);
    if let Some((holder, opened)) = open(turn, visiting, &key) {
        add(turn, holder, item, digest);
        if let Window::Sliding { .. } = digest.window {
            let deadline = deadline(turn, visiting, digest, opened, turn.due);
            super::wait(turn, holder, Waiting::Until { deadline }, Some(deadline));
        }
        let seen = check("digest", true, format!("merged into {holder}"));
        return Outcome::Complete(Ending { checks: vec![seen], ..Ending::natural("merged", false) });
    }
    let base = visiting.position.base;
    let deadline = deadline(turn, visiting, digest, base, base);
    let gathered = Fields::from_iter([(KEY.to_owned(), Value::from(key.as_str()))]);
    context::merge(turn, visiting.id, Fields::from_iter([(DIGEST.to_owned(), Value::Map(gathered))]));
    add(turn, visiting.id, item, digest);
    if is_past(deadline, base, turn.due) {
        return Outcome::Go(super::elapsed(visiting, "elapsed", deadline));
    }
    Outcome::Wait(Waiting::Until { deadline }, Some(deadline))
}

/// Waits for the same time of day in the customer's new zone.
pub(crate) fn follow_zone(turn: &Turn<'_>, visiting: Visiting<'_>, digest: &Digest) -> Option<Outcome> {
    let Window::LocalTime { .. } = digest.window else {
        return None;
    };
    let base = visiting.position.base;
    let deadline = deadline(turn, visiting, digest, base, base);
    Some(Outcome::Wait(Waiting::Until { deadline }, Some(deadline)))
}

/// The enrolment that gathers for that key, and since when.
fn open(turn: &Turn<'_>, visiting: Visiting<'_>, key: &str) -> Option<(EnrolmentId, Timestamp)> {
    let gathers = |context: &EncodedFields| context.at([DIGEST, KEY]).is_some_and(|known| known.as_str() == Some(key));
    let own = turn.provenance(visiting.id);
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
    let holder = live.find(|other| {
        let there = other.journey == visiting.journey.id && other.position.step == visiting.step.id;
        there
            && matches!(other.position.waiting, Waiting::Until { .. })
            && gathers(other.context())
            && has_same_recipient(other.provenance())
    })?;
    Some((holder.id, holder.position.base))
}

/// When a digest ends that was opened at `opened`, and to which something came last at `last`.
fn deadline(turn: &Turn<'_>, visiting: Visiting<'_>, digest: &Digest, opened: Timestamp, last: Timestamp) -> Timestamp {
    let zone = turn.zone_for(visiting.journey);
    match &digest.window {
        Window::Fixed(length) => length.after(opened, &zone),
        Window::Sliding { silence, longest } => {
            let latest = longest.as_ref().map(|longest| longest.after(opened, &zone));
            silence.after(last, &zone).min(latest.unwrap_or(Timestamp::MAX))
        }
        Window::LocalTime { time, days } => next_local_time(opened, *time, *days, &zone),
    }
}

/// What an enrolment brings: its context, without what it gathered itself at an earlier digest.
fn item(turn: &Turn<'_>, id: EnrolmentId) -> Value {
    let mut carried = turn.enrolment(id).map(|enrolment| enrolment.context().to_fields()).unwrap_or_default();
    carried.remove(DIGEST);
    Value::Map(carried)
}

/// Counts an item, and keeps it if there is room.
fn add(turn: &mut Turn<'_>, holder: EnrolmentId, item: Value, digest: &Digest) {
    let Some(enrolment) = turn.enrolment(holder) else { return };
    let Some(Value::Map(mut gathered)) = enrolment.context().get(DIGEST) else { return };
    let count = if let Some(Value::Int(count)) = gathered.get(COUNT) { *count } else { 0 };
    gathered.insert(COUNT.to_owned(), Value::from(count + 1));
    let mut items = match gathered.remove(ITEMS) {
        Some(Value::List(items)) => items,
        _ => Vec::new(),
    };
    let without = with_items(&gathered, items.clone());
    let max = usize::try_from(digest.max_items).unwrap_or(usize::MAX);
    match digest.order {
        Order::Oldest if items.len() < max => items.push(item),
        Order::Oldest => {}
        Order::Newest => {
            items.insert(0, item);
            items.truncate(max);
        }
    }
    let fits = context::merge(turn, holder, with_items(&gathered, items));
    if !fits {
        context::merge(turn, holder, without);
    }
}

fn with_items(gathered: &Fields, items: Vec<Value>) -> Fields {
    let mut gathered = gathered.clone();
    gathered.insert(ITEMS.to_owned(), Value::List(items));
    Fields::from_iter([(DIGEST.to_owned(), Value::Map(gathered))])
}
