//! Creates the sends that operators and support agents request. Each is a new send (one message on one channel), and no
//! journey step waits for it.
//!
//! A *resend* repeats a message that was accepted. It skips frequency caps, gaps and send-time optimisation, because
//! the customer asked for it. A *retry* replaces a message that failed. It follows the current documents and must pass
//! every check.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::ids::{DefinitionsVersion, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState, SparseBox};
use baton_model::text_id::ChannelId;
use jiff::Timestamp;

use super::alternate;
use super::transition::transition;
use crate::context::PolicyContext;
use crate::enrolment_data::EnrolmentData;
use crate::intent::SendIntent;
use crate::ledger::{DetachedSend, SendLedger};
use crate::send_decision::SendDecision;

/// Adds a deferred copy of `message` with the id `resend_id`, which the next [`decide`](crate::decide) checks. `detail`
/// states who requested it and why. Returns `None` if the message is not in the ledger.
pub fn resend(
    message: SendId,
    resend_id: SendId,
    enrolment_data: EnrolmentData,
    detail: &str,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let previous = ledger.get(message)?;
    let origin = ledger.original(message);
    let send = OutboundMessage {
        id: resend_id,
        decided_at: context.at,
        defer_base: context.at,
        state: SendState::Deferred { wake: Some(context.at), reason: Reason::new(ReasonCode::Operator, detail) },
        engagement: SparseBox::default(),
        went_to: None,
        ..previous
    };
    Arc::make_mut(ledger).put_detached(send.clone(), DetachedSend { origin, enrolment_data: Some(enrolment_data) });
    let link =
        CheckRecord { name: "accepted_before".to_owned(), passed: true, detail: origin.to_string(), explain: None };
    Some(transition(send, None, vec![link], ledger, context))
}

/// Adds a deferred retry of a failed message, built from its step at `version`, which the next
/// [`decide`](crate::decide) checks. Returns `None` if that version has no such step.
pub fn retry_failed(
    failed: &OutboundMessage,
    version: DefinitionsVersion,
    enrolment_data: EnrolmentData,
    detail: &str,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<SendDecision> {
    let intent = SendIntent { version, ..SendIntent::from_send(failed) };
    let message = context.messages.message(version, &intent.journey, &intent.step)?;
    let reason = Reason::new(ReasonCode::Operator, detail);
    let send = OutboundMessage {
        id: failed.id.retry(),
        ..alternate::new_send(&intent, &failed.kind.channel, &message, reason, context)
    };
    Arc::make_mut(ledger)
        .put_detached(send.clone(), DetachedSend { origin: failed.id, enrolment_data: Some(enrolment_data) });
    let link =
        CheckRecord { name: "failed_before".to_owned(), passed: true, detail: failed.id.to_string(), explain: None };
    Some(transition(send, None, vec![link], ledger, context))
}

/// Adds a deferred message that no enrolment sends, such as an agent's reply, which the next [`decide`](crate::decide)
/// checks. Its `max_defer` counts from `defer_base`. Returns `None` if the intent's step does not exist.
pub fn send_detached(
    intent: &SendIntent,
    channel: &ChannelId,
    enrolment_data: EnrolmentData,
    defer_base: Timestamp,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> Option<(SendId, SendDecision)> {
    let message = context.messages.message(intent.version, &intent.journey, &intent.step)?;
    let reason = Reason::new(ReasonCode::Operator, "written by an agent");
    let send = OutboundMessage { defer_base, ..alternate::new_send(intent, channel, &message, reason, context) };
    Arc::make_mut(ledger)
        .put_detached(send.clone(), DetachedSend { origin: send.id, enrolment_data: Some(enrolment_data) });
    Some((send.id, transition(send, None, Vec::new(), ledger, context)))
}
