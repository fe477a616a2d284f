//! The invariants of a shard, each checked against the outputs of nodes or the committed rows.

use std::collections::BTreeSet;

use baton_customer::{DecisionEnvironment, HistoryInput};
use baton_model::decision::{DecisionOutcome, DecisionRecord, SendStatusChange};
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::{CustomerId, MessageId};
use baton_storage::records::decision_records;

use super::oracle::{CommittedCustomer, ShardOracle};
use super::output::{NodeObservation, NodeOutput, SimAttempt, SimEventStatus};

/// Checks a node's output against the entries that are committed so far.
pub(super) fn check_observation(oracle: &ShardOracle, observation: &NodeObservation) -> Result<(), String> {
    nothing_leaves_before_it_is_committed(oracle, observation)?;
    no_write_of_an_older_activation_is_applied(oracle, observation)?;
    denied_batches_are_never_applied(oracle)
}

/// Checks a customer whose rows a batch has changed.
pub(super) fn check_customer(
    oracle: &ShardOracle,
    before: Option<&CommittedCustomer>,
    now: &mut CommittedCustomer,
    environment: &DecisionEnvironment<'_>,
) -> Result<(), String> {
    commands_are_totally_ordered(before, now)?;
    no_acknowledged_event_is_lost_and_none_applied_twice(oracle, before, now)?;
    no_send_is_decided_twice(before, now)?;
    every_refusal_is_recorded(oracle, now)?;
    every_enrolment_has_a_wake_source(now, environment)
}

/// Invariant 1: no effect or response leaves a shard before the state that it depends on is committed on a quorum.
fn nothing_leaves_before_it_is_committed(oracle: &ShardOracle, observation: &NodeObservation) -> Result<(), String> {
    let committed = |customer: &CustomerId, message: &MessageId| {
        oracle.customers.get(customer).is_some_and(|portrait| portrait.events().any(|event| event == message))
    };
    match &observation.output {
        NodeOutput::EventResponse {
            customer,
            message,
            status: SimEventStatus::Accepted | SimEventStatus::Duplicate,
            ..
        } if !committed(customer, message) => Err(format!("{message} was answered, and is not committed")),
        NodeOutput::Read { customer, seen, .. } => match seen.iter().find(|message| !committed(customer, message)) {
            Some(message) => Err(format!("{message} was read, and is not committed")),
            None => Ok(()),
        },
        NodeOutput::Attempted(attempt) if !is_permitted(oracle, attempt) => {
            Err(format!("attempt {} at send {} has no committed permit", attempt.attempt_id.number, attempt.send))
        }
        _ => Ok(()),
    }
}

/// Whether the committed rows hold the permit of an attempt.
fn is_permitted(oracle: &ShardOracle, attempt: &SimAttempt) -> bool {
    let Some(portrait) = oracle.customers.get(&attempt.customer) else { return false };
    let permits = portrait.inputs.iter().filter(|row| match &row.input {
        HistoryInput::Permit { send, epoch } => *send == attempt.send && *epoch == attempt.epoch,
        _ => false,
    });
    let begun = |other: &&SimAttempt| other.send == attempt.send && other.epoch == attempt.epoch;
    // The current attempt is noted already.
    permits.count() >= oracle.attempts.iter().filter(begun).count()
}

/// Invariant 2: no write of an older epoch is ever applied. Every replica accepts a batch only as the next one of the
/// current epoch, and no two processes decide in one epoch.
fn no_write_of_an_older_activation_is_applied(
    oracle: &ShardOracle,
    observation: &NodeObservation,
) -> Result<(), String> {
    match &observation.output {
        NodeOutput::Applied { index, applied } if oracle.verdict_at(*index) != Some(*applied) => {
            Err(format!("entry {index} was {applied:?}, and had to be {:?}", oracle.verdict_at(*index)))
        }
        NodeOutput::EpochOpened { epoch }
            if oracle.epoch_leaders.get(epoch) != Some(&(observation.node, observation.boot)) =>
        {
            Err(format!("two processes decide in epoch {epoch}"))
        }
        _ => Ok(()),
    }
}

/// Part of invariant 4: if a caller gets `retry`, its command was not applied and never will be.
fn denied_batches_are_never_applied(oracle: &ShardOracle) -> Result<(), String> {
    match oracle.denied.intersection(&oracle.accepted).next() {
        Some((epoch, seq)) => Err(format!("batch {seq} of epoch {epoch} was answered `retry`, and is applied")),
        None => Ok(()),
    }
}

/// Invariant 3: no command reaches a customer outside the shard's total order. Inputs are only appended, with
/// consecutive numbers, and a customer's time never goes back.
fn commands_are_totally_ordered(before: Option<&CommittedCustomer>, now: &CommittedCustomer) -> Result<(), String> {
    let id = now.customer.id();
    let known = before.map_or(0, |before| before.inputs.len() as u64);
    let dense = now.inputs.iter().zip(known + 1..).all(|(input, number)| input.number.0 == number);
    let all = now.customer.sections().head.next_input.0 - 1;
    let last = before.and_then(|before| before.inputs.last()).map(|input| input.at);
    let in_time = last.into_iter().chain(now.inputs.iter().map(|input| input.at)).is_sorted();
    match (dense && known + now.inputs.len() as u64 == all, in_time) {
        (true, true) => Ok(()),
        (false, _) => Err(format!("the inputs of {id} do not go on after number {known}")),
        (_, false) => Err(format!("the time of {id} went back")),
    }
}

