//! Warnings about events whose name differs between two versions of the documents.

use std::collections::BTreeSet;

use baton_model::diagnostic::DiagnosticCode;
use baton_rules::ReferenceTarget;

use crate::definitions::Definitions;
use crate::document::{Document, ONLY_ID};
use crate::error::DocumentError;
use crate::references::DocumentKey;
use crate::text::path::DocumentPath;

impl Definitions {
    /// Returns the events that a document names, each with its field.
    fn named_events<'s>(&'s self, name: &DocumentKey) -> impl Iterator<Item = (&'s DocumentPath, &'s str)> + use<'s> {
        self.references.for_document(name).iter().filter_map(|(location, referent)| match referent {
            ReferenceTarget::Event(event) => Some((&location.path, event.as_str())),
            _ => None,
        })
    }
}

fn is_named(set: &Definitions, event: &str) -> bool {
    set.documents.iter().any(|name| set.named_events(name).any(|(_, named)| named == event))
}

/// Returns a warning for each event that the enrolments of a journey in `before` wait for, and that seems to have been
/// renamed in `next`. The warnings apply only if there are such enrolments.
pub fn unnamed_event_warnings(journey: &Document, before: &Definitions, next: &Definitions) -> Vec<DocumentError> {
    let name = journey.name();
    let old = || before.named_events(&name).map(|(path, event)| (path, next.taxonomy.aliases.resolve(event)));
    let new: BTreeSet<_> = next.named_events(&name).map(|(_, event)| event).collect();
    let added: Vec<_> = new.iter().filter(|event| old().all(|(_, known)| known != **event)).collect();
    let has_new_event = added.iter().any(|event| !is_named(before, event));

    let entry = ["entry", "audience"].map(|field| DocumentPath::root().field(field));
    let awaited = old().filter(|(path, _)| !entry.iter().any(|entry| path.is_within(entry)));
    let awaited: BTreeSet<_> = awaited.map(|(_, event)| event).filter(|event| !new.contains(event)).collect();
    let warning = |event: &str| {
        let alias = if let [only] = added[..] { only } else { "NEW NAME" };
        let message = format!(
            "customers in this journey still wait for `{event}`, which this version does not name. If the event was \
             renamed, publish `{{kind: EventAliases, id: {ONLY_ID}, aliases: {{{alias}: {{was: {event}}}}}}}`"
        );
        journey.diagnostic(DiagnosticCode::EventRenamed, &DocumentPath::root(), message)
    };
    awaited.into_iter().filter(|event| has_new_event || !is_named(next, event)).map(warning).collect()
}
