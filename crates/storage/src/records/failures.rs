//! The failures section of a customer's state: their recent failed decisions. Very few customers have one.
//!
//! Section 8, layout version 1.

use baton_customer::{DecisionFailure, DecisionFailures, ParkedState};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::ReadRowError;
use super::layout::{decode_row, layout_struct};
use super::state::read_section;

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 8;
/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(DecisionFailures { recent, parked });
layout_struct!(DecisionFailure { at, version });
layout_struct!(ParkedState { since, version, dead_letter });

/// Returns whether a customer is parked (suspended after repeated failures), without decoding their other sections.
pub fn is_parked(records: &dyn Records, customer: &CustomerId) -> Result<bool, ReadRowError> {
    let failures =
        read_section(records, customer, SECTION, |section| decode_row::<DecisionFailures>(VERSION, section))?;
    Ok(failures.is_some_and(|failures| failures.parked.is_some()))
}
