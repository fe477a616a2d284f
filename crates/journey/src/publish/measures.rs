//! Validates and compiles `Measure` documents.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_model::text_id::MeasureId;
use baton_rules::{Expression, Rule, RuleDocument, RuleNames, RuleSite};

use crate::digest::DocumentDigest;
use crate::document::measure::{BUCKETS_MAX, MeasureDocument};
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::measure::{EventFilter, EventMeasure, MEASURES_MAX, MeasuredQuantity};
use crate::publish::reporter;
use crate::text::path::DocumentPath;

/// Compiles the measures among `documents`. Invalid parts are reported and omitted.
pub(super) fn compile(
    documents: &[Document],
    names: &RuleNames<'_>,
    errors: &mut DocumentErrors,
) -> BTreeMap<MeasureId, Arc<EventMeasure>> {
    let mut measures = BTreeMap::new();
    for document in documents {
        let DocumentBody::Measure(body) = &document.body else { continue };
        let mut reporter = reporter(document, errors);
        if measures.len() == MEASURES_MAX {
            reporter.add(
                &DocumentPath::root(),
                format!("too many measures: at most {MEASURES_MAX} can be published, so delete some"),
            );
        }
        check_fields(body, &mut reporter);
        let edition = DefinitionsVersion(
            DocumentDigest::from_nodes([&document.tree.without(&["by", "buckets", "durations"])]).upper_half() / 2 + 1,
        );
        measures.insert(body.id.clone(), Arc::new(measure(body, edition, names, &mut reporter)));
    }
    measures
}

fn measure(
    body: &MeasureDocument,
    edition: DefinitionsVersion,
    names: &RuleNames<'_>,
    reporter: &mut DocumentReporter<'_>,
) -> EventMeasure {
    let root = DocumentPath::root();
    reporter.add_event_reference(&root.field("event"), &body.event);
    if let Some(since) = &body.since {
        reporter.add_event_reference(&root.field("since"), since);
    }
    let rule = |rule: &RuleDocument| Rule::compile(rule, RuleSite::ENTRY, names);
    let [filter, since_filter] = [("where", &body.filter), ("since_where", &body.since_where)]
        .map(|(field, written)| reporter.record_result(&root.join(field), rule(written.as_ref()?)));
    let [value, key, by] = [("value", &body.value), ("key", &body.key), ("by", &body.by)].map(|(field, source)| {
        reporter.record_result(&root.join(field), Expression::compile(source.as_ref()?, RuleSite::ENTRY))
    });
    let seconds = |span: Option<CalendarSpan>, default| span.map_or(default, |span| span.nominal_seconds());
    let quantity = match (body.since.clone(), value) {
        (Some(name), _) => MeasuredQuantity::Duration {
            since: EventFilter { name, filter: since_filter },
            seconds: seconds(body.at_least, 0.0)..=seconds(body.within, f64::MAX),
        },
        (None, Some(value)) => MeasuredQuantity::Value(value),
        (None, None) => MeasuredQuantity::Count,
    };
    if matches!(&quantity, MeasuredQuantity::Duration { seconds, .. } if seconds.is_empty() || *seconds.start() < 0.0) {
        reporter
            .add(&DocumentPath::root().field("within"), "no duration would count: expected 0 ≤ `at_least` ≤ `within`");
    }
    let bounds: Vec<f64> =
        body.durations.iter().map(CalendarSpan::nominal_seconds).chain(body.buckets.clone()).collect();
    if bounds.len() > BUCKETS_MAX || !bounds.is_sorted_by(|lower, upper| lower < upper) {
        let field = if body.buckets.is_empty() { "durations" } else { "buckets" };
        reporter.add(
            &DocumentPath::root().field(field),
            format!("expected at most {BUCKETS_MAX} bounds, in ascending order"),
        );
    }
    let observed = EventFilter { name: body.event.clone(), filter };
    EventMeasure { id: body.id.clone(), edition, observed, quantity, first: body.first, key, by, bounds }
}

/// Checks the fields that require other fields.
fn check_fields(body: &MeasureDocument, reporter: &mut DocumentReporter<'_>) {
    let since = body.since.is_some();
    let value = body.value.is_some();
    let needs = [
        ("since_where", body.since_where.is_some(), "`since`", since),
        ("at_least", body.at_least.is_some(), "`since`", since),
        ("within", body.within.is_some(), "`since`", since),
        ("durations", !body.durations.is_empty(), "`since`", since),
        ("buckets", !body.buckets.is_empty(), "`value` (for `since`, write `durations`)", value),
        ("key", body.key.is_some(), "`since` or `first: true`", since || body.first),
    ];
    for (field, _, needed, _) in needs.into_iter().filter(|(_, is_set, _, is_met)| *is_set && !is_met) {
        reporter.add(&DocumentPath::root().field(field), format!("`{field}` can only be used with {needed}"));
    }
    if since && value {
        reporter.add(
            &DocumentPath::root().field("value"),
            "a measure has either `value` or `since`: publish one measure for each",
        );
    }
}
