//! Recounts a shard's gauges (statistics of current states, such as waiting enrolments) from its customers.
//!
//! The gauges and the customers are read from one snapshot, and every batch changes both together. Their difference
//! therefore stays constant, and the correction can be added later, whatever was decided in the meantime.

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_stats::{CounterDelta, CounterValue, StatsDepth, StatsJournalEntry};

use super::{StatsReader, SubjectFilter};
use crate::records::{CustomerScan, ReadRowError, ScanDetail};

/// The result of scanning all customers.
#[derive(Debug, Default)]
pub struct GaugeRecount {
    /// The amounts to add to the gauges; `None` if they are correct.
    pub correction: Option<StatsJournalEntry>,
    /// The customers who have a dead letter (a failed decision) or are parked (suspended).
    pub needing_attention: Vec<CustomerId>,
}

/// Scans all customers and compares them with the stored gauges. `gauges` returns one customer's contribution.
pub fn recount(
    records: &dyn Records,
    gauges: impl Fn(&Customer) -> Vec<CounterDelta>,
) -> Result<GaugeRecount, ReadRowError> {
    let mut actual = StatsJournalEntry::default();
    let mut needing_attention = Vec::new();
    for customer in CustomerScan::new(records, None, ScanDetail::State).with_aliases() {
        let customer = customer?;
        actual.extend(gauges(&customer));
        needing_attention.extend(customer.needs_attention().then(|| customer.id().clone()));
    }
    Ok(GaugeRecount { correction: gauge_correction(records, actual)?, needing_attention })
}

/// Returns `actual` minus the stored gauges, or `None` if they are equal.
pub fn gauge_correction(
    records: &dyn Records,
    mut actual: StatsJournalEntry,
) -> Result<Option<StatsJournalEntry>, ReadRowError> {
    for (subject, counts) in StatsReader::new(records)?.totals(StatsDepth::Steps, SubjectFilter::All)? {
        for (key, counted) in counts.into_iter().filter(|(key, _)| key.measure.is_gauge()) {
            actual.add(CounterDelta {
                subject: subject.clone(),
                at: None,
                key,
                amount: CounterValue::from_count(-counted.count),
            });
        }
    }
    Ok(actual.without_zeros())
}
