//! Documents are read with other people's parsers. Where one panics, its document is refused; the node and the call go on.

use std::panic::{AssertUnwindSafe, catch_unwind};

use baton_journey::document::Document;
use baton_model::diagnostic::DiagnosticCode;
use baton_ports::errors::DocumentFault;

/// What `read` makes of the documents, or the one over which it panics.
pub(super) fn guarded<T>(documents: &[Document], read: impl Fn(&[Document]) -> T) -> Result<T, DocumentFault> {
    let attempt = |documents: &[Document]| catch_unwind(AssertUnwindSafe(|| read(documents))).ok();
    attempt(documents).ok_or_else(|| {
        let alone = documents.iter().find(|document| attempt(std::slice::from_ref(document)).is_none());
        let source = alone.or(documents.first()).map(|document| &document.source);
        DocumentFault {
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
    //! A reader that panics over one of two documents.

    use baton_journey::parse::parse_all;
    use baton_journey::text::Source;

    use super::*;

    #[test]
    fn a_document_over_which_a_parser_panics_is_named() {
        let text = "{kind: Template, id: news, text: a}\n---\n{kind: Template, id: offers, text: b}\n";
        let documents = parse_all(&[Source::new("templates.yaml", text)]).unwrap();
        let read = |documents: &[Document]| assert!(documents.iter().all(|document| document.id != "offers"));
        let fault = guarded(&documents, read).unwrap_err();
        assert_eq!((fault.file.as_str(), fault.line), ("templates.yaml", documents[1].source.first_line.into()));
        assert_eq!(guarded(&documents[..1], read), Ok(()));
    }
}
