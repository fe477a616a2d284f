//! The failures section: decisions that failed. Nearly nobody has it.
//!
//! Section 8. At most one per customer. Layout version 1.

use baton_customer::{DecisionFailure, DecisionFailures, ParkedState};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::ReadError;
use super::layout::{layout_struct, read_row};
use super::state::read_section;

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 8;
/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(DecisionFailures { recent, parked });
layout_struct!(DecisionFailure { at, version });
layout_struct!(ParkedState { since, version, dead_letter });

/// Whether a customer is parked, without reading their other sections.
pub fn is_parked(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadError> {
    let failures = read_section(records, customer, SECTION, |section| read_row::<DecisionFailures>(VERSION, section))?;
    Ok(failures.is_some_and(|failures| failures.parked.is_some()))
}
