//! What an enrolment waits for on its step.

use std::collections::BTreeMap;

use baton_model::value::EncodedFields;
use jiff::Timestamp;

/// What a live enrolment waits for. Between decisions, something must always be able to end the wait.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitState {
    /// The step is ready to run, in the current decision or when the enrolment's pause ends.
    Arriving,
    /// The step is ready to run, but the customer has too many running enrolments or pending messages.
    Queued,
    /// A `delay`, `time_window`, `digest` or `throttle` step waits until an instant.
    Until {
        /// The deadline. Its timer fires one millisecond later.
        deadline: Timestamp,
    },
    /// A `wait_for`.
    Conditions {
        /// The deadline of its timeout; `None` waits for conditions only.
        deadline: Option<Timestamp>,
        /// The end of the grace period, in which late events that occurred before the deadline still count.
        grace_until: Option<Timestamp>,
        /// When time alone can next change the value of one of its rules.
        flip: Option<Timestamp>,
        /// The last value of each `edge: new` condition, by branch index.
        edges: BTreeMap<u32, bool>,
    },
    /// A `message` or `call` step waits for its sends.
    Sends {
        /// The timeout of a call, or of `advance: on_delivered` once the message is accepted.
        deadline: Option<Timestamp>,
    },
    /// An `approval`, `escalate` or `recommend` step waits for a response.
    Approval {
        /// The person, team or model that must respond.
        who: String,
        /// The values that they are shown.
        shown: EncodedFields,
        /// The deadline of its timeout; `None` waits for an answer only.
        deadline: Option<Timestamp>,
    },
    /// The enrolment has no more steps, and exits when its pending messages have ended.
    Finishing {
        /// The exit reason to record.
        reason: String,
        /// Whether the exit counts as a conversion.
        goal: bool,
    },
    /// A failed step waits to be retried.
    Retry {
        /// The time of the retry. Its timer fires one millisecond later.
        deadline: Timestamp,
    },
    /// A decision about it failed; the next publish or an operator tries again.
    Faulted {
        /// The name of the dead letter, or a description of the failure.
        dead_letter: String,
    },
}
