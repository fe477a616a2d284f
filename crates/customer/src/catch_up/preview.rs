//! What finishing a catch-up would send, found by catching up on copies of the customers.

use baton_model::catch_up::{CatchUpPreview, OverdueMessages};
use baton_model::event::Event;
use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use super::{STEPS_MAX, in_order};
use crate::{Answer, Command, Customer, Environment, PermitAnswer};

/// Adds a customer with their stored events, each with when it arrived. In `environment` the catch-up is finished.
pub fn add_to_preview(
    preview: &mut CatchUpPreview,
    mut customer: Customer,
    stored: Vec<(Event, Timestamp)>,
    environment: &Environment<'_>,
    is_suppressed: &dyn Fn(&CustomerId, &crate::Permitted) -> bool,
) {
    preview.events += stored.len() as u64;
    preview.undated_events += stored.iter().filter(|(event, _)| event.timestamp.is_none()).count() as u64;
    let Some(dropped) = catch_up(&mut customer, in_order(stored, environment.settings), environment) else {
        preview.skipped_customers += 1;
        return;
    };
    for send in dropped {
        count(preview, &customer, send, |messages| messages.drop += 1);
    }
    let pending: Vec<SendId> = customer.sections().ledger.pending().map(|send| send.id).collect();
    for send in pending {
        let answer = customer.apply(Command::Permit { send, epoch: environment.epoch }, environment).answer;
        if let Answer::Permit(PermitAnswer::Given(permitted)) = answer {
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

/// Takes every step, and returns the sends that were dropped; `None` if a step fails.
fn catch_up(customer: &mut Customer, events: Vec<Event>, environment: &Environment<'_>) -> Option<Vec<SendId>> {
    let mut dropped = Vec::new();
    for next in events.into_iter().map(|event| Some(Box::new(event))).chain([None]) {
        for _ in 0..STEPS_MAX {
            match customer.apply(Command::CatchUp { next: next.clone() }, environment).answer {
                Answer::Ingest(_) | Answer::Unknown => break,
                Answer::Permit(PermitAnswer::Given(permitted)) => dropped.push(permitted.send),
                Answer::Done => {}
                _ => return None,
            }
        }
    }
    Some(dropped)
}
