//! A folder of files, on this machine or in a bucket.

use std::ops::Range;
use std::os::unix::fs::DirBuilderExt;
use std::sync::Arc;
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
use super::store_error::failure;
use super::{Address, BLOCK_BYTES, Manifest, Part, Server};
use crate::{BackupError, ErrorKind, StoredFile};

/// The name of the manifest.
const MANIFEST: &str = "manifest.json";

/// The longest manifest that is read: thousands of shards. A longer one is something else.
const MANIFEST_BYTES_MAX: u64 = 16 << 20;

/// How many blocks of a file are on their way at a time.
const BLOCKS_AT_ONCE: usize = 2;

/// How often a conflicting upload is retried, and by how much the pause grows each time.
const CONFLICTS_MAX: u32 = 5;
const CONFLICT_PAUSE: Duration = Duration::from_millis(100);

/// Files in a folder of their own. Nothing is half a file: each appears when it is whole.
#[derive(Debug, Clone)]
pub struct Place {
    store: Arc<dyn ObjectStore>,
    /// The folder, as the store knows it.
    path: Path,
    address: Address,
}

impl Place {
    /// Opens what is there. A folder that is not there is no error of the machine: there is no backup.
    pub async fn open(address: &Address, server: &Server) -> Result<Self, BackupError> {
        let (store, path): (Arc<dyn ObjectStore>, Path) = match address {
            Address::Folder(folder) => {
                let missing =
                    || BackupError::new(ErrorKind::NotFound, format!("{address} does not exist"), "check the path");
                fs::metadata(folder).map_err(|error| match error.kind() {
                    io::ErrorKind::NotFound => missing(),
                    _ => BackupError::file(folder, &error),
                })?;
                let files = LocalFileSystem::new_with_prefix(folder);
                let files = files.map_err(|error| failure(&address.to_string(), &error))?;
                (Arc::new(files.with_fsync(true)), Path::default())
            }
            Address::Bucket { bucket, path } => (server.open(bucket, path).await?, path.clone()),
        };
        Ok(Self { store, path, address: address.clone() })
    }

    /// Opens a place to write in. A folder is made if there is none.
    pub async fn make(address: &Address, server: &Server) -> Result<Self, BackupError> {
        if let Address::Folder(folder) = address {
            make_private(folder)?;
        }
        Self::open(address, server).await
    }

    /// The folder in it of that name.
    #[must_use]
    pub fn within(&self, name: &str) -> Self {
        let address = match &self.address {
            Address::Folder(folder) => Address::Folder(folder.join(name)),
            Address::Bucket { bucket, path } => {
                Address::Bucket { bucket: bucket.clone(), path: path.clone().join(name) }
            }
        };
        Self { store: Arc::clone(&self.store), path: self.path.clone().join(name), address }
    }

    /// Where it is.
    pub fn address(&self) -> &Address {
        &self.address
    }

    /// Whether reading costs little, as from a disk.
    pub fn is_near(&self) -> bool {
        matches!(self.address, Address::Folder(_))
    }

    /// Creates the directory, if it is one and is missing, so that no other user can read it.
    pub fn prepare(&self) -> Result<(), BackupError> {
        if let Address::Folder(folder) = &self.address { make_private(folder) } else { Ok(()) }
    }

    /// Makes it a new folder for one backup.
    pub async fn begin(&self) -> Result<(), BackupError> {
        self.prepare()?;
        if self.is_empty().await? {
            return Ok(());
        }
        Err(BackupError::usage(format!("{} is not empty", self.address), "use a new directory for each backup"))
    }

