//! Applies delivery reports, such as delivered, opened or bounced, to a send (one message to one customer on one
//! channel).

use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::send::{MessageEngagement, MessageStatus, SendState};
use jiff::Timestamp;

use super::settle::accepted_state;
use super::transition::transition;
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::send_decision::SendDecision;

/// Returns whether `state` shows that an attempt was made or may have been, without which a report cannot be valid.
///
/// A send that was cancelled or expired after failed attempts gives `false`. Only the customer's stored inputs show
/// those attempts.
pub fn was_attempted(state: &SendState) -> bool {
    match state {
        SendState::Attempting { attempts, .. } => *attempts > 0,
        SendState::Accepted { .. } | SendState::Failed { .. } | SendState::Unknown { .. } | SendState::Dead { .. } => {
            true
        }
        SendState::Deferred { .. }
        | SendState::Released { .. }
        | SendState::Dropped { .. }
        | SendState::Cancelled { .. }
        | SendState::Expired { .. }
        | SendState::GuardFalse { .. }
        | SendState::RenderError { .. } => false,
    }
}

/// What a report changed.
#[derive(Debug, Clone, PartialEq)]
pub struct ReportEffect {
    /// Whether the report had new information. `false` if the send does not exist, or the status was already recorded
    /// or is not tracked.
    pub changed: bool,
    /// The decision to record, if the report changed the send's state to accepted.
    pub decision: Option<SendDecision>,
}

/// Records that an attempted message reached `status` at `at`. Each status counts once.
///
/// A status that only a sent message can reach also marks the send as accepted. A later bounce or failure does not undo
/// an acceptance.
pub fn report(
    id: SendId,
    status: MessageStatus,
    at: Timestamp,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> ReportEffect {
    let unchanged = ReportEffect { changed: false, decision: None };
    let Some(mut send) = ledger.get(id) else {
        return unchanged;
    };
    let previous = send.engagement.get();
    let mut engagement = previous;
    let is_new = record_status(&mut engagement, status, at.min(context.at));
    if status == MessageStatus::Clicked {
        // A click implies an open, which an email client that blocks images never reports.
        record_status(&mut engagement, MessageStatus::Opened, at.min(context.at));
    }
    send.engagement = engagement.into();
    let before = send.state.clone();
    if let Some(state) = accepted_state(&before, context).filter(|_| proves_acceptance(status)) {
        send.state = state;
        let decision = Some(transition(send, Some(&before), Vec::new(), ledger, context));
        return ReportEffect { changed: true, decision };
    }
    if engagement != previous {
        Arc::make_mut(ledger).put(send);
    }
    ReportEffect { changed: is_new, decision: None }
}

/// Returns whether a message can reach `status` only after a provider has accepted it.
fn proves_acceptance(status: MessageStatus) -> bool {
    match status {
        MessageStatus::Accepted
        | MessageStatus::Delivered
        | MessageStatus::Opened
        | MessageStatus::Clicked
        | MessageStatus::Replied
        | MessageStatus::Complained
        | MessageStatus::Undelivered
        | MessageStatus::Unsubscribed => true,
        // A bounce may just be the rejection with which the attempt ended.
        MessageStatus::Bounced | MessageStatus::Decided | MessageStatus::Failed | MessageStatus::NotSent => false,
    }
}

/// Keeps the earliest time of `status`, in whatever order reports arrive. Returns `false` if the status was already
/// recorded, or `engagement` has no field for it.
fn record_status(engagement: &mut MessageEngagement, status: MessageStatus, at: Timestamp) -> bool {
    let reached_at = match status {
        MessageStatus::Delivered => &mut engagement.delivered,
        MessageStatus::Opened => &mut engagement.opened,
        MessageStatus::Clicked => &mut engagement.clicked,
        MessageStatus::Replied => &mut engagement.replied,
        MessageStatus::Bounced => &mut engagement.bounced,
        MessageStatus::Complained => &mut engagement.complained,
        MessageStatus::Undelivered => &mut engagement.undelivered,
        MessageStatus::Unsubscribed => &mut engagement.unsubscribed,
        MessageStatus::Decided | MessageStatus::Accepted | MessageStatus::Failed | MessageStatus::NotSent => {
            return false;
        }
    };
    let first = reached_at.is_none();
    *reached_at = Some(reached_at.map_or(at, |previous| previous.min(at)));
    first
}
