//! A directory of files, on the local disk or in a bucket.

use std::collections::BTreeMap;
use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fs, io};

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt};
use object_store::buffered::BufWriter;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutMode};
use serde::de::DeserializeOwned;

use super::manifest::ManifestError;
use super::store_error::{is_not_implemented, to_backup_error};
use super::{BLOCK_BYTES, BackupManifest, BackupPart, S3Config, StoreAddress};
use crate::{BackupError, BackupErrorKind, BackupFile};

/// The name of the manifest.
const MANIFEST: &str = "manifest.json";

/// The largest manifest that is read, which is enough for thousands of shards.
const MANIFEST_BYTES_MAX: u64 = 16 << 20;

/// How many blocks of a file are uploaded in parallel.
const BLOCKS_AT_ONCE: usize = 2;

/// How often a conflicting upload is retried, and by how much the pause grows each time.
const CONFLICTS_MAX: u32 = 5;
const CONFLICT_PAUSE: Duration = Duration::from_millis(100);

/// A directory in an object store. Each file becomes visible only when it is complete.
#[derive(Debug, Clone)]
pub struct StoreDirectory {
    store: Arc<dyn ObjectStore>,
    /// The directory's path within the store.
    path: Path,
    address: StoreAddress,
    /// Set once the server has refused a conditional write, which takes seconds of retries.
    lacks_conditions: Arc<AtomicBool>,
}

impl StoreDirectory {
    /// Opens an existing location. A missing directory is reported as a missing backup, not as an I/O failure.
    pub async fn open(address: &StoreAddress, server: &S3Config) -> Result<Self, BackupError> {
        let (store, path): (Arc<dyn ObjectStore>, Path) = match address {
            StoreAddress::Directory(directory) => {
                check_directory(directory)?;
                let files = LocalFileSystem::new_with_prefix(directory);
                let files = files.map_err(|error| to_backup_error(&address.to_string(), &error))?;
                (Arc::new(files.with_fsync(true)), Path::default())
            }
            StoreAddress::Bucket { bucket, path } => (server.open(bucket, path).await?, path.clone()),
        };
        Ok(Self { store, path, address: address.clone(), lacks_conditions: Arc::default() })
    }

    /// Opens a location for writing, and creates a local directory if it is missing.
    pub async fn open_or_create(address: &StoreAddress, server: &S3Config) -> Result<Self, BackupError> {
        if let StoreAddress::Directory(directory) = address {
            create_private_directory(directory)?;
        }
        Self::open(address, server).await
    }

    /// Returns the subdirectory with this name.
    #[must_use]
    pub fn subdirectory(&self, name: &str) -> Self {
        let address = match &self.address {
            StoreAddress::Directory(directory) => StoreAddress::Directory(directory.join(name)),
            StoreAddress::Bucket { bucket, path } => {
                StoreAddress::Bucket { bucket: bucket.clone(), path: path.clone().join(name) }
            }
        };
        Self { path: self.path.clone().join(name), address, ..self.clone() }
    }

    /// Returns the directory's address.
    pub fn address(&self) -> &StoreAddress {
        &self.address
    }

    /// Whether the directory is local, and so cheap to read.
    pub fn is_local(&self) -> bool {
        matches!(self.address, StoreAddress::Directory(_))
    }

    /// Fails if the directory is local and missing. Writing a file would create it.
    pub fn check_exists(&self) -> Result<(), BackupError> {
        if let StoreAddress::Directory(directory) = &self.address { check_directory(directory) } else { Ok(()) }
    }

    /// Creates a missing local directory, readable only by its owner.
    pub fn prepare(&self) -> Result<(), BackupError> {
        if let StoreAddress::Directory(directory) = &self.address {
            create_private_directory(directory)
        } else {
            Ok(())
        }
    }

    /// Prepares the directory for one backup. Fails unless it is empty.
    pub async fn begin_backup(&self) -> Result<(), BackupError> {
        self.prepare()?;
        if self.is_empty().await? {
            return Ok(());
        }
        Err(BackupError::usage(format!("{} is not empty", self.address), "use a new directory for each backup"))
    }

