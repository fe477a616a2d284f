//! Grants or refuses the *permit* that the shard needs before each attempt to deliver a send (one message to one
//! customer on one channel). This is the last stage of the pipeline of policy checks. The *outbox* is the queue of
//! sends that wait for an attempt.

use std::sync::Arc;

use baton_model::decision::{CheckRecord, SendStatusChange};
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::value::{EncodedFields, Fields};
use baton_rules::{DecisionBudget, Rule, RuleOwner, RuleScope};
use jiff::Timestamp;

use super::attempt::AttemptId;
use super::attempts::{self, AttemptState, RepeatPolicy};
use super::end::final_state;
use super::transition::{transition, transition_as};
use super::{alternate, expiry};
use crate::context::PolicyContext;
use crate::devices;
use crate::ledger::SendLedger;
use crate::pipeline::{PipelineStage, SendCandidate, StageRefusal, first_refusal, pauses};
use crate::send_decision::SendDecision;

/// The result of [`permit`].
#[derive(Debug, Clone, PartialEq)]
pub struct PermitDecision {
    /// Whether the attempt may begin.
    pub verdict: PermitVerdict,
    /// The decision to record. `None` if the send's state did not change.
    pub decision: Option<SendDecision>,
}

/// The response to a request for a permit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PermitVerdict {
    /// The message may be rendered and sent now.
    Granted {
        /// The attempt that is permitted.
        attempt: AttemptId,
        /// Whether the message is delivered at most once, so that the attempt must not be repeated under this permit.
        /// Despite the name, every permit is recorded before its attempt begins.
        is_at_most_once: bool,
        /// When the message expires.
        deadline: Option<Timestamp>,
    },
    /// The attempt is not allowed. If the send is only deferred, a later decision puts it back into the outbox.
    Refused {
        /// Why the attempt is refused.
        reason: Reason,
        /// When the send is next checked, unless an input comes first.
        retry_at: Option<Timestamp>,
    },
    /// There is no such send, or it is not in the outbox any more.
    Gone,
}

/// The values of the send's enrolment (its run through the journey) and step that the checks of a permit read.
#[derive(Debug, Clone, Copy, Default)]
pub struct StepValues<'a> {
    /// The enrolment's `context`, for the step's guard rule.
    pub context: Option<&'a EncodedFields>,
    /// The template variables with their catalog items. If `None`, a guard that reads them is skipped, so the permit
    /// must not lead to a delivery.
    pub vars: Option<&'a Fields>,
    /// Whether the step has a `to` expression that gives no usable address.
    pub lacks_recipient: bool,
}

/// Decides whether an attempt may begin now. Checks pauses, reachability, permission, suppression rules, quiet hours,
/// `max_defer` and the step's guard.
pub fn permit(
    id: SendId,
    values: StepValues<'_>,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    budget: &mut DecisionBudget,
) -> PermitDecision {
    let in_outbox =
        |send: &OutboundMessage| matches!(send.state, SendState::Released { .. } | SendState::Attempting { .. });
    let Some(send) = ledger.get(id).filter(in_outbox) else {
        return PermitDecision { verdict: PermitVerdict::Gone, decision: None };
    };
    let attempts = attempts::current(&send);
    let mut checks = Vec::new();
    let maybe_denial = find_denial(&send, attempts.as_ref(), values, ledger, context, budget, &mut checks);
    let before = send.state.clone();
    let Some(denial) = maybe_denial else {
        return grant(send, attempts, checks, ledger, context);
    };
    let mut send = send;
    let (state, reason) = state_after_denial(&send, attempts, denial, context);
    send.state = state;
    let refused = send.clone();
    let decision = (send.state != before).then(|| transition(send, Some(&before), checks, ledger, context));
    if matches!(refused.state, SendState::Expired { .. }) || (!refused.may_arrive() && alternate::is_forbidden(&reason))
    {
        alternate::fall_back_after_failure(&refused, &reason, ledger, context);
    }
    let retry_at = decision.as_ref().and_then(|decision| decision.next_wake);
    PermitDecision { verdict: PermitVerdict::Refused { reason, retry_at }, decision }
}

/// Why a permit is refused.
enum Denial {
    /// A stage of the pipeline refused the send.
    Stage(PipelineStage, StageRefusal),
    /// The send has waited longer than `max_defer`.
    Expired,
    /// The step's `to` gives no usable address.
    NoRecipient,
    /// The step's guard rule is false.
    GuardFalse,
    /// An earlier attempt was made, and the message is delivered at most once.
    NotRepeatable,
    /// The step is not in any version of the documents that is in use.
    StepMissing,
}

