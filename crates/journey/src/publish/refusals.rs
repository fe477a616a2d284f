//! Finds the documents that compile, but would lose a message or send a wrong one.
//!
//! A publish refuses only those that it changes, so that stored ones still load and block no other correction. Health
//! lists the stored ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::plural::counted;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{StepId, TemplateId};
use baton_rules::ReferenceTarget;
use jiff::Timestamp;

use super::graph::{reachable_steps, successors};
use super::renumbering::moved_text;
use super::requirements::excess;
use super::unknown_ids::missing_document_message;
use crate::binding::ValueBinding;
use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::journey::Journey;
use crate::references::{DocumentKey, DocumentLocation};
use crate::step::digest::INCOMPLETE_SUM;
use crate::step::message::MessageStep;
use crate::step::{JourneyStep, StepKind, StepTarget};
use crate::text::path::DocumentPath;

/// The most stored documents that health lists.
const LISTED_MAX: usize = 20;

/// Why a document is refused.
struct Refusal {
    location: DocumentLocation,
    code: DiagnosticCode,
    message: String,
}

impl Refusal {
    fn at(path: DocumentPath, message: impl Into<String>) -> Self {
        let location = DocumentLocation { path, in_text: None };
        Self { location, code: DiagnosticCode::InvalidValue, message: message.into() }
    }
}

/// Checks `documents` of the set `next`, which replaces `before`. `history` is the retention period of messages.
pub fn check_refusals(
    documents: &[Document],
    next: &Definitions,
    before: &Definitions,
    history: CalendarSpan,
) -> Result<(), Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    for document in documents {
        let name = document.name();
        let versions = journey_of(&name, before).zip(journey_of(&name, next));
        let of_change = versions.and_then(|(old, new)| {
            redirect_from_digest(old, new).or_else(|| moved_text((old, before), (new, next)).map(renumbered))
        });
        for Refusal { location, code, message } in refusals(&name, next, history).into_iter().chain(of_change) {
            errors.push(location.diagnostic(document, code, message));
        }
    }
    errors.finish(())
}

/// Describes the published documents that [`check_refusals`] would refuse, except for journeys that have ended.
pub fn stored_refusals(set: &Definitions, history: CalendarSpan, now: Timestamp) -> Vec<String> {
    let describe = |name @ (kind, id): &DocumentKey| {
        let Refusal { location, message, .. } = refusals(name, set, history).into_iter().next()?;
        let has_ended = journey_of(name, set).is_some_and(|journey| set.has_ended(journey, now));
        (!has_ended).then(|| format!("{kind}/{id} could not be published today: {}: {message}", location.path))
    };
    let mut all = set.documents.iter().filter_map(describe);
    let mut listed: Vec<_> = all.by_ref().take(LISTED_MAX).collect();
    let further = all.count();
    if further > 0 {
        listed.push(format!("{} could not be published today either", counted(further, "further document")));
    }
    listed
}

fn journey_of<'s>((kind, id): &DocumentKey, set: &'s Definitions) -> Option<&'s Journey> {
    set.journeys.get(id.as_str()).filter(|_| *kind == DocumentKind::Journey).map(|journey| &**journey)
}

