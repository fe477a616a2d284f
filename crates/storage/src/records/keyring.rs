//! The API keys, and whether the cluster is secured (requires a key), in the system group (the Raft group for
//! cluster-wide state).
//!
//! Key: kind 0x4c alone, from data format 5 on. Value: layout version 1. A backup stores the row as a separate part,
//! which is restored only on request.

use baton_model::access::{ApiKey, BrowserKeySettings, KeyHash, Keyring, Role, SigningSecret, WebOrigin};
use baton_model::encoding::put_text;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::cluster::{VERSION, read_singleton, write};
use super::layout::{ByteReader, Layout, MalformedDataError, decode_row, layout_enum, layout_newtypes, layout_struct};
use super::{ReadRowError, key};

layout_newtypes!(KeyHash, SigningSecret);
layout_enum!(Role {
    1 => Ingest,
    2 => Read,
    3 => Author,
    4 => Approver,
    5 => Operator,
    6 => Admin,
    7 => Privacy,
    8 => Proposer,
    9 => Backup,
});
layout_struct!(BrowserKeySettings { origins, signing, previous_signing });
layout_struct!(ApiKey { name, roles, hash, previous, issued_at, expires_at, rate, last_used, browser });
layout_struct!(Keyring { version, is_secured, keys });

/// Returns the write that stores the keyring.
pub fn keyring_write(keyring: &Keyring) -> RowWrite {
    write(key::prefix(key::RowKind::Keyring).into(), keyring)
}

/// Reads the keyring. A cluster without the row has no keys and is not secured.
pub fn keyring(records: &dyn Records) -> Result<Keyring, ReadRowError> {
    Ok(read_singleton(records, key::RowKind::Keyring, "keyring")?.unwrap_or_default())
}

/// Returns the key range of the keyring row.
pub fn keyring_rows() -> KeyRange {
    KeyRange::prefix(key::prefix(key::RowKind::Keyring))
}

/// Decodes the keyring from the `rows` of a backup. It is empty if they do not contain one.
pub fn keyring_in(rows: &[RowWrite]) -> Result<Keyring, ReadRowError> {
    let key = key::prefix(key::RowKind::Keyring);
    let Some(value) = rows.iter().find(|row| row.key == key).and_then(|row| row.value.as_ref()) else {
        return Ok(Keyring::default());
    };
    decode_row(VERSION, value).map_err(|cause| ReadRowError::row("keyring", &key, cause))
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
impl super::tests::generator::Generate for WebOrigin {
    fn generate(choices: &mut super::tests::generator::Choices<'_>) -> Self {
        format!("https://*.shop.example:{}", u8::generate(choices)).parse().unwrap()
    }
}
