//! The files of backups and archives.
//!
//! * A [`StoreAddress`] names a local directory or a path on an S3-compatible server. A [`StoreDirectory`] reads and
//!   writes the files there.
//! * A backup has files for each shard, the documents, the settings, the keys and the erasures. Its [`BackupManifest`]
//!   has their checksums, and is written last.
//! * A [`series`] is many self-contained backups in one location.
//! * An [`archive`] is a backup that a cluster writes continuously.
//! * An [`Inventory`] lists both, and finds the current ones.
//! * A [`restore`] reads one of them, and the opt-outs of all that are related to it.

mod address;
pub mod archive;
mod container_credentials;
mod directory;
mod encryption;
mod error;
mod inventory;
mod manifest;
mod part_file;
mod profile;
pub mod restore;
mod s3;
pub mod series;
mod settings;
mod store_error;

pub use address::{StoreAddress, StoreAddressError};
pub use directory::StoreDirectory;
pub use encryption::{AgeIdentities, AgeRecipients, IdentityFile};
pub use error::{BackupError, BackupErrorKind};
pub use inventory::{ArchiveHead, Inventory};
pub use manifest::{BackupManifest, BackupPart, ManifestError};
pub use part_file::{BackupFile, PartWriter, PieceStream};
pub use s3::S3Config;
pub use series::CompleteBackup;
pub use settings::StoredSettings;

/// How much is read or written at a time.
const BLOCK_BYTES: usize = 8 << 20;
