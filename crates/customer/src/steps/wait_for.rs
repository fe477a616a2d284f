//! A wait: the first branch, in list order, that something satisfies; else the timeout.
//!
//! Events count from the arrival on; rules and the status of earlier messages may hold already. With `grace`, the timeout is
//! kept open that much longer for events that happened before it and arrive late.

mod conditions;

use std::collections::BTreeMap;

use baton_governance::Trust;
use baton_journey::step::wait_for::{Condition, OnRepeat, WaitBranch, WaitFor};
use baton_model::event::MESSAGE_RECEIVED;
use baton_model::history::StoredEvent;
use baton_model::send::MessageStatus;
use baton_model::survey::SURVEY_ANSWERED;
use baton_model::value::Fields;
use jiff::Timestamp;

use super::{Outcome, Visiting, context, is_past};
use crate::phases::depart::Transition;
use crate::phases::pass::touched::Touched;
use crate::profile::consent;
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::turn::evaluate::View;
use crate::{Enrolment, TimerKey, Waiting};
use conditions::Looked;

/// Waits, unless something holds already or there is no time to wait.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, wait: &WaitFor) -> Outcome {
    let mut looked = Looked::default();
    for (place, branch) in wait.branches.iter().enumerate() {
        if conditions::holds_on_arrival(turn, visiting, place, branch, &mut looked) {
            return Outcome::Go(taken(turn, visiting, place, branch, None));
        }
    }
    let base = visiting.position.base;
    let deadline = deadline(turn, visiting, wait, base);
    let closes = deadline.map(Deadline::closes);
    if closes.is_some_and(|closes| is_past(closes, base, turn.due))
        && let Some(deadline) = deadline
    {
        return Outcome::Go(timed_out(visiting, wait, deadline.deadline));
    }
    keep(deadline, looked.flip(turn.due, None), looked.edges)
}

/// Lets a waiting enrolment react; `None`: nothing changes.
pub(crate) fn react(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    wait: &WaitFor,
    stimulus: &Stimulus,
    touched: &Touched,
) -> Option<Outcome> {
    let Waiting::Conditions { deadline, grace_until, flip, edges } = &visiting.position.waiting else {
        return None;
    };
    let due = flip.is_some_and(|flip| flip <= turn.due) || stimulus.is_timer(TimerKey::WaitFlip(visiting.id));
    let late = deadline.is_some_and(|deadline| deadline < turn.due);
    let mut looked = Looked::after(edges.clone());
    let mut repeated = false;
    for (place, branch) in wait.branches.iter().enumerate() {
        let event = stimulus
            .event()
            .filter(|event| in_time(event, *deadline, turn.due) && !turn.is_foreign(event, visiting.id));
        let input = conditions::Input { stimulus, event, touched, due };
        let counts = !late || matches!(branch.condition, Condition::Event(_));
        if !counts || !conditions::satisfied(turn, visiting, place, branch, input, &mut looked) {
            continue;
        }
        if branch.on_repeat == OnRepeat::Reset {
            // It waits on, and the same input may be what another branch waits for.
            repeated = true;
            continue;
        }
        return Some(Outcome::Go(taken(turn, visiting, place, branch, event.map(|event| &**event))));
    }
    if repeated {
        return Some(reset(turn, visiting, wait, looked));
    }
    if stimulus.is_timer(TimerKey::Step(visiting.id)) {
        return deadline.map(|deadline| Outcome::Go(timed_out(visiting, wait, deadline)));
    }
    let next_flip = looked.flip(turn.due, *flip);
    let changed = next_flip != *flip || looked.edges != *edges;
    changed.then(|| {
        let deadline = deadline.map(|deadline| Deadline { deadline, grace_until: *grace_until });
        keep(deadline, next_flip, looked.edges)
    })
}

/// When a wait times out.
#[derive(Debug, Clone, Copy)]
struct Deadline {
    deadline: Timestamp,
    grace_until: Option<Timestamp>,
}

impl Deadline {
    /// When nothing can end the wait but the timeout any more.
    fn closes(self) -> Timestamp {
        self.grace_until.unwrap_or(self.deadline)
    }
}

fn deadline(turn: &Turn<'_>, visiting: Visiting<'_>, wait: &WaitFor, base: Timestamp) -> Option<Deadline> {
    let zone = turn.zone_for(visiting.journey);
    let deadline = wait.timeout.as_ref()?.after(base, &zone);
    let grace_until = wait.grace.as_ref().map(|grace| grace.after(deadline, &zone).max(deadline));
    Some(Deadline { deadline, grace_until })
}

