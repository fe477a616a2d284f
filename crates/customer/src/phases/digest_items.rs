//! Removes single items from a digest. Each item stands for an enrolment that was merged into the *collector*, so an
//! exit applies to each item as it would have to that enrolment. The collector ends only with its last item.

use std::sync::Arc;

use baton_journey::journey::{EventPattern, Journey};
use baton_journey::step::digest::DIGEST_FIELD;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CorrelationKey;
use baton_model::value::{EncodedFields, Value};

use super::exits::{self, EnrolmentExit};
use super::patterns;
use crate::Enrolment;
use crate::digest::{Digest, ItemOrigin};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// Removes the items that the event of an exit or a wait matches. Returns whether it matches the last ones, which then
/// stay, or `None` if the enrolment has no digest.
pub(crate) fn apply_event(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    pattern: &EventPattern,
    event: &StoredEvent,
) -> Option<bool> {
    let digest = digest_of(turn, journey, id)?;
    let key = patterns::key_of(turn, journey, event);
    let mut is_match = |origin: &ItemOrigin, item: Option<&Value>| {
        let passes = |filter| {
            with_view(turn, journey, id, item, |turn, view| turn.evaluate(filter, view.with_event(event)).value)
        };
        let is_addressed =
            if pattern.match_key { origin.key == key } else { item.is_some() || digest.items.is_empty() };
        is_addressed && !origin.time.has_overtaken(event) && pattern.filter.as_ref().is_none_or(passes)
    };
    let matched = select(&digest, &mut is_match);
    let covers_all = !pattern.match_key && covers_kept_items(&digest, &matched);
    Some(covers_all || remove(turn, id, digest, &matched))
}

/// Like [`apply_event`], for the items in whose context an exit's rule `holds`.
pub(super) fn apply_rule(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    holds: &mut dyn FnMut(&mut Turn<'_>, EvaluationView<'_>) -> bool,
) -> Option<bool> {
    let digest = digest_of(turn, journey, id).filter(|digest| !digest.items.is_empty())?;
    let matched = select(&digest, &mut |_, item| item.is_some() && with_view(turn, journey, id, item, &mut *holds));
    Some(covers_kept_items(&digest, &matched) || remove(turn, id, digest, &matched))
}

/// Removes a key's item from the journey's digests, because a newer event replaces it. That includes a digest whose
/// window has closed, which the event would otherwise restart or update as a whole.
pub(super) fn withdraw(turn: &mut Turn<'_>, journey: &Journey, key: Option<&CorrelationKey>) {
    let may_collect = |enrolment: &&Enrolment| enrolment.journey == journey.id && enrolment.context.is_some();
    let collectors: Vec<_> = turn.state.enrolments.live.values().filter(may_collect).map(|it| it.id).collect();
    for id in collectors {
        if remove_key(turn, journey, id, key) == Some(true) {
            exits::exit(turn, id, EnrolmentExit::from_code(ReasonCode::Restarted, ""));
        }
    }
}

/// Like [`apply_event`], for the items with this correlation key.
pub(crate) fn remove_key(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    key: Option<&CorrelationKey>,
) -> Option<bool> {
    let digest = digest_of(turn, journey, id)?;
    let matched = select(&digest, &mut |origin, _| origin.key.as_ref() == key);
    Some(remove(turn, id, digest, &matched))
}

/// Whether the enrolment has this correlation key or, if it has a digest, one of its items has.
pub(crate) fn stands_for(turn: &Turn<'_>, enrolment: &Enrolment, key: &CorrelationKey) -> bool {
    origins(turn, enrolment).iter().any(|origin| origin.key.as_ref() == Some(key))
}

/// Returns the origins of the enrolment's items or, if it has no digest, its own.
pub(crate) fn origins(turn: &Turn<'_>, enrolment: &Enrolment) -> Vec<ItemOrigin> {
    let digest = turn.journey_of(enrolment).and_then(|journey| collected_by(&journey, enrolment));
    digest.and_then(|digest| digest.origins).unwrap_or_else(|| vec![ItemOrigin::of(enrolment)])
}

fn digest_of(turn: &Turn<'_>, journey: &Journey, id: EnrolmentId) -> Option<Digest> {
    collected_by(journey, turn.enrolment(id)?)
}

fn collected_by(journey: &Journey, enrolment: &Enrolment) -> Option<Digest> {
    let context = enrolment.context.as_ref().filter(|_| journey.has_digest())?;
    Digest::from_context(context).filter(|digest| digest.origins.as_ref().is_some_and(|origins| !origins.is_empty()))
}

/// Returns the indexes of the matching origins, in ascending order.
fn select(digest: &Digest, is_match: &mut dyn FnMut(&ItemOrigin, Option<&Value>) -> bool) -> Vec<usize> {
    let origins = digest.origins.iter().flatten().enumerate();
    origins.filter(|(index, origin)| is_match(origin, digest.items.get(*index))).map(|(index, _)| index).collect()
}

/// A rule cannot read the items that were only counted, so they follow the kept items if all of those match.
fn covers_kept_items(digest: &Digest, matched: &[usize]) -> bool {
    !matched.is_empty() && matched.len() >= digest.items.len()
}

/// Evaluates something in the context of an item, or in the collector's if the item was not kept.
fn with_view(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    item: Option<&Value>,
    evaluate: impl FnOnce(&mut Turn<'_>, EvaluationView<'_>) -> bool,
) -> bool {
    let Some(collector) = turn.enrolment(id) else { return false };
    let context = context_for(collector, item);
    let provenance = collector.provenance();
    let view = EvaluationView {
        journey: Some(journey),
        context: Some(&context),
        provenance: Some(&provenance),
        ..EvaluationView::default()
    };
    evaluate(turn, view)
}

/// Returns the collector's context, with an item in place of the properties of its own event.
fn context_for(collector: &Enrolment, item: Option<&Value>) -> EncodedFields {
    let Some(Value::Map(item)) = item else { return collector.context().clone() };
    let mut context = collector.context().to_fields();
    context.retain(|name, _| name == DIGEST_FIELD || !collector.event.properties.contains(name));
    context.extend(item.clone());
    context.into()
}

/// Removes the `matched` items. If none would remain, it changes nothing and returns `true`.
fn remove(turn: &mut Turn<'_>, id: EnrolmentId, mut digest: Digest, matched: &[usize]) -> bool {
    if matched.is_empty() {
        return false;
    }
    for index in matched.iter().rev() {
        digest.remove(*index);
    }
    if digest.count <= 0 {
        return true;
    }
    if let Some(collector) = turn.enrolment_mut(id) {
        adopt_oldest_item(collector, &digest);
        let mut context = collector.context().to_fields();
        context.extend(digest.into_context());
        collector.context = Some(context.into());
    }
    turn.changed_facts.context = true;
    false
}

/// If the collector's own item is gone, it continues as the oldest item's enrolment, so that its message shows nothing
/// of the removed event.
fn adopt_oldest_item(collector: &mut Enrolment, digest: &Digest) {
    let origins = digest.origins.as_deref().unwrap_or_default();
    if origins.iter().any(|origin| origin.key == collector.key) {
        return;
    }
    let Some((origin, item @ Value::Map(properties))) =
        origins.iter().zip(&digest.items).min_by_key(|(origin, _)| origin.time.at)
    else {
        return;
    };
    collector.context = Some(context_for(collector, Some(item)));
    collector.key.clone_from(&origin.key);
    let properties = properties.clone().into();
    collector.event =
        Arc::new(StoredEvent { properties, occurred_at: origin.time.at, ..StoredEvent::clone(&collector.event) });
}
