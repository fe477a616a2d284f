//! Turns a panic in a third-party parser into an error about the document, so that the node and the call survive it.

use std::panic::{AssertUnwindSafe, catch_unwind};

use baton_journey::document::Document;
use baton_model::diagnostic::DiagnosticCode;
use baton_ports::errors::DocumentDiagnostic;

/// Calls `read` on the documents. If it panics, retries with each document alone to report the one that causes the
/// panic.
pub(super) fn catch_parser_panic<T>(
    documents: &[Document],
    read: impl Fn(&[Document]) -> T,
) -> Result<T, DocumentDiagnostic> {
    let attempt = |documents: &[Document]| catch_unwind(AssertUnwindSafe(|| read(documents))).ok();
    attempt(documents).ok_or_else(|| {
        let culprit = documents.iter().find(|document| attempt(std::slice::from_ref(document)).is_none());
        let source = culprit.or(documents.first()).map(|document| &document.source);
        DocumentDiagnostic {
            code: DiagnosticCode::Internal,
            file: source.map_or_else(String::new, |source| source.name.to_string()),
            line: source.map_or(1, |source| source.first_line.into()),
            column: 1,
            path: String::new(),
            message: "cannot be read because of a bug in Baton: remove parts of the document to find what triggers it"
                .to_owned(),
        }
    })
}

#[cfg(test)]
mod tests {
    //! Tests with a parser that panics on one of two documents.

    use baton_journey::parse::parse_all;
    use baton_journey::text::SourceText;

    use super::*;

    #[test]
    fn parser_panic_is_reported_for_the_document_that_caused_it() {
        let text = "{kind: Template, id: news, text: a}\n---\n{kind: Template, id: offers, text: b}\n";
        let documents = parse_all(&[SourceText::new("templates.yaml", text)]).unwrap();
        let read = |documents: &[Document]| assert!(documents.iter().all(|document| document.id != "offers"));
        let fault = catch_parser_panic(&documents, read).unwrap_err();
        assert_eq!((fault.file.as_str(), fault.line), ("templates.yaml", documents[1].source.first_line.into()));
        assert_eq!(catch_parser_panic(&documents[..1], read), Ok(()));
    }
}
