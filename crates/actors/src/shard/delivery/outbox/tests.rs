//! Tests of the in-memory outbox of sends (outbound messages): ordering, retries, and refilling from disk. They use two
//! queues, `offers` and `receipts`, and identify sends by small numbers.

use std::time::Duration;

use baton_model::send::Category;

use super::*;

const QUEUED_MAX: usize = 4;

fn offers() -> QueueId {
    QueueId::Named(Category::Marketing, "email".parse().unwrap())
}

fn receipts() -> QueueId {
    QueueId::Named(Category::Transactional, "email".parse().unwrap())
}

fn only(queue: QueueId) -> QueueSet {
    QueueSet::Only([queue].into())
}

/// Returns the result of a disk read that found `sends` in `queue`.
fn rows(queue: QueueId, sends: &[u128]) -> QueuedSends {
    [(queue, sends.iter().map(|send| (SendId(*send), CustomerId::new("c").unwrap())).collect())].into()
}

fn at(second: u64) -> MachineTime {
    MachineTime(Duration::from_secs(second))
}

fn waiting(send: u128) -> WaitingSend {
    WaitingSend::new(SendId(send), CustomerId::new("c").unwrap(), at(0))
}

/// Returns an outbox with `sends` released into the `offers` queue.
fn outbox(sends: &[u128]) -> Outbox {
    let mut outbox = Outbox::new(QUEUED_MAX);
    for send in sends {
        outbox.release(offers(), waiting(*send), false);
    }
    outbox
}

/// Takes all offers that are ready at `second`, and checks their order.
#[track_caller]
fn check_next(outbox: &mut Outbox, second: u64, expected: &[u128]) {
    let next: Vec<u128> =
        std::iter::from_fn(|| outbox.pop_ready(&offers(), at(second))).map(|waiting| waiting.send.0).collect();
    assert_eq!(next, expected);
}

#[test]
fn sends_leave_in_the_order_of_their_release_and_each_retry_at_its_time() {
    let mut outbox = outbox(&[3, 1, 2, 1]);
    let first = outbox.pop_ready(&offers(), at(0)).unwrap();
    assert_eq!(first.send, SendId(3));
    outbox.retry_at(first, at(5));
    check_next(&mut outbox, 4, &[1, 2]);
    check_next(&mut outbox, 5, &[3]);
}

#[test]
fn a_withdrawn_send_is_not_attempted_again() {
    let mut outbox = outbox(&[1, 2]);
    let first = outbox.pop_ready(&offers(), at(0)).unwrap();
    outbox.withdraw(SendId(1));
    outbox.withdraw(SendId(2));
    outbox.retry_at(first, at(1));
    check_next(&mut outbox, 9, &[]);
    assert!(outbox.is_idle());
}

/// Returns the number of retries that wait for each provider.
fn by_provider(outbox: &Outbox) -> BTreeMap<String, usize> {
    let waiting = outbox.waiting_groups(at(1), |_| unreachable!("no send waits for a slot"));
    waiting.into_iter().filter_map(|it| Some((it.obstacle.provider?, it.sends))).collect()
}

#[test]
fn retries_are_counted_by_provider() {
    let mut outbox = outbox(&[1, 2, 3, 4]);
    for provider in ["relay", "relay", "sms"] {
        let mut tried = outbox.pop_ready(&offers(), at(0)).unwrap();
        tried.last_provider = Some(provider.to_owned());
        outbox.retry_at(tried, at(9));
    }
    assert_eq!(by_provider(&outbox), [("relay".to_owned(), 2), ("sms".to_owned(), 1)].into());
    outbox.withdraw(SendId(1));
    assert_eq!(by_provider(&outbox), [("relay".to_owned(), 1), ("sms".to_owned(), 1)].into());
}

#[test]
fn overflowing_sends_are_read_from_disk_when_there_is_room() {
    let mut outbox = outbox(&[1, 2, 3, 4, 5]);
    assert_eq!((outbox.len(), outbox.begin_reading()), (QUEUED_MAX, None), "there is no room yet");
    for send in 1..=3 {
        outbox.withdraw(SendId(send));
    }
    assert_eq!(outbox.begin_reading(), Some(only(offers())));
    outbox.finish_reading(rows(offers(), &[4, 5]), at(1), |_| false);
    check_next(&mut outbox, 1, &[4, 5]);
    assert_eq!(outbox.backed_up(), QueueSet::default());
}