/// Invariant 4: no acknowledged event is lost, and no event is applied twice.
fn no_acknowledged_event_is_lost_and_none_applied_twice(
    oracle: &ShardOracle,
    before: Option<&CommittedCustomer>,
    now: &CommittedCustomer,
) -> Result<(), String> {
    let id = now.customer.id();
    let mut once = BTreeSet::new();
    let mut events = before.iter().flat_map(|before| before.events()).chain(now.events());
    if let Some(twice) = events.find(|event| !once.insert(*event)) {
        return Err(format!("event {twice} of {id} is applied twice"));
    }
    let acknowledged = oracle.acknowledged.get(id);
    match acknowledged.and_then(|acknowledged| acknowledged.iter().find(|event| !once.contains(event))) {
        Some(lost) => Err(format!("event {lost} of {id} was acknowledged, and is lost")),
        None => Ok(()),
    }
}

/// Invariant 5: no send is decided twice, no two sends share an id, and no send disappears.
fn no_send_is_decided_twice(before: Option<&CommittedCustomer>, now: &CommittedCustomer) -> Result<(), String> {
    let sends = now.customer.sections().ledger.sends();
    let mut visits = BTreeSet::new();
    let twice = sends
        .iter()
        .find(|send| !visits.insert((send.enrolment, send.kind.step.clone(), send.visit, send.kind.channel.clone())));
    if let Some(send) = twice {
        return Err(format!("a message of enrolment {} is decided twice: {}", send.enrolment, send.id));
    }
    let mut known = before.into_iter().flat_map(|before| before.customer.sections().ledger.sends().iter());
    let gone = known.find(|send| sends.get(send.id).is_none());
    gone.map_or(Ok(()), |send| Err(format!("send {} was decided, and is gone", send.id)))
}

/// Invariant 6: each refusal and deferral is a recorded decision, with its reason.
fn every_refusal_is_recorded(oracle: &ShardOracle, now: &CommittedCustomer) -> Result<(), String> {
    let sends = now.customer.sections().ledger.sends().iter();
    let refused: Vec<(OutboundMessage, &str)> =
        sends.filter_map(|send| refusal(&send).map(|refused| (send, refused))).collect();
    if refused.is_empty() {
        return Ok(());
    }
    let records: Result<Vec<DecisionRecord>, _> = decision_records(&oracle.rows, now.customer.id()).collect();
    let records = records.map_err(|error| format!("decision records cannot be read: {error}"))?;
    for (send, expected) in refused {
        // The newest record is first.
        let recorded = records.iter().find_map(|record| match &record.verdict {
            DecisionOutcome::Send { send: of, fate, .. } if *of == send.id => Some((fate, record)),
            _ => None,
        });
        let reason = |fate: &SendStatusChange| {
            matches!(fate, SendStatusChange::Deferred(_) | SendStatusChange::Dropped(_) | SendStatusChange::Held(_))
        };
        let fine =
            recorded.is_some_and(|(fate, record)| reason(fate) && record.checks.iter().any(|check| !check.passed));
        if !fine {
            return Err(format!("send {} is {expected}, and no record says why", send.id));
        }
    }
    Ok(())
}

/// Returns the name of the send's state, if a failed check caused that state.
fn refusal(send: &OutboundMessage) -> Option<&'static str> {
    match &send.state {
        SendState::Deferred { .. } => Some("deferred"),
        SendState::Dropped { .. } => Some("dropped"),
        SendState::Attempting { hold: Some(_), .. } => Some("held"),
        _ => None,
    }
}

/// Invariant 7: something will wake every live enrolment. The customer's own check passes, and exactly the rows that
/// wake it exist.
fn every_enrolment_has_a_wake_source(
    now: &mut CommittedCustomer,
    environment: &DecisionEnvironment<'_>,
) -> Result<(), String> {
    if let Some(violation) = now.customer.wake_violations(environment).first() {
        return Err(format!("nothing wakes {}: {}", violation.enrolment, violation.detail));
    }
    let id = now.customer.id();
    let armed = now.customer.sections().timers.armed.iter().map(|(timer, due)| (*due, *timer)).collect();
    if now.timers != armed {
        return Err(format!("the timer rows of {id} are not the timers that are armed"));
    }
    let waiting = |send: &OutboundMessage| {
        matches!(&send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. })
    };
    let released = now.customer.sections().ledger.sends().iter().filter(waiting).map(|send| send.id).collect();
    if now.outbox == released {
        return Ok(());
    }
    Err(format!("the outbox rows of {id} are not the sends that are released"))
}
