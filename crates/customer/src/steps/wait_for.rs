//! The `wait_for` step: takes the first branch whose condition is met, or else times out.
//!
//! Events count only after the enrolment's arrival, unless [`event_order`] finds one for its key. Rules and the
//! statuses of earlier messages may already be true. `grace` extends the wait for events that occurred before the
//! timeout but arrive late. A *flip* is the next instant at which time alone can change a rule's value.

mod conditions;

use std::collections::BTreeMap;

use baton_governance::EventTrust;
use baton_journey::step::wait_for::{OnRepeat, WaitBranch, WaitCondition, WaitForStep};
use baton_model::event::MESSAGE_RECEIVED;
use baton_model::history::StoredEvent;
use baton_model::send::MessageStatus;
use baton_model::survey::SURVEY_ANSWERED;
use baton_model::value::Fields;
use jiff::Timestamp;

use super::{StepOutcome, StepVisit, context, is_past};
use crate::phases::event_order;
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::phases::transitions::Transition;
use crate::profile::consent;
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{Enrolment, TimerKey, WaitState, provenance};
use conditions::WaitEvaluation;

/// Starts waiting, unless a condition is already met or the timeout has passed.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, wait: &WaitForStep) -> StepOutcome {
    let mut evaluation = WaitEvaluation::default();
    for (index, branch) in wait.branches.iter().enumerate() {
        if conditions::is_met_on_arrival(turn, step_visit, index, branch, &mut evaluation) {
            return StepOutcome::Advance(take_branch(turn, step_visit, index, branch, None));
        }
        if let WaitCondition::Event(pattern) = &branch.condition
            && branch.on_repeat != OnRepeat::Reset
            && let Some(event) = event_order::arrived_before_wait(turn, step_visit.journey, step_visit.id, pattern)
        {
            return StepOutcome::Advance(take_branch(turn, step_visit, index, branch, Some(&event)));
        }
    }
    let base = step_visit.position.base;
    let deadline = deadline(turn, step_visit, wait, base);
    let closes = deadline.map(WaitDeadline::closes);
    if closes.is_some_and(|closes| is_past(closes, base, turn.due))
        && let Some(deadline) = deadline
    {
        return StepOutcome::Advance(timed_out(step_visit, wait, deadline.deadline));
    }
    keep_waiting(deadline, evaluation.flip(turn.due, None), evaluation.edges)
}

/// Applies an input to the wait. Returns `None` if nothing changes.
pub(crate) fn react(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    wait: &WaitForStep,
    stimulus: &Stimulus,
    changed_facts: &ChangedFacts,
) -> Option<StepOutcome> {
    let WaitState::Conditions { deadline, grace_until, flip, edges } = &step_visit.position.waiting else {
        return None;
    };
    let due = flip.is_some_and(|flip| flip <= turn.due) || stimulus.is_timer(TimerKey::WaitFlip(step_visit.id));
    let is_in_grace_period = deadline.is_some_and(|deadline| deadline < turn.due);
    let mut evaluation = WaitEvaluation::with_edges(edges.clone());
    let mut repeated = false;
    for (index, branch) in wait.branches.iter().enumerate() {
        let event = stimulus
            .event()
            .filter(|event| in_time(event, *deadline, turn.due) && !turn.is_from_other_person(event, step_visit.id));
        let input = conditions::BranchInput { stimulus, event, changed_facts, due };
        let counts = !is_in_grace_period || matches!(branch.condition, WaitCondition::Event(_));
        if !counts || !conditions::is_satisfied(turn, step_visit, index, branch, input, &mut evaluation) {
            continue;
        }
        if branch.on_repeat == OnRepeat::Reset {
            // This branch only restarts the timeout, and the input may also satisfy another branch.
            repeated = true;
            continue;
        }
        return Some(StepOutcome::Advance(take_branch(turn, step_visit, index, branch, event.map(|event| &**event))));
    }
    if repeated {
        return Some(reset(turn, step_visit, wait, evaluation));
    }
    if stimulus.is_timer(TimerKey::Step(step_visit.id)) {
        return deadline.map(|deadline| StepOutcome::Advance(timed_out(step_visit, wait, deadline)));
    }
    let next_flip = evaluation.flip(turn.due, *flip);
    let changed = next_flip != *flip || evaluation.edges != *edges;
    changed.then(|| {
        let deadline = deadline.map(|deadline| WaitDeadline { deadline, grace_until: *grace_until });
        keep_waiting(deadline, next_flip, evaluation.edges)
    })
}

/// When a wait times out.
#[derive(Debug, Clone, Copy)]
struct WaitDeadline {
    deadline: Timestamp,
    grace_until: Option<Timestamp>,
}

impl WaitDeadline {
    /// Returns the end of the wait, including any grace period.
    fn closes(self) -> Timestamp {
        self.grace_until.unwrap_or(self.deadline)
    }
}

