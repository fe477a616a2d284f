//! `message`: how many of Baton's messages reached a status.

use std::fmt;
use std::ops::{Range, RangeInclusive};

use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::sends::CustomerSends;
use baton_model::text_id::{ChannelId, JourneyId, StepId};
use baton_model::tracking::OpenedBy;
use baton_model::value::Value;

use super::condition::RuleEvaluator;
use super::did::write_times;
use crate::budget::EvaluationBudget;
use crate::outcome::RuleOutcome;
use crate::trace::EvaluationTrace;
use crate::window::EventWindow;

/// The number of matching messages that reached one of the statuses within the window must be in a range.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct MessageCondition {
    pub(super) journey: Option<JourneyId>,
    pub(super) step: Option<StepId>,
    pub(super) channel: Option<ChannelId>,
    pub(super) opened_by: Option<OpenedBy>,
    /// The statuses that count. Never empty.
    pub(super) statuses: Vec<MessageStatus>,
    pub(super) window: EventWindow,
    pub(super) times: RangeInclusive<usize>,
    /// Each message counts once, with its earliest status. Otherwise any status in the window will do.
    pub(super) is_counted: bool,
}

impl RuleEvaluator<'_, '_> {
    /// Evaluates whether the number of matching messages is in the required range.
    pub(super) fn message<T: EvaluationTrace>(&mut self, message: &MessageCondition, trace: &mut T) -> RuleOutcome {
        let sends = self.facts.sends;
        if !self.budget.charge((sends.len() * (1 + message.statuses.len())) as u64) {
            return RuleOutcome::steady(false);
        }
        let mut times = Vec::new();
        for send in sends.iter().filter(|send| message.matches(send, sends)) {
            let reached = message.statuses.iter().filter_map(|status| send.reached_at(*status));
            if message.is_counted {
                times.extend(reached.min());
            } else {
                times.extend(reached);
            }
        }
        times.sort_unstable();
        let members = message.window.members(&times, self.scope.at, self.facts.zone);
        let value = message.times.contains(&members.len());
        if message.is_counted {
            trace.operand("times", || i64::try_from(members.len()).unwrap_or(i64::MAX).into());
        }
        if let Some(last) = times[members.clone()].last() {
            trace.operand("last", || Value::String(last.to_string()));
        }
        let flipped = |_: &mut EvaluationBudget, members: Range<usize>| message.times.contains(&members.len()) != value;
        RuleOutcome { value, next_flip: self.next_flip(&message.window, &times, members, flipped) }
    }
}

impl MessageCondition {
    fn matches(&self, send: &OutboundMessage, sends: &CustomerSends) -> bool {
        self.journey.as_ref().is_none_or(|journey| *journey == send.kind.journey)
            && self.step.as_ref().map_or(send.kind.is_to_customer(), |step| *step == send.kind.step)
            && self.channel.as_ref().is_none_or(|channel| *channel == send.kind.channel)
            && self.opened_by.is_none_or(|opener| sends.opened_by(send) == Some(opener))
    }
}

impl fmt::Display for MessageCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let statuses: Vec<_> = self.statuses.iter().map(|status| format!("{status:?}").to_lowercase()).collect();
        f.write_str(&statuses.join(" or "))?;
        if let Some(journey) = &self.journey {
            write!(f, " of journey {journey}")?;
        }
        if let Some(step) = &self.step {
            write!(f, " of step {step}")?;
        }
        if let Some(channel) = &self.channel {
            write!(f, " on {channel}")?;
        }
        match self.opened_by {
            Some(OpenedBy::Person) => f.write_str(" and opened by a person")?,
            Some(OpenedBy::Machine) => f.write_str(" and opened only by machines")?,
            None => {}
        }
        write_times(f, &self.times)?;
        write!(f, "{}", self.window)
    }
}
