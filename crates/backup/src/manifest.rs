//! The manifest of a backup: a JSON file that lists its contents and ends with its own checksum.

use baton_wire::pb::admin::v1 as admin;
use jiff::Timestamp;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::{BackupFile, StoredSettings};

/// The layout of a backup that is not encrypted.
const FORMAT: u32 = 1;

/// The layout of an encrypted backup.
const ENCRYPTED_FORMAT: u32 = 2;

/// The layout of an archive, and of a backup in which a part has several files or a shard was split.
pub(crate) const NEWEST_FORMAT: u32 = 3;

/// The size of a file without rows, at most: an empty piece of customers and one of offsets. A single customer takes
/// more.
const EMPTY_FILE_BYTES_MAX: u64 = 46;

/// The text between a manifest's body and its SHA-256. A manifest without a checksum is valid too, because the oldest
/// backups have none.
const CHECKSUM_PREFIX: &str = "\n  \"manifest_sha256\": \"";

/// The contents of a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupManifest {
    /// The version of the backup's layout.
    format: u32,
    /// A unique id, generated for this backup.
    pub id: String,
    /// The id of the cluster that was backed up.
    pub cluster: String,
    /// The id of the first cluster in its chain of restores, if it was restored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lineage: Option<String>,
    /// The address of its archive, or of the archive's location if that was not begun yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<String>,
    /// Whether the cluster was a rehearsal, whose changes no other restore must take over.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_rehearsal: bool,
    /// How many shards it has.
    pub shard_count: u32,
    /// Their ids, if a shard was ever split.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    shard_ids: Vec<u32>,
    /// The [format](baton_wire::pb::admin::v1::Cluster::format) of its rows; only a cluster of that or a newer one
    /// takes it.
    #[serde(default)]
    pub rows_format: u32,
    /// When the backup began, by the wall clock. A backup from surviving replicas lacks it, and so can one from before
    /// data format 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    /// The cluster settings that decisions depend on.
    pub settings: StoredSettings,
    /// All settings, in a file because they can name customers. A backup from before data format 10 can lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub all_settings: Option<BackupPart>,
    /// Shards of which no replica was left.
    #[serde(default)]
    pub lost: Vec<u32>,
    /// The shards that are not lost, and then the documents, in the order in which they are restored.
    pub parts: Vec<BackupPart>,
    /// The API keys and browser keys. They are not among the parts, because a backup may omit them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keys: Option<BackupPart>,
    /// All erasures up to the end of the backup, for restoring an older one. A cluster without any has no such file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub erasures: Option<BackupPart>,
    /// The age public keys that all files are encrypted to; empty if they are not encrypted.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recipients: Vec<String>,
}

/// A shard, the documents, the settings, the keys or the erasures, with its first file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupPart {
    /// The name of the first file.
    pub file: String,
    /// The shard; `null` for the documents and the keys.
    pub shard: Option<u32>,
    /// The epoch (activation of a leader) at which the part was read.
    pub epoch: u64,
    /// The number of the last batch in that epoch.
    pub seq: u64,
    /// The newest version of the documents that its decisions used.
    pub definitions_version: u64,
    /// The time of the last batch.
    pub at: Timestamp,
    /// Whether a quorum confirmed that no acknowledged write is missing.
    pub confirmed: bool,
    /// The size of the file.
    pub bytes: u64,
    /// Its size after decryption, if it is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain_bytes: Option<u64>,
    /// The SHA-256 of the file, in hexadecimal digits.
    pub sha256: String,
    /// The further files of a large part.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub continuation: Vec<BackupFile>,
}

/// The field that is read first, because a newer format may change all others.
#[derive(Deserialize)]
struct Header {
    format: u32,
}

/// Why a manifest cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ManifestError {
    /// Its checksum does not match.
    #[error("it was corrupted or modified")]
    Changed,
    /// It cannot be parsed.
    #[error("invalid JSON: {0}")]
    Json(#[from] serde_json::Error),
    /// A newer version of Baton wrote it.
    #[error("it has backup format {0}, but this version reads only formats up to {NEWEST_FORMAT}")]
    Newer(u32),
}

