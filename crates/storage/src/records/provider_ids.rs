//! Which send a provider means by its own id, for those that repeat nothing of ours in their reports.
//!
//! Key: kind 0x35, the week of the acceptance, the provider, 0x00 and its id. Value, layout version 1. By the week, those that are too old
//! stand together.

use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, write};
use super::key::{self, Kind};
use super::{ReadError, layout};

/// Whole weeks that are kept beside this one. Providers give a message up within three days.
const WEEKS_KEPT: u16 = 4;

const WEEK_SECONDS: i64 = 7 * 24 * 60 * 60;

/// The row of a send that a provider accepted at that instant.
pub fn provider_id_write(provider: &str, id: &str, at: Timestamp, send: &(CustomerId, SendId)) -> RowWrite {
    write(key_of(week(at), provider, id), send)
}

/// The send that has that id at a provider.
pub fn send_of(
    records: &dyn Records,
    provider: &str,
    id: &str,
    now: Timestamp,
) -> Result<Option<(CustomerId, SendId)>, ReadError> {
    // The clock of an earlier leader may have been ahead.
    for week in (week(now).saturating_sub(WEEKS_KEPT)..=week(now).saturating_add(1)).rev() {
        let key = key_of(week, provider, id);
        if let Some(value) = records.get(&key)? {
            return layout::read_row(VERSION, &value)
                .map(Some)
                .map_err(|cause| ReadError::row("provider id", &key, cause));
        }
    }
    Ok(None)
}

/// Removals of at most `max` rows that nobody looks at any more.
pub fn old_provider_ids(records: &dyn Records, now: Timestamp, max: usize) -> Result<Vec<RowWrite>, ReadError> {
    let old = KeyRange::between(of_week(0), of_week(week(now).saturating_sub(WEEKS_KEPT)));
    records.range(old).take(max).map(|row| Ok(RowWrite { key: row?.key, value: None })).collect()
}

fn week(at: Timestamp) -> u16 {
    u16::try_from(at.as_second().max(0) / WEEK_SECONDS).unwrap_or(u16::MAX)
}

fn of_week(week: u16) -> Vec<u8> {
    [key::prefix(Kind::ProviderId), week.to_be_bytes().to_vec()].concat()
}

fn key_of(week: u16, provider: &str, id: &str) -> Bytes {
    let mut key = of_week(week);
    key::put_text(&mut key, provider);
    key.extend_from_slice(id.as_bytes());
    key.into()
}
