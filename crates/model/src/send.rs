//! Outbound messages and their states. One message to one customer on one channel is also called a *send*.
//!
//! * A send is `deferred` while a check refuses it, and `released` into the outbox (the delivery queue) when all checks
//!   pass. It can move between the two, or end as `dropped`, `cancelled` or `expired`.
//! * It is `attempting` once it has a *permit*, which allows one delivery attempt.
//! * It then becomes `accepted`, `failed`, `unknown`, `guard_false`, `render_error` or `dead`. An operator retries or
//!   drops a dead send.
//!
//! A released or attempting send has a *reservation* under the frequency caps. An accepted send counts against them at
//! the time of its acceptance.

mod attributes;

use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::address::AddressHash;
use crate::ids::{EnrolmentId, Epoch, SendId, Visit};
use crate::reason::{Reason, ReasonCode};
pub use attributes::SendAttributes;

/// The category of a message, which determines the checks that it must pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Category {
    /// Must pass every check, including consent, the topic subscription, quiet hours and frequency caps.
    Marketing,
    /// Must pass the checks for transactional messages, the topic subscription and quiet hours.
    Service,
    /// Only needs a reachable address that is not on the suppression list.
    Transactional,
}

/// One message to one customer on one channel, as stored in the customer's state.
#[derive(Debug, Clone, PartialEq)]
pub struct OutboundMessage {
    /// The deterministic id, which is also the provider's idempotency key.
    pub id: SendId,
    /// The journey run that created the message.
    pub enrolment: EnrolmentId,
    /// The number of that run's visit to the message step.
    pub visit: Visit,
    /// The attributes shared by all messages of the same step and channel.
    pub kind: Arc<SendAttributes>,
    /// When the message was created.
    pub decided_at: Timestamp,
    /// The start of the `max_defer` limit: the first decision, or the end of a pause.
    pub defer_base: Timestamp,
    /// The delivery state.
    pub state: SendState,
    /// Delivery reports and the customer's reactions.
    pub engagement: SparseBox<MessageEngagement>,
    /// The address of the last attempt. `None` if it is still the customer's current address, or if there was no
    /// attempt. For a push message to all devices, it is set at release.
    pub went_to: Option<AddressHash>,
}

/// A value that is nearly always its default. It takes one pointer, and allocates only for other values.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SparseBox<T>(Option<Box<T>>);

impl<T: Copy + Default> SparseBox<T> {
    /// Returns the value.
    pub fn get(&self) -> T {
        self.0.as_deref().copied().unwrap_or_default()
    }
}

impl<T: Default + PartialEq> From<T> for SparseBox<T> {
    fn from(value: T) -> Self {
        Self((value != T::default()).then(|| Box::new(value)))
    }
}

/// The delivery state of a send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SendState {
    /// A check refused the send temporarily. All checks run again at `wake`, or when their input changes. The send has
    /// no reservation.
    Deferred {
        /// The earliest time at which the check can pass without new input.
        wake: Option<Timestamp>,
        /// The check that refused.
        reason: Reason,
    },
    /// Waiting in the outbox, with a reservation.
    Released {
        /// When the send was released.
        at: Timestamp,
        /// The epoch (the shard's period of leadership) of the release. In a later epoch, a merge of customers assumes
        /// that the earlier leader may have begun an attempt.
        epoch: Epoch,
    },
    /// An attempt was permitted. The reservation is kept.
    Attempting {
        /// When the first permit was given.
        since: Timestamp,
        /// The epoch of the last permit.
        epoch: Epoch,
        /// The number of permits, without those that were returned because no provider could be called.
        attempts: u32,
        /// The number of attempts known to have failed. If it equals `attempts`, nothing was delivered.
        refused: u32,
        /// Set while a suppression rule, a kill switch, a pause or quiet hours defer further attempts. The send is not
        /// in the outbox meanwhile.
        hold: Option<AttemptDeferral>,
    },
    /// A provider accepted the send.
    Accepted {
        /// The instant at which caps count it.
        at: Timestamp,
        /// The journey run had already ended, or the send was already given up.
        after_exit: bool,
    },
    /// A provider rejected the send permanently. The reservation is freed.
    Failed {
        /// When the send failed.
        at: Timestamp,
        /// The provider's response.
        reason: Reason,
    },
    /// An attempt may or may not have been delivered. Counts as accepted.
    Unknown {
        /// The instant at which caps count it.
        at: Timestamp,
        /// Whether a journey exit, an opt-out or expiry ended the send while an attempt's outcome was unknown.
        given_up: bool,
    },
    /// Retries are exhausted, and an operator has to decide. The send counts against caps only if it may have been
    /// delivered.
    Dead {
        /// When the retries ran out.
        at: Timestamp,
        /// Whether an attempt may have been delivered.
        maybe_delivered: bool,
    },
    /// A check refused the send permanently. The reservation is freed.
    Dropped {
        /// When the send was dropped.
        at: Timestamp,
        /// The check that refused.
        reason: Reason,
    },
    /// The journey run ended, or the customer was erased or opted out. The reservation is freed.
    Cancelled {
        /// When the send was cancelled.
        at: Timestamp,
        /// What ended it.
        reason: Reason,
    },
    /// Deferred for longer than `max_defer`. The reservation is freed.
    Expired {
        /// When the send expired.
        at: Timestamp,
    },
    /// The step's `guard` condition was false just before rendering. The reservation is freed.
    GuardFalse {
        /// When the guard was evaluated.
        at: Timestamp,
    },
    /// The template could not be rendered. The reservation is freed.
    RenderError {
        /// When rendering failed.
        at: Timestamp,
        /// What was wrong.
        reason: Reason,
    },
}