fn keep(deadline: Option<Deadline>, flip: Option<Timestamp>, edges: BTreeMap<u32, bool>) -> Outcome {
    let waiting = Waiting::Conditions {
        deadline: deadline.map(|deadline| deadline.deadline),
        grace_until: deadline.and_then(|deadline| deadline.grace_until),
        flip,
        edges,
    };
    Outcome::Wait(waiting, deadline.map(Deadline::closes))
}

/// After the deadline, within the grace, only events of before the deadline count.
fn in_time(event: &StoredEvent, deadline: Option<Timestamp>, due: Timestamp) -> bool {
    deadline.is_none_or(|deadline| due <= deadline || event.occurred_at <= deadline)
}

fn timed_out(visiting: Visiting<'_>, wait: &WaitFor, deadline: Timestamp) -> Transition {
    Transition::to(wait.on_timeout, "timeout", deadline.max(visiting.position.base))
}

/// The timeout starts anew from now.
fn reset(turn: &mut Turn<'_>, visiting: Visiting<'_>, wait: &WaitFor, looked: Looked) -> Outcome {
    let at = turn.at;
    if let Some(enrolment) = turn.enrolment_mut(visiting.id) {
        enrolment.position.base = at;
    }
    let Waiting::Conditions { flip, .. } = visiting.position.waiting else {
        return keep(None, None, looked.edges);
    };
    let deadline = deadline(turn, visiting, wait, at);
    keep(deadline, looked.flip(turn.due, flip), looked.edges)
}

fn taken(
    turn: &mut Turn<'_>,
    visiting: Visiting<'_>,
    place: usize,
    branch: &WaitBranch,
    event: Option<&StoredEvent>,
) -> Transition {
    let check = conditions::explain(turn, visiting, place, branch, event);
    if let Some(event) = event {
        capture(turn, visiting, branch, event);
    }
    if let Some(at) = answered_at(turn, visiting, branch, event) {
        let before = turn.enrolment(visiting.id).map(Enrolment::acted_at);
        turn.amend_provenance(visiting.id, |provenance| provenance.acted_at = before.max(Some(at)));
    }
    Transition::to(branch.then, check.name.clone(), turn.at).because(check)
}

/// When the recipient replied or confirmed, if the branch waited for that.
fn answered_at(
    turn: &Turn<'_>,
    visiting: Visiting<'_>,
    branch: &WaitBranch,
    event: Option<&StoredEvent>,
) -> Option<Timestamp> {
    if let Condition::Message { statuses, .. } = &branch.condition {
        let sends = turn.state.ledger.sends().for_enrolment(visiting.id).filter(|send| send.kind.is_to_customer());
        return sends
            .filter_map(|send| send.reached_at(MessageStatus::Replied))
            .max()
            .filter(|_| statuses.contains(&MessageStatus::Replied));
    }
    let event = event.filter(|event| turn.provenance_of(event).trust == Trust::Customer)?;
    let is_answer = match event.name.as_str() {
        MESSAGE_RECEIVED => !event.properties.contains("automatic") && event.properties.text("keyword") != Some("stop"),
        SURVEY_ANSWERED => true,
        consent::CHANGED => event.properties.text("status") == Some("granted"),
        _ => false,
    };
    is_answer.then(|| turn.provenance_of(event).acted_at.unwrap_or(event.occurred_at))
}

/// Keeps values of the event in the enrolment's context.
fn capture(turn: &mut Turn<'_>, visiting: Visiting<'_>, branch: &WaitBranch, event: &StoredEvent) {
    let view = View::of(visiting.journey, visiting.id).with_event(event);
    let source = turn.provenance_of(event);
    let is_guest = turn.provenance(visiting.id).is_guest();
    if is_guest && source.trust == Trust::Customer {
        return;
    }
    let is_trusted = source.trust == Trust::Customer && source.unsigned.is_empty();
    let mut captured = Fields::new();
    for (name, expression) in &branch.capture {
        if let Some(value) = turn.value(expression, view) {
            captured.insert(name.clone(), value);
            let is_unsigned =
                !is_guest && (!is_trusted || turn.is_unsigned(view, |turn, view| turn.value(expression, view)));
            turn.amend_provenance(visiting.id, |provenance| {
                provenance.unsigned.retain(|known| known != name);
                provenance.unsigned.extend(is_unsigned.then(|| name.clone()));
            });
        }
    }
    if captured.is_empty() {
        return;
    }
    context::keep(turn, visiting.id, captured);
}
