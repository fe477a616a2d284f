//! Handles the actions of a support agent in the customer's conversation.
//!
//! Each action is an event, so it is deduplicated, replayed, merged, exported and erased like any other, and journeys
//! can react to it.

use std::sync::Arc;

use baton_governance::{EnrolmentData, Provenance, SendIntent, SendLedger};
use baton_model::conversation::{ACTION_MARK, AGENT_REPLY_ID, AgentAction, ConversationState, is_cancellable};
use baton_model::event::Event;
use baton_model::history::StoredEvent;
use baton_model::ids::Visit;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::Owner;
use baton_model::value::Value;

use super::{approve, ingest};
use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, EventArrival, IngestVerdict, conversation};

/// Applies an action. The event's [`ACTION_MARK`] has the revision of the conversation that the agent has seen. That
/// value is not stored, so a replay skips the check for conflicts.
pub(super) fn run(turn: &mut Turn<'_>, action: AgentAction, mut event: Event) -> Result<CommandResponse, AbortReason> {
    if ingest::is_duplicate(turn, &event) {
        return Err(AbortReason::Duplicate(None));
    }
    let agent = event.properties.text("agent").and_then(|name| Owner::new(name).ok()).ok_or(AbortReason::Unknown)?;
    fire_timers::fire_due(turn);
    if let Some(Value::Int(seen_revision)) = event.context.get(ACTION_MARK) {
        check_allowed(turn, action, &agent, seen_revision.unsigned_abs())?;
    }
    event.context = event.context.with(ACTION_MARK, Value::Bool(true));
    let at = turn.at;
    let event = ingest::store(
        turn,
        event,
        ingest::EventTiming { occurred_at: at, arrival: EventArrival::Normal, historical: false },
    );
    turn.changed_facts.events.push(event.name.clone());
    let conversation = conversation::edit(turn);
    match action {
        AgentAction::Take => {
            if conversation.state == ConversationState::Closed {
                conversation.set_state(ConversationState::Open, at);
            }
            conversation.owner = Some(agent);
        }
        AgentAction::Release => conversation.owner = None,
        AgentAction::Note => {}
        AgentAction::Reply => {
            conversation.set_state(ConversationState::Waiting, at);
            conversation.owner = Some(agent);
            send_reply(turn, &event).ok_or(AbortReason::Unknown)?;
        }
        AgentAction::Close => {
            conversation.set_state(ConversationState::Closed, at);
            conversation.owner = None;

            resume(turn, agent, &event);
        }
    }
    pass::react(turn, Stimulus::Event(event));
    Ok(CommandResponse::Ingest(IngestVerdict::Accepted))
}

fn check_allowed(turn: &Turn<'_>, action: AgentAction, agent: &Owner, seen_revision: u64) -> Result<(), AbortReason> {
    let conversation = turn.state.enrolments.conversation.as_ref().ok_or(AbortReason::Unknown)?;
    let colleague = conversation.owner.as_ref().filter(|owner| *owner != agent);
    let is_full = || {
        turn.state.ledger.pending().filter(|send| send.kind.category == Category::Transactional).count()
            >= SendLedger::PENDING_MAX
    };
    Err(AbortReason::Refused(match (action, colleague) {
        (AgentAction::Note, _) => return Ok(()),
        _ if seen_revision != conversation.revision => {
            "the conversation has changed: read what is new, and try again".to_owned()
        }
        (AgentAction::Take, _) => return Ok(()),
        (_, Some(colleague)) => format!("{colleague} has taken this conversation: take it over first"),
        (AgentAction::Close, _) if conversation.state == ConversationState::Closed => {
            "the conversation is already closed".to_owned()
        }
        (AgentAction::Reply, _) if is_full() => {
            "the customer has too many pending messages: try again later".to_owned()
        }
        _ => return Ok(()),
    }))
}

/// Creates the send for a reply. It has no enrolment, so the event's message id is used as the enrolment id, which
/// links the event to the send.
fn send_reply(turn: &mut Turn<'_>, event: &Arc<StoredEvent>) -> Option<()> {
    let channel = turn.current.taxonomy.channels.get(event.properties.text("channel")?)?.clone();
    let intent = SendIntent {
        enrolment: event.message_id.as_str().parse().ok()?,
        journey: AGENT_REPLY_ID.parse().ok()?,
        version: turn.current.version,
        step: "reply".parse().ok()?,
        visit: Visit(1),
    };
    // A WhatsApp reply must expire with the reply window, which the customer's last message opened.
    let window = conversation::edit(turn).whatsapp.as_ref().filter(|_| channel.kind == ChannelKind::Whatsapp);
    let defer_base = window.map_or(event.occurred_at, |(opened_at, _)| *opened_at);
    // The agent may have chosen an address from which an unverified message came.
    let chosen = channel.address_trait().zip(event.properties.get("to"));
    let traits = chosen.into_iter().map(|(name, address)| (name.to_owned(), address)).collect();
    let event = Provenance { traits, ..Provenance::default() }.attach(event);
    let enrolment_data = EnrolmentData { event, context: None };
    let (id, decided) = turn.govern(|ledger, policy_context, _| {
        baton_governance::send_detached(&intent, &channel.id, enrolment_data, defer_base, ledger, policy_context)
    })?;
    turn.record_send_decisions([decided]);
    conversation::edit(turn).last_reply = Some(id);
    Some(())
}

/// Cancels the waiting messages if the agent has asked for that, and lets the `escalate` steps continue.
fn resume(turn: &mut Turn<'_>, agent: Owner, event: &StoredEvent) {
    if event.properties.get("cancel_waiting") == Some(Value::Bool(true)) {
        let reason = Reason::new(ReasonCode::Operator, format!("{agent} closed the conversation"));

        let decided = turn.govern(|ledger, policy_context, _| {
            baton_governance::cancel_where(is_cancellable, &reason, ledger, policy_context)
        });
        turn.record_send_decisions(decided);
    }
    let response = approve::ApprovalResponse {
        approved: true,
        by: agent,
        reason: "closed the conversation".to_owned(),
        choice: None,
    };
    let Some(escalation) = conversation::edit(turn).escalation.take() else { return };
    for enrolment in conversation::escalated_enrolments(turn, &escalation) {
        approve::apply_response(turn, enrolment, &response);
    }
}
