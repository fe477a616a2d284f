//! Sends: [`OutboundMessage`] → `baton.v1.Message`.

use baton_model::attempt_summary::AttemptSummary;
use baton_model::printable::one_line;
use baton_model::reason::ReasonCode;
use baton_model::send::{Category, MessageStatus, OutboundMessage, SendState};
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use crate::instant;
use crate::pb::v1 as pb;

/// The name of every send state, in lifecycle order. Filters accept these names.
pub const STATES: [&str; 12] = [
    "deferred",
    "released",
    "attempting",
    "accepted",
    "failed",
    "unknown",
    "dead",
    "dropped",
    "cancelled",
    "expired",
    "guard_false",
    "render_error",
];

/// The outcomes that can be reported for a message, in the API and in the model.
pub const OUTCOMES: [(pb::MessageOutcome, MessageStatus); 9] = [
    (pb::MessageOutcome::Delivered, MessageStatus::Delivered),
    (pb::MessageOutcome::Opened, MessageStatus::Opened),
    (pb::MessageOutcome::Clicked, MessageStatus::Clicked),
    (pb::MessageOutcome::Replied, MessageStatus::Replied),
    (pb::MessageOutcome::Bounced, MessageStatus::Bounced),
    (pb::MessageOutcome::Complained, MessageStatus::Complained),
    (pb::MessageOutcome::Undelivered, MessageStatus::Undelivered),
    (pb::MessageOutcome::Unsubscribed, MessageStatus::Unsubscribed),
    (pb::MessageOutcome::Accepted, MessageStatus::Accepted),
];

/// Converts a customer's send to protobuf. The shard, and the send that this one repeats, are left unset.
pub fn to_pb(customer: &CustomerId, send: &OutboundMessage) -> pb::Message {
    let engagement = send.engagement.get();
    let reason = send.state.reason();
    pb::Message {
        id: send.id.to_string(),
        customer_id: customer.to_string(),
        journey: send.kind.journey.to_string(),
        step: send.kind.step.to_string(),
        visit: send.visit.0,
        definitions_version: send.kind.version.0,
        enrolment: send.enrolment.to_string(),
        channel: send.kind.channel.to_string(),
        template: send.kind.template.to_string(),
        category: category(send.kind.category).to_owned(),
        priority: send.kind.priority.into(),
        state: state(&send.state).to_owned(),
        state_time: state_time(send).map(instant::to_pb),
        reason: reason.map_or_default(|reason| reason.code.as_str().to_owned()),
        detail: reason.map_or_default(|reason| reason.detail.clone()),
        decide_time: Some(instant::to_pb(send.decided_at)),
        deliver_time: engagement.delivered.map(instant::to_pb),
        open_time: engagement.opened.map(instant::to_pb),
        click_time: engagement.clicked.map(instant::to_pb),
        reply_time: engagement.replied.map(instant::to_pb),
        bounce_time: engagement.bounced.map(instant::to_pb),
        complaint_time: engagement.complained.map(instant::to_pb),
        undeliver_time: engagement.undelivered.map(instant::to_pb),
        unsubscribe_time: engagement.unsubscribed.map(instant::to_pb),
        shard: None,
        attempts: Vec::new(),
        resend_of: String::new(),
        retried_as: String::new(),
        refused_by: reason.map_or_default(|reason| reason.name().to_owned()),
    }
}

/// Like [`to_pb`], but with the delivery attempts. For a `dead` or `unknown` message, the provider's last response
/// becomes the detail.
pub fn attempted_to_pb(customer: &CustomerId, send: &OutboundMessage, attempts: &[AttemptSummary]) -> pb::Message {
    let mut message = to_pb(customer, send);
    if matches!(send.state, SendState::Dead { .. } | SendState::Unknown { .. }) {
        let last = attempts.iter().rfind(|attempt| attempt.outcome != AttemptSummary::NOT_ASKED);
        ReasonCode::Provider.as_str().clone_into(&mut message.reason);
        message.detail = last.map_or_else(|| NO_RESPONSE.to_owned(), |last| one_line(&last.response, usize::MAX));
    }
    message.attempts = attempts.iter().map(attempt).collect();
    message
}

/// The detail if no response is known, as when the node died during the attempt.
const NO_RESPONSE: &str = "no response was recorded";

fn attempt(attempted: &AttemptSummary) -> pb::Attempt {
    let AttemptSummary { at, provider, outcome, response, count: times } = attempted;
    pb::Attempt {
        time: Some(instant::to_pb(*at)),
        provider: provider.clone(),
        outcome: (*outcome).to_owned(),
        answer: one_line(response, usize::MAX),
        times: *times,
    }
}

/// Returns the API's name for a state.
pub fn state(state: &SendState) -> &'static str {
    match state {
        SendState::Deferred { .. } => "deferred",
        SendState::Released { .. } => "released",
        SendState::Attempting { .. } => "attempting",
        SendState::Accepted { .. } => "accepted",
        SendState::Failed { .. } => "failed",
        SendState::Unknown { .. } => "unknown",
        SendState::Dead { .. } => "dead",
        SendState::Dropped { .. } => "dropped",
        SendState::Cancelled { .. } => "cancelled",
        SendState::Expired { .. } => "expired",
        SendState::GuardFalse { .. } => "guard_false",
        SendState::RenderError { .. } => "render_error",
    }
}

/// Returns the name that documents use for a category.
pub fn category(category: Category) -> &'static str {
    match category {
        Category::Marketing => "marketing",
        Category::Service => "service",
        Category::Transactional => "transactional",
    }
}

/// Returns when the send entered its state, or when it will wake if it is deferred.
fn state_time(send: &OutboundMessage) -> Option<Timestamp> {
    match &send.state {
        SendState::Deferred { wake, .. } => *wake,
        SendState::Attempting { since, .. } => Some(*since),
        SendState::Released { at, .. }
        | SendState::Accepted { at, .. }
        | SendState::Failed { at, .. }
        | SendState::Unknown { at, .. }
        | SendState::Dead { at, .. }
        | SendState::Dropped { at, .. }
        | SendState::Cancelled { at, .. }
        | SendState::Expired { at }
        | SendState::GuardFalse { at }
        | SendState::RenderError { at, .. } => Some(*at),
    }
}

/// The copies, custom headers and attachments of an email, each with a label.
pub fn extra_lines(extras: Option<&pb::EmailExtras>) -> Vec<(&'static str, String)> {
    let Some(pb::EmailExtras { cc, bcc, headers, attachments }) = extras else { return Vec::new() };
    let copies = [("cc", cc.join(", ")), ("bcc", bcc.join(", "))].into_iter().filter(|(_, line)| !line.is_empty());
    let headers = headers.iter().map(|(name, value)| ("header", format!("{name}: {value}")));
    copies
        .chain(headers)
        .chain(attachments.iter().map(|file| ("file", format!("{} from {}", file.name, file.url))))
        .collect()
}

#[cfg(test)]
mod tests;
