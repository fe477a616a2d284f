//! A chain as a table of what happens to it; beside each line what it says. An item is a word.

use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use bytes::Bytes;
use jiff::Timestamp;

use super::*;

const BOUNDS: Bounds = Bounds {
    in_flight_max: 2,
    decisions_max: 2,
    bytes_max: 100,
    linger_below: 2,
    linger: Duration::from_millis(5),
    linger_unawaited: Duration::from_millis(25),
};

type Words = Chain<&'static str>;

fn chain() -> Words {
    Chain::new(Epoch(7), BOUNDS)
}

fn next(chain: &mut Words, arrivals: Arrivals) -> Next<&'static str> {
    next_at(chain, 0, arrivals)
}

fn next_at(chain: &mut Words, millis: u64, arrivals: Arrivals) -> Next<&'static str> {
    let definitions_version = DefinitionsVersion(1);
    let at = Timestamp::UNIX_EPOCH;
    chain.next(Stamp { definitions_version, at, since: Duration::from_millis(millis) }, arrivals)
}

/// Proposes what waits; returns the number of the batch.
#[track_caller]
fn propose(chain: &mut Words) -> u64 {
    match next(chain, Arrivals::Blocked) {
        Next::Propose(batch) => batch.seq.0,
        other => panic!("nothing was proposed: {other:?}"),
    }
}

fn row(bytes: usize) -> Vec<RowWrite> {
    vec![RowWrite { key: Bytes::from(vec![1; bytes]), value: None }]
}

fn taken() -> Outcome {
    Outcome::Applied(Applied::Taken)
}

fn refused() -> Outcome {
    Outcome::Applied(Applied::Refused)
}

fn unknown() -> Outcome {
    Outcome::Unknown { reason: "leadership was lost".to_owned() }
}

#[test]
fn batches_are_dense_and_bounded_and_take_effect_in_order() {
    let mut chain = chain();
    for word in ["a", "b", "c", "d", "e"] {
        chain.push(row(1), word);
    }
    assert_eq!((propose(&mut chain), propose(&mut chain)), (1, 2));
    assert_eq!(next(&mut chain, Arrivals::Blocked), Next::Nothing);
    chain.heard(Seq(2), taken());
    assert_eq!(chain.settle(), None);
    chain.heard(Seq(1), taken());
    assert_eq!(chain.settle(), Some(Settled::Taken(Seq(1), vec!["a", "b"])));
    assert_eq!(chain.settle(), Some(Settled::Taken(Seq(2), vec!["c", "d"])));
    assert_eq!((chain.settle(), chain.taken()), (None, Seq(2)));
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
    let linger = |millis| Next::Linger(Duration::from_millis(millis));
    let mut chain = chain();
    chain.push(row(1), "a");
    assert_eq!(next(&mut chain, Arrivals::Expected), linger(5));
    assert!(matches!(next(&mut chain, Arrivals::Unknown), Next::Propose(_)), "nobody else is deciding any more");
    chain.push(row(1), "b");
    assert_eq!(next(&mut chain, Arrivals::Unknown), linger(5), "a batch is in flight");
    assert_eq!(next_at(&mut chain, 4, Arrivals::Unknown), linger(1));
    chain.push(row(1), "c");
    assert!(
        matches!(next(&mut chain, Arrivals::Expected), Next::Propose(batch) if batch.writes.len() == 2),
        "that is a large one"
    );
}

#[test]
fn what_nobody_waits_for_leaves_with_what_somebody_does() {
    let mut chain = chain();
    chain.push_unawaited(row(1), "outcome");
    assert_eq!(next_at(&mut chain, 10, Arrivals::Unknown), Next::Linger(Duration::from_millis(25)));
    chain.push(row(1), "event");
    assert!(matches!(next_at(&mut chain, 12, Arrivals::Unknown), Next::Propose(batch) if batch.writes.len() == 2));
    chain.heard(Seq(1), taken());
    chain.settle();
    chain.push_unawaited(row(1), "outcome");
    assert_eq!(next_at(&mut chain, 20, Arrivals::Unknown), Next::Linger(Duration::from_millis(25)));
    assert!(matches!(next_at(&mut chain, 45, Arrivals::Unknown), Next::Propose(_)));
    chain.push_unawaited(row(1), "outcome");
    assert!(
        matches!(next_at(&mut chain, 46, Arrivals::Blocked), Next::Propose(_)),
        "a leadership transfer waits for it"
    );
}