/// Runs the checks of a permit, and appends them to `checks`. Returns `None` if all pass.
fn find_denial(
    send: &OutboundMessage,
    attempts: Option<&AttemptState>,
    values: StepValues<'_>,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> Option<Denial> {
    let Some(message) = context.message(send) else {
        return Some(Denial::StepMissing);
    };
    let candidate = SendCandidate { send, message: &message, ledger, context };
    if let Some((stage, refusal)) = first_refusal(PipelineStage::PERMIT, &candidate, budget, checks) {
        return Some(Denial::Stage(stage, refusal));
    }
    // A send that is still marked as paused has just been resumed, so its `max_defer` starts again.
    if !expiry::is_paused(&send.state) && expiry::deadline(send, &message, context) < context.at {
        checks.push(CheckRecord { name: "max_defer".into(), passed: false, detail: String::new(), explain: None });
        return Some(Denial::Expired);
    }
    if attempts.is_some_and(|attempts| !RepeatPolicy::for_send(send, context).allows(attempts)) {
        return Some(Denial::NotRepeatable);
    }
    if let Some(refusal) = pauses::merge_refusal(send, context) {
        return Some(Denial::Stage(PipelineStage::Pauses, refusal));
    }
    if values.lacks_recipient {
        return Some(Denial::NoRecipient);
    }
    match message.guard.filter(|guard| values.vars.is_some() || !guard.reads().vars) {
        Some(guard) if !evaluate_guard(guard, values, &candidate, budget, checks) => Some(Denial::GuardFalse),
        _ => None,
    }
}

fn evaluate_guard(
    guard: &Rule,
    values: StepValues<'_>,
    candidate: &SendCandidate<'_>,
    budget: &mut DecisionBudget,
    checks: &mut Vec<CheckRecord>,
) -> bool {
    let scope = RuleScope { event: None, context: values.context, vars: values.vars, at: candidate.context.at };
    let owner = RuleOwner::journey(candidate.send.kind.journey.as_str(), candidate.send.kind.category);
    let explain = budget.explain(owner, guard, &candidate.context.facts(candidate.ledger), &scope);
    let passed = explain.value;
    checks.push(CheckRecord { name: "guard".into(), passed, detail: String::new(), explain: Some(explain) });
    passed
}

/// Counts one more attempt, and records the permit.
fn grant(
    mut send: OutboundMessage,
    attempts: Option<AttemptState>,
    checks: Vec<CheckRecord>,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
) -> PermitDecision {
    let is_at_most_once = RepeatPolicy::for_send(&send, context) != RepeatPolicy::Always;
    let before = send.state.clone();
    if expiry::is_paused(&before) {
        send.defer_base = context.at;
    }
    let deadline = context.message(&send).map(|message| expiry::deadline(&send, &message, context));
    send.went_to = devices::destination_hash(&send, ledger, context);
    let initial = AttemptState { since: context.at, epoch: context.epoch, permitted: 0, failed: 0, hold: None };
    let attempts = attempts.unwrap_or(initial);
    let number = attempts.permitted.saturating_add(1);
    let attempt = AttemptId { epoch: context.epoch, number, failed: attempts.failed };
    send.state = AttemptState { epoch: context.epoch, permitted: attempt.number, hold: None, ..attempts }.into_state();
    let decision = transition_as(SendStatusChange::Permitted, send, Some(&before), checks, ledger, context);
    PermitDecision { verdict: PermitVerdict::Granted { attempt, is_at_most_once, deadline }, decision: Some(decision) }
}

/// Returns the send's next state, and the reason to give to the caller.
fn state_after_denial(
    send: &OutboundMessage,
    attempts: Option<AttemptState>,
    denial: Denial,
    context: &PolicyContext<'_>,
) -> (SendState, Reason) {
    let at = context.at;
    match denial {
        Denial::Stage(PipelineStage::Permission, StageRefusal { reason, .. }) => {
            (final_state(send, SendState::Cancelled { at, reason: reason.clone() }, context), reason)
        }
        Denial::Stage(_, StageRefusal { reason, wake, .. }) => {
            let state = match attempts {
                Some(attempts) => attempts.state_with_hold(Some(AttemptDeferral { reason: reason.clone(), wake })),
                None => SendState::Deferred { wake, reason: reason.clone() },
            };
            (state, reason)
        }
        Denial::Expired => {
            (final_state(send, SendState::Expired { at }, context), Reason::new(ReasonCode::MaxDefer, ""))
        }
        Denial::GuardFalse => {
            (final_state(send, SendState::GuardFalse { at }, context), Reason::new(ReasonCode::Guard, ""))
        }
        Denial::NotRepeatable => {
            let reason = Reason::new(ReasonCode::Provider, "attempts on this channel are never retried");
            let may_have_delivered = attempts.is_some_and(|attempts| attempts.may_have_delivered());
            let failed = SendState::Failed { at, reason: reason.clone() };
            (if may_have_delivered { SendState::Unknown { at, given_up: false } } else { failed }, reason)
        }
        Denial::NoRecipient => {
            let reason = Reason::new(ReasonCode::Unreachable, "`to` gives no address, or the customer's own");
            (final_state(send, SendState::Dropped { at, reason: reason.clone() }, context), reason)
        }
        Denial::StepMissing => {
            let reason = Reason::new(ReasonCode::Internal, "its step is not in any version in use");
            (final_state(send, SendState::Dropped { at, reason: reason.clone() }, context), reason)
        }
    }
}
