//! Measures.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_model::text_id::MeasureId;
use baton_rules::{Expression, Names, Rule, RuleDocument, RulePlace};

use crate::digest::Digest;
use crate::document::measure::{BUCKETS_MAX, MeasureDocument};
use crate::document::{Body, Document};
use crate::error::{Faults, Reporter};
use crate::measure::{EventMeasure, Events, MEASURES_MAX, Quantity};
use crate::publish::reporter;
use crate::text::path::Path;

/// The measures among `documents`. What has a fault is left out of them.
pub(super) fn compile(
    documents: &[Document],
    names: &Names<'_>,
    faults: &mut Faults,
) -> BTreeMap<MeasureId, Arc<EventMeasure>> {
    let mut measures = BTreeMap::new();
    for document in documents {
        let Body::Measure(body) = &document.body else { continue };
        let mut reporter = reporter(document, faults);
        if measures.len() == MEASURES_MAX {
            reporter.add(
                &Path::root(),
                format!("too many measures: at most {MEASURES_MAX} can be published, so delete some"),
            );
        }
        check_fields(body, &mut reporter);
        let edition = DefinitionsVersion(
            Digest::of_parts([&document.tree.without(&["by", "buckets", "durations"])]).short() / 2 + 1,
        );
        measures.insert(body.id.clone(), Arc::new(measure(body, edition, names, &mut reporter)));
    }
    measures
}

fn measure(
    body: &MeasureDocument,
    edition: DefinitionsVersion,
    names: &Names<'_>,
    reporter: &mut Reporter<'_>,
) -> EventMeasure {
    let root = Path::root();
    reporter.event(&root.field("event"), &body.event);
    if let Some(since) = &body.since {
        reporter.event(&root.field("since"), since);
    }
    let rule = |rule: &RuleDocument| Rule::compile(rule, RulePlace::ENTRY, names);
    let [filter, since_filter] = [("where", &body.filter), ("since_where", &body.since_where)]
        .map(|(field, written)| reporter.compiled(&root.join(field), rule(written.as_ref()?)));
    let [value, key, by] = [("value", &body.value), ("key", &body.key), ("by", &body.by)].map(|(field, source)| {
        reporter.compiled(&root.join(field), Expression::compile(source.as_ref()?, RulePlace::ENTRY))
    });
    let seconds = |span: Option<CalendarSpan>, default| span.map_or(default, |span| span.nominal_seconds());
    let quantity = match (body.since.clone(), value) {
        (Some(name), _) => Quantity::Duration {
            since: Events { name, filter: since_filter },
            seconds: seconds(body.at_least, 0.0)..=seconds(body.within, f64::MAX),
        },
        (None, Some(value)) => Quantity::Value(value),
        (None, None) => Quantity::Count,
    };
    if matches!(&quantity, Quantity::Duration { seconds, .. } if seconds.is_empty() || *seconds.start() < 0.0) {
        reporter.add(&Path::root().field("within"), "no duration would count: expected 0 ≤ `at_least` ≤ `within`");
    }
    let bounds: Vec<f64> =
        body.durations.iter().map(CalendarSpan::nominal_seconds).chain(body.buckets.clone()).collect();
    if bounds.len() > BUCKETS_MAX || !bounds.is_sorted_by(|lower, upper| lower < upper) {
        let field = if body.buckets.is_empty() { "durations" } else { "buckets" };
        reporter.add(&Path::root().field(field), format!("expected at most {BUCKETS_MAX} bounds, in ascending order"));
    }
    let observed = Events { name: body.event.clone(), filter };
    EventMeasure { id: body.id.clone(), edition, observed, quantity, first: body.first, key, by, bounds }
}

/// Each field has the others that it needs.
fn check_fields(body: &MeasureDocument, reporter: &mut Reporter<'_>) {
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
        reporter.add(&Path::root().field(field), format!("`{field}` can only be used with {needed}"));
    }
    if since && value {
        reporter
            .add(&Path::root().field("value"), "a measure has either `value` or `since`: publish one measure for each");
    }
}
