//! Permit: before each attempt the sender asks whether it may go out now. Row 12 of the pipeline.

use std::sync::Arc;

use baton_model::decision::{CheckRecord, SendStatusChange};
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::value::{EncodedFields, Fields};
use baton_rules::{DecisionBudget, Document, Rule, Scope};
use jiff::Timestamp;

use super::attempt::Attempt;
use super::attempts::{self, Attempts, Repeats};
use super::end::end;
use super::transition::{transition, transition_as};
use super::{alternate, expiry};
use crate::decided::Decided;
use crate::devices;
use crate::ledger::Ledger;
use crate::pipeline::{Refusal, Row, Subject, first_refusal, holds};
use crate::world::World;

/// The answer to a sender with what it changed.
#[derive(Debug, Clone, PartialEq)]
pub struct Permit {
    /// What to tell the sender.
    pub answer: PermitAnswer,
    /// What to record.
    pub decided: Option<Decided>,
}

/// What to tell the sender.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PermitAnswer {
    /// Render it now and send it.
    Granted {
        /// Which attempt it is.
        attempt: Attempt,
        /// The channel is at most once: the decision must be durable before the attempt begins.
        record_first: bool,
    },
    /// Not now, or never. If it may go out later, its outbox row comes back by itself.
    Refused {
        /// Why.
        reason: Reason,
        /// When it may, if nothing else happens first.
        retry_at: Option<Timestamp>,
    },
    /// There is no such send, or it is not in the outbox any more.
    Gone,
}

/// What a permit needs to know of the enrolment and its step.
#[derive(Debug, Clone, Copy, Default)]
pub struct StepValues<'a> {
    /// What the enrolment carries.
    pub context: Option<&'a EncodedFields>,
    /// The variables with their catalog items. Without them a guard that reads them is skipped, so the permit must not lead to a delivery.
    pub vars: Option<&'a Fields>,
    /// The step's `to` gives no address.
    pub lacks_recipient: bool,
}

/// Decides whether an attempt may begin now: rows 1, 3–5 and 8, `max_defer`, and the message's guard.
pub fn permit(
    id: SendId,
    values: StepValues<'_>,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    budget: &mut DecisionBudget,
) -> Permit {
    let in_outbox =
        |send: &OutboundMessage| matches!(send.state, SendState::Released { .. } | SendState::Attempting { .. });
    let Some(send) = ledger.get(id).filter(in_outbox) else {
        return Permit { answer: PermitAnswer::Gone, decided: None };
    };
    let attempts = attempts::made(&send);
    let mut checks = Vec::new();
    let answer = judge(&send, attempts.as_ref(), values, ledger, world, budget, &mut checks);
    let before = send.state.clone();
    let Some(no) = answer else {
        return grant(send, attempts, checks, ledger, world);
    };
    let mut send = send;
    let (state, reason) = refuse(&send, attempts, no, world);
    send.state = state;
    let refused = send.clone();
    let decided = (send.state != before).then(|| transition(send, Some(&before), checks, ledger, world));
    if matches!(refused.state, SendState::Expired { .. }) || (!refused.may_arrive() && alternate::is_forbidden(&reason))
    {
        alternate::after_failure(&refused, &reason, ledger, world);
    }
    let retry_at = decided.as_ref().and_then(|decided| decided.next);
    Permit { answer: PermitAnswer::Refused { reason, retry_at }, decided }
}

/// Why there is no permit.
enum No {
    /// A row refuses.
    Row(Row, Refusal),
    /// It has waited too long.
    Expired,
    /// Its `to` gives no address.
    Recipient,
    /// Its guard does not hold.
    Guard,
    /// An attempt was made that is not repeated.
    Repeat,
    /// Its step is in no version in use.
    Gone,
}

