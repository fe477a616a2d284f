//! Keeps each document that a [short form](crate::short_forms) stands for equal to that short form.

use std::collections::BTreeSet;

use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_rules::ReferenceTarget;

use super::reporter;
use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::references::DocumentKey;
use crate::text::path::DocumentPath;

/// Records the owner of each part of `documents`.
pub(super) fn compile(documents: &[Document], set: &mut Definitions, errors: &mut DocumentErrors) {
    for document in documents {
        let mut reporter = reporter(document, errors);
        let path = DocumentPath::root().field(if document.kind == DocumentKind::Journey { "steps" } else { "send" });
        reporter.require_format(DataFormat::SHORT_FORMS, &DocumentPath::root(), &["send"]);
        for part in &document.parts {
            set.owners.insert(part.clone(), document.name());
            if part.0 == DocumentKind::Journey {
                // The journey cannot be deleted without its template. A step refers to its template anyway.
                reporter.add_reference(&path, ReferenceTarget::Document(part.0, part.1.clone()));
            } else {
                reporter.add_reference(&path, ReferenceTarget::Format(DataFormat::SHORT_FORMS));
            }
        }
    }
}

/// Returns the parts in `before` that lose their short form if `submitted` is published and `deleted` is deleted.
///
/// # Errors
///
/// If a document would replace the part of another one, or a part would replace an unrelated document.
pub fn abandoned_parts(
    submitted: &[Document],
    deleted: &[DocumentKey],
    before: &Definitions,
) -> Result<Vec<DocumentKey>, Vec<DocumentError>> {
    let names: BTreeSet<_> = submitted.iter().map(Document::name).collect();
    let is_replaced = |owner: &DocumentKey| names.contains(owner) || deleted.contains(owner);
    let refers = |from, to: &DocumentKey| before.references.referenced_documents(from).any(|(_, used)| used == *to);
    let mut errors = DocumentErrors::default();
    for document in submitted {
        let name @ (kind, id) = &document.name();
        let message = match (before.owners.get(name), &document.part_of) {
            (Some(owner), _) if !is_replaced(owner) => {
                format!("{kind}/{id} is a part of {}/{}: edit that document, or choose another id", owner.0, owner.1)
            }
            // A document can move into the one that it belongs with.
            (None, Some(origin))
                if before.documents.contains(name)
                    && !before.references.referenced_documents(name).any(|(_, used)| used == origin.owner)
                    && !refers(&origin.owner, name) =>
            {
                format!("this stands for {kind}/{id}, which would replace another document: choose another id")
            }
            _ => continue,
        };
        errors.push(document.diagnostic(DiagnosticCode::InvalidValue, &DocumentPath::root().field("id"), message));
    }
    let abandoned = before.owners.iter().filter(|(part, owner)| is_replaced(owner) && !is_replaced(part));
    errors.finish(abandoned.map(|(part, _)| part.clone()).collect())
}