    /// Whether there is nothing in it. Some servers know a folder for a while after its last file has gone.
    pub(crate) async fn is_empty(&self) -> Result<bool, BackupError> {
        if let Address::Folder(folder) = &self.address {
            return Ok(fs::read_dir(folder).map_err(|error| BackupError::file(folder, &error))?.next().is_none());
        }
        let found = self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.failure(&error))?;
        Ok(found.objects.is_empty() && found.common_prefixes.is_empty())
    }

    /// The names of the folders in it.
    pub async fn folders(&self) -> Result<Vec<String>, BackupError> {
        let found = self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.failure(&error))?;
        let names = found.common_prefixes.iter().filter_map(|folder| Some(folder.filename()?.to_owned()));
        Ok(names.collect())
    }

    /// The names of the files in it. In a directory, they include the `NAME#1` that a killed writer leaves behind.
    pub async fn files(&self) -> Result<Vec<String>, BackupError> {
        if let Address::Folder(folder) = &self.address {
            let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
            return match fs::read_dir(folder).and_then(|entries| entries.map(|entry| entry.map(name)).collect()) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
                names => names.map_err(|error| BackupError::file(folder, &error)),
            };
        }
        let found = self.store.list_with_delimiter(Some(&self.path)).await.map_err(|error| self.failure(&error))?;
        Ok(found.objects.iter().filter_map(|file| Some(file.location.filename()?.to_owned())).collect())
    }

    /// Reads a whole file, if it exists.
    pub async fn get(&self, name: &str) -> Result<Option<Bytes>, BackupError> {
        let file = self.file(name)?;
        self.if_found(name, async { self.store.get(&file).await?.bytes().await }.await)
    }

    /// Writes a whole file, unless it exists. Returns whether it did.
    pub async fn create(&self, name: &str, bytes: Vec<u8>) -> Result<bool, BackupError> {
        let bytes = Bytes::from(bytes);
        let mut conflicts = 0;
        loop {
            match self.store.put_opts(&self.file(name)?, bytes.clone().into(), PutMode::Create.into()).await {
                Ok(_) => return Ok(true),
                Err(Error::AlreadyExists { .. }) if self.size(name).await?.is_some() => return Ok(false),
                // The library also reports S3's status 409 this way, which means that nothing was stored and the upload should be retried.
                Err(Error::AlreadyExists { .. }) if conflicts < CONFLICTS_MAX => conflicts += 1,
                Err(error) => return Err(self.failed(name, &error)),
            }
            tokio::time::sleep(CONFLICT_PAUSE * conflicts).await;
        }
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
        if let Address::Folder(folder) = &self.address {
            let error =
                fs::remove_file(folder.join(name)).err().filter(|error| error.kind() != io::ErrorKind::NotFound);
            return error.map_or(Ok(()), |error| Err(BackupError::file(&folder.join(name), &error)));
        }
        self.if_found(name, self.store.delete(&self.file(name)?).await).map(drop)
    }

    /// The manifest; nothing if there is none, and so no backup.
    pub async fn manifest(&self) -> Result<Option<Manifest>, BackupError> {
        self.read_manifest(MANIFEST).await
    }

    pub(crate) async fn read_manifest<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, BackupError> {
        let wrong = |why: ManifestError| match why {
            ManifestError::Newer(_) => BackupError::new(
                ErrorKind::Refused,
                format!("cannot read {}: {why}", self.address),
                "use a newer version of Baton",
            ),
            ManifestError::Changed | ManifestError::Json(_) => self.damaged(name, &why.to_string()),
        };
        let Some(found) = self.if_found(name, self.store.get(&self.file(name)?).await)? else { return Ok(None) };
        if found.meta.size > MANIFEST_BYTES_MAX {
            return Err(wrong(ManifestError::Changed));
        }
        let bytes = found.bytes().await.map_err(|error| self.failed(name, &error))?;
        str::from_utf8(&bytes)
            .map_err(|_| ManifestError::Changed)
            .and_then(crate::manifest::of_text)
            .map(Some)
            .map_err(wrong)
    }

    /// Makes its files a backup.
    pub async fn end(&self, manifest: &Manifest) -> Result<(), BackupError> {
        let text = crate::manifest::to_text(manifest);
        let written = self.store.put(&self.file(MANIFEST)?, text.into()).await;
        written.map_err(|error| self.failed(MANIFEST, &error))?;
        Ok(())
    }

    pub(crate) fn upload(&self, name: &str) -> Result<BufWriter, BackupError> {
        Ok(BufWriter::with_capacity(Arc::clone(&self.store), self.file(name)?, BLOCK_BYTES)
            .with_max_concurrency(BLOCKS_AT_ONCE))
    }

    pub(crate) async fn read(&self, name: &str, range: Range<u64>) -> Result<Bytes, BackupError> {
        let block = self.store.get_range(&self.file(name)?, range).await;
        block.map_err(|error| self.failed(name, &error))
    }

    /// Fails unless the file is there and as long as it was.
    pub async fn find(&self, part: &StoredFile) -> Result<(), BackupError> {
        match self.store.head(&self.file(&part.file)?).await {
            Ok(found) if found.size == part.bytes => Ok(()),
            Ok(found) => Err(self.damaged(&part.file, &format!("expected {} bytes, found {}", part.bytes, found.size))),
            Err(Error::NotFound { .. }) => Err(self.damaged(&part.file, "it is missing")),
            Err(error) => Err(self.failed(&part.file, &error)),
        }
    }

    /// Has the files of a part of another backup in the same store, too, without reading it. `false` if the store cannot do that, or the file is not
    /// as it was.
    pub async fn take_over(&self, other: &Self, part: &Part) -> bool {
        for stored in part.files() {
            let Ok(from) = other.file(&stored.file) else { return false };
            let Ok(to) = self.file(&stored.file) else { return false };
            if other.find(&stored).await.is_err() || self.store.copy(&from, &to).await.is_err() {
                return false;
            }
        }
        true
    }

    /// Deletes the folder. The manifest goes first: what is left, if anything, is no backup.
    pub async fn delete(&self) -> Result<(), BackupError> {
        self.if_found(MANIFEST, self.store.delete(&self.file(MANIFEST)?).await)?;
        if let Address::Folder(folder) = &self.address {
            return fs::remove_dir_all(folder).map_err(|error| BackupError::file(folder, &error));
        }
        let files = self.store.list(Some(&self.path)).map_ok(|found| found.location).boxed();
        let deleted = self.store.delete_stream(files).try_for_each(|_| async { Ok(()) }).await;
        deleted.map_err(|error| self.failure(&error))
    }

    fn file(&self, name: &str) -> Result<Path, BackupError> {
        let name = Path::parse(name).map_err(|error| self.damaged(MANIFEST, &error.to_string()))?;
        Ok(self.path.parts().chain(name.parts()).collect())
    }

    fn if_found<T>(&self, name: &str, result: Result<T, Error>) -> Result<Option<T>, BackupError> {
        match result {
            Err(Error::NotFound { .. }) => Ok(None),
            result => result.map(Some).map_err(|error| self.failed(name, &error)),
        }
    }

    fn failure(&self, error: &Error) -> BackupError {
        failure(&self.address.to_string(), error)
    }

    pub(crate) fn failed(&self, name: &str, error: &Error) -> BackupError {
        failure(&format!("{}/{name}", self.address), error)
    }

    pub(crate) fn damaged(&self, name: &str, why: &str) -> BackupError {
        let message = format!("{}/{name} is damaged: {why}", self.address);
        BackupError::new(ErrorKind::Damaged, message, "use another copy of the backup, or an older backup")
    }
}

/// Makes a folder. It holds all that is known of customers: nobody else reads it.
fn make_private(folder: &std::path::Path) -> Result<(), BackupError> {
    let made = fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
    made.map_err(|error| BackupError::file(folder, &error))
}
