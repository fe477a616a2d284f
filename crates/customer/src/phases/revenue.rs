//! What an order is worth under the `Revenue` document, and which order a refund belongs to.

use std::sync::Arc;

use baton_journey::revenue::{Refund, Revenue};
use baton_model::history::StoredEvent;
use baton_model::text_id::CorrelationKey;
use baton_model::value::Value;
use baton_stats::UnvaluedReason;

use super::goals::goal_value;
use super::patterns::as_key;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// How much of an order is refunded.
#[derive(Clone, Copy)]
pub(crate) struct RefundShare {
    pub share: f64,
    /// The refund should have had an amount, and is taken as a full one.
    pub lacks_value: bool,
}

/// Returns an order's value in the reporting currency, or why it is unknown. Returns `None` if the event is not an
/// order.
pub(super) fn order_value(
    turn: &mut Turn<'_>,
    revenue: &Revenue,
    event: &StoredEvent,
) -> Option<Result<f64, UnvaluedReason>> {
    let view = view(event);
    if event.name != revenue.orders.name
        || revenue.orders.filter.as_ref().is_some_and(|rule| !turn.evaluate(rule, view).value)
    {
        return None;
    }
    let Some(amount) = goal_value(turn.value(&revenue.value, view).as_ref()) else {
        return Some(Err(UnvaluedReason::MissingValue));
    };
    let currency = match &revenue.order_currency {
        Some(currency) => turn.value(currency, view),
        None => event
            .properties
            .get("currency")
            .filter(|it| *it != Value::Null)
            .or_else(|| Some(revenue.currency.as_str().into())),
    };
    // A new rate also applies to the enrolments of earlier versions.
    let rates = &turn.current.revenue.as_deref().filter(|it| it.currency == revenue.currency).unwrap_or(revenue).rates;
    let rate = currency.and_then(|code| rates.get(&code.as_str()?.trim().to_ascii_uppercase()));
    Some(rate.and_then(|rate| goal_value(Some(&Value::Double(amount * rate)))).ok_or(UnvaluedReason::UnknownCurrency))
}

/// The order that is refunded now that this event is known, and which share of it. The event is a refund, or an order
/// that has arrived after its refund. No order is refunded by more than its value.
pub(super) fn find_refund(turn: &mut Turn<'_>, event: &StoredEvent) -> Option<(Arc<StoredEvent>, RefundShare)> {
    let revenue = turn.current.revenue.clone()?;
    let refund = revenue.refund.as_ref()?;
    let is_refund = event.name == refund.event;
    let is_late_order = || {
        event.name == revenue.orders.name
            && refund.key.is_some()
            && turn.log.any_later(event.occurred_at, |it| it.name == refund.event)
    };
    if !is_refund && !is_late_order() {
        return None;
    }
    let key = key_of(turn, refund, event);
    if !is_refund && key.is_none() {
        return None;
    }
    let mut related = turn.log.trusted_events();
    related.retain(|it| {
        (it.name == refund.event || it.name == revenue.orders.name)
            && (it.received_at, it.number) <= (event.received_at, event.number)
            && if key.is_some() { key_of(turn, refund, it) == key } else { it.occurred_at <= event.occurred_at }
    });
    let index = related.iter().rposition(|it| order_value(turn, &revenue, it).is_some())?;
    let order = &related[index];
    let amount = goal_value(turn.value(&revenue.value, view(order)).as_ref()).filter(|amount| *amount > 0.0)?;
    let mut share_of = |event: &StoredEvent| {
        let value = refund.value.as_ref().and_then(|value| turn.value(value, view(event)));
        goal_value(value.as_ref()).map_or(1.0, |refunded| refunded.abs() / amount)
    };
    let others = related[if key.is_some() { 0 } else { index }..]
        .iter()
        .filter(|it| it.name == refund.event && it.number != event.number);
    let earlier = others.map(|it| share_of(it)).sum::<f64>().min(1.0);
    let share = if is_refund { share_of(event).min(1.0 - earlier) } else { earlier };
    let lacks_value = is_refund
        && refund.value.as_ref().is_some_and(|value| goal_value(turn.value(value, view(event)).as_ref()).is_none());
    (share > 0.0).then(|| (Arc::clone(order), RefundShare { share, lacks_value }))
}

fn key_of(turn: &mut Turn<'_>, refund: &Refund, event: &StoredEvent) -> Option<CorrelationKey> {
    as_key(turn.value(refund.key.as_ref()?, view(event))?)
}

fn view(event: &StoredEvent) -> EvaluationView<'_> {
    EvaluationView { is_revenue: true, event: Some(event), ..EvaluationView::default() }
}
