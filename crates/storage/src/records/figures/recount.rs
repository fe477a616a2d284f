//! Gauges against the customers that they count. Both are read at one instant, and a batch changes both, so their difference is the same at
//! any later one: it can be added whatever was decided meanwhile.

use baton_customer::Customer;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_stats::{Amount, Depth, Fact, JournalEntry};

use super::{Figures, Whose};
use crate::records::{CustomerScan, Detail, ReadError};

/// What a walk over all customers has found.
#[derive(Debug, Default)]
pub struct Recount {
    /// What the gauges lack; `None` if they are right.
    pub lacking: Option<JournalEntry>,
    /// Who has a dead letter or is parked.
    pub needing_attention: Vec<CustomerId>,
}

/// `gauges` says what a customer adds.
pub fn recount(records: &dyn Records, gauges: impl Fn(&Customer) -> Vec<Fact>) -> Result<Recount, ReadError> {
    let mut found = JournalEntry::default();
    let mut needing_attention = Vec::new();
    for customer in CustomerScan::new(records, None, Detail::State).with_aliases() {
        let customer = customer?;
        found.extend(gauges(&customer));
        needing_attention.extend(customer.needs_attention().then(|| customer.id().clone()));
    }
    Ok(Recount { lacking: lacking(records, found)?, needing_attention })
}

/// What the gauges lack of what was found with all customers; `None` if they are right.
pub fn lacking(records: &dyn Records, mut found: JournalEntry) -> Result<Option<JournalEntry>, ReadError> {
    for (subject, counts) in Figures::of(records)?.totals(Depth::Steps, Whose::All)? {
        for (figure, counted) in counts.into_iter().filter(|(figure, _)| figure.measure.is_gauge()) {
            found.add(Fact { subject: subject.clone(), at: None, figure, amount: Amount::of(-counted.count) });
        }
    }
    Ok(found.settled())
}
