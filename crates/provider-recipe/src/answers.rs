//! What the answer to a request means: the first line that fits says.

use std::time::Duration;

use baton_model::value::Value;

use crate::expression::Expression;

/// What an answer says of the message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meaning {
    /// It is taken.
    Accepted,
    /// It never will be.
    Refused,
    /// Nothing to that address ever will be.
    AddressIsBad,
    /// The recipient has told the provider to stop.
    OptedOut,
    /// Nothing is taken until the account is mended.
    OurFault,
    /// The provider wants fewer requests.
    Throttled,
    /// It is not taken, because this recipient gets too much for now.
    Postponed,
    /// It is not taken, because the provider fails.
    Retry,
    /// It may be taken.
    Unknown,
}

/// An answer as expressions see it.
#[derive(Debug, Clone)]
pub struct HttpAnswer {
    /// Its status.
    pub status: u16,
    /// By their names in lower case.
    pub headers: Value,
    /// JSON, else the text.
    pub body: Value,
}

/// What a line makes of an answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// What it says of the message.
    pub meaning: Meaning,
    /// The provider's id of the message, or its reason.
    pub said: Option<String>,
    /// How long to wait, where `Retry-After` does not say.
    pub after: Option<Duration>,
}

#[derive(Debug, Clone)]
pub(crate) struct AnswerLine {
    pub when: Expression,
    pub meaning: Meaning,
    pub said: Option<Expression>,
    pub after: Option<Expression>,
}

impl AnswerLine {
    /// `None` if the line does not fit. An acceptance without the id that it should have is not the provider's: a proxy may answer 200.
    pub(crate) fn verdict(&self, values: &[&Value]) -> Option<Verdict> {
        if !self.when.holds(values) {
            return None;
        }
        let said = self.said.as_ref().map(|said| said.text(values));
        if self.meaning == Meaning::Accepted && said == Some(None) {
            return None;
        }
        let seconds = self.after.as_ref().and_then(|after| after.text(values)?.trim().parse().ok());
        let after = seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        Some(Verdict { meaning: self.meaning, said: said.flatten(), after })
    }
}
