//! The steps as a graph: all of them can be reached, and no circle runs for ever without waiting.

use std::collections::BTreeSet;

use crate::journey::JOURNEY_STARTED;
use crate::publish::compile_context::CompileContext;
use crate::step::delay::Deadline;
use crate::step::digest::Window;
use crate::step::wait_for::{Condition, Edge};
use crate::step::{Step, StepKind, Target};
use crate::text::path::Path;

/// Notes steps that nobody comes to and circles in which nothing waits.
pub(crate) fn check(steps: &[Step], max_visits: bool, cx: &mut CompileContext<'_>) {
    let edges: Vec<_> = steps.iter().map(successors).collect();
    let reached = reach(&edges, 0, &[]);
    for (index, step) in steps.iter().enumerate().filter(|(index, _)| !reached.contains(index)) {
        let path = Path::root().field("steps").item(index);
        let message = format!("step `{}` is unreachable: make another step lead to it, or remove it", step.id);
        cx.fault(&path, message);
    }
    let Some(circle) = circle(steps, &edges).filter(|_| !max_visits) else {
        return;
    };
    let names: Vec<_> = circle.iter().chain(circle.first()).map(|index| format!("`{}`", steps[*index].id)).collect();
    let message = format!(
        "the steps {} form a loop that could repeat without waiting: add `limits: {{max_visits: ...}}` to the journey, \
         or add a `delay` step with `for` to the loop",
        names.join(" → ")
    );
    cx.fault(&Path::root().field("steps").item(circle[0]), message);
}

/// The steps that a step leads to. Every branch of a `wait_for` counts, also one that only starts the wait anew.
pub(crate) fn successors(step: &Step) -> Vec<usize> {
    let mut targets: Vec<_> = step.edges().into_iter().map(|(_, target)| target).collect();
    if let StepKind::WaitFor(wait) = &step.kind {
        targets.extend(wait.branches.iter().map(|branch| branch.then));
    }
    let indices = targets.into_iter().filter_map(|target| match target {
        Target::Step(index) => Some(usize::from(index.0)),
        Target::End => None,
    });
    indices.collect()
}

/// The steps that can be reached from `start`, which is one of them, without entering any of the `avoided` steps.
pub(crate) fn reach(edges: &[Vec<usize>], start: usize, avoided: &[usize]) -> BTreeSet<usize> {
    let mut reached = BTreeSet::new();
    let mut open = vec![start];
    while let Some(index) = open.pop() {
        if reached.insert(index) {
            open.extend(edges[index].iter().copied().filter(|next| !avoided.contains(next)));
        }
    }
    reached
}

/// Some circle of steps of which none is sure to wait, in the order of its edges.
fn circle(steps: &[Step], edges: &[Vec<usize>]) -> Option<Vec<usize>> {
    let mut done = BTreeSet::new();
    (0..steps.len()).find_map(|start| follow(start, steps, edges, &mut Vec::new(), &mut done))
}

/// Looks for a circle from `index` on, `trail` being the way there. As deep as a journey has steps, which is bounded.
fn follow(
    index: usize,
    steps: &[Step],
    edges: &[Vec<usize>],
    trail: &mut Vec<usize>,
    done: &mut BTreeSet<usize>,
) -> Option<Vec<usize>> {
    if let Some(start) = trail.iter().position(|passed| *passed == index) {
        return Some(trail[start..].to_vec());
    }
    if waits(&steps[index].kind) || done.contains(&index) {
        return None;
    }
    trail.push(index);
    let found = edges[index].iter().find_map(|next| follow(*next, steps, edges, trail, done));
    trail.pop();
    done.insert(index);
    found
}

/// Whether an enrolment is sure to spend time on the step, whatever is known of the customer. An open window, a time that
/// has passed and a condition that already holds let it through at once; so does a message that is dropped.
fn waits(kind: &StepKind) -> bool {
    match kind {
        StepKind::Delay(delay) => match &delay.deadline {
            Deadline::For(span) | Deadline::Random { min: span, .. } => span.is_positive(),
            Deadline::SinceEntry(_) | Deadline::At(_) | Deadline::LocalTime { .. } => false,
        },
        StepKind::WaitFor(wait) => {
            let timeout = wait.timeout.is_none_or(|timeout| timeout.is_positive());
            timeout && !wait.branches.iter().any(|branch| may_hold(&branch.condition, branch.edge))
        }
        StepKind::Digest(digest) => !matches!(digest.window, Window::LocalTime { .. }),
        StepKind::Approval(_) | StepKind::Recommend(_) => true,
        _ => false,
    }
}

/// Whether a condition may hold on arrival.
fn may_hold(condition: &Condition, edge: Edge) -> bool {
    match condition {
        Condition::When(_) | Condition::Message { .. } => edge == Edge::Level,
        // What a step has just asked for comes in the same decision.
        Condition::Event(pattern) => pattern.event.as_str() == JOURNEY_STARTED,
        Condition::SegmentEnters(_) | Condition::SegmentExits(_) => false,
    }
}
