//! What an order is worth under the `Revenue` document, whether it repeats an earlier one, and which order a refund
//! belongs to.
//!
//! A *repeated* order has the key of an order that arrived before it. It reaches no goal, and no refund belongs to it.
//! Keys are computed from the customer's history, so they also apply to orders from before the document had a key.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_journey::revenue::Revenue;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::text_id::CorrelationKey;
use baton_model::value::Value;
use baton_rules::Expression;
use baton_stats::UnvaluedReason;

use super::goals::{GoalSignal, goal_value, is_watching};
use super::patterns::as_key;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{CountedOrder, invariants};

/// How much of an order is refunded.
#[derive(Clone, Copy)]
pub(crate) struct RefundShare {
    pub share: f64,
    /// The refund should have had an amount, and is taken as a full one.
    pub lacks_value: bool,
    /// The documents under which the order was counted.
    pub version: DefinitionsVersion,
}

/// Returns an order's value in the reporting currency, or why it is unknown. Returns `None` if the signal is not about
/// an order.
pub(super) fn order_value(
    turn: &mut Turn<'_>,
    revenue: &Revenue,
    signal: GoalSignal<'_>,
) -> Option<Result<f64, UnvaluedReason>> {
    let event = signal.event().filter(|event| is_order(turn, revenue, event))?;
    let view = view(event);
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
    let in_force = signal.definitions(turn).revenue.as_deref();
    let rates = &in_force.filter(|it| it.currency == revenue.currency).unwrap_or(revenue).rates;
    let rate = currency.and_then(|code| rates.get(&code.as_str()?.trim().to_ascii_uppercase()));
    Some(rate.and_then(|rate| goal_value(Some(&Value::Double(amount * rate)))).ok_or(UnvaluedReason::UnknownCurrency))
}

/// Whether a new event is a repeated order. Reads the history only if the event could reach a goal.
pub(super) fn is_repeated_order(turn: &mut Turn<'_>, event: &StoredEvent) -> bool {
    let Some(revenue) = turn.current.revenue.clone().filter(|it| it.orders.name == event.name) else { return false };
    if !is_watching(&turn.state.enrolments) || order_key(turn, &revenue, event).is_none() {
        return false;
    }
    let known = events_up_to(turn, event);
    repeated_orders(turn, &known).contains(&event.number)
}

/// Returns the repeated orders among `events`, which are in the order of their arrival.
pub(super) fn repeated_orders(turn: &mut Turn<'_>, events: &[Arc<StoredEvent>]) -> BTreeSet<InputNumber> {
    let Some(revenue) = turn.current.revenue.clone() else { return BTreeSet::new() };
    let mut keys = BTreeSet::new();
    let repeated = events.iter().filter(|event| order_key(turn, &revenue, event).is_some_and(|key| !keys.insert(key)));
    repeated.map(|event| event.number).collect()
}

/// Returns the trusted events in the order of their arrival, ending with `last`.
pub(super) fn events_up_to(turn: &Turn<'_>, last: &StoredEvent) -> Vec<Arc<StoredEvent>> {
    let mut events = turn.log.trusted_events();
    events.retain(|event| event.number <= last.number);
    events.sort_by_key(|event| event.number);
    events
}

/// If an event that was just counted is an order that can be refunded, remembers the documents that applied to it,
/// and the messages that it has credited.
pub(super) fn remember_order(turn: &mut Turn<'_>, event: &StoredEvent, touches: Vec<SendId>) {
    let is_refundable = |revenue: &Revenue| revenue.refund.is_some() && revenue.orders.name == event.name;
    if !turn.current.revenue.as_deref().is_some_and(is_refundable) {
        return;
    }
    let analytics = &mut Arc::make_mut(&mut turn.state.enrolments).analytics;
    let retention = turn.environment.settings.history_retention;
    analytics.orders.retain(|order| turn.at.duration_since(order.occurred_at) <= retention);
    analytics.add_order(CountedOrder::new(event, turn.current.version, touches));
}

/// The order that is refunded now that this event is known, and which share of it. The event is a refund, or an order
/// that has arrived after its refund. No order is refunded by more than its value.
///
/// `known` returns the events in the order of their arrival, ending with this one.
pub(super) fn find_refund(
    turn: &mut Turn<'_>,
    event: &StoredEvent,
    known: impl FnOnce(&Turn<'_>) -> Vec<Arc<StoredEvent>>,
) -> Option<(Arc<StoredEvent>, RefundShare)> {
    let revenue = turn.current.revenue.clone()?;
    let refund = revenue.refund.as_ref()?;
    let is_refund = event.name == refund.event;
    if !is_refund && event.name != revenue.orders.name {
        return None;
    }
    let key = key_of(turn, refund.key.as_ref(), event);
    if !is_refund && key.is_none() {
        return None;
    }
    let mut related = known(turn);
    if related.iter().all(|it| it.name != refund.event) {
        return None;
    }
    related.retain(|it| {
        (it.name == refund.event || it.name == revenue.orders.name)
            && (key.is_none() || key_of(turn, refund.key.as_ref(), it) == key)
    });
    let repeated = repeated_orders(turn, &related);
    related.retain(|it| !repeated.contains(&it.number) && (key.is_some() || it.occurred_at <= event.occurred_at));
    // Several orders can share the key of refunds. Those before this event have then taken the earlier refunds.
    if !is_refund && related.iter().any(|it| it.number != event.number && is_order(turn, &revenue, it)) {
        return None;
    }
    related.sort_by_key(|it| it.occurred_at);
    let index = related.iter().rposition(|it| is_order(turn, &revenue, it))?;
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
    let version = turn.state.enrolments.analytics.version_of(order).unwrap_or(turn.current.version);
    (share > 0.0).then(|| {
        // An order that arrives after its refunds takes all of them at once.
        invariants::refund_fits_order(share, if is_refund { earlier } else { 0.0 });
        (Arc::clone(order), RefundShare { share, lacks_value, version })
    })
}

fn is_order(turn: &mut Turn<'_>, revenue: &Revenue, event: &StoredEvent) -> bool {
    event.name == revenue.orders.name
        && revenue.orders.filter.as_ref().is_none_or(|rule| turn.evaluate(rule, view(event)).value)
}

/// The key by which an order counts once. Returns `None` if the event is not an order, or has no key.
fn order_key(turn: &mut Turn<'_>, revenue: &Revenue, event: &StoredEvent) -> Option<CorrelationKey> {
    let key = revenue.key.as_ref().filter(|_| is_order(turn, revenue, event));
    key_of(turn, key, event)
}

fn key_of(turn: &mut Turn<'_>, key: Option<&Expression>, event: &StoredEvent) -> Option<CorrelationKey> {
    as_key(turn.value(key?, view(event))?)
}

fn view(event: &StoredEvent) -> EvaluationView<'_> {
    EvaluationView { is_revenue: true, event: Some(event), ..EvaluationView::default() }
}
