//! Validates and compiles the variables of a template.

use baton_model::text_id::{CatalogId, EventName, RecommenderId};
use baton_rules::{Expression, ReferenceTarget, RuleSite};

use crate::definitions::Definitions;
use crate::document::DocumentKind;
use crate::document::recent::RecentDocument;
use crate::document::template::VariableDocument;
use crate::error::DocumentReporter;
use crate::property_path::PropertyPath;
use crate::recent::RecentItems;
use crate::recommender::{COUNT_DEFAULT, COUNT_MAX};
use crate::template::TemplateVariable;
use crate::text::path::DocumentPath;

pub(super) fn compile(
    path: &DocumentPath,
    written: VariableDocument,
    set: &Definitions,
    reporter: &mut DocumentReporter<'_>,
) -> TemplateVariable {
    let VariableDocument { default, mut catalog, recommender, recent, pool, count } = written;
    if let Some(id) = &catalog {
        let known = set.catalogs.keys().map(CatalogId::as_str);
        reporter.check_document_reference(&path.field("catalog"), DocumentKind::Catalog, id.as_str(), known);
    }
    if let Some(id) = &recommender {
        let known = set.recommenders.keys().map(RecommenderId::as_str);
        reporter.check_document_reference(&path.field("recommender"), DocumentKind::Recommender, id.as_str(), known);
    }
    if recommender.is_some() && (catalog.is_some() || default.is_some()) {
        reporter.add(path, "a recommender has its own `catalog` and `fallback`: remove `catalog` and `default` here");
    }
    if recent.is_some() && (recommender.is_some() || default.is_some()) {
        reporter.add(path, "`recent` has its own `fallback`: remove `default` and `recommender` here");
    }
    if pool.is_some() && (default.is_some() || catalog.is_some() || recommender.is_some() || recent.is_some()) {
        reporter.add(path, "a variable with `pool` has only the code: remove its other fields");
    }
    let is_list = recommender.is_some() || recent.is_some();
    if count.is_some_and(|count| !is_list || !(1..=COUNT_MAX).contains(&count)) {
        let message = format!("expected 1 to {COUNT_MAX} items, together with `recommender` or `recent`");
        reporter.add(&path.field("count"), message);
    }
    let count = count.unwrap_or(COUNT_DEFAULT);
    let recent = recent.and_then(|recent| recent_items(&path.field("recent"), recent, catalog.take(), count, reporter));
    TemplateVariable { default, catalog, recommender: recommender.map(|id| (id, count)), recent, pool }
}

fn recent_items(
    path: &DocumentPath,
    written: RecentDocument,
    catalog: Option<CatalogId>,
    count: usize,
    reporter: &mut DocumentReporter<'_>,
) -> Option<Box<RecentItems>> {
    let RecentDocument { event, items, filter, within, except, fallback } = written;
    if let Some(within) = within {
        reporter.add_reference(&path.field("within"), ReferenceTarget::EventWindow(within));
        if !within.is_positive() {
            reporter.add(&path.field("within"), "must be a positive duration, such as `14d`");
        }
    }
    if except.as_ref().is_some_and(|except| except.event == event) {
        reporter.add(&path.join("except.event"), "expected another event: use `where` to leave out some of these");
    }
    if fallback.len() > COUNT_MAX {
        reporter.add(&path.field("fallback"), format!("expected at most {COUNT_MAX} item ids"));
    }
    let filter = filter
        .and_then(|text| reporter.record_result(&path.field("where"), Expression::compile(&text, RuleSite::ENTRY)));
    let except = except.and_then(|except| item_source(&path.field("except"), except.event, &except.items, reporter));
    let source = item_source(path, event, &items, reporter)?;
    Some(Box::new(RecentItems { source, filter, within, except, fallback, catalog, count }))
}

/// Compiles the fields `event` and `items` below `path`.
fn item_source(
    path: &DocumentPath,
    event: EventName,
    items: &str,
    reporter: &mut DocumentReporter<'_>,
) -> Option<(EventName, PropertyPath)> {
    reporter.add_event_reference(&path.field("event"), &event);
    let items = PropertyPath::parse(items).map_err(|message| reporter.add(&path.field("items"), message)).ok()?;
    reporter.add_reference(&path.field("items"), ReferenceTarget::Property(items.property().to_owned()));
    Some((event, items))
}
