//! How received messages, `escalate` steps, merges and time change a customer's conversation with support. Agents
//! change it in `commands/agent_action.rs`.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_journey::step::StepKind;
use baton_journey::step::approval::ApprovalStep;
use baton_model::conversation::{
    Conversation, ConversationState, Escalation, Excerpt, MessageSummary, SURVEY_ANSWER, channel_type_of, is_automatic,
    labels_of,
};
use baton_model::email_reply::strip_quotations;
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::printable::one_line;
use baton_model::profile::SendingPause;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::Owner;
use jiff::Timestamp;

use crate::WaitState;
use crate::turn::Turn;

const EXCERPT_CHARS_MAX: usize = 160;
const LABELS_MAX: usize = 8;

/// The maximum age of a received message that opens a conversation. One that is too late to trigger journeys, as after
/// an outage, still needs a reply. An older one is treated as a backfill.
const DELAY_MAX: jiff::SignedDuration = jiff::SignedDuration::from_hours(7 * 24);

/// Returns the conversation for editing, and advances its revision. Creates it if there is none.
pub(crate) fn edit<'t>(turn: &'t mut Turn<'_>) -> &'t mut Conversation {
    let conversation = Arc::make_mut(&mut turn.state.enrolments).conversation.get_or_insert_default();
    // A conversation that has expired must not begin again with revisions that were used before.
    conversation.revision = turn.state.head.next_input.0.max(conversation.revision + 1);
    conversation
}

/// Opens the conversation if the event is a message that a person should read.
pub(crate) fn receive(turn: &mut Turn<'_>, event: &StoredEvent) {
    let Some(channel_type) = channel_type_of(event) else { return };
    let properties = &event.properties;
    let needs_reply = properties.text("keyword").is_none() && !properties.contains(SURVEY_ANSWER);
    if is_automatic(properties)
        || turn.at.duration_since(event.occurred_at) > DELAY_MAX
        || turn.provenance_of(event).is_guest()
        || !(needs_reply || turn.state.enrolments.conversation.is_some())
    {
        return;
    }
    let phone = Channel::placeholder(ChannelKind::Whatsapp)
        .address(&turn.state.profile)
        .filter(|_| channel_type == "whatsapp")
        .map(String::from);
    let at = event.occurred_at;
    let conversation = edit(turn);
    conversation.whatsapp = conversation.whatsapp.take().max(phone.map(|phone| (at, phone)));
    if needs_reply {
        conversation.set_state(ConversationState::Open, at);
        if conversation.latest.as_ref().is_none_or(|latest| latest.at <= at) {
            conversation.latest = Some(summary(event, channel_type));
        }
    }
}

fn summary(event: &StoredEvent, channel_type: &str) -> MessageSummary {
    let text = ["text", "subject"]
        .into_iter()
        .filter_map(|name| event.properties.text(name))
        .map(strip_quotations)
        .find(|text| !text.is_empty());
    let words = text.unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
    MessageSummary {
        at: event.occurred_at,
        channel_type: channel_type.to_owned(),
        excerpt: Excerpt { text: one_line(&words, EXCERPT_CHARS_MAX) },
        labels: labels_of(event).iter().take(LABELS_MAX).map(|label| one_line(label, EXCERPT_CHARS_MAX)).collect(),
    }
}

/// Opens the conversation for an `escalate` step, whose pause ends at `until` at the latest.
pub(crate) fn escalate(turn: &mut Turn<'_>, journey: &Journey, step: &ApprovalStep, until: Option<Timestamp>) {
    let at = turn.at;
    let by = Owner::new(journey.id.as_str()).ok().filter(|_| step.pauses_messages);
    let pause =
        by.map(|by| SendingPause { by, reason: format!("in a conversation with {}", step.assignee), since: at, until });
    let conversation = edit(turn);
    conversation.set_state(ConversationState::Open, at);
    conversation.escalate(Escalation { team: step.assignee.clone(), journey: journey.id.clone(), at, pause });
}

/// Adds the conversation of a merged customer.
pub(crate) fn absorb(turn: &mut Turn<'_>, theirs: Conversation) {
    Arc::make_mut(&mut turn.state.enrolments).conversation.get_or_insert_default().absorb(theirs);
    edit(turn);
}

/// Returns the enrolments that wait for this escalation. The `escalate` step of another journey needs its own response,
/// unless it has `pause`.
pub(crate) fn escalated_enrolments(turn: &Turn<'_>, escalation: &Escalation) -> Vec<EnrolmentId> {
    let waiting = turn.state.enrolments.live.values().filter(|enrolment| {
        enrolment.paused_departure.is_none() && matches!(enrolment.position.waiting, WaitState::Approval { .. })
    });
    waiting
        .filter_map(|enrolment| {
            let journey = turn.journey_of(enrolment)?;
            let (_, step) = journey.find(&enrolment.position.step)?;
            matches!(
                &step.kind,
                StepKind::Approval(step)
                    if step.pauses_messages || (step.is_escalation && journey.id == escalation.journey)
            )
            .then_some(enrolment.id)
        })
        .collect()
}

/// Updates the conversation at the end of a decision, for a failed reply, a completed `escalate` step, and retention.
pub(crate) fn finish(turn: &mut Turn<'_>) {
    let Some(stored) = turn.state.enrolments.conversation.as_deref() else { return };
    let at = turn.at;
    let is_expired = |then| at.duration_since(then) >= turn.environment.settings.history_retention;
    let mut next = stored.clone();
    if next.last_reply.take_if(|id| turn.state.ledger.get(*id).is_some_and(|send| has_failed(&send))).is_some() {
        next.set_state(ConversationState::Open, at);
    }
    // An escalation with its own pause ends only when an agent closes the conversation. Any other ends with its step.
    if next
        .escalation
        .take_if(|escalation| escalation.pause.is_none() && escalated_enrolments(turn, escalation).is_empty())
        .is_some()
        && next.owner.is_none()
        && next.latest.as_ref().is_none_or(|latest| latest.at < next.since)
    {
        next.set_state(ConversationState::Closed, at);
    }
    next.latest.take_if(|latest| is_expired(latest.at));
    next.whatsapp.take_if(|(then, _)| is_expired(*then));
    if next.latest.is_none() && next.escalation.is_none() && is_expired(next.since) {
        Arc::make_mut(&mut turn.state.enrolments).conversation = None;
    } else if next != *stored {
        let conversation = edit(turn);
        *conversation = Conversation { revision: conversation.revision, ..next };
    }
}

fn has_failed(send: &OutboundMessage) -> bool {
    let reports = send.engagement.get();
    matches!(send.state, SendState::Dead { .. })
        || (send.is_final() && !send.may_arrive())
        || reports.bounced.or(reports.undelivered).is_some()
}
