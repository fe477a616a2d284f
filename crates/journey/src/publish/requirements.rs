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
    let kind = DocumentPath::root().field("kind");
    for document in documents {
        let of_fields = set
            .references
            .for_document(&document.name())
            .iter()
            .map(|(location, referent)| (&location.path, referent.required_format()));
        let newest =
            of_fields.rev().chain([(&kind, document.kind.required_format())]).max_by_key(|(_, required)| *required);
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

/// Windows over messages that are longer than `history`. They are warnings, because published documents may have them.
pub fn long_message_windows(document: &Document, set: &Definitions, history: CalendarSpan) -> Vec<DocumentError> {
    let references = set.references.for_document(&document.name()).iter();
    references
        .filter_map(|(location, referent)| {
            let ReferenceTarget::MessageWindow(within) = referent else { return None };
            Some(location.diagnostic(document, DiagnosticCode::WindowTooLong, excess(*within, history)?))
        })
        .collect()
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

fn excess(within: CalendarSpan, history: CalendarSpan) -> Option<String> {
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

    const CHANNELS: &str = "{kind: Channel, id: sms, type: sms}\n---\n{kind: Channel, id: email, type: email}\n---\n\
        {kind: Segment, id: vip, rule: 'true'}";

    #[test]
    fn new_features_require_their_data_format() {
        let check = |text: &str, format: u32, expected: Option<&str>| {
            let documents = parse_all(&[SourceText::new("p.yaml", text)]).unwrap();
            // References are reported even if a document has errors.
            let set = super::super::compile(
                Definitions::empty(),
                &[parse_all(&[SourceText::new("channels.yaml", CHANNELS)]).unwrap(), documents.clone()].concat(),
                &mut DocumentErrors::default(),
            );
            let found =
                check_format(&documents, &set, DataFormat(format)).err().map(|errors| errors[0].path.to_string());
            assert_eq!(found.as_deref(), expected, "{text}");
        };
        let policy = |gap: &str| {
            format!("{{kind: Policy, id: calm, checks: [{{quiet_hours: {{from: '21:00', to: '08:00'}}}}, {gap}]}}")
        };
        check(&policy("{min_gap: {gap: 4h}}"), 4, None);
        check(&policy("{min_gap: {gap: 4h, together: true}}"), 5, None);
        check(&policy("{min_gap: {gap: 4h, together: false}}"), 4, Some("checks[1].min_gap.together"));
        let spacing = policy("{spacing: {channel: sms, after: [email], gap: 4h, together: true}}");
        check(&spacing, 4, Some("checks[1].spacing.together"));
        let topic = |field: &str| format!("{{kind: Topic, id: a, default: subscribed{field}}}");
        check(&topic(""), 1, None);
        check(&topic(", hidden: false"), 7, Some("hidden"));
        check(&topic(", name: Offers"), 4, Some("name"));
        check(&topic(", description: Each Friday"), 4, Some("description"));
        check(&topic(", name: Offers"), 5, None);
        check("{kind: Channel, id: a, type: chat, trait: b}", 6, Some("type"));
        check("{kind: Channel, id: a, type: inbox}", 6, Some("type"));
        check("{kind: Catalog, id: a}", 6, Some("kind"));
        let segment = "{kind: Segment, id: a, rule: {any: [{message: {status: [bounced, undelivered]}}]}}";
        check(segment, 6, Some("rule.any[0].message"));
        check(segment, 7, None);
        let wait = "{id: b, wait_for: {message: b, status: unsubscribed}, timeout: 1h}";
        check(
            &format!("{{kind: Journey, id: a, category: service, entry: {{event: A}}, steps: [{wait}]}}"),
            6,
            Some("steps[0].wait_for.message"),
        );
        let push = "{id: b, message: {channel: push, template: a, devices: all}}";
        let journey = format!("{{kind: Journey, id: a, category: service, entry: {{event: A}}, steps: [{push}]}}");
        check(&journey, 7, Some("steps[0].message.devices"));
        check(&journey, 8, None);
        check(&journey.replace("devices: all", "guard: size(vars.a) > 0"), 7, Some("steps[0].message.guard"));
        check("{kind: Template, id: a, text: b, cc: []}", 7, Some("cc"));
        check(&journey.replace("steps", "goal: {status: clicked}, steps"), 7, Some("goal.status"));
        check("{kind: Channel, id: a, type: sms, cost: 0.07}", 7, Some("cost"));
        check(&policy("{min_gap: {gap: 4h}}").replace("checks", "for: {segment: vip}, checks"), 7, Some("for"));
        check(&journey.replace("event: A", "schedule: {at: now}"), 7, Some("entry.schedule.at"));
        check(&journey.replace("event: A", "schedule: {at: 2026-01-31, spread: 1h}"), 7, Some("entry.schedule.spread"));
        check("{kind: Score, id: a, signals: []}", 7, Some("kind"));
        check("{kind: Segment, id: a, rule: {message: {times: {at_most: 1}}}}", 7, Some("rule.message.times"));
        check("{kind: Measure, id: a, event: A}", 7, Some("kind"));
        let source = "{kind: Source, id: a, webhook: {}, format: cloudevents}";
        check(source, 5, Some("kind"));
        check(source, 6, None);
        let template = |field: &str| format!("kind: Template\nid: hello\ntext: Hello\n{field}\n");
        check(&template("subject: Hi"), 1, None);
        check(&template("from: a@b.example"), 4, Some("from"));
        check(&template("reply_to: a@b.example"), 4, Some("reply_to"));
        check(&template("languages: {de: {text: Hallo}}"), 4, Some("languages"));
        check(&template("languages: {de: {text: Hallo}}"), 5, None);
        check(&template("from: a@b.example\nmjml: <mjml/>"), 6, Some("mjml"));
        check(&template("mjml: <mjml/>"), 7, None);
        check(&template("track: {opens: true, consent: a}"), 6, Some("track"));
        check(&template("held: {name: a, language: en}"), 6, Some("held"));
        check(&template("languages: {de: {text: Hallo, held: {name: a, language: de}}}"), 6, Some("languages.de.held"));
    }
}
