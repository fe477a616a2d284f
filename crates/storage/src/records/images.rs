//! Uploaded images, in the system group (the Raft group for cluster-wide state).
//!
//! Keys: kind 0x6f, then 1 for the description or 2 for the content, then the image's id. Layout version 1.

use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

use super::ReadRowError;
use super::cluster::read_range;
use super::key::{self, RowKind};
use super::layout::{decode_row, encode_row, layout_struct};

const VERSION: u8 = 1;
const DESCRIPTION: u8 = 1;
const CONTENT: u8 = 2;

/// The description of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageRecord {
    /// The hash of its content, with the extension of its format.
    pub id: String,
    /// The file that it was uploaded from.
    pub file_name: String,
    /// The size of its content.
    pub bytes: u64,
    /// When it was uploaded.
    pub uploaded_at: Timestamp,
}

layout_struct!(ImageRecord { id, file_name, bytes, uploaded_at });

/// Reads the descriptions of all images.
pub fn all(records: &dyn Records) -> Result<Vec<ImageRecord>, ReadRowError> {
    read_range(records, KeyRange::prefix(key_of(DESCRIPTION, "")), "image").collect()
}

/// Reads the content of an image.
pub fn content(records: &dyn Records, id: &str) -> Result<Option<Vec<u8>>, ReadRowError> {
    let key = key_of(CONTENT, id);
    records
        .get(&key)?
        .map(|value| decode_row(VERSION, &value).map_err(|cause| ReadRowError::row("image", &key, cause)))
        .transpose()
}

/// Returns the writes that store an image, or delete it if `content` is `None`.
pub fn writes(image: &ImageRecord, content: Option<Vec<u8>>) -> Vec<RowWrite> {
    vec![
        RowWrite {
            key: key_of(DESCRIPTION, &image.id).into(),
            value: content.is_some().then(|| encode_row(VERSION, image)),
        },
        RowWrite {
            key: key_of(CONTENT, &image.id).into(),
            value: content.map(|content| encode_row(VERSION, &content)),
        },
    ]
}

fn key_of(part: u8, id: &str) -> Vec<u8> {
    [&key::prefix(RowKind::Image), &[part][..], id.as_bytes()].concat()
}
