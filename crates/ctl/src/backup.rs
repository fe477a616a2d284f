//! A backup: a file for each shard, one for the documents, one for the keys, one for the erasures, and a manifest, which is written last.
//!
//! * [`Address`] is what people write, [`Place`] what it leads to: a folder, or a bucket of an S3-compatible server.
//! * [`Manifest`] has the SHA-256 of every file, so that damage is found. Without it there is no backup.
//! * [`series`] is many backups in one place, each in a folder named by its time. Each is whole by itself.

mod address;
mod encryption;
mod manifest;
mod part_file;
mod place;
mod profile;
mod s3;
pub(crate) mod series;
mod storage_failure;

pub(crate) use address::Address;
pub(crate) use encryption::{Identities, IdentityOption, RecipientOptions, Recipients};
pub(crate) use manifest::{Manifest, Part};
pub(crate) use part_file::{PartReader, PartWriter};
pub(crate) use place::Place;
pub(crate) use s3::Server;
pub(crate) use series::Whole;

/// How much is read or written at a time. A server takes 10,000 of these for a file, so a shard may have 80 GB.
const BLOCK_BYTES: usize = 8 << 20;