#[test]
fn a_barrier_gets_a_batch_without_rows_at_once() {
    let mut chain = chain();
    chain.push(row(1), "a");
    propose(&mut chain);
    chain.push_barrier("adopt");
    assert!(
        matches!(next(&mut chain, Arrivals::Unknown), Next::Propose(batch) if batch.writes.is_empty() && batch.seq == Seq(2))
    );
}

#[test]
fn what_wrote_nothing_waits_for_what_came_before_it() {
    let mut chain = chain();
    chain.push(Vec::new(), "alone");
    assert_eq!(next(&mut chain, Arrivals::Unknown), Next::TakeEffect(vec!["alone"]));
    chain.push(row(1), "original");
    propose(&mut chain);
    chain.push(Vec::new(), "repeat");
    assert_eq!(next(&mut chain, Arrivals::Blocked), Next::Nothing);
    chain.heard(Seq(1), taken());
    assert_eq!(chain.settle(), Some(Settled::Taken(Seq(1), vec!["original", "repeat"])));
}

#[test]
fn the_first_that_is_not_taken_breaks_the_chain() {
    for outcome in [refused(), unknown(), Outcome::NotAppended { reason: String::new() }] {
        let mut chain = chain();
        chain.push(row(1), "a");
        propose(&mut chain);
        chain.push(row(1), "b");
        propose(&mut chain);
        chain.push(row(1), "c");
        chain.heard(Seq(1), outcome.clone());
        chain.heard(Seq(2), taken());
        assert_eq!(chain.settle(), Some(Settled::Broken(Seq(1), outcome.clone())));
        assert_eq!(chain.settle(), Some(Settled::Broken(Seq(1), outcome)), "and never goes on");
        assert_eq!(next(&mut chain, Arrivals::Blocked), Next::Nothing);
    }
}

#[test]
fn at_the_end_everybody_is_told_what_is_certain() {
    let mut chain = chain();
    chain.push(row(1), "refused");
    propose(&mut chain);
    chain.push(row(1), "in flight");
    propose(&mut chain);
    chain.push(Vec::new(), "rider");
    chain.push(row(1), "waiting");
    chain.push_barrier("adopt");
    chain.heard(Seq(1), refused());
    assert!(matches!(chain.settle(), Some(Settled::Broken(..))));
    let (told, mut past) = chain.end();
    let retry = ["refused", "rider", "waiting", "adopt"].map(|item| (item, Told::Retry));
    assert_eq!(told, retry);
    assert!(!past.is_over());
    assert_eq!(past.heard(Seq(2), &unknown()), [("in flight", Told::Unknown)]);
    assert!(past.is_over());
    assert_eq!(past.heard(Seq(2), &taken()), [], "nobody is told twice");
}

#[test]
fn a_batch_that_is_heard_of_after_its_epoch_is_told_as_it_went() {
    for (outcome, expected) in [(taken(), Told::Applied(Seq(1))), (refused(), Told::Retry), (unknown(), Told::Unknown)]
    {
        let mut chain = chain();
        chain.push(row(1), "a");
        propose(&mut chain);
        let (told, mut past) = chain.end();
        assert_eq!(told, []);
        assert_eq!(past.heard(Seq(1), &outcome), [("a", expected)]);
    }
}

#[test]
fn a_batch_is_overdue_after_the_longest_time() {
    let mut chain = chain();
    chain.push(row(1), "a");
    propose(&mut chain);
    let second = Duration::from_secs(1);
    assert_eq!(chain.overdue(Duration::from_millis(999), second), None);
    assert_eq!(chain.overdue(second, second), Some(Seq(1)));
}
