//! The phone numbers that replied STOP or START under data format 7, in the system group (the Raft group for
//! cluster-wide state). From format 8 on, they are moved to the suppression list.
//!
//! Key: kind 0x4d, the channel type, 0x00 and the number. Value: layout version 1.

use baton_model::opt_out::{NumberOptOut, OptOutNumber};
use baton_model::taxonomy::ChannelKind;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::cluster::{VERSION, write};
use super::key::{self, MalformedKeyError, RowKind};
use super::layout::layout_struct;
use super::{ReadRowError, layout};

layout_struct!(NumberOptOut { is_stopped, at, by });

/// Reads the latest STOP or START of a number.
pub fn opt_out(records: &dyn Records, number: &OptOutNumber) -> Result<Option<NumberOptOut>, ReadRowError> {
    let key = key_of(number);
    let read = records.get(&key)?.map(|value| layout::decode_row(VERSION, &value));
    read.transpose().map_err(|cause| ReadRowError::row("opt-out", &key, cause))
}

/// Returns the write that stores a number's status.
pub fn opt_out_write(number: &OptOutNumber, status: &NumberOptOut) -> RowWrite {
    write(key_of(number), status)
}

/// Returns the write that deletes a number's status.
pub fn opt_out_deletion(number: &OptOutNumber) -> RowWrite {
    RowWrite { key: key_of(number), value: None }
}

/// Reads up to `max` numbers after `after`, with their status.
pub fn opt_outs(
    records: &dyn Records,
    after: Option<&OptOutNumber>,
    max: usize,
) -> Result<Vec<(OptOutNumber, NumberOptOut)>, ReadRowError> {
    let all = KeyRange::prefix(key::prefix(RowKind::OptOut));
    let range = after.map_or_else(|| all.clone(), |after| all.clone().after(key_of(after)));
    records.range(range).take(max).map(|row| row.map(|row| read(&row.key, &row.value))?).collect()
}

/// Removes the opt-out rows from `rows`, such as those of a backup, and decodes them.
pub fn take_opt_outs(rows: &mut Vec<RowWrite>) -> Result<Vec<(OptOutNumber, NumberOptOut)>, ReadRowError> {
    let prefix = key::prefix(RowKind::OptOut);
    let taken = rows.extract_if(.., |row| row.key.starts_with(&prefix));
    taken.filter_map(|row| Some(read(&row.key, &row.value?))).collect()
}

fn read(key: &[u8], value: &[u8]) -> Result<(OptOutNumber, NumberOptOut), ReadRowError> {
    let number = || {
        let (name, digits) = str::from_utf8(key.get(key::prefix(RowKind::OptOut).len()..)?).ok()?.split_once('\0')?;
        let kind = [ChannelKind::Sms, ChannelKind::Whatsapp].into_iter().find(|kind| kind.name() == name)?;
        // Parsing strips a leading `00`. Add one, so that the number's own zeros are preserved.
        OptOutNumber::new(kind, &format!("00{digits}"))
    };
    let number = number().ok_or_else(|| MalformedKeyError::new("opt-out", key))?;
    Ok((number, layout::decode_row(VERSION, value).map_err(|cause| ReadRowError::row("opt-out", key, cause))?))
}

fn key_of(number: &OptOutNumber) -> Bytes {
    let mut key = key::prefix(RowKind::OptOut);
    key::put_text(&mut key, number.kind().name());
    key.extend_from_slice(number.digits().as_bytes());
    key.into()
}
