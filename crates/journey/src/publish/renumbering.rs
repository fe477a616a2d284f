//! Finds steps whose templates have moved to other ids, as when an author inserts an email and renumbers the rest. A
//! waiting customer gets the newest text under the id of their step, so they would get one email twice and miss
//! another.

use std::collections::BTreeSet;

use baton_model::text_id::StepId;

use crate::definitions::Definitions;
use crate::document::DocumentKind;
use crate::journey::Journey;

type Words<'d> = BTreeSet<&'d str>;

/// Returns a step of `old` and the other step of `new` that has its text, possibly with small changes. The text then
/// resembles the other step's far more than that of the step that now has its id.
pub(super) fn moved_text<'j>(
    (old, before): (&'j Journey, &Definitions),
    (new, next): (&'j Journey, &Definitions),
) -> Option<(&'j StepId, &'j StepId)> {
    let old = contained_texts(old, before);
    let new = contained_texts(new, next);
    let own_distance = |id: &StepId| Some(distance(text_of(&old, id)?, text_of(&new, id)?));
    let pairs = old.iter().flat_map(|from| new.iter().map(move |to| (from, to)));
    let mut moved = pairs.filter(|((from, before), (to, after))| {
        // A step that keeps its text is no end of a move, and a move between unused ids is only a new name.
        let own = [own_distance(from), own_distance(to)];
        let nearest = own.into_iter().flatten().reduce(f64::min);
        from != to && nearest.is_some_and(|nearest| 2.0 * distance(before, after) < nearest)
    });
    moved.next().map(|((from, _), (to, _))| (*from, *to))
}

/// Returns the words of the templates that a journey's steps contain. Numbers are left out, because a series of emails
/// often differs only in a discount or a count of days, and these get shifted on purpose.
fn contained_texts<'j, 'd>(journey: &'j Journey, set: &'d Definitions) -> Vec<(&'j StepId, Words<'d>)> {
    let words = |id: &_| {
        let content = &set.templates.get(id)?.content;
        let texts = [&content.subject, &content.html, &content.mjml].into_iter().flatten().chain([&content.text]);
        Some(
            texts.flat_map(|text| text.split(|sign: char| !sign.is_alphabetic())).filter(|it| !it.is_empty()).collect(),
        )
    };
    let contained = journey.messages().filter(|(_, message)| {
        let owner = set.owners.get(&(DocumentKind::Template, message.template.to_string()));
        owner.is_some_and(|(kind, id)| *kind == DocumentKind::Journey && id == journey.id.as_str())
    });
    // A template with an id of its own takes its text along.
    let unnamed = contained.filter(|(step, message)| message.template.as_str() == format!("{}-{step}", journey.id));
    unnamed.filter_map(|(step, message)| Some((step, words(&message.template)?))).collect()
}

fn text_of<'t, 'd>(texts: &'t [(&StepId, Words<'d>)], id: &StepId) -> Option<&'t Words<'d>> {
    texts.iter().find(|(step, _)| *step == id).map(|(_, words)| words)
}

/// Returns the Jaccard distance: 0 for the same words, and 1 if they have none in common.
#[expect(clippy::cast_precision_loss, reason = "a template has far fewer words than a double can count")]
fn distance(one: &Words<'_>, other: &Words<'_>) -> f64 {
    let common = one.intersection(other).count();
    let all = one.len() + other.len() - common;
    (all - common) as f64 / all.max(1) as f64
}
