//! Checks a journey's exits, and ends enrolments. Exits apply at every step, take precedence over waits, and cancel
//! timers and pending sends at once.
//!
//! A *flip* is the next instant at which time alone can change a rule's value.

use std::ops::ControlFlow;
use std::sync::Arc;

use baton_journey::journey::{ExitRule, ExitTrigger, Journey};
use baton_model::decision::{CheckRecord, DecisionOutcome};
use baton_model::history::StoredEvent;
use baton_model::ids::EnrolmentId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::small_map::SmallMap;
use jiff::Timestamp;

use super::{digest_items, event_order, experiments, goals, patterns};
use crate::phases::pass::changed_facts::ChangedFacts;
use crate::steps::approval;
use crate::stimulus::Stimulus;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::turn::record;
use crate::{TimerKey, WaitState};

/// How an enrolment ends.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct EnrolmentExit {
    /// The exit reason in the decision record.
    pub name: String,
    /// Why its pending sends are cancelled.
    pub reason: Reason,
    /// Whether the exit counts as a conversion.
    pub goal: bool,
    /// The checks that explain the exit.
    pub checks: Vec<CheckRecord>,
}

impl EnrolmentExit {
    /// Creates the exit of an enrolment that ends normally, at one of its steps.
    pub fn natural(name: impl Into<String>, goal: bool) -> Self {
        let name = name.into();
        Self { reason: Reason::new(ReasonCode::Completed, name.as_str()), name, goal, checks: Vec::new() }
    }

    /// Creates the exit for a rule or expression that was too expensive to evaluate. Continuing could send a message
    /// that the rule would have prevented.
    pub fn too_expensive() -> Self {
        Self::from_code(
            ReasonCode::StepBudget,
            "a rule has no value because it, or a segment that it reads, is too expensive",
        )
    }

    /// Creates an exit with a built-in reason.
    pub fn from_code(code: ReasonCode, detail: impl Into<String>) -> Self {
        let detail = detail.into();
        let checks = if detail.is_empty() { Vec::new() } else { vec![record::check(code.as_str(), false, &*detail)] };
        Self { name: code.as_str().to_owned(), reason: Reason::new(code, detail), goal: false, checks }
    }
}

/// Ends the enrolment if an exit applies. Returns `Break` if the enrolment is no longer live.
pub(crate) fn check(
    turn: &mut Turn<'_>,
    id: EnrolmentId,
    stimulus: &Stimulus,
    changed_facts: &ChangedFacts,
) -> ControlFlow<()> {
    // An event from another person in the customer's browser matches no exit. Only the facts that it has changed count.
    let stimulus = if stimulus.event().is_some_and(|event| turn.is_from_other_person(event, id)) {
        &Stimulus::FactsChanged
    } else {
        stimulus
    };
    let Some(enrolment) = turn.enrolment(id) else {
        return ControlFlow::Break(());
    };
    if stimulus.is_timer(TimerKey::MaxAge(id)) {
        exit(turn, id, EnrolmentExit::from_code(ReasonCode::MaxAge, ""));
        return ControlFlow::Break(());
    }
    let Some(journey) = turn.journey_of(enrolment) else {
        return ControlFlow::Continue(());
    };
    let flipped = enrolment.exit_flip.is_some_and(|flip| flip <= turn.due);
    let is_flip_due = flipped || stimulus.is_timer(TimerKey::ExitFlip(id));
    let key = enrolment.key.clone();
    let mut flips = FlipTracker { next: None, all_evaluated: true };
    let failures = turn.budget.failures();
    for rule in &journey.exits {
        let is_triggered = match &rule.trigger {
            ExitTrigger::Event(pattern) => {
                stimulus.event().filter(|event| turn.is_named_by(event, pattern)).is_some_and(|event| {
                    digest_items::apply_event(turn, &journey, id, pattern, event).unwrap_or_else(|| {
                        patterns::matches(turn, pattern, &journey, id, key.as_ref(), event)
                            && !event_order::predates(turn, event, id)
                    })
                })
            }
            ExitTrigger::When(when) if is_flip_due || changed_facts.affects(when.reads()) => {
                let mut holds = |turn: &mut Turn<'_>, view: EvaluationView<'_>| {
                    let outcome = turn.evaluate(when, view);
                    flips.note(outcome.next_flip);
                    outcome.value
                };
                let by_item = when.reads().context.then(|| digest_items::apply_rule(turn, &journey, id, &mut holds));
                by_item.flatten().unwrap_or_else(|| holds(turn, EvaluationView::for_enrolment(&journey, id)))
            }
            ExitTrigger::When(_) => {
                flips.all_evaluated = false;
                false
            }
        };
        if is_triggered {
            let ending = exit_for_rule(turn, &journey, id, rule, stimulus);
            exit(turn, id, ending);
            return ControlFlow::Break(());
        }
    }
    if turn.budget.failures() > failures {
        exit(turn, id, EnrolmentExit::too_expensive());
        return ControlFlow::Break(());
    }
    flips.store(turn, id);
    ControlFlow::Continue(())
}

/// Applies the exits of an event that is too old to do anything else.
pub(crate) fn check_late(turn: &mut Turn<'_>, event: &Arc<StoredEvent>) {
    let stimulus = Stimulus::Event(Arc::clone(event));
    for id in super::enrolments::in_priority_order(turn) {
        // No wait follows, so it does not matter whether the enrolment has ended.
        let _ = check(turn, id, &stimulus, &ChangedFacts::new(false, false));
    }
    if !turn.changed_facts.is_empty() {
        super::pass::react_to_historical(turn);
    }
}

