//! Simulated delivery for a scenario. Each send in the outbox is attempted at once, with the outcome that the script
//! has set for its channel.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{AttemptOutcome, OutboxChange};
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::value::{EncodedFields, Fields, Value};

/// How the provider of a channel responds. The variants are named after the keywords of the scenario format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum ProviderBehaviour {
    /// Accepts every message.
    #[default]
    Accepts,
    /// Rejects every message permanently.
    Refuses,
    /// Rejects every message because its address does not exist.
    Bounces,
    /// Fails temporarily. The send is retried when the behaviour changes.
    Fails,
    /// Leaves the outcome unknown. The send is retried when the behaviour changes.
    Doubts,
    /// Fails until the retries are used up.
    Exhausts,
    /// Responds to a service call with status 200.
    Answers,
    /// Responds to a service call with status 404.
    Declines,
    /// Is not called, so sends stay in the outbox.
    Sleeps,
    /// Is called, and does not respond until the behaviour changes.
    Hangs,
}

impl ProviderBehaviour {
    /// Parses a keyword of the scenario format.
    pub fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "accepts" => Self::Accepts,
            "refuses" => Self::Refuses,
            "bounces" => Self::Bounces,
            "fails" => Self::Fails,
            "doubts" => Self::Doubts,
            "exhausts" => Self::Exhausts,
            "answers" => Self::Answers,
            "declines" => Self::Declines,
            "sleeps" => Self::Sleeps,
            "hangs" => Self::Hangs,
            _ => return None,
        })
    }

    /// Returns the outcome of an attempt, or `None` if the attempt does not end.
    fn outcome(self) -> Option<AttemptOutcome> {
        let reason = Reason::new(ReasonCode::Provider, "as the scenario says");
        match self {
            Self::Accepts => Some(AttemptOutcome::Accepted),
            Self::Refuses => Some(AttemptOutcome::Refused(reason)),
            Self::Bounces => Some(AttemptOutcome::Refused(Reason::new(ReasonCode::Unreachable, "no such user"))),
            Self::Fails => Some(AttemptOutcome::Failed(reason)),
            Self::Doubts => Some(AttemptOutcome::Unknown(reason)),
            Self::Exhausts => Some(AttemptOutcome::Exhausted { reason, maybe_delivered: false }),
            Self::Answers => Some(AttemptOutcome::Responded(service_response(200))),
            Self::Declines => Some(AttemptOutcome::Responded(service_response(404))),
            Self::Sleeps | Self::Hangs => None,
        }
    }
}

/// Builds a service's response, whose body reports whether the service knows the customer.
fn service_response(status: i64) -> EncodedFields {
    let body = Fields::from_iter([("known".to_owned(), Value::from(status == 200))]);
    EncodedFields::from_iter([("status".to_owned(), Value::from(status)), ("body".to_owned(), Value::Map(body))])
}

/// The outbox, and the state of the attempts at its sends.
#[derive(Debug, Default)]
pub(crate) struct ScenarioDelivery {
    behaviours: BTreeMap<String, ProviderBehaviour>,
    /// The rows of the outbox.
    outbox: BTreeSet<SendId>,
    /// Sends that have been attempted and wait for a retry.
    tried: BTreeSet<SendId>,
    /// Sends whose attempt has begun and not ended.
    in_flight: BTreeSet<SendId>,
}

/// What a sender does next.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum SenderAction {
    /// Requests the customer's permit for an attempt.
    RequestPermit(SendId),
    /// Reports the outcome of an attempt in flight.
    ReportOutcome(SendId, AttemptOutcome),
}

impl ScenarioDelivery {
    /// Sets what the provider of a channel does from now on. Sends that were tried are tried again.
    pub fn set_behaviour(&mut self, channel: &str, behaviour: ProviderBehaviour) {
        self.behaviours.insert(channel.to_owned(), behaviour);
        self.tried.clear();
    }

    /// Applies a change to the outbox. Fails if a row is added twice or removed twice.
    pub fn apply_change(&mut self, change: OutboxChange) -> Result<(), String> {
        let (fine, what, send) = match change {
            OutboxChange::Release(send) => (self.outbox.insert(send), "released", send),
            OutboxChange::Withdraw(send) => (self.outbox.remove(&send), "withdrawn", send),
        };
        if matches!(change, OutboxChange::Release(_)) {
            self.tried.remove(&send);
        }
        if fine { Ok(()) } else { Err(format!("send {send} is {what} twice")) }
    }

    /// Returns the sender's next action. `channel_of` returns the channel of a send.
    pub fn next_action(&self, channel_of: impl Fn(SendId) -> String) -> Option<SenderAction> {
        let behaviour = |send: SendId| self.behaviours.get(&channel_of(send)).copied().unwrap_or_default();
        let report = self
            .in_flight
            .iter()
            .find_map(|send| Some(SenderAction::ReportOutcome(*send, behaviour(*send).outcome()?)));
        report.or_else(|| {
            let waits = |send: &&SendId| {
                !self.tried.contains(*send)
                    && !self.in_flight.contains(*send)
                    && behaviour(**send) != ProviderBehaviour::Sleeps
            };
            self.outbox.iter().find(waits).map(|send| SenderAction::RequestPermit(*send))
        })
    }

    /// Records the start of an attempt.
    pub fn begin(&mut self, send: SendId) {
        self.in_flight.insert(send);
    }

    /// Records that an attempt ended or was not permitted. The send is not retried automatically.
    pub fn end(&mut self, send: SendId) {
        self.in_flight.remove(&send);
        self.tried.insert(send);
    }
}
