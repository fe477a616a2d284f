//! Tests of which customers a `WarmStandby`, the cache of a follower, reads, keeps and evicts.
//!
//! The rows of an admitted customer come from a read, which the tests complete by hand, or from a *hand-off* of the
//! state that this node had as leader.

use bytes::Bytes;

use super::*;
use crate::memory::MemoryShare;

const CUSTOMERS_MAX: usize = 3;

/// Returns a standby without a memory limit that admits `CUSTOMERS_MAX` customers.
fn standby() -> WarmStandby {
    standby_with_memory(Arc::new(CustomerMemory::new(usize::MAX)))
}

fn standby_with_memory(memory: Arc<CustomerMemory>) -> WarmStandby {
    let standby = WarmStandby::new(memory);
    standby.state().cache.admit_up_to(CUSTOMERS_MAX);
    standby
}

/// Returns a write to the first section of the customer's state.
fn row(customer: &str) -> RowWrite {
    RowWrite { key: format!("\u{10}\0\0{customer}\0\u{1}").into(), value: Some(Bytes::from_static(b"x")) }
}

fn id(customer: &str) -> CustomerId {
    CustomerId::new(customer).unwrap()
}

/// Admits those of `customers` that the cache can take, as an event of each would.
fn admit(standby: &WarmStandby, customers: &[&str]) {
    let mut state = standby.state();
    for customer in customers {
        if state.cache.can_admit(customer) {
            state.admit(id(customer));
        }
    }
}

/// Returns the result of a read that found no older rows for `ids`.
fn empty_reads(ids: Vec<CustomerId>) -> Vec<(Result<CustomerRows, ReadRowError>, CustomerId)> {
    ids.into_iter().map(|id| (Ok(CustomerRows::default()), id)).collect()
}

#[test]
fn writes_during_a_read_are_replayed() {
    let reference = standby();
    let standby = standby();
    admit(&standby, &["ana"]);
    let ids = standby.next_to_read().unwrap();
    standby.applied(&[RowWrite { value: Some(Bytes::from_static(b"longer")), ..row("ana") }, row("ana")]);
    standby.state().finish_read(empty_reads(ids));
    assert_eq!((standby.size().cached, standby.next_to_read()), (1, None));

    admit(&reference, &["ana"]);
    let ids = reference.next_to_read().unwrap();
    reference.state().finish_read(empty_reads(ids));
    reference.applied(&[row("ana")]);
    assert_eq!(standby.size(), reference.size());
}

#[test]
fn a_stale_read_is_ignored_after_readmission() {
    let standby = standby();
    admit(&standby, &["ana"]);
    let ids = standby.next_to_read().unwrap();
    assert!(standby.take(&id("ana")).is_none());
    admit(&standby, &["ana"]);
    standby.state().finish_read(empty_reads(ids));
    assert_eq!(standby.size().cached, 0, "the read began before the last write");
}

#[test]
fn customers_are_read_in_key_order_with_wraparound() {
    let standby = standby();
    standby.state().cache.admit_up_to(5);
    standby.state().read_at_once = 2;
    admit(&standby, &["d", "a", "c", "b"]);
    assert_eq!(standby.next_to_read().unwrap(), [id("a"), id("b")]);
    admit(&standby, &["aa"]);
    assert_eq!(standby.next_to_read().unwrap(), [id("c"), id("d")]);
    assert_eq!(standby.next_to_read().unwrap(), [id("aa")]);
}

#[test]
fn admission_stops_at_the_customer_limit() {
    let standby = standby();
    admit(&standby, &["a", "a", "b", "c", "d"]);
    assert_eq!(standby.next_to_read().unwrap().len(), CUSTOMERS_MAX);
    standby.replaced();
    assert_eq!(standby.size(), StandbySize { cached: 0, to_read: 0, bytes: 0 });
}

#[test]
fn customers_are_evicted_under_memory_pressure_and_when_idle() {
    const MEMORY: usize = 1 << 20;
    let memory = Arc::new(CustomerMemory::new(MEMORY));
    let standby = standby_with_memory(Arc::clone(&memory));
    let evict = |seconds, idle_max| standby.state().cache.evict(MachineTime(Duration::from_secs(seconds)), idle_max);
    for second in 0..3 {
        evict(second, Duration::MAX);
        admit(&standby, &[&second.to_string()]);
    }
    let ids = standby.next_to_read().unwrap();
    standby.state().finish_read(empty_reads(ids));
    let bytes_each = standby.size().bytes / 3;
    let mut active = MemoryShare::new(memory);
    active.report_usage(MEMORY - 2 * bytes_each);
    evict(2, Duration::MAX);
    assert_eq!(standby.size(), StandbySize { cached: 2, to_read: 0, bytes: 2 * bytes_each });
    assert!(standby.take(&id("0")).is_none());
    evict(60, Duration::from_secs(30));
    assert_eq!(standby.size(), StandbySize { cached: 0, to_read: 0, bytes: 0 });
}

#[test]
fn only_an_awaited_hand_off_is_cached_and_later_writes_are_replayed() {
    let standby = standby();
    let hand_off =
        |customer, epoch| standby.accept_hand_off(&id(customer), Epoch(epoch), Some(CustomerRows::default()));
    standby.await_hand_off([id("ana"), id("ben")].iter().map(|id| (id, MachineTime::default())), Epoch(2));
    standby.applied(&[row("ana")]);
    hand_off("ana", 1);
    assert_eq!(standby.size().cached, 0, "a hand-off from an earlier epoch is stale");
    hand_off("ana", 2);
    assert_eq!((standby.size().cached, standby.size().bytes > CustomerRows::default().bytes()), (1, true));
    standby.cancel_hand_off();
    hand_off("ben", 2);
    assert_eq!((standby.size().cached, standby.size().to_read), (1, 0));
}
