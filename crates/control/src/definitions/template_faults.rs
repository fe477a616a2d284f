//! What is wrong with the templates of a set, where it stands in the files.

use baton_journey::document::{Document, DocumentKind};
use baton_journey::text::Position;
use baton_model::diagnostic::DiagnosticCode;
use baton_ports::errors::DocumentFault;
use baton_templates::CompileError;

/// The errors that refuse a set: all but those that are `known`, in templates that are not `changed`. With these an earlier release
/// published them, and what it published goes on.
pub(super) fn template_faults(
    errors: &[CompileError],
    known: &[CompileError],
    whole: &[Document],
    changed: &[Document],
) -> Vec<DocumentFault> {
    let is_changed = |error: &CompileError| changed.iter().any(|document| is_template(document, error));
    // The error of a block is found in both bodies.
    let distinct =
        errors.iter().enumerate().filter(|(index, error)| error.line > 0 || !errors[..*index].contains(error));
    let new = distinct.map(|(_, error)| error).filter(|error| is_changed(error) || !known.contains(error));
    new.map(|error| fault(whole, error)).collect()
}

fn is_template(document: &Document, error: &CompileError) -> bool {
    document.kind == DocumentKind::Template && document.id == error.template.as_str()
}

fn fault(documents: &[Document], error: &CompileError) -> DocumentFault {
    let document = documents.iter().find(|document| is_template(document, error));
    let place = document.map(|document| document.place_in_text(&error.part, error.line, error.column));
    let (at, message) = match place {
        Some(Ok(at)) => (at, error.reason.clone()),
        Some(Err(at)) => (at, error.to_string()),
        None => (Position { line: 1, column: 1 }, error.to_string()),
    };
    DocumentFault {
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
    //! One template, with a fault.

    use baton_journey::parse::parse_all;
    use baton_journey::text::Source;

    use super::*;

    #[test]
    fn a_fault_is_told_where_it_stands_unless_it_is_published_already() {
        let text = "kind: Template\nid: hello\ntext: |\n  One\n  {{ custmer.name }}\n";
        let documents = parse_all(&[Source::new("hello.yaml", text)]).unwrap();
        let error = |line| CompileError {
            template: "hello".parse().unwrap(),
            part: "text".to_owned(),
            line,
            column: 4,
            reason: "there is no `custmer`: write `customer`".to_owned(),
        };
        let faults = |known: &[CompileError], changed| template_faults(&[error(2)], known, &documents, changed);
        let new = faults(&[], &[]);
        assert_eq!((new[0].file.as_str(), new[0].line, new[0].column), ("hello.yaml", 5, 6));
        assert_eq!(new[0].message, "there is no `custmer`: write `customer`");
        assert_eq!(faults(&[error(1)], &[]), new);
        assert_eq!(faults(&[error(2)], &documents), new);
        assert_eq!(faults(&[error(2)], &[]), []);
    }
}
