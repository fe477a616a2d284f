//! Warnings about names that may be misspelt: those of events, properties and traits.

use std::collections::BTreeSet;

use baton_model::conversation::AgentAction;
use baton_model::diagnostic::DiagnosticCode;
use baton_model::event::MESSAGE_RECEIVED;
use baton_model::event_names::EventNames;
use baton_model::identity::CUSTOMER_MERGED;

use crate::definitions::Definitions;
use crate::document::Document;
use crate::error::DocumentError;
use crate::journey::JOURNEY_STARTED;
use crate::references::{DocumentLocation, ReferenceTarget};
use crate::step::StepKind;
use crate::suggestions::closest_name;

/// The most warnings of one validation.
const WARNINGS_MAX: usize = 50;

/// Returns a warning for each event, property or trait name in `documents` that the cluster has never received. Returns
/// none before the first event.
pub fn unseen_names(documents: &[Document], set: &Definitions, arrived: &EventNames) -> Vec<DocumentError> {
    let Some(since) = arrived.complete_since() else { return Vec::new() };
    let known = KnownNames::new(set, arrived);
    let mut warnings = Vec::new();
    for document in documents {
        let references = set.references.for_document(&document.name());
        let mut reported = BTreeSet::new();
        for (location, referent) in references {
            let (sort, name, candidates): (_, _, Vec<&str>) = match referent {
                ReferenceTarget::Event(name) => ("event", name, known.events.iter().copied().collect()),
                ReferenceTarget::Trait(name) => ("trait", name, known.traits.iter().copied().collect()),
                ReferenceTarget::Property(name) => {
                    let events = events_around(location, references);
                    // An unknown event has its own warning.
                    if !events.is_subset(&known.events) {
                        continue;
                    }
                    let properties = known.properties.iter().filter(|(of, _)| events.is_empty() || events.contains(of));
                    ("property", name, properties.map(|(_, name)| *name).collect())
                }
                _ => continue,
            };
            if warnings.len() < WARNINGS_MAX && !candidates.contains(&name.as_str()) && reported.insert((sort, name)) {
                let advice = closest_name(name, &candidates)
                    .map_or_else(|| "check its spelling".to_owned(), |other| format!("did you mean `{other}`?"));
                let since = since.strftime("%F %R UTC");
                let message = format!("no {sort} `{name}` has arrived since {since}: {advice}");
                warnings.push(location.diagnostic(document, DiagnosticCode::UnseenName, message));
            }
        }
    }
    warnings.sort();
    warnings
}

/// Returns the event names in the innermost map that encloses `site` and names any event.
fn events_around<'r>(
    site: &DocumentLocation,
    references: &'r [(DocumentLocation, ReferenceTarget)],
) -> BTreeSet<&'r str> {
    let events = references.iter().filter_map(|(location, referent)| match referent {
        ReferenceTarget::Event(name) => Some((location.path.parent(), name.as_str())),
        _ => None,
    });
    let around: Vec<_> = events.filter(|(map, _)| site.path.is_within(map)).collect();
    let innermost = around.iter().map(|(map, _)| map).max();
    around.iter().filter(|(map, _)| Some(map) == innermost).map(|(_, name)| *name).collect()
}

/// The names that the cluster has received, or that Baton or a journey creates.
#[derive(Default)]
struct KnownNames<'a> {
    events: BTreeSet<&'a str>,
    /// Pairs of event name and property name.
    properties: BTreeSet<(&'a str, &'a str)>,
    traits: BTreeSet<&'a str>,
}

impl<'a> KnownNames<'a> {
    fn new(set: &'a Definitions, arrived: &'a EventNames) -> Self {
        let mut known = Self::default();
        known.events.extend([CUSTOMER_MERGED, JOURNEY_STARTED, MESSAGE_RECEIVED]);
        known.add(AgentAction::Close.event_name(), ["agent", "team", "reason", "replied", "type"].into_iter());
        known.traits.insert("id");
        for (event, fields) in &arrived.usage {
            let names = fields.keys().map(String::as_str).filter(|name| !name.is_empty());
            if event.is_empty() {
                known.traits.extend(names);
            } else {
                known.add(event, names);
            }
        }
        for step in set.journeys.values().flat_map(|journey| &journey.steps) {
            match &step.kind {
                StepKind::Emit(emit) => known.add(emit.event.as_str(), emit.properties.keys().map(String::as_str)),
                StepKind::UpdateProfile(update) => {
                    let names = update.set.keys().chain(update.increment.keys()).chain(update.append.keys());
                    known.traits.extend(names.map(String::as_str));
                }
                _ => {}
            }
        }
        known
    }

    fn add(&mut self, event: &'a str, properties: impl Iterator<Item = &'a str>) {
        self.events.insert(event);
        self.properties.extend(properties.map(|name| (event, name)));
    }
}