/// Why an attempting send gets no further permit for now. It keeps its reservation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttemptDeferral {
    /// The check that refused.
    pub reason: Reason,
    /// The earliest time at which the check can pass without new input.
    pub wake: Option<Timestamp>,
}

/// When each kind of delivery report or customer reaction first occurred for a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct MessageEngagement {
    /// The provider reported delivery.
    pub delivered: Option<Timestamp>,
    /// It was opened.
    pub opened: Option<Timestamp>,
    /// A link in it was clicked.
    pub clicked: Option<Timestamp>,
    /// The customer replied.
    pub replied: Option<Timestamp>,
    /// It bounced.
    pub bounced: Option<Timestamp>,
    /// The customer complained.
    pub complained: Option<Timestamp>,
    /// The provider gave up, but did not report the address as invalid.
    pub undelivered: Option<Timestamp>,
    /// The customer unsubscribed through this message.
    pub unsubscribed: Option<Timestamp>,
}

impl MessageEngagement {
    /// Returns the time of the first open, click or reply.
    pub fn first_reaction_at(&self) -> Option<Timestamp> {
        [self.opened, self.clicked, self.replied].into_iter().flatten().min()
    }
}

/// A status that a message has reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum MessageStatus {
    /// Baton has decided about the message, whatever the outcome.
    Decided,
    /// A provider accepted the message.
    Accepted,
    /// The message was delivered.
    Delivered,
    /// The customer opened the message.
    Opened,
    /// The customer clicked a link in the message.
    Clicked,
    /// The customer replied to the message.
    Replied,
    /// The message bounced.
    Bounced,
    /// The customer reported the message as spam.
    Complained,
    /// The message failed permanently.
    Failed,
    /// The message was dropped or cancelled, it expired, or its guard was false.
    NotSent,
    /// A provider accepted the message, but could not deliver it.
    Undelivered,
    /// The customer unsubscribed through the message.
    Unsubscribed,
}

impl MessageStatus {
    /// The statuses that providers and customers report after a message was sent.
    #[rustfmt::skip]
    pub const REPORTED: [Self; 8] = [
        Self::Delivered, Self::Opened, Self::Clicked, Self::Replied,
        Self::Bounced, Self::Complained, Self::Undelivered, Self::Unsubscribed,
    ];

    /// Returns the status's name in documents and API responses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Decided => "decided",
            Self::Accepted => "accepted",
            Self::Delivered => "delivered",
            Self::Opened => "opened",
            Self::Clicked => "clicked",
            Self::Replied => "replied",
            Self::Bounced => "bounced",
            Self::Complained => "complained",
            Self::Failed => "failed",
            Self::NotSent => "not_sent",
            Self::Undelivered => "undelivered",
            Self::Unsubscribed => "unsubscribed",
        }
    }
}

impl SendState {
    /// Returns whether a provider refused the send or its template could not be rendered. Such a send can be retried.
    pub fn is_failure(&self) -> bool {
        matches!(self, Self::Failed { .. } | Self::RenderError { .. })
    }

