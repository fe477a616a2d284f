//! A compiled step: one of eighteen kinds, with every target resolved.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{PurposeId, StepId, TopicId};
use baton_rules::Reads;

pub mod approval;
pub mod branch;
pub mod call;
pub mod delay;
pub mod digest;
mod edges;
pub mod emit;
pub mod exit;
pub mod message;
pub mod recommend;
pub mod split;
pub mod statement;
pub mod throttle;
pub mod time_window;
pub mod update_profile;
pub mod wait_for;

use approval::Approval;
use branch::Branch;
use call::Call;
use delay::{Deadline, Delay};
use digest::Digest;
use emit::Emit;
use exit::Exit;
use message::Message;
use recommend::Recommend;
use split::Split;
use statement::{ListChange, Statement};
use throttle::Throttle;
use time_window::TimeWindow;
use update_profile::UpdateProfile;
use wait_for::WaitFor;

/// The place of a step in its journey of one version. Never stored: across versions a step is known by its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepIndex(pub u16);

/// Where an enrolment goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// To a step.
    Step(StepIndex),
    /// To the end: it exits `completed`.
    End,
}

/// One step.
#[derive(Debug, Clone)]
pub struct Step {
    /// Its id, stable across versions.
    pub id: StepId,
    /// What people call it.
    pub name: Option<String>,
    /// Where an enrolment goes that leaves it by no other way: the step that `next` names, else the following one.
    pub next: Target,
    /// What happens when it cannot do its work: an expression that gives no value, or one of the wrong type.
    pub on_error: OnError,
    /// What it does.
    pub kind: StepKind,
}

impl Step {
    /// What the date is computed from, if it is a delay until one.
    pub(crate) fn date_reads(&self) -> Option<&Reads> {
        match &self.kind {
            StepKind::Delay(Delay { deadline: Deadline::At(date), .. }) => date.reads(),
            _ => None,
        }
    }
}

/// What a step does.
#[derive(Debug, Clone)]
pub enum StepKind {
    /// Asks for a message.
    Message(Box<Message>),
    /// Waits for an instant.
    Delay(Delay),
    /// Waits until a window of the week is open.
    TimeWindow(TimeWindow),
    /// Waits for something to happen.
    WaitFor(WaitFor),
    /// Chooses by rules.
    Branch(Branch),
    /// Chooses by an experiment.
    Split(Split),
    /// Changes the profile.
    UpdateProfile(UpdateProfile),
    /// States a consent.
    Consent(Statement<PurposeId>),
    /// States a subscription.
    Subscription(Statement<TopicId>),
    /// Puts the customer on a list, or takes them off.
    List(ListChange),
    /// Has an event happen.
    Emit(Emit),
    /// Gathers what several enrolments carry.
    Digest(Digest),
    /// Lets only so many through.
    Throttle(Throttle),
    /// Asks a person.
    Approval(Approval),
    /// Has a model choose.
    Recommend(Recommend),
    /// Asks a service.
    Call(Box<Call>),
    /// Goes elsewhere.
    Goto(Target),
    /// Ends the enrolment.
    Exit(Exit),
}

impl StepKind {
    /// The key that writes it in a document.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Message(_) => "message",
            Self::Delay(_) => "delay",
            Self::TimeWindow(_) => "time_window",
            Self::WaitFor(_) => "wait_for",
            Self::Branch(_) => "branch",
            Self::Split(_) => "split",
            Self::UpdateProfile(_) => "update_profile",
            Self::Consent(_) => "consent",
            Self::Subscription(_) => "subscription",
            Self::List(_) => "list",
            Self::Emit(_) => "emit",
            Self::Digest(_) => "digest",
            Self::Throttle(_) => "throttle",
            Self::Approval(_) => "approval",
            Self::Recommend(_) => "recommend",
            Self::Call(_) => "call",
            Self::Goto(_) => "goto",
            Self::Exit(_) => "exit",
        }
    }
}

/// What happens when a step cannot do its work.
#[derive(Debug, Clone, PartialEq)]
pub enum OnError {
    /// It is tried again later; when the tries are used up, the enrolment exits `step_error`.
    Retry(Retry),
    /// The enrolment goes on to `next`.
    Continue,
    /// The enrolment exits `step_error`.
    Exit,
    /// The enrolment goes there.
    Goto(Target),
}

/// When a step is tried again: after `backoff`, then `backoff × factor`, and so on, at most `max_backoff` apart.
#[derive(Debug, Clone, PartialEq)]
pub struct Retry {
    /// The most tries after the first.
    pub max: u32,
    /// The time before the first of them.
    pub backoff: CalendarSpan,
    /// What each further wait is multiplied by; at least 1.
    pub factor: f64,
    /// The longest wait.
    pub max_backoff: CalendarSpan,
}
