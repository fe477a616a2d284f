//! Previews which overdue messages would go out if the catch-up after a restore were finished now. It decides on copies
//! of the customers.

use baton_governance::was_attempted;
use baton_model::catch_up::{CatchUpPreview, OverdueMessages};
use baton_model::event::Event;
use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use super::{STEPS_MAX, sort_by_occurrence};
use crate::{CommandResponse, Customer, CustomerCommand, DecisionEnvironment, DeliveryPermit, PermitResponse};

/// Adds one customer's overdue messages to `preview`. `stored` has their undecided events with the receive times. In
/// `environment`, the catch-up must be marked as finished.
pub fn add_to_preview(
    preview: &mut CatchUpPreview,
    mut customer: Customer,
    stored: Vec<(Event, Timestamp)>,
    environment: &DecisionEnvironment<'_>,
    is_suppressed: &dyn Fn(&CustomerId, &DeliveryPermit) -> bool,
) {
    preview.events += stored.len() as u64;
    preview.undated_events += stored.iter().filter(|(event, _)| event.timestamp.is_none()).count() as u64;
    let attempted: Vec<SendId> =
        customer.sections().ledger.pending().filter(|send| was_attempted(&send.state)).map(|send| send.id).collect();
    let Some(dropped) = catch_up(&mut customer, sort_by_occurrence(stored, environment.settings), environment) else {
        preview.skipped_customers += 1;
        return;
    };
    for DeliveryPermit { send, providers, charge, .. } in dropped {
        count(preview, &customer, send, |messages| {
            messages.drop += 1;
            messages.attempted += u64::from(attempted.contains(&send));
            messages.routes.insert(providers);
            if let Some(charge) = charge {
                let charged = messages.charged.entry(charge.account.period).or_default();
                charged.count += 1;
                charged.cost = charged.cost.max(charge.cost);
            }
        });
    }
    let pending: Vec<SendId> = customer.sections().ledger.pending().map(|send| send.id).collect();
    for send in pending {
        let response = customer.apply(CustomerCommand::Permit { send, epoch: environment.epoch }, environment).response;
        if let CommandResponse::Permit(PermitResponse::Given(permitted)) = response {
            if is_suppressed(customer.id(), &permitted) {
                continue;
            }
            count(preview, &customer, send, |messages| {
                messages.send += 1;
                if messages.customers.len() < OverdueMessages::CUSTOMERS_MAX
                    && !messages.customers.contains(customer.id())
                {
                    messages.customers.push(customer.id().clone());
                }
            });
        } else if customer.sections().ledger.pending().any(|pending| pending.id == send) {
            count(preview, &customer, send, |messages| messages.defer += 1);
        }
    }
}

fn count(preview: &mut CatchUpPreview, customer: &Customer, send: SendId, add: impl FnOnce(&mut OverdueMessages)) {
    let Some(send) = customer.sections().ledger.get(send) else { return };
    let kind = &send.kind;
    let messages = preview.messages.entry((kind.journey.clone(), kind.step.clone(), kind.channel.clone())).or_default();
    messages.first_due = Some(messages.first_due.map_or(send.decided_at, |first| first.min(send.decided_at)));
    add(messages);
}

/// Takes every step, and returns the permits of the sends that were dropped; `None` if a step fails, or if the
/// steps do not end.
fn catch_up(
    customer: &mut Customer,
    events: Vec<Event>,
    environment: &DecisionEnvironment<'_>,
) -> Option<Vec<DeliveryPermit>> {
    let mut dropped = Vec::new();
    for next in events.into_iter().map(|event| Some(Box::new(event))).chain([None]) {
        for step in 0.. {
            match customer.apply(CustomerCommand::CatchUp { next: next.clone() }, environment).response {
                // The event was decided, or no step is left.
                CommandResponse::Ingest(_) | CommandResponse::Unknown => break,
                _ if step == STEPS_MAX => return None,
                // A catch-up step returns a permit only for a send that it has dropped.
                CommandResponse::Permit(PermitResponse::Given(permitted)) => dropped.push(*permitted),
                CommandResponse::Done => {}
                _ => return None,
            }
        }
    }
    Some(dropped)
}
