//! Tests that lifting a *kill switch*, an operator's pause on sending, resumes the customers who waited for it.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). A `sign_up` event starts a journey
//! that sends one message immediately.

use std::sync::Arc;

use baton_customer::DecisionSettings;
use baton_model::kill_switch::LiftedSwitch;
use baton_model::profile::SendingPause;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records;
use bytes::Bytes;

use super::fixture::{Fixture, START, sign_up};

/// More than one page of the scan that resumes customers.
const CUSTOMERS: usize = 300;

#[test]
fn an_unreadable_customer_delays_no_other_and_is_resumed_once_readable() {
    let fixture = Fixture::new();
    let now = START.parse().unwrap();
    let until = "2024-01-08T09:30:00Z".parse().unwrap();
    let pause =
        SendingPause { by: "eve".parse().unwrap(), reason: "an incident".to_owned(), since: now, until: Some(until) };
    *fixture.settings.write().unwrap() =
        Arc::new(DecisionSettings { cluster_pause: Some(pause), ..DecisionSettings::default() });
    fixture.ingest_all((0..CUSTOMERS).map(|number| sign_up(&format!("c{number:03}"), "m1")).collect());
    // The new leader has no customer in memory.
    fixture.change_leader();
    assert!(fixture.courier.log().is_empty());

    let mut intact = fixture.replica.rows();
    intact.retain(|key, _| records::customer_row(key).is_some_and(|(customer, _)| customer == "c000"));
    for key in intact.keys() {
        fixture.replica.write(&[RowWrite { key: key.clone(), value: Some(Bytes::from_static(&[0xff])) }]);
    }
    let lifted_kill_switches = vec![LiftedSwitch { at: now, until }];
    *fixture.settings.write().unwrap() =
        Arc::new(DecisionSettings { lifted_kill_switches, ..DecisionSettings::default() });
    assert_eq!(fixture.until_attempts(CUSTOMERS - 1).len(), CUSTOMERS - 1);

    let repair: Vec<_> = intact.into_iter().map(|(key, value)| RowWrite { key, value: Some(value) }).collect();
    fixture.replica.write(&repair);
    fixture.until_attempts(CUSTOMERS);
}
