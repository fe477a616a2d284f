//! Converts conversations to `baton.v1.Conversation`.

use baton_model::conversation::Conversation;
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;

use crate::instant;
use crate::pb::v1 as pb;

/// Converts a customer's conversation to its protobuf message.
pub fn to_pb(customer: &CustomerId, profile: &Profile, conversation: &Conversation) -> pb::Conversation {
    let mut result = pb::Conversation {
        customer_id: customer.to_string(),
        customer_name: profile.name(),
        state: conversation.state.name().to_owned(),
        state_time: Some(instant::to_pb(conversation.since)),
        revision: conversation.revision,
        owner: conversation.owner.as_ref().map_or_default(ToString::to_string),
        pauses: conversation.pause().is_some(),
        pause_end_time: conversation.pause().and_then(|pause| pause.until).map(instant::to_pb),
        ..Default::default()
    };
    if let Some(escalation) = conversation.escalation.clone() {
        result.team = escalation.team;
        result.journey = escalation.journey.to_string();
        result.hand_over_time = Some(instant::to_pb(escalation.at));
    }
    if let Some(latest) = conversation.latest.clone() {
        result.excerpt = latest.excerpt.text;
        result.channel_type = latest.channel_type;
        result.labels = latest.labels;
    }
    result
}
