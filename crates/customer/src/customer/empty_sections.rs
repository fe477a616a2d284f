//! Most sections (parts of the state) of most customers are empty. Sharing them saves 700 bytes per customer, and each
//! decision up to six cache misses.

use std::sync::Arc;

use baton_model::text_id::CustomerId;

use super::Customer;
use crate::StateRows;
use crate::event_log::EventLog;
use crate::state::CustomerState;

/// One empty section of each kind. Use it on one thread only, because every decision updates the reference counts.
#[derive(Debug, Default)]
pub struct EmptySections(CustomerState);

impl EmptySections {
    /// Returns the stored customer, or else a new one, with their empty sections replaced by the shared ones.
    pub fn share(&self, id: &CustomerId, stored: Option<Customer>) -> Customer {
        let Some(mut customer) = stored else {
            return Customer {
                id: id.clone(),
                state: self.0.clone(),
                log: EventLog::default(),
                erasure_state: None,
                state_rows: StateRows::None,
            };
        };
        let own = &mut customer.state;
        let empty = &self.0;
        share(&mut own.segments, &empty.segments);
        share(&mut own.enrolments, &empty.enrolments);
        share(&mut own.ledger, &empty.ledger);
        share(&mut own.failures, &empty.failures);
        share(&mut own.identity, &empty.identity);
        share(&mut own.live_journeys, &empty.live_journeys);
        customer
    }
}

fn share<T: PartialEq>(own: &mut Arc<T>, empty: &Arc<T>) {
    if own == empty {
        *own = Arc::clone(empty);
    }
}
