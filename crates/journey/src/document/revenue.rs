//! The `Revenue` document.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::EventName;
use baton_rules::RuleDocument;

/// What counts as revenue. A goal refers to it with `revenue: true`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Revenue")]
pub struct RevenueDocument {
    /// Must be `default`, because a cluster has one definition of revenue.
    pub id: String,
    /// The name of the event for an order.
    pub event: EventName,
    /// A rule that an order must match, for example to leave out test orders.
    #[serde(rename = "where", default)]
    pub filter: Option<RuleDocument>,
    /// A CEL expression for the amount of an order, such as `event.properties.total`.
    pub value: String,
    /// A CEL expression that identifies an order, such as `event.properties.order_id`. Of a customer's orders with the
    /// same key, only the first to arrive counts. Defaults to `refund.key`. Without a key, every event counts.
    #[serde(default)]
    pub key: Option<String>,
    /// The ISO 4217 code of the currency of all reports, costs and budgets, such as `EUR`.
    pub currency: String,
    /// A CEL expression for the currency of an order. Defaults to the property `currency`, or to `currency` above for
    /// an order without that property.
    #[serde(default)]
    pub order_currency: Option<String>,
    /// What one unit of each other currency is worth, such as `{USD: 0.92}`.
    #[serde(default)]
    pub rates: BTreeMap<String, f64>,
    /// The share of revenue that is left after the cost of goods, such as `0.4`. Defaults to 1.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1))]
    pub margin: Option<f64>,
    /// How long verdicts wait for late orders after a window has ended. Defaults to `3d`, and can be up to `30d`.
    #[serde(default)]
    pub grace: Option<CalendarSpan>,
    /// What reduces the value of an earlier order.
    #[serde(default)]
    pub refund: Option<RefundDocument>,
}

/// An event that refunds an order, or a part of it.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Refund")]
pub struct RefundDocument {
    /// The name of the event.
    pub event: EventName,
    /// A CEL expression for the refunded amount, in the currency of the order. Without an amount, the whole order is
    /// refunded. If the expression gives none, that is also reported as a missing value.
    #[serde(default)]
    pub value: Option<String>,
    /// A CEL expression that is equal for an order and its refunds, such as `event.properties.order_id`. Defaults to
    /// the `key` of orders. A refund without a key belongs to the customer's latest order before it.
    #[serde(default)]
    pub key: Option<String>,
    /// The return period: how long the daily review waits for refunds after a window has ended. Refunds count for that
    /// long, and for at least 30 days. Defaults to `14d`, and can be up to `365d`.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
}
