//! The checksummed chunks in which snapshots, backups and archives store and transfer rows.
//!
//! Layout, big endian: format version (u8), last-chunk flag (u8, 0 or 1), chunk number (u32), body length (u32), CRC-32
//! of the preceding fields and the body (u32), body. Each row in the body is: key length (u32), value length (u32),
//! key, value. In format version 2 the body is compressed: its uncompressed length (u32, little endian), then an LZ4
//! block.

use baton_ports::record_store::Row;
use baton_shard_protocol::entry::RowWrite;
use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The format version of an uncompressed body.
const FORMAT_PLAIN: u8 = 1;
/// The format version of an LZ4-compressed body.
const FORMAT_COMPRESSED: u8 = 2;
/// The value length that marks a row as deleted. Only an archive's log contains deletions.
const DELETED: u32 = u32::MAX;

/// The length of the header that precedes the body.
pub const HEADER_BYTES: usize = 14;
/// The offset of the checksum in the header.
const CHECKSUM_OFFSET: usize = 10;
/// The largest body that is accepted. Chunks are cut at about 1 MiB, only a single row can exceed that, and no row
/// comes near this limit. A greater length therefore means corruption, and is rejected before memory is allocated.
const BODY_BYTES_MAX: u32 = 64 << 20;

/// Consecutive rows of a snapshot, backup or archive, in encoded form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChunk {
    /// The chunk's position in its sequence, from 0.
    pub number: u32,
    /// Whether this chunk ends the sequence.
    pub last: bool,
    format: u8,
    body: Bytes,
}

impl RowChunk {
    /// Creates an uncompressed chunk of `rows`.
    pub fn from_rows(number: u32, last: bool, rows: &[Row]) -> Self {
        Self::new(number, last, rows.iter().map(|row| (&row.key, Some(&row.value))))
    }

    /// Creates an uncompressed chunk that can contain deletions.
    pub fn from_writes(number: u32, last: bool, rows: &[RowWrite]) -> Self {
        Self::new(number, last, rows.iter().map(|row| (&row.key, row.value.as_ref())))
    }

    fn new<'r>(number: u32, last: bool, rows: impl Iterator<Item = (&'r Bytes, Option<&'r Bytes>)> + Clone) -> Self {
        let size = rows.clone().map(|(key, value)| 8 + key.len() + value.map_or(0, Bytes::len)).sum();
        let mut body = BytesMut::with_capacity(size);
        for (key, value) in rows {
            body.put_u32(length(key));
            body.put_u32(value.map_or(DELETED, |value| length(value)));
            body.put_slice(key);
            body.put_slice(value.map_or(&[], |value| value));
        }
        Self { number, last, format: FORMAT_PLAIN, body: body.freeze() }
    }

    /// Compresses and encodes the chunk, as a backup stores it.
    pub fn into_compressed_bytes(self) -> Bytes {
        self.compressed().encode().concat().into()
    }

    /// Compresses the body, unless it is already compressed.
    #[must_use]
    pub fn compressed(self) -> Self {
        if self.format == FORMAT_COMPRESSED {
            return self;
        }
        Self { format: FORMAT_COMPRESSED, body: lz4_flex::block::compress_prepend_size(&self.body).into(), ..self }
    }

    /// Returns the encoded length in bytes.
    pub fn size(&self) -> usize {
        HEADER_BYTES + self.body.len()
    }

    /// Decodes the rows. Keys and values are slices of the (decompressed) body, not copies.
    pub fn rows(&self) -> Result<Vec<RowWrite>, ChunkError> {
        let mut body = if self.format == FORMAT_PLAIN { self.body.clone() } else { decompress(&self.body)? };
        let mut rows = Vec::new();
        while body.has_remaining() {
            let (Ok(key), Ok(value)) = (body.try_get_u32(), body.try_get_u32()) else {
                return Err(ChunkError::Malformed);
            };
            let key = key as usize;
            let value = (value != DELETED).then_some(value as usize);
            if body.remaining() < key.saturating_add(value.unwrap_or(0)) {
                return Err(ChunkError::Malformed);
            }
            rows.push(RowWrite { key: body.split_to(key), value: value.map(|length| body.split_to(length)) });
        }
        Ok(rows)
    }

    /// Encodes the chunk as `[header, body]`.
    pub fn encode(&self) -> [Bytes; 2] {
        let mut header = BytesMut::with_capacity(HEADER_BYTES);
        header.put_u8(self.format);
        header.put_u8(u8::from(self.last));
        header.put_u32(self.number);
        header.put_u32(length(&self.body));
        let checksum = checksum(&header, &self.body);
        header.put_u32(checksum);
        [header.freeze(), self.body.clone()]
    }

    /// Decodes a buffer that contains exactly one chunk.
    pub fn from_bytes(mut bytes: Bytes) -> Result<Self, ChunkError> {
        let header = *bytes.first_chunk().ok_or(ChunkError::Malformed)?;
        bytes.advance(HEADER_BYTES);
        Self::decode(&header, bytes)
    }

    /// Returns the length of the body that follows `header`.
    pub fn body_bytes(header: &[u8; HEADER_BYTES]) -> Result<usize, ChunkError> {
        if !(FORMAT_PLAIN..=FORMAT_COMPRESSED).contains(&header[0]) {
            return Err(ChunkError::UnknownVersion { version: header[0] });
        }
        let length = (&header[6..CHECKSUM_OFFSET]).get_u32();
        if length > BODY_BYTES_MAX { Err(ChunkError::Malformed) } else { Ok(length as usize) }
    }

    /// Builds a chunk from its header and body, and verifies the checksum.
    pub fn decode(header: &[u8; HEADER_BYTES], body: Bytes) -> Result<Self, ChunkError> {
        if body.len() != Self::body_bytes(header)? {
            return Err(ChunkError::Malformed);
        }
        if (&header[CHECKSUM_OFFSET..]).get_u32() != checksum(&header[..CHECKSUM_OFFSET], &body) {
            return Err(ChunkError::Checksum);
        }
        Ok(Self { number: (&header[2..6]).get_u32(), last: header[1] == 1, format: header[0], body })
    }
}

/// Why a chunk cannot be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ChunkError {
    /// The format version is unknown, as when a newer release wrote the chunk.
    #[error("it has format {version}, but this build reads formats up to {FORMAT_COMPRESSED}")]
    UnknownVersion {
        /// The chunk's format version.
        version: u8,
    },
    /// The checksum does not match the content.
    #[error("its checksum is wrong")]
    Checksum,
    /// The length fields are inconsistent, or the body does not decompress.
    #[error("its length fields are inconsistent")]
    Malformed,
}

/// Decompresses a body, after checking the uncompressed length that it declares.
fn decompress(body: &[u8]) -> Result<Bytes, ChunkError> {
    let (size, compressed) = lz4_flex::block::uncompressed_size(body).map_err(|_| ChunkError::Malformed)?;
    if size > BODY_BYTES_MAX as usize {
        return Err(ChunkError::Malformed);
    }
    lz4_flex::block::decompress(compressed, size).map(Bytes::from).map_err(|_| ChunkError::Malformed)
}

fn checksum(header: &[u8], body: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(header);
    hasher.update(body);
    hasher.finalize()
}

fn length(bytes: &[u8]) -> u32 {
    u32::try_from(bytes.len()).expect("rows come out of log entries, which are far below 4 GiB")
}