impl BackupPart {
    /// The part with those files.
    #[must_use]
    pub fn with_files(self, files: Vec<BackupFile>) -> Self {
        let mut files = files.into_iter();
        let BackupFile { file, bytes, plain_bytes, sha256 } = files.next().unwrap_or_default();
        Self { file, bytes, plain_bytes, sha256, continuation: files.collect(), ..self }
    }

    /// Its files, in order.
    pub fn files(&self) -> Vec<BackupFile> {
        let Self { file, bytes, plain_bytes, sha256, continuation, .. } = self.clone();
        std::iter::once(BackupFile { file, bytes, plain_bytes, sha256 }).chain(continuation).collect()
    }

    /// Whether its file has any row.
    pub fn has_rows(&self) -> bool {
        self.plain_bytes.unwrap_or(self.bytes) > EMPTY_FILE_BYTES_MAX
    }
}

impl BackupManifest {
    /// The manifest of those shards and documents.
    pub fn new(id: String, cluster: &admin::Cluster, settings: &admin::Settings, mut parts: Vec<BackupPart>) -> Self {
        parts.sort_by_key(|part| (part.shard.is_none(), part.shard));
        let shard_count = settings.shard_count;
        let mut manifest = Self {
            format: FORMAT,
            id,
            cluster: cluster.id.clone(),
            lineage: Some(cluster.lineage.clone()).filter(|id| !id.is_empty()),
            archive: baton_wire::catch_up::archive_reference(cluster),
            is_rehearsal: cluster.restore_source.as_ref().is_some_and(|source| source.rehearsal),
            shard_count,
            shard_ids: Vec::new(),
            rows_format: cluster.format,
            time: None,
            settings: StoredSettings::for_manifest(settings),
            all_settings: None,
            lost: Vec::new(),
            parts,
            keys: None,
            erasures: None,
            recipients: Vec::new(),
        };
        manifest.lost = manifest.missing_shards();
        manifest
    }

    /// Sets the ids of the shards, which together own every slot once.
    #[must_use]
    pub fn with_shards(mut self, mut ids: Vec<u32>) -> Self {
        ids.sort_unstable();
        self.shard_count = u32::try_from(ids.len()).unwrap_or(u32::MAX);
        self.shard_ids = if ids.iter().copied().eq(0..self.shard_count) { Vec::new() } else { ids };
        Self { lost: self.missing_shards(), ..self }
    }

    /// The ids of its shards, in order.
    pub fn shards(&self) -> Vec<u32> {
        if self.shard_ids.is_empty() { (0..self.shard_count).collect() } else { self.shard_ids.clone() }
    }

    /// Sets the keys, the erasures and the encryption recipients, and chooses the oldest format that can describe the
    /// backup.
    #[must_use]
    pub fn with_extras(self, keys: Option<BackupPart>, erasures: Option<BackupPart>, recipients: Vec<String>) -> Self {
        let is_continued = self.parts.iter().chain(&erasures).any(|part| !part.continuation.is_empty());
        let format = if is_continued || !self.shard_ids.is_empty() {
            NEWEST_FORMAT
        } else if recipients.is_empty() {
            FORMAT
        } else {
            ENCRYPTED_FORMAT
        };
        Self { format, keys, erasures, recipients, ..self }
    }

    /// Every file.
    pub fn files(&self) -> impl Iterator<Item = BackupFile> {
        self.parts.iter().chain(&self.all_settings).chain(&self.keys).chain(&self.erasures).flat_map(BackupPart::files)
    }

    /// Whether its cluster was waiting for a restore: it had no documents, and either no customers or those of an
    /// unfinished restore, whose shards are ahead of the documents.
    pub fn is_blank(&self) -> bool {
        let (shards, documents): (Vec<&BackupPart>, Vec<&BackupPart>) =
            self.parts.iter().partition(|part| part.shard.is_some());
        documents.iter().all(|part| part.definitions_version == 0)
            && (shards.iter().any(|part| part.definitions_version > 0) || !shards.iter().any(|part| part.has_rows()))
    }

    /// When it was taken or, if that is not recorded, the time of its newest data.
    pub fn taken_at(&self) -> Timestamp {
        self.time.or(self.parts.iter().map(|part| part.at).max()).unwrap_or_default()
    }

