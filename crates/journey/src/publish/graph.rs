//! Checks the graph of a journey's steps: every step must be reachable, and no cycle may run forever without waiting.

use std::collections::BTreeSet;

use crate::journey::JOURNEY_STARTED;
use crate::publish::compile_context::CompileContext;
use crate::step::delay::DelayDeadline;
use crate::step::digest::DigestWindow;
use crate::step::wait_for::{WaitCondition, WaitEdge};
use crate::step::{JourneyStep, StepKind, StepTarget};
use crate::text::path::DocumentPath;

/// Reports unreachable steps, and cycles in which no step waits.
pub(crate) fn check(steps: &[JourneyStep], max_visits: bool, cx: &mut CompileContext<'_>) {
    let edges: Vec<_> = steps.iter().map(successors).collect();
    let reached = reachable_steps(&edges, 0, &[]);
    for (index, step) in steps.iter().enumerate().filter(|(index, _)| !reached.contains(index)) {
        let path = DocumentPath::root().field("steps").item(index);
        let message = format!("step `{}` is unreachable: make another step lead to it, or remove it", step.id);
        cx.error(&path, message);
    }
    let Some(cycle) = find_busy_cycle(steps, &edges).filter(|_| !max_visits) else {
        return;
    };
    let names: Vec<_> = cycle.iter().chain(cycle.first()).map(|index| format!("`{}`", steps[*index].id)).collect();
    let message = format!(
        "the steps {} form a loop that could repeat without waiting: add `limits: {{max_visits: ...}}` to the journey, \
         or add a `delay` step with `for` to the loop",
        names.join(" → ")
    );
    cx.error(&DocumentPath::root().field("steps").item(cycle[0]), message);
}

/// Returns the steps that a step leads to. Every branch of a `wait_for` counts, even one that only restarts the wait.
pub(crate) fn successors(step: &JourneyStep) -> Vec<usize> {
    let mut targets: Vec<_> = step.edges().into_iter().map(|(_, target)| target).collect();
    if let StepKind::WaitFor(wait) = &step.kind {
        targets.extend(wait.branches.iter().map(|branch| branch.then));
    }
    let indices = targets.into_iter().filter_map(|target| match target {
        StepTarget::Step(index) => Some(usize::from(index.0)),
        StepTarget::End => None,
    });
    indices.collect()
}

/// The steps that can be reached from `start`, which is one of them, without entering any of the `avoided` steps.
pub(crate) fn reachable_steps(edges: &[Vec<usize>], start: usize, avoided: &[usize]) -> BTreeSet<usize> {
    let mut reached = BTreeSet::new();
    let mut open = vec![start];
    while let Some(index) = open.pop() {
        if reached.insert(index) {
            open.extend(edges[index].iter().copied().filter(|next| !avoided.contains(next)));
        }
    }
    reached
}

/// Returns the steps, in order, of a cycle in which no step is certain to wait.
fn find_busy_cycle(steps: &[JourneyStep], edges: &[Vec<usize>]) -> Option<Vec<usize>> {
    let mut done = BTreeSet::new();
    (0..steps.len()).find_map(|start| find_cycle_from(start, steps, edges, &mut Vec::new(), &mut done))
}

/// Searches depth-first for a cycle from `index`, which was reached along `trail`. The limit on steps bounds the
/// recursion.
fn find_cycle_from(
    index: usize,
    steps: &[JourneyStep],
    edges: &[Vec<usize>],
    trail: &mut Vec<usize>,
    done: &mut BTreeSet<usize>,
) -> Option<Vec<usize>> {
    if let Some(start) = trail.iter().position(|passed| *passed == index) {
        return Some(trail[start..].to_vec());
    }
    if always_waits(&steps[index].kind) || done.contains(&index) {
        return None;
    }
    trail.push(index);
    let found = edges[index].iter().find_map(|next| find_cycle_from(*next, steps, edges, trail, done));
    trail.pop();
    done.insert(index);
    found
}

/// Whether every enrolment spends time at this step. An open time window, a past deadline, a condition that is already
/// met and a dropped message all let an enrolment pass immediately.
fn always_waits(kind: &StepKind) -> bool {
    match kind {
        StepKind::Delay(delay) => match &delay.deadline {
            DelayDeadline::For(span) | DelayDeadline::Random { min: span, .. } => span.is_positive(),
            DelayDeadline::SinceEntry(_) | DelayDeadline::At(_) | DelayDeadline::LocalTime { .. } => false,
        },
        StepKind::WaitFor(wait) => {
            let timeout = wait.timeout.is_none_or(|timeout| timeout.is_positive());
            timeout && !wait.branches.iter().any(|branch| may_be_met_on_arrival(&branch.condition, branch.edge))
        }
        StepKind::Digest(digest) => !matches!(digest.window, DigestWindow::LocalTime { .. }),
        StepKind::Approval(_) | StepKind::Recommend(_) => true,
        _ => false,
    }
}

/// Whether a condition can be met as soon as the enrolment arrives.
fn may_be_met_on_arrival(condition: &WaitCondition, edge: WaitEdge) -> bool {
    match condition {
        WaitCondition::When(_) | WaitCondition::Message { .. } => edge == WaitEdge::Level,
        // The event of a `start_journey` step arrives within the same decision.
        WaitCondition::Event(pattern) => pattern.event.as_str() == JOURNEY_STARTED,
        WaitCondition::SegmentEnters(_) | WaitCondition::SegmentExits(_) => false,
    }
}
