//! The rows of a customer's history. Every input to the customer is recorded, so that the history can be replayed.
//!
//! A *send* is one message on one channel, and a *permit* allows one attempt to deliver it.

use std::sync::Arc;

use baton_governance::{AttemptOutcome, EnrolmentData, ProviderReply};
use baton_model::erasure::RetainedState;
use baton_model::format::DataFormat;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch, SendId};
use baton_model::profile::SendingPause;
use baton_model::reason::ReasonCode;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};
use baton_model::tracking::split_machine_mark;
use baton_model::value::Fields;
use jiff::Timestamp;

use crate::{ModelChoice, TimerKey};

/// One input, with its number and time.
#[derive(Debug, Clone, PartialEq)]
pub struct HistoryRow {
    /// The key of the row. Inputs are numbered from 1 without gaps.
    pub number: InputNumber,
    /// When it was decided, on the clock that rules and timers use.
    pub at: Timestamp,
    /// The documents it was decided under.
    pub version: DefinitionsVersion,
    /// The data format whose rules decided it. Rows that were stored below format 10 have none.
    pub format: Option<DataFormat>,
    /// The input itself.
    pub input: HistoryInput,
}

/// An event, timer or command, as the history records it.
#[derive(Debug, Clone, PartialEq)]
pub enum HistoryInput {
    /// An event was accepted.
    Event {
        /// The event.
        event: Arc<StoredEvent>,
        /// The traits that the event set.
        traits: Fields,
        /// How its timestamp relates to the time of receipt.
        arrival: EventArrival,
    },
    /// Baton generated an event. A replay skips this row, because the preceding input generates it again.
    Emitted {
        /// The event.
        event: Arc<StoredEvent>,
    },
    /// A timer fired.
    Timer {
        /// The timer.
        timer: TimerKey,
        /// The instant it was armed for.
        due: Timestamp,
    },
    /// A sender asked for a permit.
    Permit {
        /// The send.
        send: SendId,
        /// The sender's epoch, which changes whenever a leader starts to serve the shard.
        epoch: Epoch,
    },
    /// A delivery attempt ended.
    Outcome {
        /// The send.
        send: SendId,
        /// How the attempt ended.
        outcome: AttemptOutcome,
    },
    /// An attempt ended, and the outcome was recorded on the send without running journeys.
    OutcomeNoted {
        /// The send.
        send: SendId,
        /// How the attempt ended.
        outcome: AttemptOutcome,
    },
    /// An attempt ended, and the provider's response is known.
    Attempted {
        /// The send.
        send: SendId,
        /// How the attempt ended.
        outcome: AttemptOutcome,
        /// The provider that was called, and its response.
        provider_reply: ProviderReply,
        /// Whether the outcome was recorded without running journeys.
        only_noted: bool,
    },
    /// A bounce arrived whose wording suggests that the address does not exist.
    SuspectedBounce {
        /// The send.
        send: SendId,
        /// When it bounced, according to the reporter.
        reported_at: Timestamp,
        /// The mail server's explanation.
        detail: String,
    },
    /// The recipient has used a message's link to leave its topic on one type of channel.
    ChannelLeft {
        /// The send.
        send: SendId,
        /// When they made that choice.
        reported_at: Timestamp,
        /// The description of the choice.
        detail: String,
    },
    /// A link scanner or a privacy proxy has opened a message, or followed its link.
    MachineReport {
        /// The send.
        send: SendId,
        /// The status that the message gets. It is only `delivered` if the channel ignores machines.
        status: MessageStatus,
        /// Whether the machine has opened or clicked.
        caused: MessageStatus,
        /// When it did so.
        reported_at: Timestamp,
        /// The provider's explanation, or the clicked URL.
        detail: String,
    },
    /// Any other delivery report arrived, such as a bounce or a click.
    Report {
        /// The send.
        send: SendId,
        /// The reported status.
        status: MessageStatus,
        /// When the status was reached, according to the reporter.
        reported_at: Timestamp,
        /// The provider's explanation, or the clicked URL.
        detail: String,
    },
    /// An operator retried or dropped a send whose automatic retries were exhausted.
    Redelivered {
        /// The send.
        send: SendId,
        /// `true` if it was retried, `false` if it was dropped.
        retry: bool,
        /// The operator.
        by: Owner,
    },
    /// An operator resent or retried a message.
    Resent {
        /// The original message.
        send: SendId,
        /// The id of the new message.
        new_send: SendId,
        /// The entry event and context to render from.
        enrolment_data: EnrolmentData,
        /// The operator.
        by: Owner,
        /// The operator's reason.
        reason: String,
    },
    /// A journey was ended for the customer on request.
    JourneyEnded {
        /// The journey.
        journey: JourneyId,
        /// Only the enrolment with this key.
        key: Option<CorrelationKey>,
        /// The caller.
        by: Owner,
        /// The caller's reason.
        reason: String,
    },
    /// An `approval`, `escalate` or `recommend` step got its response.
    Approved {
        /// The enrolment that waited.
        enrolment: EnrolmentId,
        /// Whether the request was approved.
        approved: bool,
        /// The person or model that responded.
        by: Owner,
        /// The reason given for the response.
        reason: String,
        /// What a model chose.
        choice: Option<ModelChoice>,
    },
    /// A person paused the customer.
    Paused(SendingPause),
    /// A person ended the pause.
    Resumed {
        /// The operator.
        by: Owner,
        /// The operator's reason.
        reason: String,
    },
    /// A kill switch was turned off before its end.
    Unheld,
    /// The catch-up after a restore reached the instant at which a send would have been attempted.
    Overdue {
        /// The send.
        send: SendId,
        /// It was dropped instead of being kept for later.
        drop: bool,
    },
    /// The first input of a customer who was erased and allowed again.
    Returned(RetainedState),
    /// An event of a customer who is being merged into this one. It belongs to the next
    /// [`MergeStep::Absorb`](crate::MergeStep::Absorb).
    Absorbed {
        /// The event, with its origin in the context.
        event: Arc<StoredEvent>,
        /// The traits that it set in the other customer.
        traits: Fields,
    },
    /// A step of a merge.
    Merge(Arc<crate::MergeStep>),
    /// The customer moved to this version of the documents.
    Adopted(DefinitionsVersion),
    /// A decision failed, and its command became a dead letter.
    SetAside {
        /// The command's event, if any. It is kept so that a retry is a duplicate.
        event: Option<Arc<StoredEvent>>,
        /// The name of the dead letter.
        dead_letter: String,
    },
}

