//! The outgoing edges of a step. Both the validation of a journey's graph and its outline use them.

use crate::step::delay::OnPastDeadline;
use crate::step::message::{MessageStep, OnNotSent};
use crate::step::throttle::OverLimit;
use crate::step::wait_for::{OnRepeat, WaitCondition};
use crate::step::{JourneyStep, OnStepError, StepKind, StepTarget};

impl JourneyStep {
    /// The edges that leave it, each with its condition, which is empty for the default one.
    pub(crate) fn edges(&self) -> Vec<(String, StepTarget)> {
        let mut edges = own_edges(self);
        let after_error = match self.on_error {
            OnStepError::Goto(target) => Some(target),
            OnStepError::Continue => Some(self.next).filter(|next| edges.iter().all(|(_, target)| target != next)),
            OnStepError::Retry(_) | OnStepError::Exit => None,
        };
        edges.extend(after_error.map(|target| ("error".to_owned(), target)));
        edges
    }
}

fn own_edges(step: &JourneyStep) -> Vec<(String, StepTarget)> {
    let named = |edges: &[(&str, Option<StepTarget>)]| -> Vec<_> {
        edges.iter().filter_map(|(when, target)| Some(((*when).to_owned(), (*target)?))).collect()
    };
    let next = ("", Some(step.next));
    match &step.kind {
        StepKind::Message(message) => named(&[&[next], refusal_edges(message).as_slice()].concat()),
        StepKind::Delay(delay) => {
            named(&[next, ("past", if let OnPastDeadline::Goto(target) = delay.past { Some(target) } else { None })])
        }
        StepKind::WaitFor(wait) => {
            let onward = wait.branches.iter().filter(|branch| branch.on_repeat == OnRepeat::Advance);
            let timeout = wait.timeout.as_ref().map(|_| ("timeout".to_owned(), wait.on_timeout));
            onward.map(|branch| (describe_condition(&branch.condition), branch.then)).chain(timeout).collect()
        }
        StepKind::Branch(branch) => {
            let cases =
                branch.cases.iter().zip(1..).map(|(case, number): (_, usize)| (format!("case {number}"), case.then));
            cases.chain([("else".to_owned(), branch.otherwise)]).collect()
        }
        StepKind::Split(split) => split.variants.iter().map(|variant| (variant.id.clone(), variant.then)).collect(),
        StepKind::Throttle(throttle) => {
            named(&[next, ("skipped", if let OverLimit::Skip(target) = throttle.over { Some(target) } else { None })])
        }
        StepKind::Approval(approval) => named(&[
            ("approved", Some(approval.on_approve)),
            ("rejected", approval.on_reject),
            ("timeout", approval.on_timeout),
        ]),
        StepKind::Call(call) => named(&[
            ("succeeded", Some(call.on_success)),
            ("refused", Some(call.on_refusal)),
            ("timeout", Some(call.on_timeout)),
        ]),
        StepKind::Goto(target) => named(&[("", Some(*target))]),
        StepKind::Exit(_) => Vec::new(),
        StepKind::TimeWindow(_)
        | StepKind::UpdateProfile(_)
        | StepKind::Consent(_)
        | StepKind::Subscription(_)
        | StepKind::List(_)
        | StepKind::Emit(_)
        | StepKind::Digest(_)
        | StepKind::Recommend(_) => named(&[next]),
    }
}

fn describe_condition(condition: &WaitCondition) -> String {
    match condition {
        WaitCondition::Event(pattern) => pattern.event.to_string(),
        WaitCondition::When(_) => "condition met".to_owned(),
        WaitCondition::Message { statuses, .. } => {
            statuses.iter().map(|status| status.name()).collect::<Vec<_>>().join(" or ")
        }
        WaitCondition::SegmentEnters(segment) => format!("enters {segment}"),
        WaitCondition::SegmentExits(segment) => format!("leaves {segment}"),
    }
}

fn refusal_edges(message: &MessageStep) -> [(&'static str, Option<StepTarget>); 4] {
    let all = [
        ("capped", message.on_capped),
        ("suppressed", message.on_suppressed),
        ("unreachable", message.on_unreachable),
        ("failed", message.on_failed),
    ];
    all.map(|(when, refusal)| (when, if let OnNotSent::Goto(target) = refusal { Some(target) } else { None }))
}
