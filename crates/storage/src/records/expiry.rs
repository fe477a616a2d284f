//! The automatic erasure of inactive customers: its settings, and the check whether a customer has expired.
//!
//! Key of the settings: kind 0x5b, in the system group (the Raft group for cluster-wide state). Value: layout version
//! 1.

use baton_customer::CustomerHead;
use baton_model::erasure::CustomerRetention;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::{SignedDuration, Timestamp};

use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::layout::{decode_row, layout_struct};
use super::state::read_section;
use super::{ReadRowError, backlog, head, load_customer_lazily, merged_into};

layout_struct!(CustomerRetention { visitor_days, silent_days });

/// Reads the cluster's retention settings.
pub fn settings(records: &dyn Records) -> Result<CustomerRetention, ReadRowError> {
    Ok(read_singleton(records, RowKind::Retention, "retention settings")?.unwrap_or_default())
}

/// Returns the write that stores the retention settings.
pub fn settings_write(settings: CustomerRetention) -> RowWrite {
    write(key::prefix(RowKind::Retention).into(), &settings)
}

/// Returns the start of the retention period if the customer has been inactive since before it, and may be erased.
pub fn cutoff_if_expired(
    records: &dyn Records,
    id: &CustomerId,
    retention: CustomerRetention,
    version: DefinitionsVersion,
    now: Timestamp,
) -> Result<Option<Timestamp>, ReadRowError> {
    let Some(days) = retention.days_for(id) else { return Ok(None) };
    let cutoff = saturating_add(now, SignedDuration::from_hours(-24 * i64::from(days)));
    // The stored head section (the customer's counters and times) is not written for every event. It can only
    // understate the last activity, and so safely rules out most customers without a full load.
    let stored =
        read_section(records, id, head::SECTION, |section| decode_row::<CustomerHead>(head::VERSION, section))?;
    if stored.is_some_and(|head| cutoff <= head.last_active()) || merged_into(records, id)?.is_some() {
        return Ok(None);
    }
    let Some(customer) = load_customer_lazily(records, id)? else { return Ok(None) };
    let is_inactive = customer.sections().head.last_active() < cutoff && !customer.is_exempt_from_expiry(version, now);
    Ok((is_inactive && backlog(records, id)?.is_empty()).then_some(cutoff))
}
