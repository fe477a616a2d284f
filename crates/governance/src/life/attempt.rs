//! An attempt, and how it ended, as the sender tells it.

use baton_model::ids::Epoch;
use baton_model::inbox::InboxMessage;
use baton_model::reason::Reason;
use baton_model::send::SendState;
use baton_model::value::EncodedFields;

/// Which attempt of a send. As soon as its end is taken the send no longer stands like that, or its next permit is of another activation: so
/// nobody takes it twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attempt {
    /// The activation that permitted it.
    pub epoch: Epoch,
    /// Permits given up to it, itself included. 0 while the items of the message are read, which takes no permit.
    pub number: u32,
    /// How many attempts before it are known to have failed.
    pub failed: u32,
}

impl Attempt {
    /// Whether it would change something for a send in that state to hear that this attempt ended so. An acceptance counts however late it comes.
    pub fn is_news(self, outcome: &AttemptOutcome, state: &SendState) -> bool {
        match state {
            _ if outcome.is_taken() => !matches!(state, SendState::Accepted { .. }),
            SendState::Released { .. } | SendState::Attempting { attempts: 0, .. } if self.number == 0 => true,
            SendState::Attempting { epoch, attempts, refused, .. } => {
                (*epoch, *attempts, *refused) == (self.epoch, self.number, self.failed)
            }
            _ => false,
        }
    }
}

/// Who was asked at an attempt, and what they said when they took the message: for people, nothing is decided by it. What else a provider
/// says is the [`Reason`] of the outcome.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Asked {
    /// The provider; empty if nobody was asked.
    pub provider: String,
    /// One line of a bounded length; empty if it said nothing.
    pub answer: String,
    /// The parts of an SMS after the first, if its channel charges for them. They are counted, but not stored.
    pub extra_parts: u32,
}

/// The end of one permitted attempt. A timeout means *unknown*, never *no*.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttemptOutcome {
    /// A provider took it.
    Accepted,
    /// The service that was called answered, whatever it said: `status`, and what was in it as `body`.
    Answered(EncodedFields),
    /// It is for the customer's inbox, and says this.
    Filed(InboxMessage),
    /// Catalogs gave these variables. The permit is given back, and the next one comes with them.
    Prepared(EncodedFields),
    /// A provider refused it for good; no other will take it.
    Refused(Reason),
    /// It did not go out; the sender asks for another permit later.
    Failed(Reason),
    /// No provider could be asked, so the permit is given back; the sender asks for another one later.
    NotAsked(Reason),
    /// It may have gone out; the sender asks for another permit later. On an at-most-once channel there is none.
    InDoubt(Reason),
    /// The sender has used up its retries.
    Exhausted {
        /// What the last one said.
        reason: Reason,
        /// The last attempt may have gone out.
        in_doubt: bool,
    },
    /// The template could not be rendered; nothing went out.
    RenderError(Reason),
}

impl AttemptOutcome {
    /// Whether the send is accepted by it.
    pub fn is_taken(&self) -> bool {
        matches!(self, Self::Accepted | Self::Answered(_) | Self::Filed(_))
    }

    /// Whether no attempt was made because the journey's budget is used up. The send then leaves the outbox for a while.
    pub fn is_over_budget(&self) -> bool {
        matches!(self, Self::NotAsked(reason) if reason.code == baton_model::reason::ReasonCode::Budget)
    }

    /// Whether the permit is given back: no attempt was made with it.
    pub fn returns_permit(&self) -> bool {
        matches!(self, Self::NotAsked(_) | Self::Prepared(_))
    }

    /// The outcome's name in the API.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Accepted | Self::Filed(_) => "accepted",
            Self::Prepared(_) => "prepared",
            Self::Answered(_) => "answered",
            Self::Refused(_) => "failed",
            Self::Failed(_) => "retry",
            Self::NotAsked(_) => "not_asked",
            Self::InDoubt(_) => "unknown",
            Self::Exhausted { .. } => "exhausted",
            Self::RenderError(_) => "render_error",
        }
    }

    /// Why the message was not taken, if it was not.
    pub fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Accepted | Self::Answered(_) | Self::Filed(_) | Self::Prepared(_) => None,
            Self::Refused(reason)
            | Self::Failed(reason)
            | Self::NotAsked(reason)
            | Self::InDoubt(reason)
            | Self::Exhausted { reason, .. }
            | Self::RenderError(reason) => Some(reason),
        }
    }

    /// What was said at the attempt, or why nothing was.
    pub fn said(&self, asked: &Asked) -> String {
        match self {
            Self::Answered(answer) => answer.get("status").map(|status| status.to_string()).unwrap_or_default(),
            outcome => outcome.reason().map_or(&asked.answer, |reason| &reason.detail).clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use baton_model::reason::ReasonCode;
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn an_end_is_taken_once_and_an_acceptance_whenever_it_comes() {
        let at = Timestamp::UNIX_EPOCH;
        let permitted = |epoch, attempts, refused| {
            let epoch = Epoch(epoch);
            SendState::Attempting { since: at, epoch, attempts, refused, hold: None }
        };
        let second = Attempt { epoch: Epoch(2), number: 2, failed: 1 };
        let not_asked = AttemptOutcome::NotAsked(Reason::new(ReasonCode::Provider, "busy"));
        for (state, news) in [
            (permitted(2, 2, 1), [true, true]),
            (permitted(2, 1, 1), [false, true]),
            (permitted(2, 2, 2), [false, true]),
            // The same numbers again, after the permit of the earlier activation was given back.
            (permitted(3, 2, 1), [false, true]),
            (SendState::Expired { at }, [false, true]),
            (SendState::Accepted { at, after_exit: false }, [false, false]),
        ] {
            let got = [&not_asked, &AttemptOutcome::Accepted].map(|outcome| second.is_news(outcome, &state));
            assert_eq!(got, news, "{state:?}");
        }
    }
}
