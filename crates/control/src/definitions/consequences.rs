//! Warns about the consequences of a publish that follow from the documents alone. It reads no customer data, and never
//! rejects a publish.

use std::collections::BTreeSet;

use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::error::DocumentError;
use baton_journey::journey::{Journey, RunningPolicy};
use baton_journey::publish::{broadcast_warnings, likely_mistakes, next_dates, unnamed_event_warnings};
use baton_journey::step::message::MessageStep;
use baton_journey::text::path::DocumentPath;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::plural::agreeing;
use baton_model::send::Category;
use baton_model::text_id::{JourneyId, StepId};
use baton_ports::errors::DocumentDiagnostic;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::requests::PublishConsequences;
use super::{CompiledDocuments, to_diagnostic};

/// The documents before and after a publish.
pub(super) struct PublishDiff<'a> {
    pub before: &'a Definitions,
    pub next: &'a CompiledDocuments,
    /// The documents that were compiled, which include all that the changed ones affect.
    pub affected_documents: &'a [Document],
    /// The documents in the request. `changed` is the subset that is new or differs.
    pub submitted: &'a [Document],
    pub changed: &'a [Document],
    /// The journeys whose kill switch is on.
    pub paused: &'a [JourneyId],
    pub now: Timestamp,
}

impl PublishDiff<'_> {
    pub(super) fn consequences(&self) -> PublishConsequences {
        let next = &*self.next.definitions;
        let mut warnings = broadcast_warnings(self.submitted, self.before, next, self.now);
        let changed: BTreeSet<_> =
            self.changed.iter().filter(|it| it.kind == DocumentKind::Journey).map(|it| it.id.as_str()).collect();
        let mut affected = BTreeSet::new();
        for document in self.changed {
            let journeys = self.dependants(document);
            let others: Vec<_> = journeys.difference(&changed).copied().collect();
            // No warning is needed for a template that only one journey uses, because its author knows that journey.
            let is_obvious = document.kind == DocumentKind::Template && journeys.len() == 1 && changed.is_empty();
            if !others.is_empty() && !is_obvious {
                let message = format!(
                    "this change also affects the {} `{}`",
                    agreeing(others.len(), "journey", "journeys"),
                    others.join("`, `")
                );
                warnings.push(document.diagnostic(DiagnosticCode::AffectsOthers, &DocumentPath::root(), message));
            }
            affected.extend(others);
            warnings.extend(next_dates(document, next, self.now));
        }
        let mut if_running = Vec::new();
        for document in self.affected_documents.iter().filter(|document| document.kind == DocumentKind::Journey) {
            let id = document.id.as_str();
            let is_broadcast = next.journeys.get(id).is_some_and(|journey| journey.entry.broadcast().is_some());
            if is_broadcast && changed.contains(id) && self.paused.iter().any(|paused| paused.as_str() == id) {
                warnings.push(document.diagnostic(
                    DiagnosticCode::BroadcastPaused,
                    &DocumentPath::root(),
                    "this broadcast sends nothing until you resume it",
                ));
            }
            if let Some((old, new)) = self.before.journeys.get(id).zip(next.journeys.get(id)) {
                warnings.extend(verdict_restart_warning(document, old, new));
                let mut found = self.uncorrected_steps(document, old, new);
                if new.running.policy == RunningPolicy::Pin {
                    found.extend(unnamed_event_warnings(document, self.before, next));
                }
                if_running.extend(found.iter().map(|warning| (new.id.clone(), to_diagnostic(warning))));
            }
        }
        let known = self.before.rebuild_warnings();
        let rebuilds = next.rebuild_warnings().into_iter().filter(|warning| !known.contains(warning));
        PublishConsequences {
            warnings: warnings
                .iter()
                .map(to_diagnostic)
                .chain(rebuilds.map(|text| DocumentDiagnostic::without_location(DiagnosticCode::UnfittedScore, text)))
                .collect(),
            messages: changed
                .into_iter()
                .chain(affected)
                .filter_map(|id| next.journeys.get(id))
                .flat_map(|journey| message_steps(journey))
                .collect(),
            if_running,
        }
    }

    /// Returns the ids of the journeys that depend on a document and are not over.
    fn dependants(&self, document: &Document) -> BTreeSet<&str> {
        let next = &*self.next.definitions;
        let closure = self.next.users.closure(&document.name());
        let is_global = |id: &str| {
            [self.before, next].iter().any(|set| set.policies.get(id).is_some_and(|policy| policy.applies_to_all))
        };
        let reaches_all = closure.iter().any(|(kind, id)| *kind == DocumentKind::Policy && is_global(id));
        let depends = |journey: &Journey| {
            closure.contains(&(DocumentKind::Journey, journey.id.to_string()))
                || (reaches_all && journey.category != Category::Transactional && journey.has_message_step())
        };
        next.journeys
            .values()
            .filter(|journey| depends(journey) && !self.is_over(journey))
            .map(|journey| journey.id.as_str())
            .collect()
    }

    /// Returns whether a journey is a one-off send, and even its last deferred message has expired.
    fn is_over(&self, journey: &Journey) -> bool {
        journey.is_single_message_broadcast()
            && !self.paused.contains(&journey.id)
            && self.next.definitions.has_ended(journey, journey.max_defer.before(self.now, &TimeZone::UTC))
    }

    /// Warns about each step of `old` whose customers cannot get the correction of its template.
    fn uncorrected_steps(&self, document: &Document, old: &Journey, new: &Journey) -> Vec<DocumentError> {
        let next = &*self.next.definitions;
        let warning = |(step, message): (&StepId, &MessageStep)| {
            let id = &message.template;
            let template = self.before.templates.get(id).filter(|_| next.has_corrected(self.before, id))?;
            let mut kept = message.channels.iter().filter(|it| new.replacement_message_step(old, step, it).is_none());
            let channel = kept.next()?;
            let message = if next.templates.contains_key(id) {
                let obstacle = |channel| next.correction_obstacle(old, message, template, channel);
                let why = std::iter::once(channel).chain(kept).find_map(obstacle)?;
                format!(
                    "customers in this journey cannot get the new text of `{id}` at `{step}`, because {why}: add \
                     `running: {{policy: follow}}`, so that they move to this version"
                )
            } else {
                format!(
                    "customers in this journey still get the last text of `{id}` at `{step}`: to correct it for them, \
                     publish the new text before you remove or rename the step"
                )
            };
            Some(document.diagnostic(DiagnosticCode::AffectsOthers, &DocumentPath::root(), message))
        };
        old.messages().filter_map(warning).collect()
    }
}

