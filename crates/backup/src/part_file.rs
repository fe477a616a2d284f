//! The files of a *part* of a backup, such as a shard. They contain its *pieces* (chunks of rows), each after its
//! length (u32, big endian), and are encrypted if the backup is.
//!
//! Files are written and read in blocks, so a shard of any size needs only a few blocks of memory.

use bytes::{Buf, Bytes, BytesMut};
use futures::stream::{self, LocalBoxStream, StreamExt, TryStreamExt};
use object_store::buffered::BufWriter;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tokio::io::AsyncWriteExt;

use crate::encryption::FileEncryptor;
use crate::{AgeIdentities, AgeRecipients, BLOCK_BYTES, BackupError, StoreDirectory};

/// The longest piece that is read: four times what one request may carry. A longer one is damage.
const PIECE_BYTES_MAX: usize = 16 << 20;

/// A part continues in another file after this many bytes. S3 copies up to 5 GB with one request.
const FILE_BYTES_MAX: u64 = 1 << 30;

/// The pieces of a part.
pub type PieceStream<'p> = LocalBoxStream<'p, Result<Bytes, BackupError>>;

/// The name, size and checksum of a file that was written.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BackupFile {
    /// Its path in the backup or archive.
    pub file: String,
    /// Its size.
    pub bytes: u64,
    /// Its size after decryption, if it is encrypted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub plain_bytes: Option<u64>,
    /// Its SHA-256, in hexadecimal digits.
    pub sha256: String,
}

/// Writes the files of a part. Each appears when it is complete.
pub struct PartWriter {
    location: StoreDirectory,
    stem: String,
    recipients: AgeRecipients,
    file_bytes_max: u64,
    open: Option<OpenFile>,
    finished: Vec<BackupFile>,
}

struct OpenFile {
    stored: BackupFile,
    upload: BufWriter,
    hasher: Sha256,
    encryption: Option<FileEncryptor>,
}

impl PartWriter {
    /// Begins a part whose files are named after `stem`.
    pub fn new(location: &StoreDirectory, stem: String, recipients: &AgeRecipients) -> Self {
        Self {
            location: location.clone(),
            stem,
            recipients: recipients.clone(),
            file_bytes_max: FILE_BYTES_MAX,
            open: None,
            finished: Vec::new(),
        }
    }

    /// Appends a piece.
    pub async fn push(&mut self, piece: Bytes) -> Result<(), BackupError> {
        let length = u32::try_from(piece.len()).ok().filter(|_| piece.len() <= PIECE_BYTES_MAX);
        let length = length.ok_or_else(|| self.location.damage_error(&self.stem, "a block is too large"))?;
        let file = self.open.take().map_or_else(|| self.next_file(), Ok)?;
        let file = self.open.insert(file);
        for mut bytes in [Bytes::copy_from_slice(&length.to_be_bytes()), piece] {
            if let Some(encryption) = &mut file.encryption {
                *file.stored.plain_bytes.get_or_insert(0) += bytes.len() as u64;
                bytes = encryption.push(&bytes)?;
            }
            file.put(&self.location, bytes).await?;
        }
        if file.stored.bytes >= self.file_bytes_max {
            self.close().await?;
        }
        Ok(())
    }

    /// Returns the files once they are durable. Without a piece there is none.
    pub async fn finish(mut self) -> Result<Vec<BackupFile>, BackupError> {
        self.close().await?;
        Ok(self.finished)
    }

    /// Deletes what was written, as far as the server can be reached. No manifest names the rest.
    pub async fn abort(self) {
        if let Some(mut file) = self.open {
            let _ = file.upload.abort().await;
        }
        for stored in self.finished {
            let _ = self.location.remove(&stored.file).await;
        }
    }

    fn next_file(&self) -> Result<OpenFile, BackupError> {
        let file = match self.finished.len() {
            0 => self.recipients.file_name(&self.stem),
            number => self.recipients.file_name(&format!("{}.{number}", self.stem)),
        };
        Ok(OpenFile {
            upload: self.location.upload(&file)?,
            stored: BackupFile { file, ..BackupFile::default() },
            hasher: Sha256::new(),
            encryption: self.recipients.encryption()?,
        })
    }

    async fn close(&mut self) -> Result<(), BackupError> {
        let Some(mut file) = self.open.take() else { return Ok(()) };
        if let Some(encryption) = file.encryption.take() {
            file.put(&self.location, encryption.finish()?).await?;
        }
        if let Err(error) = file.upload.shutdown().await {
            let other =
                |error: std::io::Error| object_store::Error::Generic { store: "backup", source: Box::new(error) };
            return Err(self.location.file_error(&file.stored.file, &error.downcast().unwrap_or_else(other)));
        }
        self.finished.push(BackupFile { sha256: hex(file.hasher), ..file.stored });
        Ok(())
    }
}

impl OpenFile {
    async fn put(&mut self, location: &StoreDirectory, bytes: Bytes) -> Result<(), BackupError> {
        self.hasher.update(&bytes);
        self.stored.bytes += bytes.len() as u64;
        self.upload.put(bytes).await.map_err(|error| location.file_error(&self.stored.file, &error))
    }
}

impl StoreDirectory {
    /// Reads a file, without decrypting it, and fails unless it is the one that was written. `progress` gets the size
    /// of each block.
    pub async fn verify(&self, file: &BackupFile, progress: &dyn Fn(u64)) -> Result<(), BackupError> {
        self.check_size(file).await?;
        self.blocks(file.clone()).map_ok(|block| progress(block.len() as u64)).try_collect().await
    }

