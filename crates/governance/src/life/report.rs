//! Report: what became of a message, as a provider or a service tells it later.

use std::sync::Arc;

use baton_model::ids::SendId;
use baton_model::send::{MessageEngagement, MessageStatus, SendState};
use jiff::Timestamp;

use super::settle::accepted;
use super::transition::transition;
use crate::decided::Decided;
use crate::ledger::Ledger;
use crate::world::World;

/// Whether a send in that state tells that an attempt was made or may have been: only then can anything have become of the message. One
/// that was given up after attempts that failed does not tell; the customer's inputs do.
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
pub struct Reported {
    /// Something new was learnt. `false`: the send is not known, or that status was known, or is none that is reported.
    pub changed: bool,
    /// What to record: only if the report says that the message was accepted after all.
    pub decided: Option<Decided>,
}

/// Takes a report about a message of which an attempt was made: each status counts the first time, at `at`. What only a message that went out can have says that a
/// provider took it, if nobody had said so. A bounce or failure after that takes nothing back: the attempt was made.
pub fn report(
    id: SendId,
    status: MessageStatus,
    at: Timestamp,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Reported {
    let nothing = Reported { changed: false, decided: None };
    let Some(mut send) = ledger.get(id) else {
        return nothing;
    };
    let known = send.engagement.get();
    let mut engagement = known;
    let learnt = note(&mut engagement, status, at.min(world.at));
    if status == MessageStatus::Clicked {
        // A click implies an open, which a mail client that blocks images never reports.
        note(&mut engagement, MessageStatus::Opened, at.min(world.at));
    }
    send.engagement = engagement.into();
    let before = send.state.clone();
    if let Some(state) = accepted(&before, world).filter(|_| proves_acceptance(status)) {
        send.state = state;
        let decided = Some(transition(send, Some(&before), Vec::new(), ledger, world));
        return Reported { changed: true, decided };
    }
    if engagement != known {
        Arc::make_mut(ledger).put(send);
    }
    Reported { changed: learnt, decided: None }
}

/// Whether only a message that a provider took can come to that.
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
        // A bounce may be the very refusal that an attempt ended with.
        MessageStatus::Bounced | MessageStatus::Decided | MessageStatus::Failed | MessageStatus::NotSent => false,
    }
}

/// Notes the first instant of a status, whichever report comes first; `false` if it was known or is not the customer's.
fn note(engagement: &mut MessageEngagement, status: MessageStatus, at: Timestamp) -> bool {
    let place = match status {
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
    let first = place.is_none();
    *place = Some(place.map_or(at, |known| known.min(at)));
    first
}
