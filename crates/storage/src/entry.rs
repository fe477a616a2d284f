//! Encodes and decodes the entries of a Raft group's log.
//!
//! An entry is one format version byte, followed by a [`StoredEntry`] in postcard (varints and length-prefixed bytes).
//! Timestamps are milliseconds since 1970. A log can contain entries of any version written since its last purge, so
//! every version must stay readable.

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq};
use baton_model::plural::counted;
use baton_shard_protocol::entry::{Activate, GroupEntry, RowBatch, RowWrite};
use bytes::Bytes;
use jiff::Timestamp;
use serde::de::{Deserialize, Deserializer};
use serde::ser::{Serialize, Serializer};

/// The format version that this release writes.
const VERSION: u8 = 1;

/// Encodes an entry. Timestamps are truncated to milliseconds.
pub fn encode(entry: &GroupEntry) -> Bytes {
    let stored = match entry {
        GroupEntry::Activate(Activate { node, at, above: Epoch(0) }) => {
            StoredEntry::Activate { node: node.0, at_ms: at.as_millisecond() }
        }
        GroupEntry::Activate(Activate { node, at, above }) => {
            StoredEntry::ActivateAbove { node: node.0, at_ms: at.as_millisecond(), above: above.0 }
        }
        GroupEntry::Seal { epoch, seq } => StoredEntry::Seal { epoch: epoch.0, seq: seq.0 },
        GroupEntry::Unseal => StoredEntry::Unseal,
        GroupEntry::Batch(batch) => StoredEntry::Batch {
            epoch: batch.epoch.0,
            seq: batch.seq.0,
            definitions_version: batch.definitions_version.0,
            at_ms: batch.at.as_millisecond(),
            rows: batch.writes.iter().map(|row| (RawBytes(&row.key), row.value.as_deref().map(RawBytes))).collect(),
        },
    };
    let mut bytes = Vec::with_capacity(estimate_encoded_length(entry));
    bytes.push(VERSION);
    postcard::to_extend(&stored, &mut bytes).expect("serialising numbers and bytes to a vector cannot fail");
    bytes.into()
}

/// Decodes an entry. Keys and values share the memory of `bytes`.
pub fn decode(bytes: &Bytes) -> Result<GroupEntry, DecodeEntryError> {
    let Some((&version, body)) = bytes.split_first() else {
        return Err(DecodeEntryError::Empty);
    };
    if version != VERSION {
        return Err(DecodeEntryError::UnknownVersion { version });
    }
    let (stored, rest) = postcard::take_from_bytes::<StoredEntry<'_>>(body)?;
    if !rest.is_empty() {
        return Err(DecodeEntryError::TrailingBytes { count: rest.len() });
    }
    Ok(match stored {
        StoredEntry::Activate { node, at_ms } => {
            GroupEntry::Activate(Activate { node: NodeId(node), at: parse_timestamp(at_ms)?, above: Epoch(0) })
        }
        StoredEntry::ActivateAbove { node, at_ms, above } => {
            GroupEntry::Activate(Activate { node: NodeId(node), at: parse_timestamp(at_ms)?, above: Epoch(above) })
        }
        StoredEntry::Seal { epoch, seq } => GroupEntry::Seal { epoch: Epoch(epoch), seq: Seq(seq) },
        StoredEntry::Unseal => GroupEntry::Unseal,
        StoredEntry::Batch { epoch, seq, definitions_version, at_ms, rows } => GroupEntry::Batch(RowBatch {
            epoch: Epoch(epoch),
            seq: Seq(seq),
            definitions_version: DefinitionsVersion(definitions_version),
            at: parse_timestamp(at_ms)?,
            writes: rows
                .into_iter()
                .map(|(key, value)| RowWrite {
                    key: bytes.slice_ref(key.0),
                    value: value.map(|value| bytes.slice_ref(value.0)),
                })
                .collect(),
        }),
    })
}

/// Why a log entry cannot be decoded.
#[derive(Debug, thiserror::Error)]
pub enum DecodeEntryError {
    /// The input is empty.
    #[error("a log entry is empty")]
    Empty,
    /// The format version is unknown, as when a newer release wrote the entry.
    #[error("a log entry has format {version}, but this build reads format {VERSION}: run a newer version of Baton")]
    UnknownVersion {
        /// The entry's format version.
        version: u8,
    },
    /// The input is truncated or contains an invalid value.
    #[error("a log entry cannot be read")]
    Malformed(#[from] postcard::DeserializerError<postcard::UnexpectedEnd, !>),
    /// Extra bytes follow the entry.
    #[error("a log entry is followed by {}", counted(.count, "extra byte"))]
    TrailingBytes {
        /// The number of extra bytes.
        count: usize,
    },
    /// The entry's timestamp cannot be represented.
    #[error("the timestamp of a log entry is out of range: {at_ms} ms")]
    InstantOutOfRange {
        /// The stored value, in milliseconds since 1970.
        at_ms: i64,
    },
}

/// Version 1 of the stored form of an entry. The order of variants and fields is part of the format.
///
/// `Activate` starts a leader's epoch, and `ActivateAbove` starts one with a number greater than `above`. `Batch`
/// writes rows, and a value of `None` deletes one. `Seal` freezes a shard for a split, and `Unseal` reverses that.
#[derive(serde::Serialize, serde::Deserialize)]
enum StoredEntry<'a> {
    Activate {
        node: u64,
        at_ms: i64,
    },
    Batch {
        epoch: u64,
        seq: u64,
        definitions_version: u64,
        at_ms: i64,
        #[serde(borrow)]
        rows: Vec<(RawBytes<'a>, Option<RawBytes<'a>>)>,
    },
    ActivateAbove {
        node: u64,
        at_ms: i64,
        above: u64,
    },
    Seal {
        epoch: u64,
        seq: u64,
    },
    Unseal,
}

/// A slice that is serialised as one byte string, and deserialised without a copy.
struct RawBytes<'a>(&'a [u8]);

impl Serialize for RawBytes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.0)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for RawBytes<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        <&'de [u8]>::deserialize(deserializer).map(RawBytes)
    }
}

fn parse_timestamp(at_ms: i64) -> Result<Timestamp, DecodeEntryError> {
    Timestamp::from_millisecond(at_ms).map_err(|_| DecodeEntryError::InstantOutOfRange { at_ms })
}

/// Returns a capacity that fits most entries, so that encoding allocates only once.
fn estimate_encoded_length(entry: &GroupEntry) -> usize {
    /// The typical size of the version, the variant and four numbers. `PER_ROW` covers the two lengths of a row.
    const HEAD: usize = 32;
    const PER_ROW: usize = 6;
    match entry {
        GroupEntry::Activate(_) | GroupEntry::Seal { .. } | GroupEntry::Unseal => HEAD,
        GroupEntry::Batch(batch) => batch
            .writes
            .iter()
            .fold(HEAD, |sum, row| sum + PER_ROW + row.key.len() + row.value.as_ref().map_or(0, Bytes::len)),
    }
}

#[cfg(test)]
mod tests;