/// Tracks the earliest flip of the exit rules, some of which may be skipped.
struct FlipTracker {
    next: Option<Timestamp>,
    all_evaluated: bool,
}

impl FlipTracker {
    fn note(&mut self, flip: Option<Timestamp>) {
        self.next = [self.next, flip].into_iter().flatten().min();
    }

    /// Stores the earliest flip in the enrolment. The previous one still counts if a rule was skipped.
    fn store(&self, turn: &mut Turn<'_>, id: EnrolmentId) {
        let due = turn.due;
        let Some(previous) = turn.enrolment(id).map(|enrolment| enrolment.exit_flip) else {
            return;
        };
        let still_valid = previous.filter(|_| !self.all_evaluated);
        let next = [still_valid, self.next].into_iter().flatten().min().filter(|flip| *flip > due);
        if next != previous
            && let Some(enrolment) = turn.enrolment_mut(id)
        {
            enrolment.exit_flip = next;
        }
    }
}

/// Evaluates the `when` exits before an entry. Fails with the first that applies, and otherwise returns their earliest
/// flip.
pub(crate) fn check_at_entry(
    turn: &mut Turn<'_>,
    journey: &Journey,
    view: EvaluationView<'_>,
) -> Result<Option<Timestamp>, EnrolmentExit> {
    let mut next: Option<Timestamp> = None;
    for rule in &journey.exits {
        let ExitTrigger::When(when) = &rule.trigger else {
            continue;
        };
        let failures = turn.budget.failures();
        let outcome = turn.evaluate(when, view);
        if turn.budget.failures() > failures {
            return Err(EnrolmentExit::too_expensive());
        }
        if outcome.value {
            let check = turn.check_rule(&format!("exit {}", rule.reason), when, view);
            let reason = Reason::new(ReasonCode::ExitHolds, rule.reason.as_str());
            return Err(EnrolmentExit { name: rule.reason.clone(), reason, goal: rule.goal, checks: vec![check] });
        }
        next = [next, outcome.next_flip].into_iter().flatten().min();
    }
    Ok(next.filter(|flip| *flip > turn.due))
}

fn exit_for_rule(
    turn: &mut Turn<'_>,
    journey: &Journey,
    id: EnrolmentId,
    rule: &ExitRule,
    stimulus: &Stimulus,
) -> EnrolmentExit {
    let name = format!("exit {}", rule.reason);
    let check = match (&rule.trigger, stimulus.event()) {
        (ExitTrigger::When(when), _) => turn.check_rule(&name, when, EvaluationView::for_enrolment(journey, id)),
        (ExitTrigger::Event(_), Some(event)) => {
            record::check(name, true, format!("{} {}", event.name, event.message_id))
        }
        (ExitTrigger::Event(_), None) => record::check(name, true, ""),
    };
    let reason = Reason::new(ReasonCode::ExitRule, rule.reason.as_str());
    EnrolmentExit { name: rule.reason.clone(), reason, goal: rule.goal, checks: vec![check] }
}

/// Ends an enrolment that has run out of steps, once its pending messages have ended. A step can advance without
/// waiting for its message, and the enrolment stays live so that exits can still cancel that message.
pub(crate) fn complete(turn: &mut Turn<'_>, id: EnrolmentId, ending: EnrolmentExit) {
    let ledger = &turn.state.ledger;
    let has_exits = || turn.enrolment(id).and_then(|it| turn.journey_of(it)).is_some_and(|it| !it.exits.is_empty());
    // A detached send, such as one that is overdue after a restore, can be delivered without its enrolment. If no exit
    // could cancel it, the enrolment ends now, so that it does not block the next entry.
    let are_all_detached =
        || ledger.pending().all(|send| send.enrolment != id || ledger.detached().contains_key(&send.id));
    if ledger.has_pending_sends(id) && (!are_all_detached() || has_exits()) {
        if let Some(enrolment) = turn.enrolment_mut(id) {
            enrolment.position.waiting = WaitState::Finishing { reason: ending.name, goal: ending.goal };
        }
    } else {
        exit(turn, id, ending);
    }
}

/// Ends an enrolment, and cancels its timers and pending sends. Transactional sends survive if it ends for exceeding
/// the limit on rule evaluation or steps.
pub(crate) fn exit(turn: &mut Turn<'_>, id: EnrolmentId, ending: EnrolmentExit) {
    let live = &mut Arc::make_mut(&mut turn.state.enrolments).live;
    let Some(enrolment) = live.remove(&id) else { return };
    if live.is_empty() {
        // Most customers are in no journey, so free the allocation.
        *live = SmallMap::default();
    }
    turn.state.refresh_live_journeys();
    turn.changed_facts.journeys.insert(enrolment.journey.clone());
    turn.intents.retain(|intent| intent.enrolment != id);
    let verdict = DecisionOutcome::Exited {
        enrolled: enrolment.enrolled(),
        step: Some(enrolment.position.step.clone()),
        reason: ending.name,
        goal: ending.goal,
    };
    turn.record(verdict, ending.checks, None);
    if let Some(journey) = turn.journey_of(&enrolment) {
        approval::release_pause(turn, id, &journey);
    }
    if ending.goal {
        experiments::convert_enrolment(turn, id);
    }
    goals::watch_after_exit(turn, &enrolment, ending.goal);
    if ending.reason.code == ReasonCode::StepBudget {
        baton_governance::detach_transactional(id, &enrolment.render_data(), &mut turn.state.ledger);
    }
    turn.cancel_sends(id, &ending.reason);
}
