//! Tests that journey statistics count each decision once, despite failed batches and leader changes, and include
//! customers who existed before counting began. Each batch adds its counts to a journal, which is periodically folded
//! into totals.
//!
//! `Fixture` runs one shard with a fake replica, clock and provider (`courier`). `ingest` sends `Signed Up` events,
//! given as (customer, event id).

use baton_stats::{CounterKind, StatsDepth};
use baton_storage::records::{self, GaugeCoverage, StatsReader, SubjectFilter};

use super::fixture::{Fixture, named_event};
use super::replica::BatchFault;

/// Returns the stored total of one statistic over all journeys.
fn total(fixture: &Fixture, wanted: &CounterKind) -> i64 {
    let totals =
        StatsReader::new(&fixture.replica.rows()).unwrap().totals(StatsDepth::Journey, SubjectFilter::All).unwrap();
    totals.values().flatten().filter(|(counter, _)| counter.measure == *wanted).map(|(_, amount)| amount.count).sum()
}

fn sign_up_customers(fixture: &Fixture, numbers: std::ops::Range<usize>) {
    for number in numbers {
        fixture.ingest(&[(&format!("c{number}"), "m1")]);
    }
}

#[test]
fn only_applied_decisions_are_counted_across_leader_changes() {
    let fixture = Fixture::new();
    sign_up_customers(&fixture, 0..70);
    fixture.until_settled();
    fixture.until("the journal is folded", || records::journal_bounds(&fixture.replica.rows()).unwrap().folded > 0);
    for (number, fault) in
        (70..).zip([BatchFault::NotAppended, BatchFault::AppliedUnconfirmed, BatchFault::LostUnconfirmed])
    {
        let epoch = fixture.shard.status().epoch;
        fixture.replica.inject_faults([fault]);
        sign_up_customers(&fixture, number..number + 1);
        fixture.until_epoch_after(epoch);
        fixture.until_settled();
    }
    fixture.change_leader();
    sign_up_customers(&fixture, 60..140);
    assert_eq!([CounterKind::Entered, CounterKind::Customers].map(|measure| total(&fixture, &measure)), [140, 140]);
}

#[test]
fn existing_customers_are_backfilled_while_new_ones_arrive() {
    let fixture = Fixture::new();
    fixture.store_without_indexes((0..20).map(|number| named_event(&format!("c{number}"), "m1", "Signed Up")));
    let mut signed_up = 20;
    while records::gauge_coverage(&fixture.replica.rows()).unwrap() != Some(GaugeCoverage::Complete) {
        sign_up_customers(&fixture, signed_up..signed_up + 1);
        signed_up += 1;
    }
    let library = std::sync::Arc::clone(&fixture.library.read().unwrap());
    assert_eq!(
        records::recount(&fixture.replica.rows(), |customer| customer.gauges(&library)).unwrap().correction,
        None
    );
    assert_eq!(usize::try_from(total(&fixture, &CounterKind::Customers)), Ok(signed_up));
}
