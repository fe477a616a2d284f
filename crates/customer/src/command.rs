//! What a customer can be asked to do.

use baton_governance::{Asked, Attempt, AttemptOutcome, Carried};
use baton_model::erasure::Tombstone;
use baton_model::event::Event;
use baton_model::ids::{EnrolmentId, Epoch, SendId};
use baton_model::profile::SendingPause;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CorrelationKey, JourneyId, Owner};
use jiff::Timestamp;

/// What was chosen of several candidates.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Choice {
    /// The candidate.
    pub value: String,
    /// How sure whoever chose is, in thousandths.
    pub confidence: u32,
}

/// One input of one customer. Timers that are due at its instant fire before it, in the same decision.
#[derive(Debug, Clone, PartialEq)]
pub enum Command {
    /// Takes an event.
    Ingest(Box<Event>),
    /// Fires every timer that is due.
    Wake,
    /// A sender asks whether it may attempt a send now.
    Permit {
        /// The send.
        send: SendId,
        /// The activation of the shard in which the sender works.
        epoch: Epoch,
    },
    /// A sender tells how an attempt ended. To be told once more changes nothing.
    Settle {
        /// The send.
        send: SendId,
        /// Which attempt; `None`: the last one that was permitted.
        attempt: Option<Attempt>,
        /// How.
        outcome: AttemptOutcome,
        /// Who was asked.
        asked: Asked,
    },
    /// The same where nobody can decide about it, because the customer is parked or that decision failed: only the send takes it, so
    /// that nothing is sent again.
    NoteOutcome {
        /// The send.
        send: SendId,
        /// Which attempt; `None`: the last one that was permitted.
        attempt: Option<Attempt>,
        /// How.
        outcome: AttemptOutcome,
        /// Who was asked.
        asked: Asked,
    },
    /// A provider or a service tells what became of a message after it was accepted. One that was never attempted is not reported about.
    Report {
        /// The send.
        send: SendId,
        /// What became of it.
        status: MessageStatus,
        /// When, as the reporter says; never later than the decision.
        at: Timestamp,
        /// What the provider said, for reading.
        detail: String,
        /// An attempt is known of that the send does not tell of any more.
        attempted: bool,
    },
    /// An operator has an accepted message sent again, or a failed one retried.
    Resend {
        /// The message.
        send: SendId,
        /// The new one, which is [`SendId::retry`] for a retry. If there is one of that id, nothing happens.
        again: SendId,
        /// What it is written from; `None` if nobody knows any more.
        carried: Option<Carried>,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// Somebody ends a journey for the customer.
    EndJourney {
        /// The journey.
        journey: JourneyId,
        /// Only the enrolment with this key; `None` ends all.
        key: Option<CorrelationKey>,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// A person puts a send whose retries are exhausted back, or drops it.
    Redeliver {
        /// The send.
        send: SendId,
        /// Put back, or dropped for good.
        retry: bool,
        /// Who.
        by: Owner,
    },
    /// Somebody answers an `approval`, `escalate` or `recommend` step.
    Approve {
        /// The enrolment that waits for it.
        enrolment: EnrolmentId,
        /// Yes or no.
        approved: bool,
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
        /// What a model chose, for a `recommend` step.
        choice: Option<Choice>,
    },
    /// A person holds the customer's sends and step changes.
    Pause(SendingPause),
    /// A person ends the pause, or has what failed decisions parked tried again.
    Resume {
        /// Who.
        by: Owner,
        /// Why.
        reason: String,
    },
    /// A kill switch that held the customer was turned off before its end.
    Unhold,
    /// Changes nothing, and fires no timer. Like any decision, it lets storage convert rows of an earlier format.
    Load,
    /// Checks an event during a catch-up, and writes nothing. A duplicate or an invalid event gets the answer of [`Command::Ingest`]. Any
    /// other is answered [`Answer::Parked`](crate::Answer::Parked), so that the shard stores it.
    Screen(Box<Event>),
    /// Takes one step of a finished catch-up, as of the time when that step was due: an overdue send, a timer, or else the event. Only the
    /// event is answered [`Answer::Ingest`](crate::Answer::Ingest), and [`Answer::Unknown`](crate::Answer::Unknown) means that nothing is left.
    /// That last step acts as [`Command::Unhold`] if the customer waits for a hold.
    CatchUp {
        /// The next stored event, as [`in_order`](crate::catch_up::in_order) returns it.
        next: Option<Box<Event>>,
    },
    /// A step of a catch-up: the send would have been attempted now.
    Overdue {
        /// The send.
        send: SendId,
        /// It is not sent. Otherwise it stays in the outbox. Either way its enrolment continues.
        drop: bool,
    },
    /// Decides about a newly published version without other input: segments are evaluated, what it faulted is tried again.
    Adopt,
    /// Takes one step of a merge.
    Merge(Box<crate::MergeStep>),
    /// Removes the customer, even a parked one, and leaves this tombstone with their opt-outs added. Repeating it changes nothing.
    Erase(Box<Tombstone>),
    /// Makes an erased customer accept events again.
    Allow {
        /// When.
        at: Timestamp,
        /// Who.
        by: Owner,
    },
    /// Records that a decision about this command failed, so that a retry is a repeat and a timer does not fire for ever.
    SetAside {
        /// The command that failed.
        failed: Box<Command>,
        /// The name under which an operator finds the dead letter.
        dead_letter: String,
    },
}