    /// Returns whether it was not attempted, because its address had bounced or complained. It can be retried at
    /// another address.
    pub fn is_suppressed(&self) -> bool {
        matches!(
            self,
            Self::Dropped { reason, .. } | Self::Cancelled { reason, .. } if reason.code == ReasonCode::SuppressionList
        )
    }

    /// Returns whether the outcome of an attempt may still arrive. A merge of customers defers a send only between
    /// attempts.
    pub fn may_be_in_flight(&self) -> bool {
        let is_merging = self.reason().is_some_and(|reason| reason.code == ReasonCode::Merging);
        matches!(self, Self::Attempting { attempts, refused, .. } if attempts != refused && !is_merging)
    }

    /// Returns the state's name in the API, in filters and in metrics.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Deferred { .. } => "deferred",
            Self::Released { .. } => "released",
            Self::Attempting { .. } => "attempting",
            Self::Accepted { .. } => "accepted",
            Self::Failed { .. } => "failed",
            Self::Unknown { .. } => "unknown",
            Self::Dead { .. } => "dead",
            Self::Dropped { .. } => "dropped",
            Self::Cancelled { .. } => "cancelled",
            Self::Expired { .. } => "expired",
            Self::GuardFalse { .. } => "guard_false",
            Self::RenderError { .. } => "render_error",
        }
    }

    /// Returns why the send was refused or deferred, if it was.
    pub fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Deferred { reason, .. }
            | Self::Failed { reason, .. }
            | Self::Dropped { reason, .. }
            | Self::Cancelled { reason, .. }
            | Self::RenderError { reason, .. } => Some(reason),
            Self::Attempting { hold, .. } => hold.as_ref().map(|hold| &hold.reason),
            Self::Released { .. }
            | Self::Accepted { .. }
            | Self::Unknown { .. }
            | Self::Dead { .. }
            | Self::Expired { .. }
            | Self::GuardFalse { .. } => None,
        }
    }
}

/// Prints the state's name and its reason, if any.
impl fmt::Display for SendState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.reason() {
            Some(reason) => write!(f, "{} ({reason})", self.name()),
            None => f.write_str(self.name()),
        }
    }
}

impl OutboundMessage {
    /// Returns the instant at which the send reached that status, if it did.
    pub fn reached_at(&self, status: MessageStatus) -> Option<Timestamp> {
        let engagement = self.engagement.get();
        match status {
            MessageStatus::Decided => Some(self.decided_at),
            MessageStatus::Accepted => self.counted_at(),
            MessageStatus::Delivered => engagement.delivered,
            MessageStatus::Opened => engagement.opened,
            MessageStatus::Clicked => engagement.clicked,
            MessageStatus::Replied => engagement.replied,
            MessageStatus::Bounced => engagement.bounced,
            MessageStatus::Complained => engagement.complained,
            MessageStatus::Undelivered => engagement.undelivered,
            MessageStatus::Unsubscribed => engagement.unsubscribed,
            MessageStatus::Failed => match self.state {
                SendState::Failed { at, .. } => Some(at),
                _ => None,
            },
            MessageStatus::NotSent => match self.state {
                SendState::Dropped { at, .. }
                | SendState::Cancelled { at, .. }
                | SendState::Expired { at }
                | SendState::GuardFalse { at }
                | SendState::RenderError { at, .. } => Some(at),
                _ => None,
            },
        }
    }

    /// Returns the instant at which caps count an accepted (or unknown) send.
    pub fn counted_at(&self) -> Option<Timestamp> {
        match self.state {
            SendState::Accepted { at, .. }
            | SendState::Unknown { at, .. }
            | SendState::Dead { at, maybe_delivered: true } => Some(at),
            _ => None,
        }
    }

    /// Returns whether the send was accepted, may have been, or is still pending.
    pub fn may_arrive(&self) -> bool {
        !self.is_final() || self.counted_at().is_some()
    }

    /// Returns whether the send holds a reservation under the caps without having been accepted.
    pub fn has_cap_reservation(&self) -> bool {
        matches!(self.state, SendState::Released { .. } | SendState::Attempting { .. })
    }

    /// Returns whether delivery has ended. Engagement can still be reported afterwards.
    pub fn is_final(&self) -> bool {
        !matches!(
            self.state,
            SendState::Deferred { .. }
                | SendState::Released { .. }
                | SendState::Attempting { .. }
                | SendState::Dead { .. }
        )
    }
}
