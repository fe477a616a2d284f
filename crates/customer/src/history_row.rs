//! Every input of a customer, as a row: a recorded history can be replayed.

use std::sync::Arc;

use baton_governance::{Asked, AttemptOutcome, Carried};
use baton_model::erasure::RetainedState;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch, SendId};
use baton_model::profile::SendingPause;
use baton_model::reason::ReasonCode;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};
use baton_model::tracking::MACHINE_MARKS;
use baton_model::value::Fields;
use jiff::Timestamp;

use crate::{Choice, TimerKey};

/// One input.
#[derive(Debug, Clone, PartialEq)]
pub struct HistoryRow {
    /// Its place, dense from 1; the key of the row.
    pub number: InputNumber,
    /// Customer time at which it was decided.
    pub at: Timestamp,
    /// The documents it was decided under.
    pub version: DefinitionsVersion,
    /// What it was.
    pub input: Input,
}

/// What an input was.
#[derive(Debug, Clone, PartialEq)]
pub enum Input {
    /// An event was taken.
    Event {
        /// As it was taken.
        event: Arc<StoredEvent>,
        /// The traits it brought.
        traits: Fields,
        /// Its timestamp lay ahead of the node, so it happened when it was received.
        from_the_future: bool,
    },
    /// A step had an event happen. It follows from the input before it, so whoever replays the history passes it over.
    Emitted {
        /// As it was taken.
        event: Arc<StoredEvent>,
    },
    /// A timer fired.
    Timer {
        /// Which.
        timer: TimerKey,
        /// The instant it was armed for.
        due: Timestamp,
    },
    /// A sender asked for a permit.
    Permit {
        /// For this send.
        send: SendId,
        /// In this activation.
        epoch: Epoch,
    },
    /// An attempt ended.
    Outcome {
        /// Of this send.
        send: SendId,
        /// So.
        outcome: AttemptOutcome,
    },
    /// An attempt ended, and only the send took it.
    OutcomeNoted {
        /// Of this send.
        send: SendId,
        /// So.
        outcome: AttemptOutcome,
    },
    /// An attempt ended, and it is known who was asked.
    Attempted {
        /// Of this send.
        send: SendId,
        /// So.
        outcome: AttemptOutcome,
        /// They.
        asked: Asked,
        /// Only the send took it.
        only_noted: bool,
    },
    /// Something became of an accepted message.
    Report {
        /// This one.
        send: SendId,
        /// What.
        status: MessageStatus,
        /// When, as the reporter said.
        reported_at: Timestamp,
        /// What the provider said.
        detail: String,
    },
    /// A person decided about a send whose retries were exhausted.
    Redelivered {
        /// This one.
        send: SendId,
        /// Put back, or dropped for good.
        retry: bool,
        /// Who.
        by: Owner,
    },
    /// Somebody had a message sent again.
    Resent {
        /// This one.
        send: SendId,
        /// As this one.
        again: SendId,
        /// What it was written from.
        carried: Carried,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// Somebody ended a journey for the customer.
    JourneyEnded {
        /// The journey.
        journey: JourneyId,
        /// Only the enrolment with this key.
        key: Option<CorrelationKey>,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// A person answered an `approval` step.
    Approved {
        /// Whose enrolment.
        enrolment: EnrolmentId,
        /// Yes or no.
        approved: bool,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
        /// What a model chose.
        choice: Option<Choice>,
    },
    /// A person paused the customer.
    Paused(SendingPause),
    /// A person ended the pause.
    Resumed {
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// A kill switch was turned off before its end.
    Unheld,
    /// A catch-up reached the instant at which a send would have been attempted.
    Overdue {
        /// The send.
        send: SendId,
        /// It was dropped instead of being kept for later.
        drop: bool,
    },
    /// The first input of a customer who was erased and allowed again.
    Returned(RetainedState),
    /// An event of a customer who is being merged into this one. It belongs to the next [`MergeStep::Absorb`](crate::MergeStep::Absorb).
    Absorbed {
        /// The event, with its origin in the context.
        event: Arc<StoredEvent>,
        /// The traits that it set in the other customer.
        traits: Fields,
    },
    /// A step of a merge.
    Merge(Arc<crate::MergeStep>),
    /// New documents were taken over.
    Adopted(DefinitionsVersion),
    /// A decision failed and its command was set aside.
    SetAside {
        /// The event of that command, if it was one; it makes a retry a repeat.
        event: Option<Arc<StoredEvent>>,
        /// The dead letter.
        dead_letter: String,
    },
}

/// What an input reports about a message.
#[derive(Debug, Clone, Copy)]
pub struct MessageReport<'a> {
    /// The message.
    pub send: SendId,
    /// What happened to it.
    pub status: MessageStatus,
    /// When.
    pub occurred_at: Timestamp,
    /// The clicked URL, or the provider's explanation.
    pub detail: &'a str,
    /// What a scanner or a privacy proxy did.
    pub by_machine: Option<MessageStatus>,
}

impl HistoryRow {
    /// Its report. An address that the provider rejects counts as a bounce, as in the statistics.
    pub fn report(&self) -> Option<MessageReport<'_>> {
        let (send, status, occurred_at, detail) = match &self.input {
            Input::Report { send, status, reported_at, detail } => (*send, *status, *reported_at, detail),
            Input::Outcome { send, outcome: AttemptOutcome::Refused(reason) }
            | Input::Attempted { send, outcome: AttemptOutcome::Refused(reason), only_noted: false, .. }
                if reason.code == ReasonCode::Unreachable =>
            {
                (*send, MessageStatus::Bounced, self.at, &reason.detail)
            }
            _ => return None,
        };
        let marked = MACHINE_MARKS.iter().find_map(|(status, mark)| Some((*status, detail.strip_suffix(mark)?)));
        let (by_machine, unmarked) = marked.unzip();
        Some(MessageReport { send, status, occurred_at, detail: unmarked.unwrap_or(detail), by_machine })
    }
}

impl Input {
    /// The message that it concerns.
    pub fn send(&self) -> Option<SendId> {
        match self {
            Self::Permit { send, .. }
            | Self::Outcome { send, .. }
            | Self::OutcomeNoted { send, .. }
            | Self::Attempted { send, .. }
            | Self::Report { send, .. }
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
            Self::Report { status, .. } => matches!(status, MessageStatus::Clicked | MessageStatus::Replied),
            _ => false,
        }
    }
}
