//! Tests of `BatchChain`, which groups a leader's decisions into numbered batches during one epoch (activation of a
//! shard). Each decision is labelled with a string.
//!
//! A small batch *lingers* for more decisions, and for longer if it is *unawaited* (no caller waits for it). A
//! *barrier* forces a batch, even an empty one.

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use bytes::Bytes;
use jiff::Timestamp;

use super::*;

const LIMITS: BatchLimits = BatchLimits {
    in_flight_max: 2,
    decisions_max: 2,
    bytes_max: 100,
    linger_below: 2,
    linger: Duration::from_millis(5),
    linger_unawaited: Duration::from_millis(25),
};

type TestChain = BatchChain<&'static str>;

fn chain() -> TestChain {
    BatchChain::new(Epoch(7), LIMITS)
}

fn next(chain: &mut TestChain, arrivals: DecisionArrivals) -> ChainAction<&'static str> {
    next_at(chain, 0, arrivals)
}

fn next_at(chain: &mut TestChain, millis: u64, arrivals: DecisionArrivals) -> ChainAction<&'static str> {
    let definitions_version = DefinitionsVersion(1);
    let at = Timestamp::UNIX_EPOCH;
    chain.next_action(BatchStamp { definitions_version, at, machine_now: Duration::from_millis(millis) }, arrivals)
}

/// Proposes the queued decisions without lingering, and returns the batch's number.
#[track_caller]
fn propose(chain: &mut TestChain) -> u64 {
    match next(chain, DecisionArrivals::Blocked) {
        ChainAction::Propose(batch) => batch.seq.0,
        other => panic!("nothing was proposed: {other:?}"),
    }
}

/// Returns the writes of a decision: one row of `bytes` bytes.
fn row(bytes: usize) -> Vec<RowWrite> {
    vec![RowWrite { key: Bytes::from(vec![1; bytes]), value: None }]
}

fn accepted() -> ProposalOutcome {
    ProposalOutcome::Applied(ApplyOutcome::Accepted)
}

fn refused() -> ProposalOutcome {
    ProposalOutcome::Applied(ApplyOutcome::Refused)
}

fn unknown() -> ProposalOutcome {
    ProposalOutcome::Unknown { reason: "leadership was lost".to_owned() }
}

#[test]
fn batches_are_consecutive_and_bounded_and_take_effect_in_order() {
    let mut chain = chain();
    for label in ["a", "b", "c", "d", "e"] {
        chain.push(row(1), label);
    }
    assert_eq!((propose(&mut chain), propose(&mut chain)), (1, 2));
    assert_eq!(next(&mut chain, DecisionArrivals::Blocked), ChainAction::Nothing);
    chain.record_outcome(Seq(2), accepted());
    assert_eq!(chain.settle(), None);
    chain.record_outcome(Seq(1), accepted());
    assert_eq!(chain.settle(), Some(SettledBatch::Accepted(Seq(1), vec!["a", "b"])));
    assert_eq!(chain.settle(), Some(SettledBatch::Accepted(Seq(2), vec!["c", "d"])));
    assert_eq!((chain.settle(), chain.last_applied()), (None, Seq(2)));
    assert_eq!(propose(&mut chain), 3);
}

#[test]
fn bytes_bound_a_batch_and_one_decision_may_exceed_them() {
    let mut chain = chain();
    chain.push(row(500), "big");
    chain.push(row(1), "small");
    let seq = propose(&mut chain);
    assert_eq!(chain.items(Seq(seq)).collect::<Vec<_>>(), [&"big"]);
}

#[test]
fn a_small_batch_lingers_while_more_may_come() {
    let linger = |millis| ChainAction::Linger(Duration::from_millis(millis));
    let mut chain = chain();
    chain.push(row(1), "a");
    assert_eq!(next(&mut chain, DecisionArrivals::Expected), linger(5));
    assert!(
        matches!(next(&mut chain, DecisionArrivals::Unknown), ChainAction::Propose(_)),
        "no further decision is expected"
    );
    chain.push(row(1), "b");
    assert_eq!(next(&mut chain, DecisionArrivals::Unknown), linger(5), "a batch is in flight");
    assert_eq!(next_at(&mut chain, 4, DecisionArrivals::Unknown), linger(1));
    chain.push(row(1), "c");
    assert!(
        matches!(next(&mut chain, DecisionArrivals::Expected), ChainAction::Propose(batch) if batch.writes.len() == 2),
        "a large batch does not linger"
    );
}

