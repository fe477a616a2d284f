//! What was decided, as a line that an `expect` can be compared with.

use std::collections::BTreeMap;
use std::fmt::Write;

use baton_model::decision::{DecisionOutcome, DecisionRecord, SendStatusChange};
use baton_model::reason::Reason;
use baton_model::send::OutboundMessage;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::moment;

/// One decision, or one answer.
#[derive(Debug, Clone)]
pub(crate) struct Happening {
    /// When.
    pub at: Timestamp,
    /// What.
    pub verb: &'static str,
    /// What or whom it is about; each word may be said in several ways.
    pub words: Vec<Vec<String>>,
    /// Details.
    pub named: BTreeMap<&'static str, String>,
    /// The rendered text of a sent message, unless it could not be rendered here.
    pub body: Option<String>,
    /// When something happens next by itself.
    pub next: Option<Timestamp>,
    /// An `expect` has named it.
    pub expected: bool,
}

impl Happening {
    /// A happening without details.
    pub fn new(at: Timestamp, verb: &'static str, words: &[&str]) -> Self {
        let words = words.iter().map(|word| vec![(*word).to_owned()]).collect();
        Self { at, verb, words, named: BTreeMap::new(), body: None, next: None, expected: false }
    }

    pub fn with(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.named.insert(name, value.into());
        self
    }

    fn because(self, reason: &Reason) -> Self {
        let said = self.with("reason", reason.code.as_str()).with("refused_by", reason.name());
        said.with("detail", reason.detail.clone())
    }

    /// Whether it is a message that a provider took.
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
        short.named.retain(|name, value| match *name {
            "id" => false,
            "visit" => value != "1",
            "refused_by" => self.named.get("reason") != Some(value),
            _ => true,
        });
        short.show(zone)
    }

    /// The line that would expect it.
    pub fn show(&self, zone: &TimeZone) -> String {
        let mut line = format!("{}  {}", moment::show(self.at, zone), self.verb);
        for word in &self.words {
            let _ = write!(line, " {}", word[0]);
        }
        for (name, value) in self.named.iter().filter(|(_, value)| !value.is_empty()) {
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

/// A decision record as a happening; `find` looks a send up.
pub(crate) fn of_record(
    record: &DecisionRecord,
    find: impl Fn(baton_model::ids::SendId) -> Option<OutboundMessage>,
) -> Happening {
    let at = record.at;
    let mut happening = match &record.verdict {
        DecisionOutcome::Entered(enrolled) => {
            Happening::new(at, "enter", &[enrolled.journey.as_str()]).with("id", enrolled.enrolment.to_string())
        }
        DecisionOutcome::EntryRefused { journey, reason } => {
            Happening::new(at, "refuse", &[journey.as_str()]).because(reason)
        }
        DecisionOutcome::StepLeft { enrolled, step, visit, to, by } => {
            let to = to.as_ref().map_or("end", |to| to.as_str());
            Happening::new(at, "leave", &[step.as_str()])
                .with("to", to)
                .with("by", by.clone())
                .with("visit", visit.to_string())
                .with("journey", enrolled.journey.as_str())
        }
        DecisionOutcome::Followed { enrolled, from, step, to } => {
            Happening::new(at, "follow", &[enrolled.journey.as_str()])
                .with("step", step.as_str())
                .with("to", to.as_str())
                .with("from", from.to_string())
        }
        DecisionOutcome::Exited { enrolled, step, reason, goal } => {
            Happening::new(at, "exit", &[enrolled.journey.as_str()])
                .with("reason", reason.clone())
                .with("step", step.as_ref().map_or("", |step| step.as_str()))
                .with("goal", goal.to_string())
        }
        DecisionOutcome::GoalReached { enrolled, value } => Happening::new(at, "goal", &[enrolled.journey.as_str()])
            .with("value", value.as_ref().map(ToString::to_string).unwrap_or_default()),
        DecisionOutcome::Send { send, enrolled, step, channel, fate } => {
            let found = find(*send);
            let mut happening = of_fate(at, fate);
            let template = found.as_ref().map_or_else(String::new, |send| send.kind.template.as_str().to_owned());
            happening.words = vec![vec![channel.as_str().to_owned()], vec![step.as_str().to_owned(), template]];
            happening
                .with("id", send.to_string())
                .with("visit", found.map(|send| send.visit.to_string()).unwrap_or_default())
                .with("journey", enrolled.journey.as_str())
        }
        DecisionOutcome::NoSend { step, reason, .. } => Happening::new(at, "none", &[step.as_str()]).because(reason),
        DecisionOutcome::Segment { segment, entered } => {
            Happening::new(at, "segment", &[segment.as_str(), if *entered { "entered" } else { "left" }])
        }
        DecisionOutcome::Paused { held: true, .. } => Happening::new(at, "paused", &[]),
        DecisionOutcome::Paused { held: false, .. } => Happening::new(at, "resumed", &[]),
        DecisionOutcome::BoundReached { reason } => Happening::new(at, "bound", &[]).because(reason),
    };
    happening.next = record.next;
    happening
}

fn of_fate(at: Timestamp, fate: &SendStatusChange) -> Happening {
    let verb = match fate {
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
    let happening = Happening::new(at, verb, &[]);
    match fate {
        SendStatusChange::Deferred(reason)
        | SendStatusChange::Dropped(reason)
        | SendStatusChange::Cancelled(reason)
        | SendStatusChange::Held(reason)
        | SendStatusChange::Failed(reason)
        | SendStatusChange::Dead(reason)
        | SendStatusChange::RenderError(reason) => happening.because(reason),
        _ => happening,
    }
}
