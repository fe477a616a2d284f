//! Validates and compiles the `Revenue` document.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_rules::{Expression, Rule, RuleNames, RuleSite};
use jiff::SignedDuration;

use super::reporter;
use crate::digest::DocumentDigest;
use crate::document::revenue::RevenueDocument;
use crate::document::{Document, DocumentBody};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::measure::EventFilter;
use crate::revenue::{GRACE_MAX, Refund, Revenue};
use crate::text::node::{YamlNode, YamlValue};
use crate::text::path::DocumentPath;

/// A refund needs its order, which a customer's history keeps for 400 days by default.
const RETURN_PERIOD_MAX: SignedDuration = SignedDuration::from_hours(365 * 24);

/// Long enough for the orders of a weekend that are reported on Monday.
const GRACE_DEFAULT: SignedDuration = SignedDuration::from_hours(3 * 24);

/// The statutory right of withdrawal in the EU and the UK.
const RETURN_PERIOD_DEFAULT: SignedDuration = SignedDuration::from_hours(14 * 24);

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
    let grace = waiting_period(body.grace, GRACE_MAX, "grace", reporter).unwrap_or(GRACE_DEFAULT);
    let within = body.refund.as_ref().and_then(|refund| refund.within);
    let return_period =
        waiting_period(within, RETURN_PERIOD_MAX, "refund.within", reporter).unwrap_or(RETURN_PERIOD_DEFAULT);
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
    let order_key = expression("key", body.key.as_ref());
    let refund_key = expression("refund.key", body.refund.as_ref().and_then(|refund| refund.key.as_ref()));
    Some(Revenue {
        orders: EventFilter { name: body.event.clone(), filter },
        refund: body.refund.as_ref().map(|refund| Refund {
            event: refund.event.clone(),
            value: expression("refund.value", refund.value.as_ref()),
            key: refund_key.clone().or_else(|| order_key.clone()),
            return_period,
        }),
        key: order_key.or(refund_key),
        order_currency: expression("order_currency", body.order_currency.as_ref()),
        value: expression("value", Some(&body.value))?,
        currency: body.currency.clone(),
        rates,
        margin,
        grace,
        digest: digest(&document.tree),
    })
}

/// Checks a time for which results wait.
fn waiting_period(
    span: Option<CalendarSpan>,
    longest: SignedDuration,
    field: &str,
    reporter: &mut DocumentReporter<'_>,
) -> Option<SignedDuration> {
    let period = SignedDuration::from_secs_f64(span?.nominal_seconds());
    if period.is_negative() || period > longest {
        let days = longest.as_hours() / 24;
        reporter.add(&DocumentPath::root().join(field), format!("expected a duration from `0d` to `{days}d`"));
    }
    Some(period)
}

fn digest(document: &YamlNode) -> DocumentDigest {
    let mut material = document.without(&["rates", "margin", "grace"]);
    if let YamlValue::Map(fields) = &mut material.data
        && let Some(refund) =
            fields.iter_mut().find(|field| field.name == "refund" && field.value.get("within").is_some())
    {
        refund.value = refund.value.without(&["within"]);
    }
    DocumentDigest::from_nodes([&material])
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
