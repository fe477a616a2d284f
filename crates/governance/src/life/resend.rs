//! Resend and retry: an operator asks for a message again. Either is a send of its own, made of the same step.
//!
//! A resend repeats a message that was accepted. It skips the checks on how many messages there were, and when, because the customer
//! asked for it. A retry replaces a message that failed. It follows the current documents and passes every check.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState, SparseBox};
use baton_model::text_id::ChannelId;
use jiff::Timestamp;

use super::alternate;
use super::transition::transition;
use crate::carried::Carried;
use crate::decided::Decided;
use crate::intent::Intent;
use crate::ledger::{Ledger, Resend};
use crate::world::World;

/// Puts the message into the ledger once more, as `again`: it is deferred, and the next [`decide`](crate::decide) runs the pipeline. `why`
/// says who asks, and why. `None` if the message is not known.
pub fn resend(
    (message, again): (SendId, SendId),
    carried: Carried,
    why: &str,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Option<Decided> {
    let first = ledger.get(message)?;
    let of = ledger.original(message);
    let send = OutboundMessage {
        id: again,
        decided_at: world.at,
        defer_base: world.at,
        state: SendState::Deferred { wake: Some(world.at), reason: Reason::new(ReasonCode::Operator, why) },
        engagement: SparseBox::default(),
        went_to: None,
        ..first
    };
    Arc::make_mut(ledger).put_resend(send.clone(), Resend { of, carried: Some(carried) });
    let link = CheckRecord { name: "accepted_before".to_owned(), passed: true, detail: of.to_string(), explain: None };
    Some(transition(send, None, vec![link], ledger, world))
}

/// Adds the retry of a failed message to the ledger, made of its step as it is at `version`. It is deferred, and the next
/// [`decide`](crate::decide) runs the pipeline. `None` if that version has no such step.
pub fn retry_failed(
    failed: &OutboundMessage,
    version: DefinitionsVersion,
    carried: Carried,
    why: &str,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Option<Decided> {
    let intent = Intent { version, ..Intent::of(failed) };
    let message = world.messages.message(version, &intent.journey, &intent.step)?;
    let reason = Reason::new(ReasonCode::Operator, why);
    let send = OutboundMessage {
        id: failed.id.retry(),
        ..alternate::first(&intent, &failed.kind.channel, &message, reason, world)
    };
    Arc::make_mut(ledger).put_resend(send.clone(), Resend { of: failed.id, carried: Some(carried) });
    let link =
        CheckRecord { name: "failed_before".to_owned(), passed: true, detail: failed.id.to_string(), explain: None };
    Some(transition(send, None, vec![link], ledger, world))
}

/// Adds a message that no enrolment sends, such as an agent's reply. Its time to wait counts from `defer_base`. It is deferred, and the next
/// [`decide`](crate::decide) runs the pipeline.
pub fn send_detached(
    intent: &Intent,
    channel: &ChannelId,
    carried: Carried,
    defer_base: Timestamp,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Option<(SendId, Decided)> {
    let message = world.messages.message(intent.version, &intent.journey, &intent.step)?;
    let reason = Reason::new(ReasonCode::Operator, "written by an agent");
    let send = OutboundMessage { defer_base, ..alternate::first(intent, channel, &message, reason, world) };
    Arc::make_mut(ledger).put_resend(send.clone(), Resend { of: send.id, carried: Some(carried) });
    Some((send.id, transition(send, None, Vec::new(), ledger, world)))
}