    /// Whether the directory has no files. Some servers still list a directory for a while after its last file is
    /// deleted.
    pub(crate) async fn is_empty(&self) -> Result<bool, BackupError> {
        if let StoreAddress::Directory(directory) = &self.address {
            return Ok(fs::read_dir(directory).map_err(|error| BackupError::file(directory, &error))?.next().is_none());
        }
        let found =
            self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.directory_error(&error))?;
        Ok(found.objects.is_empty() && found.common_prefixes.is_empty())
    }

    /// Returns the names of the subdirectories.
    pub async fn subdirectories(&self) -> Result<Vec<String>, BackupError> {
        let found =
            self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.directory_error(&error))?;
        let names = found.common_prefixes.iter().filter_map(|directory| Some(directory.filename()?.to_owned()));
        Ok(names.collect())
    }

    /// The names of the files in it. In a directory, they include the `NAME#1` that a killed writer leaves behind.
    pub async fn files(&self) -> Result<Vec<String>, BackupError> {
        if let StoreAddress::Directory(directory) = &self.address {
            let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
            return match fs::read_dir(directory).and_then(|entries| entries.map(|entry| entry.map(name)).collect()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
                names => names.map_err(|error| BackupError::file(directory, &error)),
            };
        }
        let found =
            self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.directory_error(&error))?;
        Ok(found.objects.iter().filter_map(|file| Some(file.location.filename()?.to_owned())).collect())
    }

    /// Reads a whole file, if it exists.
    pub async fn get(&self, name: &str) -> Result<Option<Bytes>, BackupError> {
        let file = self.file(name)?;
        self.if_found(name, async { self.store.get(&file).await?.bytes().await }.await)
    }

    /// Writes a whole file, unless it exists. Returns whether it did. On a server without conditional writes, two
    /// writers at the same moment can both succeed.
    pub async fn create(&self, name: &str, bytes: Vec<u8>) -> Result<bool, BackupError> {
        let bytes = Bytes::from(bytes);
        let mut conflicts = 0;
        while !self.lacks_conditions.load(Ordering::Relaxed) {
            match self.store.put_opts(&self.file(name)?, bytes.clone().into(), PutMode::Create.into()).await {
                Ok(_) => return Ok(true),
                Err(Error::AlreadyExists { .. }) if self.size(name).await?.is_some() => return Ok(false),
                // The library also reports S3's status 409 this way, which means that nothing was stored and the upload
                // should be retried.
                Err(Error::AlreadyExists { .. }) if conflicts < CONFLICTS_MAX => conflicts += 1,
                Err(error) if is_not_implemented(&error) => self.lacks_conditions.store(true, Ordering::Relaxed),
                Err(error) => return Err(self.file_error(name, &error)),
            }
            tokio::time::sleep(CONFLICT_PAUSE * conflicts).await;
        }
        if self.size(name).await?.is_some() {
            return Ok(false);
        }
        self.replace(name, bytes.into()).await.map(|()| true)
    }

    /// The size of a file, if it exists.
    pub async fn size(&self, name: &str) -> Result<Option<u64>, BackupError> {
        Ok(self.if_found(name, self.store.head(&self.file(name)?).await)?.map(|found| found.size))
    }

    /// Renames a file, if it exists.
    pub async fn rename(&self, from: &str, to: &str) -> Result<(), BackupError> {
        self.if_found(to, self.store.rename(&self.file(from)?, &self.file(to)?).await).map(drop)
    }

    /// Deletes one of [`Self::files`], if it still exists.
    pub async fn remove(&self, name: &str) -> Result<(), BackupError> {
        if let StoreAddress::Directory(directory) = &self.address {
            let error =
                fs::remove_file(directory.join(name)).err().filter(|error| error.kind() != io::ErrorKind::NotFound);
            return error.map_or(Ok(()), |error| Err(BackupError::file(&directory.join(name), &error)));
        }
        self.if_found(name, self.store.delete(&self.file(name)?).await).map(drop)
    }

    /// Reads the manifest. `None` means that the directory has no complete backup.
    pub async fn manifest(&self) -> Result<Option<BackupManifest>, BackupError> {
        self.read_manifest(MANIFEST).await
    }

    pub(crate) async fn read_manifest<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, BackupError> {
        let wrong = |why: ManifestError| match why {
            ManifestError::Newer(_) => BackupError::new(
                BackupErrorKind::Refused,
                format!("cannot read {}: {why}", self.address),
                "use a newer version of Baton",
            ),
            ManifestError::Changed | ManifestError::Json(_) => self.damage_error(name, &why.to_string()),
        };
        let Some(found) = self.if_found(name, self.store.get(&self.file(name)?).await)? else { return Ok(None) };
        if found.meta.size > MANIFEST_BYTES_MAX {
            return Err(wrong(ManifestError::Changed));
        }
        let bytes = found.bytes().await.map_err(|error| self.file_error(name, &error))?;
        str::from_utf8(&bytes)
            .map_err(|_| ManifestError::Changed)
            .and_then(crate::manifest::from_text)
            .map(Some)
            .map_err(wrong)
    }

    /// Writes the manifest, which completes the backup.
    pub async fn write_manifest(&self, manifest: &BackupManifest) -> Result<(), BackupError> {
        self.replace(MANIFEST, crate::manifest::to_text(manifest).into()).await
    }

    /// Writes a whole file, whether or not it exists.
    pub(crate) async fn replace(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        self.store.put(&self.file(name)?, bytes.into()).await.map(drop).map_err(|error| self.file_error(name, &error))
    }

    /// The size of each file below the directory, by its relative path.
    pub(crate) async fn sizes(&self) -> Result<BTreeMap<String, u64>, BackupError> {
        let relative = |file: &Path| file.prefix_match(&self.path).into_iter().flatten().collect::<Path>().to_string();
        let files = self.store.list(Some(&self.path)).map_ok(|file| (relative(&file.location), file.size));
        files.try_collect().await.map_err(|error| self.directory_error(&error))
    }

    pub(crate) fn upload(&self, name: &str) -> Result<BufWriter, BackupError> {
        Ok(BufWriter::with_capacity(Arc::clone(&self.store), self.file(name)?, BLOCK_BYTES)
            .with_max_concurrency(BLOCKS_AT_ONCE))
    }

    pub(crate) async fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, BackupError> {
        let block = self.store.get_range(&self.file(name)?, range).await;
        block.map_err(|error| self.file_error(name, &error))
    }

    /// Fails unless the file exists and has its recorded size.
    pub async fn check_size(&self, part: &BackupFile) -> Result<(), BackupError> {
        match self.store.head(&self.file(&part.file)?).await {
            Ok(found) if found.size == part.bytes => Ok(()),
            Ok(found) => {
                Err(self.damage_error(&part.file, &format!("expected {} bytes, found {}", part.bytes, found.size)))
            }
            Err(Error::NotFound { .. }) => Err(self.damage_error(&part.file, "it is missing")),
            Err(error) => Err(self.file_error(&part.file, &error)),
        }
    }

    /// Copies a part's files from another backup in the same store, without downloading them. Returns `false` if
    /// copying fails, or a file is missing or has the wrong size.
    pub async fn copy_part_from(&self, other: &Self, part: &BackupPart) -> bool {
        for stored in part.files() {
            let Ok(from) = other.file(&stored.file) else { return false };
            let Ok(to) = self.file(&stored.file) else { return false };
            if other.check_size(&stored).await.is_err() || self.store.copy(&from, &to).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Deletes the directory. The manifest goes first, so that any remains are not mistaken for a backup.
    pub async fn delete(&self) -> Result<(), BackupError> {
        self.if_found(MANIFEST, self.store.delete(&self.file(MANIFEST)?).await)?;
        if let StoreAddress::Directory(directory) = &self.address {
            return fs::remove_dir_all(directory).map_err(|error| BackupError::file(directory, &error));
        }
        let files = self.store.list(Some(&self.path)).map_ok(|found| found.location).boxed();
        let deleted = self.store.delete_stream(files).try_for_each(|_| async { Ok(()) }).await;
        deleted.map_err(|error| self.directory_error(&error))
    }

    fn file(&self, name: &str) -> Result<Path, BackupError> {
        let name = Path::parse(name).map_err(|error| self.damage_error(MANIFEST, &error.to_string()))?;
        Ok(self.path.parts().chain(name.parts()).collect())
    }

    fn if_found<T>(&self, name: &str, result: Result<T, Error>) -> Result<Option<T>, BackupError> {
        match result {
            Err(Error::NotFound { .. }) => Ok(None),
            result => result.map(Some).map_err(|error| self.file_error(name, &error)),
        }
    }

    fn directory_error(&self, error: &Error) -> BackupError {
        to_backup_error(&self.address.to_string(), error)
    }

    pub(crate) fn file_error(&self, name: &str, error: &Error) -> BackupError {
        to_backup_error(&format!("{}/{name}", self.address), error)
    }

    pub(crate) fn damage_error(&self, name: &str, why: &str) -> BackupError {
        let message = format!("{}/{name} is damaged: {why}", self.address);
        BackupError::new(BackupErrorKind::Damaged, message, "use another copy of the backup, or an older backup")
    }
}

fn check_directory(directory: &std::path::Path) -> Result<(), BackupError> {
    match fs::metadata(directory) {
        Ok(_) => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let message = format!("{} does not exist", directory.display());
            Err(BackupError::new(BackupErrorKind::NotFound, message, "check the path"))
        }
        Err(error) => Err(BackupError::file(directory, &error)),
    }
}

/// Creates a directory that only its owner can read, because it will contain all customer data.
fn create_private_directory(directory: &std::path::Path) -> Result<(), BackupError> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(directory);
    made.map_err(|error| BackupError::file(directory, &error))
}
