//! The keys of callers, and whether the cluster is closed, in the system group.
//!
//! Key: kind 0x4c alone. Value, layout version 1. From format 5 on. A backup has it as a part of its own, which is restored only on request.

use baton_model::access::{ApiKey, BrowserKeySettings, KeyHash, Keyring, Role, SigningSecret, WebOrigin};
use baton_model::encoding::put_text;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{VERSION, one, write};
use super::layout::{ByteReader, Layout, MalformedDataError, layout_enum, layout_struct, layout_words, read_row};
use super::{ReadError, key};

layout_words!(KeyHash, SigningSecret);
layout_enum!(Role { 1 => Ingest, 2 => Read, 3 => Author, 4 => Approver, 5 => Operator, 6 => Admin, 7 => Privacy, 8 => Proposer, 9 => Backup });
layout_struct!(BrowserKeySettings { origins, signing, previous_signing });
layout_struct!(ApiKey { name, roles, hash, previous, issued_at, expires_at, rate, last_used, browser });
layout_struct!(Keyring { version, is_secured, keys });

/// The row of all keys.
pub fn keyring_write(keyring: &Keyring) -> RowWrite {
    write(key::prefix(key::Kind::Keyring).into(), keyring)
}

/// All keys. A cluster without the row has none, and is open.
pub fn keyring(records: &dyn Records) -> Result<Keyring, ReadError> {
    Ok(one(records, key::Kind::Keyring, "keyring")?.unwrap_or_default())
}

/// The range that holds the row of all keys.
pub fn keyring_rows() -> KeyRange {
    KeyRange::prefix(key::prefix(key::Kind::Keyring))
}

/// The keys among the rows of a backup.
pub fn keyring_in(rows: &[RowWrite]) -> Result<Keyring, ReadError> {
    let key = key::prefix(key::Kind::Keyring);
    let Some(value) = rows.iter().find(|row| row.key == key).and_then(|row| row.value.as_ref()) else {
        return Ok(Keyring::default());
    };
    read_row(VERSION, value).map_err(|cause| ReadError::row("keyring", &key, cause))
}

impl Layout for WebOrigin {
    fn put(&self, out: &mut Vec<u8>) {
        put_text(self.as_str(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        input.text()?.parse::<Self>().map_err(|error| MalformedDataError::InvalidText { reason: error.to_string() })
    }
}

#[cfg(test)]
impl super::tests::made_up::MadeUp for WebOrigin {
    fn make_up(choices: &mut super::tests::made_up::Choices<'_>) -> Self {
        format!("https://*.shop.example:{}", u8::make_up(choices)).parse().unwrap()
    }
}