#[test]
fn an_unawaited_decision_shares_the_batch_of_the_next_awaited_one() {
    let mut chain = chain();
    chain.push_unawaited(row(1), "outcome");
    assert_eq!(next_at(&mut chain, 10, DecisionArrivals::Unknown), ChainAction::Linger(Duration::from_millis(25)));
    chain.push(row(1), "event");
    assert!(matches!(
        next_at(&mut chain, 12, DecisionArrivals::Unknown),
        ChainAction::Propose(batch) if batch.writes.len() == 2
    ));
    chain.record_outcome(Seq(1), accepted());
    chain.settle();
    chain.push_unawaited(row(1), "outcome");
    assert_eq!(next_at(&mut chain, 20, DecisionArrivals::Unknown), ChainAction::Linger(Duration::from_millis(25)));
    assert!(matches!(next_at(&mut chain, 45, DecisionArrivals::Unknown), ChainAction::Propose(_)));
    chain.push_unawaited(row(1), "outcome");
    assert!(
        matches!(next_at(&mut chain, 46, DecisionArrivals::Blocked), ChainAction::Propose(_)),
        "a leadership transfer waits for it"
    );
}

#[test]
fn a_barrier_gets_a_batch_without_rows_at_once() {
    let mut chain = chain();
    chain.push(row(1), "a");
    propose(&mut chain);
    chain.push_barrier("adopt");
    assert!(matches!(
        next(&mut chain, DecisionArrivals::Unknown),
        ChainAction::Propose(batch) if batch.writes.is_empty() && batch.seq == Seq(2)
    ));
}

#[test]
fn a_decision_without_rows_waits_for_earlier_batches() {
    let mut chain = chain();
    chain.push(Vec::new(), "alone");
    assert_eq!(next(&mut chain, DecisionArrivals::Unknown), ChainAction::TakeEffect(vec!["alone"]));
    chain.push(row(1), "original");
    propose(&mut chain);
    chain.push(Vec::new(), "repeat");
    assert_eq!(next(&mut chain, DecisionArrivals::Blocked), ChainAction::Nothing);
    chain.record_outcome(Seq(1), accepted());
    assert_eq!(chain.settle(), Some(SettledBatch::Accepted(Seq(1), vec!["original", "repeat"])));
}

#[test]
fn the_first_failed_batch_breaks_the_chain() {
    for outcome in [refused(), unknown(), ProposalOutcome::NotAppended { reason: String::new() }] {
        let mut chain = chain();
        chain.push(row(1), "a");
        propose(&mut chain);
        chain.push(row(1), "b");
        propose(&mut chain);
        chain.push(row(1), "c");
        chain.record_outcome(Seq(1), outcome.clone());
        chain.record_outcome(Seq(2), accepted());
        assert_eq!(chain.settle(), Some(SettledBatch::Broken(Seq(1), outcome.clone())));
        assert_eq!(chain.settle(), Some(SettledBatch::Broken(Seq(1), outcome)), "a broken chain stays broken");
        assert_eq!(next(&mut chain, DecisionArrivals::Blocked), ChainAction::Nothing);
    }
}

#[test]
fn ending_the_chain_resolves_each_item_once() {
    let mut chain = chain();
    chain.push(row(1), "refused");
    propose(&mut chain);
    chain.push(row(1), "in flight");
    propose(&mut chain);
    chain.push(Vec::new(), "rider");
    chain.push(row(1), "waiting");
    chain.push_barrier("adopt");
    chain.record_outcome(Seq(1), refused());
    assert!(matches!(chain.settle(), Some(SettledBatch::Broken(..))));
    let (resolved, mut ended) = chain.end();
    let retry = ["refused", "rider", "waiting", "adopt"].map(|item| (item, CommitStatus::Retry));
    assert_eq!(resolved, retry);
    assert!(!ended.is_resolved());
    assert_eq!(ended.resolve(Seq(2), &unknown()), [("in flight", CommitStatus::Unknown)]);
    assert!(ended.is_resolved());
    assert_eq!(ended.resolve(Seq(2), &accepted()), [], "a batch is resolved only once");
}

#[test]
fn an_outcome_that_arrives_after_the_epoch_is_still_reported() {
    for (outcome, expected) in [
        (accepted(), CommitStatus::Applied(Seq(1))),
        (refused(), CommitStatus::Retry),
        (unknown(), CommitStatus::Unknown),
    ] {
        let mut chain = chain();
        chain.push(row(1), "a");
        propose(&mut chain);
        let (resolved, mut ended) = chain.end();
        assert_eq!(resolved, []);
        assert_eq!(ended.resolve(Seq(1), &outcome), [("a", expected)]);
    }
}

#[test]
fn a_batch_is_overdue_after_the_timeout() {
    let mut chain = chain();
    chain.push(row(1), "a");
    propose(&mut chain);
    let second = Duration::from_secs(1);
    assert_eq!(chain.overdue(Duration::from_millis(999), second), None);
    assert_eq!(chain.overdue(second, second), Some(Seq(1)));
}
