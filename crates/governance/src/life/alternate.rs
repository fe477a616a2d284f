//! Alternate: another channel for the same visit, as another send.

use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendAttributes, SendState, SparseBox};
use baton_model::text_id::ChannelId;

use crate::intent::Intent;
use crate::ledger::Ledger;
use crate::message::{Message, OnRefusal, Strategy};
use crate::pipeline::permission::permits;
use crate::pipeline::reachability::reachable;
use crate::world::World;

/// A send that is decided for the first time: deferred until it has been.
pub(super) fn first(
    intent: &Intent,
    channel: &ChannelId,
    message: &Message<'_>,
    reason: Reason,
    world: &World<'_>,
) -> OutboundMessage {
    OutboundMessage {
        id: SendId::derive(world.cluster, intent.enrolment, &intent.step, intent.visit, channel),
        enrolment: intent.enrolment,
        visit: intent.visit,
        kind: Arc::new(SendAttributes {
            journey: intent.journey.clone(),
            version: intent.version,
            step: intent.step.clone(),
            channel: channel.clone(),
            template: message.template.clone(),
            category: message.category,
            priority: message.priority,
            topic: message.topic.cloned(),
            purpose: message.purpose.cloned(),
            role: message.role.map(str::to_owned),
        }),
        decided_at: world.at,
        defer_base: world.at,
        state: SendState::Deferred { wake: Some(world.at), reason },
        engagement: SparseBox::default(),
        went_to: None,
    }
}

/// The send on the next channel that reaches the customer and has no send for this visit yet; `None` after the last one, and
/// for a message that goes to all its channels anyway, for one that somebody asked for, and while another device may get the message.
pub(super) fn next(
    send: &OutboundMessage,
    message: &Message<'_>,
    reason: &Reason,
    ledger: &Ledger,
    world: &World<'_>,
) -> Option<OutboundMessage> {
    if message.strategy == Strategy::All || ledger.resends().contains_key(&send.id) {
        return None;
    }
    if ledger.to_other_devices(send).any(|other| other.may_arrive()) {
        return None;
    }
    let tried = |channel: &ChannelId| {
        *channel == send.kind.channel
            || ledger.visit(send.enrolment, &send.kind.step, send.visit).any(|known| known.kind.channel == *channel)
    };
    let provenance = world.provenance_of(send, ledger);
    let channel = reachable(message, &provenance, ledger, world).into_iter().find(|channel| !tried(channel))?;
    // An opt-out that applies to all channels is recorded once.
    if is_forbidden(reason) && !permits(message, channel, &provenance, world) {
        return None;
    }
    let intent = Intent::of(send);
    Some(first(&intent, channel, message, reason.clone(), world))
}

/// After a send was refused, or failed in a step that asks for an alternate: adds the next channel's send, due at once.
pub(super) fn after_failure(send: &OutboundMessage, reason: &Reason, ledger: &mut Arc<Ledger>, world: &World<'_>) {
    let message =
        world.message(send).filter(|message| is_forbidden(reason) || message.on_failed == OnRefusal::Alternate);
    let next = message.and_then(|message| next(send, &message, reason, ledger, world));
    if let Some(next) = next {
        Arc::make_mut(ledger).put(next);
    }
}

/// Whether the recipient does not permit the message.
pub(super) fn is_forbidden(reason: &Reason) -> bool {
    matches!(reason.code, ReasonCode::SuppressionList | ReasonCode::Unsubscribed | ReasonCode::Consent)
}
