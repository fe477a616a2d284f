//! The index from a provider's message id to Baton's customer and message (send). It is needed for providers whose
//! delivery reports do not echo any of Baton's ids.
//!
//! Key: kind 0x35, the week in which the provider accepted the message, the provider, 0x00 and its id. Value: layout
//! version 1. The week comes first, so that expired rows form one range.

use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, write};
use super::key::{self, RowKind};
use super::{ReadRowError, layout};

/// The number of full weeks that are kept before the current one. Providers give up on a message within three days.
const WEEKS_KEPT: u16 = 4;

const WEEK_SECONDS: i64 = 7 * 24 * 60 * 60;

/// Returns the write that indexes a send that `provider` accepted at `at`.
pub fn provider_id_write(provider: &str, id: &str, at: Timestamp, send: &(CustomerId, SendId)) -> RowWrite {
    write(key_of(week(at), provider, id), send)
}

/// Looks up the send to which `provider` gave `id`.
pub fn send_for_provider_id(
    records: &dyn Records,
    provider: &str,
    id: &str,
    now: Timestamp,
) -> Result<Option<(CustomerId, SendId)>, ReadRowError> {
    // Include next week, because an earlier leader's clock may have been ahead.
    for week in (week(now).saturating_sub(WEEKS_KEPT)..=week(now).saturating_add(1)).rev() {
        let key = key_of(week, provider, id);
        if let Some(value) = records.get(&key)? {
            return layout::decode_row(VERSION, &value)
                .map(Some)
                .map_err(|cause| ReadRowError::row("provider id", &key, cause));
        }
    }
    Ok(None)
}

/// Returns the deletions of up to `max` rows that are too old to be looked up.
pub fn provider_id_expiry(records: &dyn Records, now: Timestamp, max: usize) -> Result<Vec<RowWrite>, ReadRowError> {
    let old = KeyRange::between(week_prefix(0), week_prefix(week(now).saturating_sub(WEEKS_KEPT)));
    records.range(old).take(max).map(|row| Ok(RowWrite { key: row?.key, value: None })).collect()
}

fn week(at: Timestamp) -> u16 {
    u16::try_from(at.as_second().max(0) / WEEK_SECONDS).unwrap_or(u16::MAX)
}

fn week_prefix(week: u16) -> Vec<u8> {
    [key::prefix(RowKind::ProviderId), week.to_be_bytes().to_vec()].concat()
}

fn key_of(week: u16, provider: &str, id: &str) -> Bytes {
    let mut key = week_prefix(week);
    key::put_text(&mut key, provider);
    key.extend_from_slice(id.as_bytes());
    key.into()
}
