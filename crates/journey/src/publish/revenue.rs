//! Validates and compiles the `Revenue` document.

use std::collections::BTreeMap;

use baton_rules::{Expression, Rule, RuleNames, RuleSite};
use jiff::SignedDuration;

use super::reporter;
use crate::digest::DocumentDigest;
use crate::document::revenue::RevenueDocument;
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::measure::EventFilter;
use crate::revenue::{LATENESS_MAX, Refund, Revenue};
use crate::text::path::DocumentPath;

/// Long enough for the orders of a weekend that are reported on Monday.
const GRACE_DEFAULT: SignedDuration = SignedDuration::from_hours(3 * 24);

/// Compiles a `Revenue` document. Returns `None` for other kinds.
pub(super) fn compile(document: &Document, names: &RuleNames<'_>, errors: &mut DocumentErrors) -> Option<Revenue> {
    let DocumentBody::Revenue(body) = &document.body else { return None };
    let reporter = &mut reporter(document, errors);
    let root = DocumentPath::root();
    if body.id != "default" {
        reporter.add(&root.field("id"), "a cluster has only one definition of revenue: write `id: default`");
    }
    let margin = body.margin.unwrap_or(1.0);
    if !(margin > 0.0 && margin <= 1.0) {
        reporter.add(&root.field("margin"), "expected a number above 0 and up to 1, such as 0.4 for 40%");
    }
    let grace = body.grace.map_or(GRACE_DEFAULT, |span| SignedDuration::from_secs_f64(span.nominal_seconds()));
    if grace.is_negative() || grace > LATENESS_MAX {
        reporter.add(&root.field("grace"), "expected a duration from `0d` to `30d`");
    }
    if body.refund.as_ref().is_some_and(|refund| refund.event == body.event) {
        reporter.add(&root.join("refund.event"), "this is the event of orders: name another, such as `Order Refunded`");
    }
    let rates = rates(body, reporter);
    reporter.add_event_reference(&root.field("event"), &body.event);
    if let Some(refund) = &body.refund {
        reporter.add_event_reference(&root.join("refund.event"), &refund.event);
    }
    let filter = body.filter.as_ref().map(|rule| Rule::compile(rule, RuleSite::ENTRY, names));
    let filter = filter.and_then(|rule| reporter.record_result(&root.join("where"), rule));
    let mut expression = |field, source: Option<&String>| {
        reporter.record_result(&root.join(field), Expression::compile(source?, RuleSite::ENTRY))
    };
    Some(Revenue {
        orders: EventFilter { name: body.event.clone(), filter },
        refund: body.refund.as_ref().map(|refund| Refund {
            event: refund.event.clone(),
            value: expression("refund.value", refund.value.as_ref()),
            key: expression("refund.key", refund.key.as_ref()),
        }),
        order_currency: expression("order_currency", body.order_currency.as_ref()),
        value: expression("value", Some(&body.value))?,
        currency: body.currency.clone(),
        rates,
        margin,
        grace,
        digest: DocumentDigest::from_nodes([&document.tree.without(&["rates", "margin", "grace"])]),
    })
}

fn rates(body: &RevenueDocument, reporter: &mut DocumentReporter<'_>) -> BTreeMap<String, f64> {
    let listed = body.rates.iter().map(|(code, rate)| (DocumentPath::root().field("rates").field(code), code, *rate));
    let mut rates = BTreeMap::new();
    for (path, code, rate) in listed.chain([(DocumentPath::root().field("currency"), &body.currency, 1.0)]) {
        if code.len() != 3 || !code.bytes().all(|letter| letter.is_ascii_uppercase()) {
            reporter.add(&path, format!("invalid currency `{code}`: expected three capital letters, such as `EUR`"));
        } else if !(rate > 0.0 && rate.is_finite()) {
            reporter.add(&path, format!("expected what 1 {code} is worth in {}, as a positive number", body.currency));
        } else if *code == body.currency && (rate - 1.0).abs() > f64::EPSILON {
            reporter.add(&path, format!("{code} is the currency of reports, so its rate is 1: remove it"));
        }
        rates.insert(code.clone(), rate);
    }
    rates
}