fn refusals(name: &DocumentKey, set: &Definitions, history: CalendarSpan) -> Vec<Refusal> {
    let of_reference = |(location, referent): &(DocumentLocation, ReferenceTarget)| {
        let (code, message) = match referent {
            // Outside an expression, the compiler has refused it.
            ReferenceTarget::Document(kind, id) if !set.contains(*kind, id) => {
                (DiagnosticCode::UnknownDocument, missing_document_message(*kind, id, set.ids(*kind)))
            }
            ReferenceTarget::MessageWindow(within) => (DiagnosticCode::WindowTooLong, excess(*within, history)?),
            ReferenceTarget::Refusal(code, message) => (*code, message.clone()),
            ReferenceTarget::SumOfVariable(variable) if is_digest_variable(&name.1, variable, set) => {
                (DiagnosticCode::InvalidTemplate, INCOMPLETE_SUM.to_owned())
            }
            ReferenceTarget::DigestSum(sum) => {
                let id = TemplateId::new(&name.1).ok()?;
                let is_user = |journey: &&Arc<Journey>| journey.messages().any(|(_, message)| message.template == id);
                let lacking = set.journeys.values().filter(is_user).find(|it| it.has_digest() && !it.has_sum(sum))?;
                (DiagnosticCode::InvalidTemplate, missing_sum(lacking, sum))
            }
            _ => return None,
        };
        Some(Refusal { location: location.clone(), code, message })
    };
    let mut all: Vec<_> = set.references.for_document(name).iter().filter_map(of_reference).collect();
    if let Some(journey) = journey_of(name, set) {
        all.extend(missing_key(journey));
        all.extend(ambiguous_send(journey, set));
        all.extend(merging_variants(journey));
        all.extend(summed_items(journey, set));
        let lacking = journey.messages().find_map(|(_, message)| set.lacking_sum(journey, &message.template));
        let lacking =
            lacking.or_else(|| journey.messages().flat_map(sums_in_variables).find(|it| !journey.has_sum(it)));
        all.extend(
            lacking
                .filter(|_| journey.has_digest())
                .map(|sum| Refusal::at(DocumentPath::root().field("steps"), missing_sum(journey, sum))),
        );
    }
    all
}

/// Returns the sums of a digest that a step passes to its template.
fn sums_in_variables<'m>((_, message): (&StepId, &'m MessageStep)) -> impl Iterator<Item = &'m str> + use<'m> {
    message.vars.values().filter_map(|binding| {
        let ValueBinding::Expression(expression) = binding else { return None };
        let name = expression.source().trim().strip_prefix("context.digest.sums.")?;
        name.split(|sign: char| !sign.is_alphanumeric() && sign != '_').next()
    })
}

fn renumbered((from, to): (&StepId, &StepId)) -> Refusal {
    let message = format!(
        "the text of step `{from}` has moved to `{to}`, so waiting customers would get the wrong message: keep each id \
         with its text, and give a new step a new id. If the texts only resemble each other, publish one change at a \
         time"
    );
    Refusal::at(DocumentPath::root().field("steps"), message)
}

fn missing_sum(journey: &Journey, sum: &str) -> String {
    format!(
        "a message uses `context.digest.sums.{sum}`, which `{}` does not add up: add `sum: [{sum}]` to its digest step",
        journey.id
    )
}

/// Returns the variables to which a step passes a digest or its items.
fn digest_variables(message: &MessageStep) -> impl Iterator<Item = &String> {
    let has_items = |binding: &ValueBinding| {
        let ValueBinding::Expression(expression) = binding else { return false };
        let source = expression.source().trim();
        source == "context.digest" || source.split("digest.items").skip(1).any(|rest| !rest.starts_with('['))
    };
    message.vars.iter().filter(move |(_, binding)| has_items(binding)).map(|(name, _)| name)
}

fn is_digest_variable(template: &str, variable: &str, set: &Definitions) -> bool {
    let messages = set.journeys.values().flat_map(|journey| journey.messages());
    let mut messages = messages.filter(|(_, message)| message.template.as_str() == template);
    messages.any(|(_, message)| digest_variables(message).any(|name| name == variable))
}

/// Refuses a step that passes the items of a digest to a template which adds them up.
fn summed_items(journey: &Journey, set: &Definitions) -> Option<Refusal> {
    let (index, _) = journey.steps.iter().enumerate().find(|(_, step)| {
        let StepKind::Message(message) = &step.kind else { return false };
        let references = set.references.for_document(&(DocumentKind::Template, message.template.to_string()));
        digest_variables(message)
            .any(|name| references.iter().any(|(_, it)| matches!(it, ReferenceTarget::SumOfVariable(it) if it == name)))
    })?;
    Some(Refusal::at(DocumentPath::root().field("steps").item(index).join("message.vars"), INCOMPLETE_SUM))
}