#[test]
fn a_full_queue_does_not_affect_another() {
    let mut outbox = outbox(&[1, 2, 3, 4, 5]);
    assert_eq!(outbox.backed_up(), only(offers()));
    for send in 11..=15 {
        outbox.release(receipts(), waiting(send), false);
    }
    assert_eq!((outbox.len(), outbox.ready(at(0))), (2 * QUEUED_MAX, vec![receipts(), offers()]));
    for send in 11..=14 {
        assert_eq!(outbox.pop_ready(&receipts(), at(0)).unwrap().send, SendId(send));
        outbox.withdraw(SendId(send));
    }
    assert_eq!(outbox.begin_reading(), Some(only(receipts())));
}

#[test]
fn all_queues_are_read_despite_a_full_one_and_reads_do_not_overlap() {
    let mut outbox = outbox(&[1, 2, 3, 4]);
    outbox.mark_unread();
    assert_eq!((outbox.begin_reading(), outbox.backed_up()), (Some(QueueSet::All), QueueSet::All));
    outbox.forget(SendId(9), true);
    assert_eq!(outbox.begin_reading(), None);
    outbox.finish_reading(QueuedSends::new(), at(1), |_| false);
    assert_eq!(outbox.begin_reading(), Some(QueueSet::All));
}

#[test]
fn a_read_that_fills_a_queue_is_followed_by_another() {
    let mut outbox = outbox(&[]);
    outbox.finish_reading(rows(offers(), &[1, 2, 3, 4]), at(0), |_| false);
    for send in 1..=4 {
        outbox.withdraw(SendId(send));
    }
    assert!(!outbox.is_idle());
    assert_eq!(outbox.begin_reading(), Some(only(offers())));
}

#[test]
fn a_send_that_is_released_again_is_queued_once() {
    let mut outbox = outbox(&[1, 2]);
    outbox.withdraw(SendId(1));
    outbox.release(offers(), waiting(1), false);
    check_next(&mut outbox, 0, &[2, 1]);
    // A send that is released again during an attempt is queued only when that attempt ends.
    outbox.withdraw(SendId(1));
    outbox.release(offers(), waiting(1), true);
    check_next(&mut outbox, 1, &[]);
    assert!(!outbox.is_idle());
    outbox.retry_at(waiting(1), at(2));
    check_next(&mut outbox, 2, &[1]);
}

fn route(queue: &QueueId) -> DeliveryRoute {
    DeliveryRoute { category: category(queue), ..DeliveryRoute::urgent("email".parse().unwrap(), Vec::new()) }
}

/// Releases sends at `second` that no provider admits.
fn release_to_lane(outbox: &mut Outbox, queue: &QueueId, second: u64, sends: std::ops::RangeInclusive<u128>) {
    for send in sends {
        let plan = DeliveryPlan { route: route(queue), deadline: Timestamp::MAX, lacks_items: false };
        outbox.release_to_lane(queue.clone(), WaitingSend { since: at(second), is_new: true, ..waiting(send) }, plan);
        outbox.evict_surplus(at(second));
    }
}

fn drain_lane(outbox: &mut Outbox, queue: &QueueId, second: u64) -> Vec<u128> {
    std::iter::from_fn(|| outbox.pop_from_lane(queue, &route(queue), at(second)))
        .map(|waiting| waiting.send.0)
        .collect()
}

#[test]
fn only_fresh_transactional_sends_pass_a_backlog() {
    for (queue, expected) in [(receipts(), [3, 4, 1, 2]), (offers(), [1, 2, 3, 4])] {
        let mut outbox = outbox(&[]);
        release_to_lane(&mut outbox, &queue, 0, 1..=2);
        release_to_lane(&mut outbox, &queue, 60, 3..=4);
        assert_eq!(drain_lane(&mut outbox, &queue, 61), expected);
    }
}

#[test]
fn a_backlog_on_disk_is_counted_and_delays_no_fresh_send() {
    let mut outbox = outbox(&[]);
    release_to_lane(&mut outbox, &receipts(), 0, 1..=20);
    outbox.evict_surplus(at(60));
    release_to_lane(&mut outbox, &receipts(), 60, 21..=21);
    let obstacle = |_: &DeliveryRoute| AdmissionBlocker { provider: Some("relay".to_owned()), reason: String::new() };
    assert_eq!((outbox.len(), outbox.waiting_groups(at(60), obstacle)[0].sends), (21, 21));
    assert_eq!(drain_lane(&mut outbox, &receipts(), 60), [21, 1, 2, 3]);
    outbox.set_row_counts([(receipts(), 15)].into());
    assert_eq!(outbox.len(), 15, "six were withdrawn on disk");
}