/// How an event's timestamp relates to the time at which it was received.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventArrival {
    /// The event is recent, or is marked as historical.
    Normal,
    /// The timestamp was ahead of the node's clock, and was replaced by the receive time.
    FromTheFuture,
    /// The event is too old to trigger journeys, although its sender did not mark it as historical.
    Late,
}

/// What an input reports about a message.
#[derive(Debug, Clone, Copy)]
pub struct MessageReport<'a> {
    /// The message.
    pub send: SendId,
    /// What happened to it.
    pub status: MessageStatus,
    /// When it happened.
    pub occurred_at: Timestamp,
    /// The clicked URL, or the provider's explanation.
    pub detail: &'a str,
    /// The status that a link scanner or privacy proxy caused, if the report came from one.
    pub by_machine: Option<MessageStatus>,
}

impl HistoryRow {
    /// Returns the delivery report in this row, if any. An address that the provider rejects counts as a bounce, as in
    /// the statistics.
    pub fn report(&self) -> Option<MessageReport<'_>> {
        let (send, status, occurred_at, detail) =
            match &self.input {
                HistoryInput::Report { send, status, reported_at, detail }
                | HistoryInput::MachineReport { send, status, reported_at, detail, .. } => {
                    (*send, *status, *reported_at, detail)
                }
                HistoryInput::SuspectedBounce { send, reported_at, detail } => {
                    (*send, MessageStatus::Bounced, *reported_at, detail)
                }
                HistoryInput::ChannelLeft { send, reported_at, detail } => {
                    (*send, MessageStatus::Unsubscribed, *reported_at, detail)
                }
                HistoryInput::Outcome { send, outcome: AttemptOutcome::Refused(reason) }
                | HistoryInput::Attempted {
                    send, outcome: AttemptOutcome::Refused(reason), only_noted: false, ..
                } if reason.code == ReasonCode::Unreachable => (*send, MessageStatus::Bounced, self.at, &reason.detail),
                _ => return None,
            };
        let (detail, by_machine) = match self.input {
            HistoryInput::MachineReport { caused, .. } => (detail.as_str(), Some(caused)),
            _ if self.format < Some(DataFormat::ORIGINS) => split_machine_mark(detail),
            _ => (detail.as_str(), None),
        };
        Some(MessageReport { send, status, occurred_at, detail, by_machine })
    }
}

impl HistoryInput {
    /// The message that it concerns.
    pub fn send(&self) -> Option<SendId> {
        match self {
            Self::Permit { send, .. }
            | Self::Outcome { send, .. }
            | Self::OutcomeNoted { send, .. }
            | Self::Attempted { send, .. }
            | Self::Report { send, .. }
            | Self::SuspectedBounce { send, .. }
            | Self::ChannelLeft { send, .. }
            | Self::MachineReport { send, .. }
            | Self::Redelivered { send, .. }
            | Self::Resent { send, .. }
            | Self::Overdue { send, .. } => Some(*send),
            _ => None,
        }
    }

    /// Whether it restarts the period after which [retention](baton_model::erasure::CustomerRetention) erases a
    /// customer.
    pub fn is_activity(&self) -> bool {
        match self {
            Self::Event { .. } | Self::SetAside { event: Some(_), .. } | Self::Merge(_) | Self::Paused(_) => true,
            Self::Report { status, .. } | Self::MachineReport { status, .. } => {
                matches!(status, MessageStatus::Clicked | MessageStatus::Replied)
            }
            _ => false,
        }
    }
}
