//! The retention of silent customers: its settings, and the search for customers who have expired.
//!
//! Key of the settings: kind 0x5b, in the system group. Layout version 1.

use baton_customer::CustomerHead;
use baton_model::erasure::CustomerRetention;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::{SignedDuration, Timestamp};

use super::cluster::{one, write};
use super::key::{self, Kind};
use super::layout::{layout_struct, read_row};
use super::state::read_section;
use super::{ReadError, backlog, head, load_customer_at_rest, merged_into};

layout_struct!(CustomerRetention { visitor_days, silent_days });

/// The cluster's settings.
pub fn settings(records: &dyn Records) -> Result<CustomerRetention, ReadError> {
    Ok(one(records, Kind::Retention, "retention settings")?.unwrap_or_default())
}

/// Their row.
pub fn settings_write(settings: CustomerRetention) -> RowWrite {
    write(key::prefix(Kind::Retention).into(), &settings)
}

/// If the customer has expired by `now`, the time since which they would have had to be active.
pub fn cutoff_if_expired(
    records: &dyn Records,
    id: &CustomerId,
    retention: CustomerRetention,
    version: DefinitionsVersion,
    now: Timestamp,
) -> Result<Option<Timestamp>, ReadError> {
    let Some(days) = retention.days_for(id) else { return Ok(None) };
    let cutoff = saturating_add(now, SignedDuration::from_hours(-24 * i64::from(days)));
    // Inputs after the stored head can only be later activity, so most customers need not be loaded.
    let stored = read_section(records, id, head::SECTION, |section| read_row::<CustomerHead>(head::VERSION, section))?;
    if stored.is_some_and(|head| cutoff <= head.last_active()) || merged_into(records, id)?.is_some() {
        return Ok(None);
    }
    let Some(customer) = load_customer_at_rest(records, id)? else { return Ok(None) };
    let is_silent = customer.sections().head.last_active() < cutoff && !customer.is_exempt_from_expiry(version, now);
    Ok((is_silent && backlog(records, id)?.is_empty()).then_some(cutoff))
}
