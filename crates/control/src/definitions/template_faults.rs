//! Converts template compile errors to diagnostics with positions in the source files.

use baton_journey::document::{Document, DocumentKind};
use baton_journey::text::SourcePosition;
use baton_model::diagnostic::DiagnosticCode;
use baton_ports::errors::DocumentDiagnostic;
use baton_templates::TemplateCompileError;

/// Returns the errors that block a publish. Errors that the published version already has (`known`) are tolerated in
/// unchanged templates, because a document that was once accepted must keep working.
pub(super) fn template_faults(
    errors: &[TemplateCompileError],
    known: &[TemplateCompileError],
    affected_documents: &[Document],
    changed: &[Document],
) -> Vec<DocumentDiagnostic> {
    let is_changed = |error: &TemplateCompileError| changed.iter().any(|document| is_template(document, error));
    // An error in an email's content block is reported for both the text and the HTML body, so drop the duplicate.
    let distinct =
        errors.iter().enumerate().filter(|(index, error)| error.line > 0 || !errors[..*index].contains(error));
    let new = distinct.map(|(_, error)| error).filter(|error| is_changed(error) || !known.contains(error));
    new.map(|error| to_diagnostic(affected_documents, error)).collect()
}

fn is_template(document: &Document, error: &TemplateCompileError) -> bool {
    document.kind == DocumentKind::Template && document.id == error.template.as_str()
}

fn to_diagnostic(documents: &[Document], error: &TemplateCompileError) -> DocumentDiagnostic {
    let document = documents.iter().find(|document| is_template(document, error));
    let position = document.map(|document| document.position_in_file(&error.part, error.line, error.column));
    let (at, message) = match position {
        Some(Ok(at)) => (at, error.reason.clone()),
        Some(Err(at)) => (at, error.to_string()),
        None => (SourcePosition { line: 1, column: 1 }, error.to_string()),
    };
    DocumentDiagnostic {
        code: DiagnosticCode::InvalidTemplate,
        file: document.map_or_else(String::new, |document| document.source.name.to_string()),
        line: u64::from(at.line),
        column: u64::from(at.column),
        path: error.part.clone(),
        message,
    }
}

#[cfg(test)]
mod tests {
    //! Tests with one template that misspells a variable.

    use baton_journey::parse::parse_all;
    use baton_journey::text::SourceText;

    use super::*;

    #[test]
    fn errors_are_reported_with_their_position_unless_already_published() {
        let text = "kind: Template\nid: hello\ntext: |\n  One\n  {{ custmer.name }}\n";
        let documents = parse_all(&[SourceText::new("hello.yaml", text)]).unwrap();
        let error = |line| TemplateCompileError {
            template: "hello".parse().unwrap(),
            part: "text".to_owned(),
            line,
            column: 4,
            reason: "there is no `custmer`: write `customer`".to_owned(),
        };
        let faults = |known: &[TemplateCompileError], changed| template_faults(&[error(2)], known, &documents, changed);
        let new = faults(&[], &[]);
        assert_eq!((new[0].file.as_str(), new[0].line, new[0].column), ("hello.yaml", 5, 6));
        assert_eq!(new[0].message, "there is no `custmer`: write `customer`");
        assert_eq!(faults(&[error(1)], &[]), new);
        assert_eq!(faults(&[error(2)], &documents), new);
        assert_eq!(faults(&[error(2)], &[]), []);
    }
}
