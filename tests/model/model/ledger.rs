//! One customer's orders and refunds, in cents. See "Define revenue" in `docs/guides/insights.md`.
//!
//! The revenue follows from the events alone, so it does not depend on when two customers were merged.

use std::collections::BTreeMap;

use super::statement::Time;
use crate::operation::Order;

/// What a dollar is worth in cents. Each publish moves on to the next rate.
pub(crate) const RATES: [i32; 3] = [50, 75, 125];

/// A world's sums, in cents.
#[derive(Clone, Copy)]
pub(crate) struct Figures {
    /// What the statistics and Insights show for the journey.
    pub revenue: i32,
    /// The part of that which the export has: that of the customers who are not erased.
    pub contributed: i32,
    /// The amounts of all orders in the export, less those of all refunds, regardless of their keys and currencies.
    pub turnover: i32,
}

#[derive(Clone, Copy)]
struct OrderCopy {
    arrived_at: Time,
    occurred_at: Time,
    /// The rate when it arrived.
    rate: i32,
}

#[derive(Clone, Default)]
pub(crate) struct Ledger {
    /// When the customer first entered the journey. Its window outlasts the test.
    entered_at: Option<Time>,
    /// The first copy of each order, under either id.
    orders: BTreeMap<Order, OrderCopy>,
    refunds: Vec<Order>,
    pub(super) turnover: i32,
}

impl Ledger {
    pub(super) fn enter(&mut self, at: Time) {
        self.entered_at.get_or_insert(at);
    }

    pub(super) fn order(&mut self, order: Order, occurred_at: Time, arrived_at: Time, rate: i32) {
        self.orders.entry(order).or_insert(OrderCopy { arrived_at, occurred_at, rate });
        self.turnover += order.price_and_refund().0;
    }

    pub(super) fn refund(&mut self, order: Order) {
        self.refunds.push(order);
        self.turnover -= order.price_and_refund().1;
    }

    pub(super) fn absorb(&mut self, other: Self) {
        self.entered_at = self.entered_at.into_iter().chain(other.entered_at).min();
        for (order, copy) in other.orders {
            let first = self.orders.entry(order).or_insert(copy);
            *first = if copy.arrived_at < first.arrived_at { copy } else { *first };
        }
        self.refunds.extend(other.refunds);
        self.turnover += other.turnover;
    }

    pub(super) fn revenue(&self) -> i32 {
        let value = |(order, OrderCopy { rate, .. }): (&Order, &OrderCopy)| {
            let (price, refund) = order.price_and_refund();
            let refunded: i32 = self.refunds.iter().filter(|refunded| *refunded == order).map(|_| refund).sum();
            let kept = (price - refunded).max(0);
            if order.is_in_dollars() { kept * rate / 100 } else { kept }
        };
        self.orders.iter().filter(|(_, copy)| self.counts(copy.occurred_at)).map(value).sum()
    }

    fn counts(&self, ordered_at: Time) -> bool {
        self.entered_at.is_some_and(|entered_at| entered_at < ordered_at)
    }
}