/// Returns warnings about likely mistakes in the `examined` documents and the templates that they use.
pub(super) fn mistake_warnings(
    examined: &[Document],
    affected_documents: &[Document],
    compiled: &CompiledDocuments,
) -> Vec<DocumentDiagnostic> {
    let CompiledDocuments { definitions, templates, users } = compiled;
    let mut warnings = likely_mistakes(examined, definitions);
    let names: BTreeSet<_> = examined.iter().map(Document::name).collect();

    for document in affected_documents.iter().filter(|document| document.kind == DocumentKind::Template) {
        let Some((id, _)) = definitions.templates.get_key_value(document.id.as_str()) else { continue };
        let dependants = users.closure(&document.name());
        if !dependants.is_disjoint(&names) {
            warnings.extend(
                templates
                    .likely_mistakes(id)
                    .into_iter()
                    .map(|(location, code, message)| location.diagnostic(document, code, message)),
            );
        }
    }
    warnings.iter().map(to_diagnostic).collect()
}

/// Warns if an edit changes the design of an A/B test or hold-out, which discards its results so far.
fn verdict_restart_warning(document: &Document, old: &Journey, new: &Journey) -> Option<DocumentError> {
    let splits = new.splits().filter(|(_, split)| {
        split.winner.is_none() && old.splits().any(|(_, known)| known.experiment == split.experiment)
    });
    let holdout = (old.holdout.share > 0.0 && new.holdout.share > 0.0).then_some(None);
    let mut experiments = splits.map(|(_, split)| Some(split)).chain(holdout);
    let is_same_broadcast = old.digest == new.digest && new.entry.broadcast().is_some();
    (old.window().is_some() && !is_same_broadcast && experiments.any(|split| !old.is_testing(new.design(split)))).then(
        || {
            let message =
                format!("this changes what `{}` tests, so its verdict starts again without the results so far", new.id);
            document.diagnostic(DiagnosticCode::VerdictRestarts, &DocumentPath::root(), message)
        },
    )
}

fn message_steps(journey: &Journey) -> Vec<pb::MessageStep> {
    let named = |step: &str| pb::MessageStep { journey: journey.id.to_string(), step: step.to_owned() };
    if journey.is_single_message_broadcast() && journey.has_message_step() {
        vec![named("")]
    } else {
        journey.messages().map(|(step, _)| named(step.as_str())).collect()
    }
}