/// Refuses an entry without a key where no default can tell what a second event means.
fn missing_key(journey: &Journey) -> Option<Refusal> {
    let runs_for_each_event = journey.runs_for_each_event(DataFormat::NEWEST);
    let message = if journey.has_digest() && journey.entry.is_keyless_event() && !runs_for_each_event {
        "the digest would get only one item, because `reentry` allows one enrolment without a key: remove `reentry`, \
         or add the item's id, as in `key: event.properties.id`"
    } else if runs_for_each_event && journey.has_movable_date() {
        "a second event may move the date, or may be about something else: add a `key` such as \
         `event.properties.id`, or `reentry: {on_duplicate_key: restart}` if a customer has only one such date"
    } else {
        return None;
    };
    Some(Refusal::at(DocumentPath::root().field("entry"), message))
}

/// Refuses a second journey for the same template of `MessageService/Send`.
fn ambiguous_send(journey: &Journey, set: &Definitions) -> Option<Refusal> {
    let template = journey.direct_template()?;
    let other = set.journeys.values().find(|it| it.id != journey.id && it.direct_template() == Some(template))?;
    let message = format!(
        "a `Send` call for `{template}` cannot choose between this journey and `{}`: delete one of the two, or give \
         each its own template",
        other.id
    );
    Some(Refusal::at(DocumentPath::root().field("entry"), message))
}

/// Refuses a variant of an A/B test that sends a message and then runs into the messages of another variant, only
/// because a step has no `next`.
fn merging_variants(journey: &Journey) -> Vec<Refusal> {
    let steps = &journey.steps;
    let sends = |branch: &BTreeSet<usize>| branch.iter().any(|at| matches!(steps[*at].kind, StepKind::Message(_)));
    let mut refusals = Vec::new();
    for (index, step) in steps.iter().enumerate() {
        let StepKind::Split(split) = &step.kind else { continue };
        let edges: Vec<_> = steps.iter().map(successors).collect();
        let falls_through = |at: usize| {
            journey.steps_without_next.contains(&steps[at].id)
                && !matches!(steps[at].kind, StepKind::Branch(_) | StepKind::Split(_) | StepKind::Goto(_))
                && edges[at].contains(&(at + 1))
        };
        let starts = split.variants.iter().filter_map(|variant| match variant.then {
            StepTarget::Step(start) => Some((&variant.id, usize::from(start.0))),
            StepTarget::End => None,
        });
        let starts: Vec<_> = starts.collect();
        let borders: Vec<_> = starts.iter().map(|(_, start)| *start).chain([index]).collect();
        for &(variant, start) in &starts {
            let branch = reachable_steps(&edges, start, &borders);
            for &(other, first) in starts.iter().filter(|(_, first)| *first != start) {
                let last = first.checked_sub(1).filter(|last| branch.contains(last) && falls_through(*last));
                if let Some(last) = last.filter(|_| sends(&branch) && sends(&reachable_steps(&edges, first, &[index])))
                {
                    let id = &steps[first].id;
                    let message = format!(
                        "variant `{variant}` continues at `{id}`, the first step of variant `{other}`, so its \
                         customers get the messages of both: add `next` to skip that branch, or `next: {id}` if this \
                         is intended"
                    );
                    refusals.push(Refusal::at(DocumentPath::root().field("steps").item(last), message));
                }
            }
        }
    }
    refusals
}

/// Refuses to move enrolments from a digest to another type of step, because each of them stands for all of its items.
fn redirect_from_digest(old: &Journey, new: &Journey) -> Option<Refusal> {
    let is_digest = |(_, step): (_, &JourneyStep)| matches!(step.kind, StepKind::Digest(_));
    let mut redirects = new.running.redirects.iter();
    let (from, to) =
        redirects.find(|(from, to)| old.find(from).is_some_and(is_digest) && !new.find(to).is_some_and(is_digest))?;
    let message = format!(
        "a customer who waits at the digest `{from}` would reach `{to}` only once, for all their items: redirect to \
         another digest, or use `policy: pin` so that open digests finish as before"
    );
    Some(Refusal::at(DocumentPath::root().field("running").field("redirects"), message))
}
