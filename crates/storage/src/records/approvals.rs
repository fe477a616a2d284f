//! The index of enrolments (runs through a journey) that wait for a person's approval.
//!
//! Key: kind 0x31, the customer, 0x00 and the enrolment (u128, big endian). The value is unused.

use baton_model::ids::EnrolmentId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};

use super::{ReadRowError, key};

/// Returns up to `max` waiting enrolments after `after`, in key order.
pub fn approvals(
    records: &dyn Records,
    after: Option<&(CustomerId, EnrolmentId)>,
    max: usize,
) -> Result<Vec<(CustomerId, EnrolmentId)>, ReadRowError> {
    let all = KeyRange::prefix(key::prefix(key::RowKind::Approval));
    let range = match after {
        Some((customer, enrolment)) => all.after(key::approval(customer, *enrolment)),
        None => all,
    };
    let rows = records.range(range).take(max);
    rows.map(|row| Ok(key::read_approval(&row?.key)?)).collect()
}
