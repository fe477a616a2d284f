//! Reads orders and refunds from events, as the `Revenue` document defines them.

use baton_journey::revenue::Revenue;
use baton_model::history::StoredEvent;
use baton_model::text_id::EventName;
use baton_model::value::Value;
use baton_rules::Expression;
use baton_stats::UnvaluedReason;
use xxhash_rust::xxh3::xxh3_64;

use super::goals::{GoalMatch, GoalSignal, goal_value};
use super::patterns::as_key;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{ConversionValue, Order, Refund};

/// Whether an event has the name of orders or of refunds.
pub(super) fn concerns(turn: &Turn<'_>, revenue: &Revenue, event: &StoredEvent) -> bool {
    is_named(turn, event, &revenue.orders.name)
        || revenue.refund.as_ref().is_some_and(|refund| is_named(turn, event, &refund.event))
}

/// Returns the order that the signal is, if it is one.
pub(super) fn order(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> Option<Order> {
    let event = signal.event()?;
    let revenue = turn.environment.library.current().revenue.as_deref()?;
    let value = order_value(turn, revenue, signal)?.known();
    Some(Order {
        key: key_of(turn, revenue.key.as_ref(), event),
        refund_key: key_of(turn, revenue.refund.as_ref().and_then(|refund| refund.key.as_ref()), event),
        amount: goal_value(turn.value(&revenue.value, view(event)).as_ref()),
        value,
    })
}

/// Returns the refund that the signal is, if it is one.
pub(super) fn refund(turn: &mut Turn<'_>, signal: GoalSignal<'_>) -> Option<Refund> {
    let event = signal.event()?;
    let refund = turn.environment.library.current().revenue.as_ref()?.refund.as_ref();
    let refund = refund.filter(|refund| is_named(turn, event, &refund.event))?;
    let amount = GoalMatch::from_expression(turn, refund.value.as_ref(), view(event)).value;
    Some(Refund {
        event: signal.stamp(),
        key: key_of(turn, refund.key.as_ref(), event),
        amount: amount.known().map_or(amount, |amount| ConversionValue::Known(amount.abs())),
    })
}

/// Returns an order's value in the reporting currency. Returns `None` if the signal is not an order.
pub(super) fn order_value(turn: &mut Turn<'_>, revenue: &Revenue, signal: GoalSignal<'_>) -> Option<ConversionValue> {
    let event = signal.event().filter(|event| is_named(turn, event, &revenue.orders.name))?;
    let view = view(event);
    if revenue.orders.filter.as_ref().is_some_and(|rule| !turn.evaluate(rule, view).value) {
        return None;
    }
    let Some(amount) = goal_value(turn.value(&revenue.value, view).as_ref()) else {
        return Some(ConversionValue::Unknown(UnvaluedReason::MissingValue));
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
    let in_force = signal.definitions(turn).revenue.as_deref();
    let rates = &in_force.filter(|it| it.currency == revenue.currency).unwrap_or(revenue).rates;
    let rate = currency.and_then(|code| rates.get(&code.as_str()?.trim().to_ascii_uppercase()));
    let value = rate.and_then(|rate| goal_value(Some(&Value::Double(amount * rate))));
    Some(value.map_or(ConversionValue::Unknown(UnvaluedReason::UnknownCurrency), ConversionValue::Known))
}

fn is_named(turn: &Turn<'_>, event: &StoredEvent, name: &EventName) -> bool {
    turn.current.taxonomy.aliases.are_same(name, &event.name)
}

fn key_of(turn: &mut Turn<'_>, key: Option<&Expression>, event: &StoredEvent) -> Option<u64> {
    Some(xxh3_64(as_key(turn.value(key?, view(event))?)?.as_str().as_bytes()))
}

fn view(event: &StoredEvent) -> EvaluationView<'_> {
    EvaluationView { is_revenue: true, event: Some(event), ..EvaluationView::default() }
}
