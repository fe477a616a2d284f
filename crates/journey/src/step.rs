//! A compiled step: one of eighteen kinds, with every target resolved.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{PurposeId, StepId, TopicId};
use baton_rules::RuleReads;

pub mod add_or_remove;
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
pub mod throttle;
pub mod time_window;
pub mod update_profile;
pub mod wait_for;

use add_or_remove::{ListStep, PreferenceStep};
use approval::ApprovalStep;
use branch::BranchStep;
use call::CallStep;
use delay::{DelayDeadline, DelayStep};
use digest::DigestStep;
use emit::EmitStep;
use exit::ExitStep;
use message::MessageStep;
use recommend::RecommendStep;
use split::SplitStep;
use throttle::ThrottleStep;
use time_window::TimeWindowStep;
use update_profile::UpdateProfileStep;
use wait_for::WaitForStep;

/// The position of a step in one version of its journey. It is never stored, because only step ids are stable across
/// versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct StepIndex(pub u16);

/// Where an enrolment continues.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StepTarget {
    /// At a step.
    Step(StepIndex),
    /// The enrolment ends with the reason `completed`.
    End,
}

/// One step.
#[derive(Debug, Clone)]
pub struct JourneyStep {
    /// Its id, stable across versions.
    pub id: StepId,
    /// The display name.
    pub name: Option<String>,
    /// The default target: the step that the document's `next` names, or else the following step.
    pub next: StepTarget,
    /// What happens if the step fails, because an expression has no value or has the wrong type.
    pub on_error: OnStepError,
    /// The type of the step, with its settings.
    pub kind: StepKind,
}

impl JourneyStep {
    /// Returns the facts that the date is computed from, if the step is a delay until a computed date.
    pub(crate) fn date_reads(&self) -> Option<&RuleReads> {
        match &self.kind {
            StepKind::Delay(DelayStep { deadline: DelayDeadline::At(date), .. }) => date.reads(),
            _ => None,
        }
    }
}

/// The type of a step, with its settings.
#[derive(Debug, Clone)]
pub enum StepKind {
    /// Sends a message, subject to the policies.
    Message(Box<MessageStep>),
    /// Waits for an instant.
    Delay(DelayStep),
    /// Waits until a window of the week is open.
    TimeWindow(TimeWindowStep),
    /// Waits for an event, a rule, a message status or a segment change.
    WaitFor(WaitForStep),
    /// Chooses the next step by rules.
    Branch(BranchStep),
    /// Assigns a variant of an A/B test.
    Split(SplitStep),
    /// Changes the profile.
    UpdateProfile(UpdateProfileStep),
    /// Grants or withdraws a consent.
    Consent(PreferenceStep<PurposeId>),
    /// Subscribes to a topic, or unsubscribes from it.
    Subscription(PreferenceStep<TopicId>),
    /// Puts the customer on a list, or takes them off.
    List(ListStep),
    /// Records an event for the customer.
    Emit(EmitStep),
    /// Combines several enrolments into one.
    Digest(DigestStep),
    /// Limits how often enrolments pass.
    Throttle(ThrottleStep),
    /// Waits for a person's decision.
    Approval(ApprovalStep),
    /// Lets an external model choose a candidate.
    Recommend(RecommendStep),
    /// Makes an HTTP request.
    Call(Box<CallStep>),
    /// Continues at another step.
    Goto(StepTarget),
    /// Ends the enrolment.
    Exit(ExitStep),
}

impl StepKind {
    /// Whether the step is still right for an event that is too old to start a journey: it changes a list, or only
    /// chooses the next step.
    pub fn runs_late(&self) -> bool {
        matches!(self, Self::List(_) | Self::Branch(_) | Self::Goto(_) | Self::Exit(_))
    }

    /// Whether the step waits for a time, an event or a person.
    pub fn is_wait(&self) -> bool {
        matches!(self, Self::Delay(_) | Self::TimeWindow(_) | Self::WaitFor(_) | Self::Digest(_) | Self::Approval(_))
    }

    /// Returns the key that selects this type of step in a document.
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

/// What happens when a step fails.
#[derive(Debug, Clone, PartialEq)]
pub enum OnStepError {
    /// The step is retried. After the last retry, the enrolment ends with the reason `step_error`.
    Retry(StepRetry),
    /// The enrolment continues at `next`.
    Continue,
    /// The enrolment ends with the reason `step_error`.
    Exit,
    /// The enrolment continues at this target.
    Goto(StepTarget),
}

/// When a step is tried again: after `backoff`, then `backoff × factor`, and so on, at most `max_backoff` apart.
#[derive(Debug, Clone, PartialEq)]
pub struct StepRetry {
    /// The maximum number of retries after the first attempt.
    pub max: u32,
    /// The wait before the first retry.
    pub backoff: CalendarSpan,
    /// What each further wait is multiplied by; at least 1.
    pub factor: f64,
    /// The longest wait.
    pub max_backoff: CalendarSpan,
}
