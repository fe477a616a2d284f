//! Limits the number of documents. Finished broadcasts and their templates cost only memory, so they do not count as
//! live.

use std::collections::BTreeSet;

use baton_model::diagnostic::DiagnosticCode;
use jiff::Timestamp;

use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::DocumentError;
use crate::references::DocumentKey;
use crate::text::path::DocumentPath;

/// The most documents that can affect decisions.
const LIVE_MAX: usize = 2_000;

/// Every node holds all documents in memory. This allows a daily broadcast for more than twenty years.
const TOTAL_MAX: usize = 20_000;

/// Refuses to add `documents` to `set` if there would be too many in total.
pub(super) fn check_total(set: &Definitions, documents: &[Document]) -> Result<(), Vec<DocumentError>> {
    match documents.last() {
        Some(last) if set.documents.len() + documents.len() > TOTAL_MAX => {
            Err(too_many(last, &format!("{TOTAL_MAX} can be stored, including finished broadcasts")))
        }
        _ => Ok(()),
    }
}

/// Refuses `next` if it has too many live documents, and more than `before` has. The error is reported in `changed`.
pub fn check_live_documents(
    changed: &[Document],
    next: &Definitions,
    before: &Definitions,
    now: Timestamp,
) -> Result<(), Vec<DocumentError>> {
    let Some(last) = changed.last().filter(|_| next.documents.len() > LIVE_MAX) else { return Ok(()) };
    let live = count_live(next, now);
    if live > LIVE_MAX && live > count_live(before, now) {
        let limit = format!("{LIVE_MAX} can be published, not counting finished broadcasts and their templates");
        return Err(too_many(last, &limit));
    }
    Ok(())
}

fn count_live(set: &Definitions, now: Timestamp) -> usize {
    let broadcasts = set.journeys.values().filter(|journey| journey.entry.broadcast().is_some());
    let ended = broadcasts.filter(|journey| now == Timestamp::MAX || set.has_ended(journey, now));
    let finished: BTreeSet<_> = ended.map(|journey| (DocumentKind::Journey, journey.id.to_string())).collect();
    let users = set.references.dependents();
    let is_finished_template = |name: &&DocumentKey| {
        let mut users = users.direct(name).peekable();
        name.0 == DocumentKind::Template && users.peek().is_some() && users.all(|(user, _)| finished.contains(user))
    };
    set.documents.len() - finished.len() - set.documents.iter().filter(is_finished_template).count()
}

fn too_many(document: &Document, limit: &str) -> Vec<DocumentError> {
    let message = format!("too many documents: at most {limit}, so delete some");
    vec![document.diagnostic(DiagnosticCode::InvalidValue, &DocumentPath::root(), message)]
}
