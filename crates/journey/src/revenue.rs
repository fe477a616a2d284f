//! The compiled `Revenue` document.

use std::collections::BTreeMap;

use baton_model::text_id::EventName;
use baton_rules::Expression;
use jiff::SignedDuration;

use crate::digest::DocumentDigest;
use crate::measure::EventFilter;

/// The longest time for which verdicts can wait for late orders.
pub const GRACE_MAX: SignedDuration = SignedDuration::from_hours(30 * 24);

/// What counts as revenue.
#[derive(Debug, Clone)]
pub struct Revenue {
    /// The events that are orders.
    pub orders: EventFilter,
    /// The amount of an order, in its own currency.
    pub value: Expression,
    /// An expression that has the same value for all copies of an order.
    pub key: Option<Expression>,
    /// The currency of reports.
    pub currency: String,
    /// The currency of an order, unless it is the property `currency`.
    pub order_currency: Option<Expression>,
    /// The value of one unit of each known currency, including that of reports.
    pub rates: BTreeMap<String, f64>,
    /// The share of revenue that is left after the cost of goods.
    pub margin: f64,
    /// How long verdicts wait for late orders.
    pub grace: SignedDuration,
    /// What reduces the value of an order.
    pub refund: Option<Refund>,
    /// A hash of all fields except the rates, the margin and the waiting periods, which can change without making
    /// results incomparable.
    pub digest: DocumentDigest,
}

/// An event that refunds an order.
#[derive(Debug, Clone)]
pub struct Refund {
    /// Its name.
    pub event: EventName,
    /// Its amount, in the currency of the order.
    pub value: Option<Expression>,
    /// An expression that has the same value for an order and its refunds.
    pub key: Option<Expression>,
    /// How long the daily review waits for refunds.
    pub return_period: SignedDuration,
}
