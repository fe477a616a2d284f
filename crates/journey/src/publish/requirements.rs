//! Whether the cluster has what documents need: a data format that knows their features, and a long enough history.

use baton_model::diagnostic::DiagnosticCode;
use baton_model::format::DataFormat;
use baton_model::span::CalendarSpan;
use baton_rules::ReferenceTarget;

use super::{reporter, scores};
use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::text::path::DocumentPath;

/// Refuses those documents of `set` that some node could not read. Such a node would neither decide nor start.
pub fn check_format(documents: &[Document], set: &Definitions, format: DataFormat) -> Result<(), Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    for document in documents {
        let requirements = set.references.for_document(&document.name()).iter().filter_map(|(location, referent)| {
            let ReferenceTarget::Format(required) = referent else { return None };
            Some((&location.path, *required))
        });
        let newest = requirements.max_by_key(|(_, required)| *required);
        if let Some((path, required)) = newest.filter(|(_, required)| format < *required) {
            let message = format!(
                "this feature needs data format {required}, which nodes of an earlier release cannot read: publish it \
                 after every node has been upgraded"
            );
            errors.push(document.diagnostic(DiagnosticCode::FormatTooOld, path, message));
        }
    }
    errors.finish(())
}

/// Refuses rules that look back further than events are kept, because they would silently miss some.
pub(super) fn check_history(
    documents: &[Document],
    set: &Definitions,
    history: CalendarSpan,
    errors: &mut DocumentErrors,
) {
    for document in documents {
        let mut reporter = reporter(document, errors);
        for (location, referent) in set.references.for_document(&document.name()) {
            if let ReferenceTarget::EventWindow(within) = referent
                && let Some(message) = excess(*within, history)
            {
                reporter.add_coded(DiagnosticCode::WindowTooLong, &location.path, message);
            }
        }
        let score = set.scores.get(document.id.as_str()).filter(|_| document.kind == DocumentKind::Score);
        let needed = score.and_then(|score| Some(score.prediction.as_ref()?.days_needed));
        if let Some(days) = needed.filter(|days| *days > scores::in_days(history)) {
            let message = format!(
                "learning needs {days} days of events, for this period and the longest window of a signal, but they \
                 are kept for `{}`: shorten one of the two, or raise `cluster.history_days`",
                history.short_form()
            );
            reporter.add_coded(DiagnosticCode::WindowTooLong, &DocumentPath::root().join("predicts.within"), message);
        }
    }
}

/// Returns the error for a window that is longer than the retention period.
pub(super) fn excess(within: CalendarSpan, history: CalendarSpan) -> Option<String> {
    (within.nominal_seconds() > history.nominal_seconds()).then(|| {
        format!(
            "the window `{}` exceeds the event retention period: expected at most `{}`",
            within.short_form(),
            history.short_form()
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse::parse_all;
    use crate::text::SourceText;

    #[test]
    fn a_field_that_needs_a_format_is_refused_until_the_cluster_has_it() {
        let next = DataFormat(DataFormat::NEWEST.0 + 1);
        for (field, format, expected) in [
            ("", DataFormat::NEWEST, None),
            (", hidden: false", DataFormat::NEWEST, Some("hidden")),
            (", hidden: false", next, None),
        ] {
            let text = format!("{{kind: Topic, id: a, default: subscribed{field}}}");
            let documents = parse_all(&[SourceText::new("p.yaml", &text)]).unwrap();
            let mut errors = DocumentErrors::default();
            reporter(&documents[0], &mut errors).require_format(next, &DocumentPath::root(), &["hidden"]);
            let set = super::super::compile(Definitions::empty(), &documents, &mut errors);
            let found = check_format(&documents, &set, format).err().map(|errors| errors[0].path.to_string());
            assert_eq!(found.as_deref(), expected, "{text} in format {format}");
        }
    }
}