    /// The newest version of the documents in the backup.
    pub fn definitions_version(&self) -> u64 {
        self.parts.iter().map(|part| part.definitions_version).max().unwrap_or(0)
    }

    /// Returns the shards that the backup does not contain.
    pub fn missing_shards(&self) -> Vec<u32> {
        self.shards().into_iter().filter(|shard| self.parts.iter().all(|part| part.shard != Some(*shard))).collect()
    }

    /// The smallest file. All have the same recipients, so it shows whether an identity decrypts them.
    pub fn sample(&self) -> Option<BackupFile> {
        self.files().min_by_key(|file| file.bytes)
    }

    /// The size of all files.
    pub fn bytes(&self) -> u64 {
        self.files().map(|part| part.bytes).sum()
    }
}

/// A manifest as JSON that ends with its own SHA-256.
pub(crate) fn to_text(manifest: &impl Serialize) -> String {
    let text = serde_json::to_string_pretty(manifest).expect("the keys of its maps are strings or numbers");
    let body = format!("{},", text.strip_suffix("\n}").unwrap_or(&text));
    format!("{body}{CHECKSUM_PREFIX}{}\"\n}}\n", sha256_hex(&body))
}

pub(crate) fn from_text<T: DeserializeOwned>(text: &str) -> Result<T, ManifestError> {
    if let Some((body, end)) = text.rsplit_once(CHECKSUM_PREFIX)
        && end.split('"').next() != Some(sha256_hex(body).as_str())
    {
        return Err(ManifestError::Changed);
    }
    let Header { format } = serde_json::from_str(text)?;
    if !(FORMAT..=NEWEST_FORMAT).contains(&format) {
        return Err(ManifestError::Newer(format));
    }
    Ok(serde_json::from_str(text)?)
}

fn sha256_hex(text: &str) -> String {
    hex::encode(Sha256::digest(text))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn manifest() -> BackupManifest {
        let shard = BackupPart {
            continuation: Vec::new(),
            file: "shard-00003.rows".to_owned(),
            shard: Some(3),
            epoch: 7,
            seq: 2,
            definitions_version: 1,
            at: Timestamp::UNIX_EPOCH,
            confirmed: true,
            bytes: 20,
            plain_bytes: None,
            sha256: "ab".to_owned(),
        };
        let documents = BackupPart { shard: None, file: "documents.rows".to_owned(), ..shard.clone() };
        let settings = admin::Settings { shard_count: 4, history_retention_ms: 5, ..admin::Settings::default() };
        let cluster = admin::Cluster { id: "c1".to_owned(), format: 3, ..admin::Cluster::default() };
        BackupManifest::new("b1".to_owned(), &cluster, &settings, vec![documents, shard])
    }

    #[test]
    fn manifest_round_trips() {
        let manifest = manifest();
        assert_eq!(manifest.parts.iter().map(|part| part.shard).collect::<Vec<_>>(), [Some(3), None]);
        assert_eq!(manifest.lost, [0, 1, 2]);
        assert_eq!(from_text::<BackupManifest>(&to_text(&manifest)).unwrap(), manifest);
        let with_keys = manifest.clone().with_extras(Some(BackupPart::default()), None, Vec::new());
        assert_eq!(from_text::<BackupManifest>(&to_text(&with_keys)).unwrap(), with_keys);
        let released = serde_json::to_string_pretty(&manifest).unwrap();
        assert_eq!(from_text::<BackupManifest>(&released).unwrap(), manifest, "without a checksum");
    }

    #[test]
    fn a_newer_format_is_recognised_whatever_its_fields() {
        assert!(matches!(from_text::<BackupManifest>(r#"{"format": 99, "parts": 1}"#), Err(ManifestError::Newer(99))));
    }

    #[test]
    fn modified_or_truncated_manifest_is_rejected() {
        let text = to_text(&manifest());
        let changed = text.replace("\"epoch\": 7", "\"epoch\": 8");
        assert!(matches!(from_text::<BackupManifest>(&changed), Err(ManifestError::Changed)));
        for length in (0..text.trim_end().len()).step_by(7) {
            assert!(from_text::<BackupManifest>(&text[..length]).is_err(), "{length} bytes of it");
        }
    }
}
