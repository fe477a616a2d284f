//! Converts decisions into a form that an `expect` line can be compared with.

use std::collections::BTreeMap;
use std::fmt::Write;

use baton_model::decision::{DecisionOutcome, DecisionRecord, SendStatusChange};
use baton_model::reason::Reason;
use baton_model::send::OutboundMessage;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::times;

/// A decision, or a response to an event such as `duplicate`.
#[derive(Debug, Clone)]
pub(crate) struct ObservedDecision {
    /// The time of the decision.
    pub at: Timestamp,
    /// The kind of decision, such as `send` or `enter`.
    pub verb: &'static str,
    /// The positional arguments, each with all its accepted spellings.
    pub words: Vec<Vec<String>>,
    /// The `name=value` attributes.
    pub attributes: BTreeMap<&'static str, String>,
    /// The rendered text of a sent message, unless it could not be rendered here.
    pub body: Option<String>,
    /// The next deadline that the decision names, such as the end of a deferral.
    pub next: Option<Timestamp>,
    /// Whether an `expect` line has matched it.
    pub expected: bool,
}

impl ObservedDecision {
    /// Creates a decision without attributes.
    pub fn new(at: Timestamp, verb: &'static str, words: &[&str]) -> Self {
        let words = words.iter().map(|word| vec![(*word).to_owned()]).collect();
        Self { at, verb, words, attributes: BTreeMap::new(), body: None, next: None, expected: false }
    }

    pub fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.attributes.insert(name, value.into());
        self
    }

    fn with_reason(self, reason: &Reason) -> Self {
        let observed = self.with("reason", reason.code.as_str()).with("refused_by", reason.name());
        observed.with("detail", reason.detail.clone())
    }

    /// Whether it is a message that a provider accepted.
    pub fn is_send(&self) -> bool {
        self.verb == "send"
    }

    /// Whether a scenario fails unless it expects this.
    pub fn must_be_expected(&self) -> bool {
        ["send", "send_after_exit", "render_error", "reject"].contains(&self.verb)
    }

    /// [`show`](Self::show) without the details that rarely explain a failure.
    pub fn summary(&self, zone: &TimeZone) -> String {
        let mut short = self.clone();
        short.attributes.retain(|name, value| match *name {
            "id" => false,
            "visit" => value != "1",
            "refused_by" => self.attributes.get("reason") != Some(value),
            _ => true,
        });
        short.show(zone)
    }

    /// Formats the decision as the line that would expect it.
    pub fn show(&self, zone: &TimeZone) -> String {
        let mut line = format!("{}  {}", times::display(self.at, zone), self.verb);
        for word in &self.words {
            let _ = write!(line, " {}", word[0]);
        }
        for (name, value) in self.attributes.iter().filter(|(_, value)| !value.is_empty()) {
            let _ = write!(line, " {name}={}", quoted(value));
        }
        if let Some(next) = self.next {
            let _ = write!(line, " until={}", zone.to_datetime(next));
        }
        line
    }
}

fn quoted(value: &str) -> String {
    if value.contains([' ', '"', '[', '{', '\'']) {
        serde_json::Value::from(value).to_string()
    } else {
        value.to_owned()
    }
}

/// Converts a decision record. `find` looks up a send.
pub(crate) fn from_record(
    record: &DecisionRecord,
    find: impl Fn(baton_model::ids::SendId) -> Option<OutboundMessage>,
) -> ObservedDecision {
    let at = record.at;
    let mut observed = match &record.verdict {
        DecisionOutcome::Entered(enrolled) => {
            ObservedDecision::new(at, "enter", &[enrolled.journey.as_str()]).with("id", enrolled.enrolment.to_string())
        }
        DecisionOutcome::EntryRefused { journey, reason } => {
            ObservedDecision::new(at, "refuse", &[journey.as_str()]).with_reason(reason)
        }
        DecisionOutcome::StepLeft { enrolled, step, visit, to, by } => {
            let to = to.as_ref().map_or("end", |to| to.as_str());
            ObservedDecision::new(at, "leave", &[step.as_str()])
                .with("to", to)
                .with("by", by.clone())
                .with("visit", visit.to_string())
                .with("journey", enrolled.journey.as_str())
        }
        DecisionOutcome::Followed { enrolled, from, step, to } => {
            ObservedDecision::new(at, "follow", &[enrolled.journey.as_str()])
                .with("step", step.as_str())
                .with("to", to.as_str())
                .with("from", from.to_string())
        }
        DecisionOutcome::Exited { enrolled, step, reason, goal } => {
            ObservedDecision::new(at, "exit", &[enrolled.journey.as_str()])
                .with("reason", reason.clone())
                .with("step", step.as_ref().map_or("", |step| step.as_str()))
                .with("goal", goal.to_string())
        }
        DecisionOutcome::GoalReached { enrolled, value } => {
            ObservedDecision::new(at, "goal", &[enrolled.journey.as_str()])
                .with("value", value.as_ref().map_or_default(ToString::to_string))
        }
        DecisionOutcome::Send { send, enrolled, step, channel, fate: change } => {
            let found = find(*send);
            let mut observed = from_status_change(at, change);
            let template = found.as_ref().map_or_else(String::new, |send| send.kind.template.as_str().to_owned());
            observed.words = vec![vec![channel.as_str().to_owned()], vec![step.as_str().to_owned(), template]];
            observed
                .with("id", send.to_string())
                .with("visit", found.map_or_default(|send| send.visit.to_string()))
                .with("journey", enrolled.journey.as_str())
        }
        DecisionOutcome::NoSend { step, reason, .. } => {
            ObservedDecision::new(at, "none", &[step.as_str()]).with_reason(reason)
        }
        DecisionOutcome::Segment { segment, entered } => {
            ObservedDecision::new(at, "segment", &[segment.as_str(), if *entered { "entered" } else { "left" }])
        }
        DecisionOutcome::Paused { held: true, .. } => ObservedDecision::new(at, "paused", &[]),
        DecisionOutcome::Paused { held: false, .. } => ObservedDecision::new(at, "resumed", &[]),
        DecisionOutcome::BoundReached { reason } => ObservedDecision::new(at, "bound", &[]).with_reason(reason),
    };
    observed.next = record.next;
    observed
}

fn from_status_change(at: Timestamp, change: &SendStatusChange) -> ObservedDecision {
    let verb = match change {
        SendStatusChange::Released => "release",
        SendStatusChange::Deferred(_) => "defer",
        SendStatusChange::Dropped(_) => "drop",
        SendStatusChange::Cancelled(_) => "cancel",
        SendStatusChange::Expired => "expire",
        SendStatusChange::Permitted => "permit",
        SendStatusChange::Held(_) => "hold",
        SendStatusChange::Accepted => "send",
        SendStatusChange::AcceptedAfterExit => "send_after_exit",
        SendStatusChange::Failed(_) => "fail",
        SendStatusChange::Unknown => "unknown",
        SendStatusChange::Dead(_) => "dead",
        SendStatusChange::GuardFalse => "guard_false",
        SendStatusChange::RenderError(_) => "render_error",
    };
    let observed = ObservedDecision::new(at, verb, &[]);
    match change {
        SendStatusChange::Deferred(reason)
        | SendStatusChange::Dropped(reason)
        | SendStatusChange::Cancelled(reason)
        | SendStatusChange::Held(reason)
        | SendStatusChange::Failed(reason)
        | SendStatusChange::Dead(reason)
        | SendStatusChange::RenderError(reason) => observed.with_reason(reason),
        _ => observed,
    }
}