    /// The pieces of those files. The checksum of each is compared at its end.
    pub fn pieces<'p>(&'p self, files: Vec<BackupFile>, identities: &'p AgeIdentities) -> PieceStream<'p> {
        let read = move |file: BackupFile| {
            let damaged = self.checksum_error(&file);
            let blocks = match file.plain_bytes {
                Some(_) => identities.decrypt(self.blocks(file), damaged.clone()),
                None => self.blocks(file),
            };
            stream::try_unfold((blocks, BytesMut::new()), move |(blocks, rest)| {
                next_piece(blocks, rest, damaged.clone())
            })
        };
        stream::iter(files).flat_map(read).boxed_local()
    }

    /// The bytes of a file, and an error at the end if their checksum is wrong.
    fn blocks(&self, file: BackupFile) -> PieceStream<'_> {
        let next = move |(file, start, mut hasher): (BackupFile, u64, Sha256)| async move {
            let end = file.bytes.min(start + BLOCK_BYTES as u64);
            if start == end {
                return if hex(hasher) == file.sha256 { Ok(None) } else { Err(self.checksum_error(&file)) };
            }
            let block = self.read(&file.file, start..end).await?;
            hasher.update(&block);
            Ok(Some((block, (file, end, hasher))))
        };
        stream::try_unfold((file, 0, Sha256::new()), next).boxed_local()
    }

    fn checksum_error(&self, file: &BackupFile) -> BackupError {
        self.damage_error(&file.file, "its content differs from what was written")
    }
}

async fn next_piece(
    mut blocks: PieceStream<'_>,
    mut rest: BytesMut,
    damaged: BackupError,
) -> Result<Option<(Bytes, (PieceStream<'_>, BytesMut))>, BackupError> {
    loop {
        match rest.first_chunk().map(|length| u32::from_be_bytes(*length) as usize) {
            Some(length) if length > PIECE_BYTES_MAX => return Err(damaged),
            Some(length) if rest.len() >= 4 + length => {
                rest.advance(4);
                return Ok(Some((rest.split_to(length).freeze(), (blocks, rest))));
            }
            _ => {}
        }
        match blocks.try_next().await? {
            Some(block) => rest.extend_from_slice(&block),
            None if rest.is_empty() => return Ok(None),
            None => return Err(damaged),
        }
    }
}

fn hex(hasher: Sha256) -> String {
    hex::encode(hasher.finalize())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::BackupErrorKind;
    use crate::{BackupPart, S3Config, StoreAddress};

    async fn test_location(directory: &tempfile::TempDir) -> StoreDirectory {
        let address = StoreAddress::Directory(directory.path().join("monday"));
        StoreDirectory::open_or_create(&address, &S3Config::default()).await.unwrap()
    }

    async fn write_part(location: &StoreDirectory, pieces: &[Bytes]) -> BackupPart {
        let mut writer = PartWriter::new(location, "shard-00003".to_owned(), &AgeRecipients::default());
        writer.file_bytes_max = BLOCK_BYTES as u64;
        for piece in pieces {
            writer.push(piece.clone()).await.unwrap();
        }
        BackupPart::default().with_files(writer.finish().await.unwrap())
    }

    async fn read(location: &StoreDirectory, part: &BackupPart) -> Result<Vec<Bytes>, BackupError> {
        location.pieces(part.files(), &AgeIdentities::default()).try_collect().await
    }

    #[tokio::test]
    async fn pieces_round_trip() {
        let directory = tempfile::tempdir().unwrap();
        let location = test_location(&directory).await;
        let long = Bytes::from(vec![7; BLOCK_BYTES / 2 + 11]);
        for (pieces, files) in [(vec!["one".into(), Bytes::new(), "three".into()], 1), (vec![long; 5], 3)] {
            let part = write_part(&location, &pieces).await;
            assert_eq!(part.files().len(), files);
            let copy = location.subdirectory(&files.to_string());
            assert!(copy.copy_part_from(&location, &part).await);
            assert!(read(&copy, &part).await.unwrap() == pieces, "{} pieces", pieces.len());
        }
    }

    #[tokio::test]
    async fn a_changed_file_is_found_and_named() {
        let directory = tempfile::tempdir().unwrap();
        let location = test_location(&directory).await;
        let part = write_part(&location, &["rows".into(), "more".into()]).await;
        let path = directory.path().join("monday").join(&part.file);
        let backup = fs::read(&path).unwrap();
        for changed in [0, 5, backup.len() - 1] {
            let mut bytes = backup.clone();
            bytes[changed] ^= 1;
            fs::write(&path, &bytes).unwrap();
            for failure in
                [read(&location, &part).await.unwrap_err(), location.verify(&part.files()[0], &drop).await.unwrap_err()]
            {
                assert_eq!(failure.kind, BackupErrorKind::Damaged);
                let end = "monday/shard-00003.rows is damaged: its content differs from what was written";
                assert!(failure.message.ends_with(end), "{}", failure.message);
            }
        }
        fs::write(&path, &backup[1..]).unwrap();
        let failure = location.check_size(&part.files()[0]).await.unwrap_err();
        assert!(failure.message.ends_with("is damaged: expected 16 bytes, found 15"), "{}", failure.message);
        fs::remove_file(&path).unwrap();
        let failure = location.check_size(&part.files()[0]).await.unwrap_err();
        assert!(failure.message.ends_with("is damaged: it is missing"), "{}", failure.message);
    }

    #[tokio::test]
    async fn unfinished_files_are_not_visible() {
        let directory = tempfile::tempdir().unwrap();
        let location = test_location(&directory).await;
        let mut file = PartWriter::new(&location, "shard-00001".to_owned(), &AgeRecipients::default());
        file.push(vec![7; 2 * BLOCK_BYTES].into()).await.unwrap();
        file.abort().await;
        let left = fs::read_dir(directory.path().join("monday")).unwrap().count();
        assert_eq!((left, location.manifest().await.unwrap()), (0, None));
    }
}
