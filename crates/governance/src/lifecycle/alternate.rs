//! Creates sends, and falls back to a message step's next channel. A *send* is one message on one channel, so a
//! fallback is a new send for the same visit to the step.

use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendAttributes, SendState, SparseBox};
use baton_model::text_id::ChannelId;

use crate::context::PolicyContext;
use crate::intent::SendIntent;
use crate::ledger::SendLedger;
use crate::message::{ChannelStrategy, MessageSpec, RefusalAction};
use crate::pipeline::permission::permits;
use crate::pipeline::reachability::ranked_channels;

/// Creates the send for `intent` on `channel`. It is deferred and due at once, so that the policy checks run next.
pub(crate) fn new_send(
    intent: &SendIntent,
    channel: &ChannelId,
    message: &MessageSpec<'_>,
    reason: Reason,
    context: &PolicyContext<'_>,
) -> OutboundMessage {
    OutboundMessage {
        id: SendId::derive(context.cluster, intent.enrolment, &intent.step, intent.visit, channel),
        enrolment: intent.enrolment,
        visit: intent.visit,
        kind: Arc::new(SendAttributes {
            journey: intent.journey.clone(),
            version: intent.version,
            corrected_in: None,
            step: intent.step.clone(),
            channel: channel.clone(),
            template: message.template.clone(),
            category: message.category,
            priority: message.priority,
            topic: message.topic.cloned(),
            purpose: message.purpose.cloned(),
            role: message.role.map(str::to_owned),
        }),
        decided_at: context.at,
        defer_base: context.at,
        state: SendState::Deferred { wake: Some(context.at), reason },
        engagement: SparseBox::default(),
        went_to: None,
    }
}

/// Creates a send on the next reachable channel that this visit has not tried.
///
/// Returns `None` if there is no such channel, the message goes to all its channels anyway, the send is detached from
/// its enrolment (such as a resend), or another device may still get the message.
pub(super) fn next_channel_send(
    send: &OutboundMessage,
    message: &MessageSpec<'_>,
    reason: &Reason,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
) -> Option<OutboundMessage> {
    if message.strategy == ChannelStrategy::All || ledger.detached().contains_key(&send.id) {
        return None;
    }
    if ledger.sibling_sends(send).any(|other| other.may_arrive()) {
        return None;
    }
    let tried = |channel: &ChannelId| {
        *channel == send.kind.channel
            || ledger
                .visit_sends(send.enrolment, &send.kind.step, send.visit)
                .any(|existing| existing.kind.channel == *channel)
    };
    let provenance = context.provenance_for(send, ledger);
    let channel = ranked_channels(message, &provenance, ledger, context).into_iter().find(|channel| !tried(channel))?;
    // If the opt-out also covers the next channel, stop here, so that the refusal is not recorded for every channel.
    if is_forbidden(reason) && !permits(message, channel, &provenance, context) {
        return None;
    }
    let intent = SendIntent::from_send(send);
    Some(new_send(&intent, channel, message, reason.clone(), context))
}

/// Adds the next channel's send to the ledger, if the recipient did not permit `send` or its step has
/// `on_failed: alternate`.
pub(super) fn fall_back_after_failure(
    send: &OutboundMessage,
    reason: &Reason,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) {
    let message =
        context.message(send).filter(|message| is_forbidden(reason) || message.on_failed == RefusalAction::Alternate);
    let next = message.and_then(|message| next_channel_send(send, &message, reason, ledger, context));
    if let Some(next) = next {
        Arc::make_mut(ledger).put(next);
    }
}

/// Returns whether `reason` means that the recipient does not permit the message.
pub(super) fn is_forbidden(reason: &Reason) -> bool {
    matches!(reason.code, ReasonCode::SuppressionList | ReasonCode::Unsubscribed | ReasonCode::Consent)
}
