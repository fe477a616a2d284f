//! The parts of a customer that make up their conversation.

use std::sync::Arc;

use baton_customer::{Customer, WaitState};
use baton_model::conversation::{AgentAction, Conversation, channel_type_of};
use baton_model::history::StoredEvent;
use baton_model::profile::Profile;
use baton_model::send::OutboundMessage;
use baton_model::text_id::{CustomerId, MessageId};
use baton_model::value::Fields;
use baton_wire::message;
use baton_wire::pb::v1 as pb;

pub(super) struct ConversationView {
    pub(super) id: CustomerId,
    pub(super) profile: Profile,
    pub(super) conversation: Conversation,
    /// The customer's messages and the agents' actions, in the order of their arrival.
    pub(super) events: Vec<Arc<StoredEvent>>,
    pub(super) sends: Vec<OutboundMessage>,
    /// What the `escalate` step shows.
    pub(super) payload: Option<Fields>,
}

impl ConversationView {
    pub(super) fn from_customer(customer: &Customer) -> Option<Self> {
        let sections = customer.sections();
        let conversation = sections.enrolments.conversation.as_deref()?.clone();
        // Unsigned events are left out, because they can be forged.
        let is_part = |event: &&Arc<StoredEvent>| {
            (channel_type_of(event).is_some() && !event.is_unsigned())
                || AgentAction::from_event(&event.name, &event.context).is_some()
        };
        let mut events: Vec<_> = customer.history().all().filter(is_part).cloned().collect();
        events.sort_by_key(|event| event.number);
        let payload = sections.enrolments.live.values().find_map(|enrolment| match &enrolment.position.waiting {
            WaitState::Approval { shown, .. } if enrolment.journey == conversation.escalation.as_ref()?.journey => {
                Some(shown.to_fields())
            }
            _ => None,
        });
        Some(Self {
            id: customer.id().clone(),
            profile: sections.profile.clone(),
            conversation,
            events,
            sends: sections.ledger.sends().iter().collect(),
            payload,
        })
    }

    pub(super) fn to_pb(&self) -> pb::Conversation {
        baton_wire::conversation::to_pb(&self.id, &self.profile, &self.conversation)
    }

    /// Returns the message that an agent's reply event created.
    pub(super) fn message_of(&self, event: &MessageId) -> Option<pb::Message> {
        let enrolment = event.as_str().parse().ok()?;
        Some(message::to_pb(&self.id, self.sends.iter().find(|send| send.enrolment == enrolment)?))
    }
}