/// Makes every check of row 12.
fn judge(
    send: &OutboundMessage,
    attempts: Option<&Attempts>,
    values: StepValues<'_>,
    ledger: &Ledger,
    world: &World<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<No> {
    let Some(message) = world.message(send) else {
        return Some(No::Gone);
    };
    let subject = Subject { send, message: &message, ledger, world };
    if let Some((row, refusal)) = first_refusal(Row::PERMIT, &subject, budget, checks) {
        return Some(No::Row(row, refusal));
    }
    // A pause that is over but was not noticed yet: the time to wait starts anew.
    if !expiry::is_paused(&send.state) && expiry::deadline(send, &message, world) < world.at {
        checks.push(CheckRecord { name: "max_defer".into(), passed: false, detail: String::new(), explain: None });
        return Some(No::Expired);
    }
    if attempts.is_some_and(|attempts| !Repeats::of(send, world).allows(attempts)) {
        return Some(No::Repeat);
    }
    if let Some(refusal) = holds::merging(send, world) {
        return Some(No::Row(Row::Holds, refusal));
    }
    if values.lacks_recipient {
        return Some(No::Recipient);
    }
    match message.guard.filter(|guard| values.vars.is_some() || !guard.reads().vars) {
        Some(guard) if !guard_holds(guard, values, &subject, budget, checks) => Some(No::Guard),
        _ => None,
    }
}

fn guard_holds(
    guard: &Rule,
    values: StepValues<'_>,
    subject: &Subject<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> bool {
    let scope = Scope { event: None, context: values.context, vars: values.vars, at: subject.world.at };
    let document = Document::journey(subject.send.kind.journey.as_str(), subject.send.kind.category);
    let explain = budget.explain(document, guard, &subject.world.facts(subject.ledger), &scope);
    let passed = explain.value;
    checks.push(CheckRecord { name: "guard".into(), passed, detail: String::new(), explain: Some(explain) });
    passed
}

/// One more attempt.
fn grant(
    mut send: OutboundMessage,
    attempts: Option<Attempts>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
) -> Permit {
    let record_first = Repeats::of(&send, world) != Repeats::Always;
    let before = send.state.clone();
    if expiry::is_paused(&before) {
        send.defer_base = world.at;
    }
    send.went_to = devices::destination(&send, ledger, world);
    let none = Attempts { since: world.at, epoch: world.epoch, permitted: 0, failed: 0, hold: None };
    let attempts = attempts.unwrap_or(none);
    let number = attempts.permitted.saturating_add(1);
    let attempt = Attempt { epoch: world.epoch, number, failed: attempts.failed };
    send.state = Attempts { epoch: world.epoch, permitted: attempt.number, hold: None, ..attempts }.into_state();
    let decided = transition_as(SendStatusChange::Permitted, send, Some(&before), checks, ledger, world);
    Permit { answer: PermitAnswer::Granted { attempt, record_first }, decided: Some(decided) }
}

/// Where a "no" leaves the send, and the reason to tell.
fn refuse(send: &OutboundMessage, attempts: Option<Attempts>, no: No, world: &World<'_>) -> (SendState, Reason) {
    let at = world.at;
    match no {
        No::Row(Row::Permission, Refusal { reason, .. }) => {
            (end(send, SendState::Cancelled { at, reason: reason.clone() }, world), reason)
        }
        No::Row(_, Refusal { reason, wake, .. }) => {
            let state = match attempts {
                Some(attempts) => attempts.state_with(Some(AttemptDeferral { reason: reason.clone(), wake })),
                None => SendState::Deferred { wake, reason: reason.clone() },
            };
            (state, reason)
        }
        No::Expired => (end(send, SendState::Expired { at }, world), Reason::new(ReasonCode::MaxDefer, "")),
        No::Guard => (end(send, SendState::GuardFalse { at }, world), Reason::new(ReasonCode::Guard, "")),
        No::Repeat => {
            let reason = Reason::new(ReasonCode::Provider, "attempts on this channel are never retried");
            let in_doubt = attempts.is_some_and(|attempts| attempts.in_doubt());
            let failed = SendState::Failed { at, reason: reason.clone() };
            (if in_doubt { SendState::Unknown { at, given_up: false } } else { failed }, reason)
        }
        No::Recipient => {
            let reason = Reason::new(ReasonCode::Unreachable, "`to` gives no address, or the customer's own");
            (end(send, SendState::Dropped { at, reason: reason.clone() }, world), reason)
        }
        No::Gone => {
            let reason = Reason::new(ReasonCode::Internal, "its step is not in any version in use");
            (end(send, SendState::Dropped { at, reason: reason.clone() }, world), reason)
        }
    }
}
