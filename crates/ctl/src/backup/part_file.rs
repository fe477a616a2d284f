//! The file of a part: its pieces as the cluster gave them, each behind its length (u32, big endian), and all of that encrypted if the backup is.
//!
//! Files are written and read in blocks, so that a shard of any size takes the memory of a few.

use bytes::{Buf, Bytes, BytesMut};
use futures::stream::{self, LocalBoxStream};
use futures::{StreamExt, TryStreamExt};
use object_store::buffered::BufWriter;
use sha2::{Digest, Sha256};
use tokio::io::AsyncWriteExt;

use super::encryption::Encryption;
use super::{BLOCK_BYTES, Identities, Part, Place};
use crate::Failure;

/// The longest piece that is read: four times what one request may carry. A longer one is damage.
const PIECE_BYTES_MAX: u32 = 16 << 20;

/// A file being written. It is there once it is finished, and not before.
pub(crate) struct PartWriter<'p> {
    place: &'p Place,
    name: String,
    file: BufWriter,
    hasher: Sha256,
    bytes: u64,
    encryption: Option<Encryption>,
    plain_bytes: u64,
}

impl<'p> PartWriter<'p> {
    pub(super) fn new(place: &'p Place, name: &str, file: BufWriter, encryption: Option<Encryption>) -> Self {
        Self { place, name: name.to_owned(), file, hasher: Sha256::new(), bytes: 0, encryption, plain_bytes: 0 }
    }

    pub(crate) async fn push(&mut self, piece: Bytes) -> Result<(), Failure> {
        let length = u32::try_from(piece.len()).map_err(|_| self.place.damaged(&self.name, "a block is too large"))?;
        for plain in [Bytes::copy_from_slice(&length.to_be_bytes()), piece] {
            self.plain_bytes += plain.len() as u64;
            let encrypted = self.encryption.as_mut().map(|encryption| encryption.push(&plain)).transpose()?;
            self.put(encrypted.unwrap_or(plain)).await?;
        }
        Ok(())
    }

    async fn put(&mut self, bytes: Bytes) -> Result<(), Failure> {
        self.hasher.update(&bytes);
        self.bytes += bytes.len() as u64;
        self.file.put(bytes).await.map_err(|error| self.place.failed(&self.name, &error))
    }

    /// Returns the part with the size and SHA-256 of the file, once it is durable.
    pub(crate) async fn finish(mut self, part: Part) -> Result<Part, Failure> {
        let plain_bytes = self.encryption.is_some().then_some(self.plain_bytes);
        if let Some(encryption) = self.encryption.take() {
            self.put(encryption.finish()?).await?;
        }
        let of_storage = |error: std::io::Error| {
            let other =
                |error: std::io::Error| object_store::Error::Generic { store: "backup", source: Box::new(error) };
            error.downcast().unwrap_or_else(other)
        };
        self.file.shutdown().await.map_err(|error| self.place.failed(&self.name, &of_storage(error)))?;
        Ok(Part { bytes: self.bytes, plain_bytes, sha256: hex(self.hasher), ..part })
    }

    /// Leaves nothing behind. What a server keeps if it cannot be told is no part of any backup.
    pub(crate) async fn abort(mut self) {
        let _ = self.file.abort().await;
    }
}

/// Reads a file from its beginning, and fails at its end unless it is the one that was written.
pub(crate) struct PartReader<'p> {
    place: &'p Place,
    part: &'p Part,
    blocks: LocalBoxStream<'p, Result<Bytes, Failure>>,
    rest: BytesMut,
}

impl<'p> PartReader<'p> {
    /// An encrypted file can be verified without `identities`, but its pieces cannot be read.
    pub(crate) fn new(place: &'p Place, part: &'p Part, identities: Option<&'p Identities>) -> Self {
        let mut blocks = blocks(place, part);
        if let Some(identities) = identities {
            blocks = identities.decrypt(blocks, damaged(place, part));
        }
        Self { place, part, blocks, rest: BytesMut::new() }
    }

    /// Reads all that is left. Tells `read` how many bytes it has come on.
    pub(crate) async fn verify(mut self, mut read: impl FnMut(u64)) -> Result<(), Failure> {
        while let Some(block) = self.blocks.try_next().await? {
            read(block.len() as u64);
        }
        Ok(())
    }

    /// The next piece, if there is one.
    pub(crate) async fn next_piece(&mut self) -> Result<Option<Bytes>, Failure> {
        if !self.fill(4).await? {
            return if self.rest.is_empty() { Ok(None) } else { Err(damaged(self.place, self.part)) };
        }
        let length = self.rest.get_u32();
        if length > PIECE_BYTES_MAX || !self.fill(length as usize).await? {
            return Err(damaged(self.place, self.part));
        }
        Ok(Some(self.rest.split_to(length as usize).freeze()))
    }

