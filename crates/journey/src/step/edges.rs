//! Where a step can lead. The check of a journey's graph and its picture both go by this.

use crate::step::delay::Past;
use crate::step::message::{Message, OnRefusal};
use crate::step::throttle::Over;
use crate::step::wait_for::{Condition, OnRepeat};
use crate::step::{OnError, Step, StepKind, Target};

impl Step {
    /// The edges that leave it, each with its condition, which is empty for the default one.
    pub(crate) fn edges(&self) -> Vec<(String, Target)> {
        let mut edges = own_edges(self);
        let after_error = match self.on_error {
            OnError::Goto(target) => Some(target),
            OnError::Continue => Some(self.next).filter(|next| edges.iter().all(|(_, target)| target != next)),
            OnError::Retry(_) | OnError::Exit => None,
        };
        edges.extend(after_error.map(|target| ("error".to_owned(), target)));
        edges
    }
}

fn own_edges(step: &Step) -> Vec<(String, Target)> {
    let named = |edges: &[(&str, Option<Target>)]| -> Vec<_> {
        edges.iter().filter_map(|(when, target)| Some(((*when).to_owned(), (*target)?))).collect()
    };
    let next = ("", Some(step.next));
    match &step.kind {
        StepKind::Message(message) => named(&[&[next], refusals(message).as_slice()].concat()),
        StepKind::Delay(delay) => {
            named(&[next, ("past", if let Past::Goto(target) = delay.past { Some(target) } else { None })])
        }
        StepKind::WaitFor(wait) => {
            let onward = wait.branches.iter().filter(|branch| branch.on_repeat == OnRepeat::Advance);
            let timeout = wait.timeout.as_ref().map(|_| ("timeout".to_owned(), wait.on_timeout));
            onward.map(|branch| (awaited(&branch.condition), branch.then)).chain(timeout).collect()
        }
        StepKind::Branch(branch) => {
            let cases =
                branch.cases.iter().zip(1..).map(|(case, number): (_, usize)| (format!("case {number}"), case.then));
            cases.chain([("else".to_owned(), branch.otherwise)]).collect()
        }
        StepKind::Split(split) => split.variants.iter().map(|variant| (variant.id.clone(), variant.then)).collect(),
        StepKind::Throttle(throttle) => {
            named(&[next, ("skipped", if let Over::Skip(target) = throttle.over { Some(target) } else { None })])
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

fn awaited(condition: &Condition) -> String {
    match condition {
        Condition::Event(pattern) => pattern.event.to_string(),
        Condition::When(_) => "condition met".to_owned(),
        Condition::Message { statuses, .. } => {
            statuses.iter().map(|status| status.name()).collect::<Vec<_>>().join(" or ")
        }
        Condition::SegmentEnters(segment) => format!("enters {segment}"),
        Condition::SegmentExits(segment) => format!("leaves {segment}"),
    }
}

fn refusals(message: &Message) -> [(&'static str, Option<Target>); 4] {
    let all = [
        ("capped", message.on_capped),
        ("suppressed", message.on_suppressed),
        ("unreachable", message.on_unreachable),
        ("failed", message.on_failed),
    ];
    all.map(|(when, refusal)| (when, if let OnRefusal::Goto(target) = refusal { Some(target) } else { None }))
}
