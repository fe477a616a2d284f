//! The commands that a customer's state machine accepts.
//!
//! A *send* is one message on one channel. A customer is *parked* when repeated failures have suspended their
//! decisions. A *catch-up* decides stored events and overdue timers after a restore.

use baton_governance::{AttemptId, AttemptOutcome, EnrolmentData, ProviderReply};
use baton_model::erasure::Tombstone;
use baton_model::event::Event;
use baton_model::ids::{EnrolmentId, Epoch, SendId};
use baton_model::profile::SendingPause;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};
use jiff::Timestamp;

/// A model's choice among the candidates of a `recommend` step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModelChoice {
    /// The candidate.
    pub value: String,
    /// The model's confidence, in thousandths.
    pub confidence: u32,
}

/// What happens to an event whose enrolment must wait for a place, if too many others already wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FullQueuePolicy {
    /// The event changes nothing, and gets [`CommandResponse::Later`](crate::CommandResponse::Later).
    Refuse,
    /// The event is accepted, because it is urgent or its sender cannot hold one customer back.
    Keep,
}

/// One input of one customer. Timers that are due at its instant fire before it, in the same decision.
#[derive(Debug, Clone, PartialEq)]
pub enum CustomerCommand {
    /// Ingests an event.
    Ingest(Box<Event>),
    /// Fires every timer that is due.
    Wake,
    /// Requests permission for one attempt to deliver a send.
    Permit {
        /// The send.
        send: SendId,
        /// The sender's epoch, which changes whenever a leader starts to serve the shard.
        epoch: Epoch,
    },
    /// Records the outcome of a delivery attempt. It is idempotent.
    Settle {
        /// The send.
        send: SendId,
        /// Which attempt; `None`: the last one that was permitted.
        attempt: Option<AttemptId>,
        /// How the attempt ended.
        outcome: AttemptOutcome,
        /// The provider that was called, and its response.
        provider_reply: ProviderReply,
    },
    /// Records an outcome on the send alone, so that the message is not sent again. It replaces `Settle` if the
    /// customer is parked, or that decision failed.
    NoteOutcome {
        /// The send.
        send: SendId,
        /// Which attempt; `None`: the last one that was permitted.
        attempt: Option<AttemptId>,
        /// How the attempt ended.
        outcome: AttemptOutcome,
        /// The provider that was called, and its response.
        provider_reply: ProviderReply,
    },
    /// Records a delivery report, such as a bounce or a click. It is refused for a message that was never attempted.
    Report {
        /// The send.
        send: SendId,
        /// The reported status.
        status: MessageStatus,
        /// When the status was reached, according to the reporter. It is capped at the time of the decision.
        at: Timestamp,
        /// The provider's explanation, or the clicked URL.
        detail: String,
        /// Whether the caller knows of an attempt that the send's state no longer shows.
        attempted: bool,
        /// The provider that got the message. Empty if it is not known, or the report does not count towards its
        /// statistics.
        provider: String,
        /// Whether the report leaves the profile alone. That is so for a bounce that only suggests a dead address, and
        /// for a choice about one type of channel, which its page has stored.
        spares_profile: bool,
        /// The open or click that a link scanner or privacy proxy has caused, if the report is about one.
        by_machine: Option<MessageStatus>,
    },
    /// Resends an accepted message, or retries a failed one.
    Resend {
        /// The original message.
        send: SendId,
        /// The id of the new message, which is [`SendId::retry`] for a retry. If it already exists, nothing happens.
        new_send: SendId,
        /// The entry event and context to render from, or `None` if they are no longer stored.
        enrolment_data: Option<EnrolmentData>,
        /// The operator.
        by: Owner,
        /// The operator's reason.
        reason: String,
    },
    /// Ends the customer's enrolments in a journey.
    EndJourney {
        /// The journey.
        journey: JourneyId,
        /// Only the enrolment with this key; `None` ends all.
        key: Option<CorrelationKey>,
        /// The caller.
        by: Owner,
        /// The caller's reason.
        reason: String,
    },
    /// Retries or drops a send whose automatic retries are exhausted.
    Redeliver {
        /// The send.
        send: SendId,
        /// `true` retries the send, and `false` drops it permanently.
        retry: bool,
        /// The operator.
        by: Owner,
    },
    /// Responds to an `approval`, `escalate` or `recommend` step.
    Approve {
        /// The enrolment that waits for it.
        enrolment: EnrolmentId,
        /// Whether the request is approved.
        approved: bool,
        /// The person or model that responds.
        by: Owner,
        /// The reason given for the response.
        reason: String,
        /// What a model chose, for a `recommend` step.
        choice: Option<ModelChoice>,
    },
    /// Pauses the customer's sends and step changes.
    Pause(SendingPause),
    /// Ends the pause, unparks the customer, and retries faulted enrolments.
    Resume {
        /// The operator.
        by: Owner,
        /// The operator's reason.
        reason: String,
    },
    /// Resumes the sends and enrolments that waited for a kill switch, which was turned off early.
    Unhold,
    /// Changes nothing, and fires no timer. Like any decision, it lets storage convert rows of an earlier format.
    Load,
    /// Validates an event during a catch-up, and writes nothing. A duplicate or an invalid event gets the same response
    /// as from [`CustomerCommand::Ingest`]. Any other gets [`CommandResponse::Parked`](crate::CommandResponse::Parked),
    /// so that the shard stores it.
    Screen(Box<Event>),
    /// Takes one step of a catch-up that the operator has finished, as of the time when that step was due: an overdue
    /// send, a timer, or else the event. Only the event yields
    /// [`CommandResponse::Ingest`](crate::CommandResponse::Ingest), and
    /// [`CommandResponse::Unknown`](crate::CommandResponse::Unknown) means that nothing is left. That last step acts as
    /// [`CustomerCommand::Unhold`] if the customer waits for a pause or kill switch.
    CatchUp {
        /// The next stored event, as [`sort_by_occurrence`](crate::catch_up::sort_by_occurrence) returns it.
        next: Option<Box<Event>>,
    },
    /// A step of a catch-up: the send would have been attempted now.
    Overdue {
        /// The send.
        send: SendId,
        /// Whether to drop the send instead of leaving it in the outbox. Either way its enrolment continues.
        drop: bool,
    },
    /// Moves the customer to the newest documents: evaluates segments, and retries faulted enrolments.
    Adopt,
    /// Takes one step of a merge.
    Merge(Box<crate::MergeStep>),
    /// Removes the customer, even a parked one, and leaves this tombstone (the record of the erasure) with their
    /// opt-outs added. Repeating it changes nothing.
    Erase(Box<Tombstone>),
    /// Makes an erased customer accept events again.
    Allow {
        /// When the operator allowed it.
        at: Timestamp,
        /// The operator.
        by: Owner,
    },
    /// Records a failed command as a dead letter, so that a retry of its event is a duplicate and its timer does not
    /// fire forever.
    SetAside {
        /// The command that failed.
        failed: Box<CustomerCommand>,
        /// The name under which an operator finds the dead letter.
        dead_letter: String,
    },
}