fn deadline(turn: &Turn<'_>, step_visit: StepVisit<'_>, wait: &WaitForStep, base: Timestamp) -> Option<WaitDeadline> {
    let zone = turn.zone_for(step_visit.journey);
    let deadline = wait.timeout.as_ref()?.after(base, &zone);
    let grace_until = wait.grace.as_ref().map(|grace| grace.after(deadline, &zone).max(deadline));
    Some(WaitDeadline { deadline, grace_until })
}

fn keep_waiting(deadline: Option<WaitDeadline>, flip: Option<Timestamp>, edges: BTreeMap<u32, bool>) -> StepOutcome {
    let waiting = WaitState::Conditions {
        deadline: deadline.map(|deadline| deadline.deadline),
        grace_until: deadline.and_then(|deadline| deadline.grace_until),
        flip,
        edges,
    };
    StepOutcome::Wait(waiting, deadline.map(WaitDeadline::closes))
}

/// Whether an event counts. In the grace period, it must have occurred by the deadline.
fn in_time(event: &StoredEvent, deadline: Option<Timestamp>, due: Timestamp) -> bool {
    deadline.is_none_or(|deadline| due <= deadline || event.occurred_at <= deadline)
}

fn timed_out(step_visit: StepVisit<'_>, wait: &WaitForStep, deadline: Timestamp) -> Transition {
    Transition::to(wait.on_timeout, "timeout", deadline.max(step_visit.position.base))
}

/// Restarts the timeout from now.
fn reset(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    wait: &WaitForStep,
    evaluation: WaitEvaluation,
) -> StepOutcome {
    let at = turn.at;
    if let Some(enrolment) = turn.enrolment_mut(step_visit.id) {
        enrolment.position.base = at;
    }
    let WaitState::Conditions { flip, .. } = step_visit.position.waiting else {
        return keep_waiting(None, None, evaluation.edges);
    };
    let deadline = deadline(turn, step_visit, wait, at);
    keep_waiting(deadline, evaluation.flip(turn.due, flip), evaluation.edges)
}

fn take_branch(
    turn: &mut Turn<'_>,
    step_visit: StepVisit<'_>,
    index: usize,
    branch: &WaitBranch,
    event: Option<&StoredEvent>,
) -> Transition {
    let check = conditions::explain(turn, step_visit, index, branch, event);
    if let Some(event) = event {
        capture(turn, step_visit, branch, event);
    }
    if let Some(at) = replied_at(turn, step_visit, branch, event) {
        let before = turn.enrolment(step_visit.id).map(Enrolment::acted_at);
        turn.amend_provenance(step_visit.id, |provenance| provenance.acted_at = before.max(Some(at)));
    }
    Transition::to(branch.then, check.name.clone(), turn.at).with_check(check)
}

/// When the recipient replied or confirmed, if the branch waited for that.
fn replied_at(
    turn: &Turn<'_>,
    step_visit: StepVisit<'_>,
    branch: &WaitBranch,
    event: Option<&StoredEvent>,
) -> Option<Timestamp> {
    if let WaitCondition::Message { statuses, .. } = &branch.condition {
        let sends = turn.state.ledger.sends().for_enrolment(step_visit.id).filter(|send| send.kind.is_to_customer());
        return sends
            .filter_map(|send| send.reached_at(MessageStatus::Replied))
            .max()
            .filter(|_| statuses.contains(&MessageStatus::Replied));
    }
    let event = event.filter(|event| turn.provenance_of(event).trust == EventTrust::Customer)?;
    let is_reply = match event.name.as_str() {
        MESSAGE_RECEIVED => provenance::is_own_reply(&event.properties),
        SURVEY_ANSWERED => true,
        consent::CHANGED => event.properties.text("status") == Some("granted"),
        _ => false,
    };
    is_reply.then(|| turn.provenance_of(event).acted_at.unwrap_or(event.occurred_at))
}

/// Keeps values of the event in the enrolment's context.
fn capture(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, branch: &WaitBranch, event: &StoredEvent) {
    let view = EvaluationView::for_enrolment(step_visit.journey, step_visit.id).with_event(event);
    let source = turn.provenance_of(event);
    let is_guest = turn.provenance(step_visit.id).is_guest();
    if is_guest && source.trust == EventTrust::Customer {
        return;
    }
    let is_trusted = source.trust == EventTrust::Customer && source.unsigned.is_empty();
    let mut captured = Fields::new();
    for (name, expression) in &branch.capture {
        if let Some(value) = turn.value(expression, view) {
            captured.insert(name.clone(), value);
            let is_unsigned =
                !is_guest && (!is_trusted || turn.is_unsigned(view, |turn, view| turn.value(expression, view)));
            turn.amend_provenance(step_visit.id, |provenance| {
                provenance.unsigned.retain(|known| known != name);
                provenance.unsigned.extend(is_unsigned.then(|| name.clone()));
            });
        }
    }
    if captured.is_empty() {
        return;
    }
    context::store(turn, step_visit.id, captured);
}