    /// Whether that many bytes are there, after reading on.
    async fn fill(&mut self, length: usize) -> Result<bool, Failure> {
        while self.rest.len() < length {
            match self.blocks.try_next().await? {
                Some(block) => self.rest.extend_from_slice(&block),
                None => return Ok(false),
            }
        }
        Ok(true)
    }
}

/// The bytes of a file, and an error at the end if their checksum is wrong.
fn blocks<'p>(place: &'p Place, part: &'p Part) -> LocalBoxStream<'p, Result<Bytes, Failure>> {
    let next = move |(start, mut hasher): (u64, Sha256)| async move {
        let end = part.bytes.min(start + BLOCK_BYTES as u64);
        if start == end {
            return if hex(hasher) == part.sha256 { Ok(None) } else { Err(damaged(place, part)) };
        }
        let block = place.read(&part.file, start..end).await?;
        hasher.update(&block);
        Ok(Some((block, (end, hasher))))
    };
    stream::try_unfold((0, Sha256::new()), next).boxed_local()
}

fn damaged(place: &Place, part: &Part) -> Failure {
    place.damaged(&part.file, "its content differs from what was written")
}

fn hex(hasher: Sha256) -> String {
    format!("{:x}", hasher.finalize())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::backup::{Address, Server};
    use crate::{Exit, Surroundings};

    async fn place(folder: &tempfile::TempDir) -> Place {
        let address = Address::Folder(folder.path().join("monday"));
        Place::make(&address, &Server::default(), &Surroundings::default()).await.unwrap()
    }

    async fn written(place: &Place, pieces: &[Bytes]) -> Part {
        let name = "shard-00003.rows";
        let mut file = place.write(name, None).unwrap();
        for piece in pieces {
            file.push(piece.clone()).await.unwrap();
        }
        file.finish(Part { file: name.to_owned(), ..Part::default() }).await.unwrap()
    }

    async fn read(place: &Place, part: &Part) -> Result<Vec<Bytes>, Failure> {
        let (mut file, mut pieces) = (PartReader::new(place, part, None), Vec::new());
        while let Some(piece) = file.next_piece().await? {
            pieces.push(piece);
        }
        Ok(pieces)
    }

    #[tokio::test]
    async fn pieces_come_back_as_they_were_written() {
        let folder = tempfile::tempdir().unwrap();
        let place = place(&folder).await;
        let long = Bytes::from(vec![7; BLOCK_BYTES / 2 + 11]);
        for pieces in [vec![], vec!["one".into(), Bytes::new(), "three".into()], vec![long; 5]] {
            let part = written(&place, &pieces).await;
            assert_eq!(part.bytes, pieces.iter().map(|piece| piece.len() as u64 + 4).sum::<u64>());
            assert!(read(&place, &part).await.unwrap() == pieces, "{} pieces", pieces.len());
            let mut bytes = 0;
            PartReader::new(&place, &part, None).verify(|count| bytes += count).await.unwrap();
            assert_eq!(bytes, part.bytes);
        }
    }

    #[tokio::test]
    async fn a_changed_file_is_found_and_named() {
        let folder = tempfile::tempdir().unwrap();
        let place = place(&folder).await;
        let part = written(&place, &["rows".into(), "more".into()]).await;
        let path = folder.path().join("monday").join(&part.file);
        let whole = fs::read(&path).unwrap();
        for changed in [0, 5, whole.len() - 1] {
            let mut bytes = whole.clone();
            bytes[changed] ^= 1;
            fs::write(&path, &bytes).unwrap();
            for failure in [
                read(&place, &part).await.unwrap_err(),
                PartReader::new(&place, &part, None).verify(|_| {}).await.unwrap_err(),
            ] {
                assert_eq!(failure.exit, Exit::Refused);
                let end = "monday/shard-00003.rows is damaged: its content differs from what was written";
                assert!(failure.message.ends_with(end), "{}", failure.message);
            }
        }
        fs::write(&path, &whole[1..]).unwrap();
        let failure = place.find(&part).await.unwrap_err();
        assert!(failure.message.ends_with("is damaged: expected 16 bytes, found 15"), "{}", failure.message);
        fs::remove_file(&path).unwrap();
        let failure = place.find(&part).await.unwrap_err();
        assert!(failure.message.ends_with("is damaged: it is missing"), "{}", failure.message);
    }

    #[tokio::test]
    async fn what_was_not_finished_is_not_there() {
        let folder = tempfile::tempdir().unwrap();
        let place = place(&folder).await;
        let mut file = place.write("shard-00001.rows", None).unwrap();
        file.push(vec![7; 3 * BLOCK_BYTES].into()).await.unwrap();
        file.abort().await;
        let left = fs::read_dir(folder.path().join("monday")).unwrap().count();
        assert_eq!((left, place.manifest().await.unwrap()), (0, None));
    }
}
