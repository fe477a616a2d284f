//! Reads a snapshot file, which is a sequence of checksummed chunks of rows. The file is complete only if its final
//! chunk is marked as last.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use bytes::Bytes;

use super::{SnapshotData, SnapshotError};
use baton_storage::chunk::{HEADER_BYTES, RowChunk};

/// Opens a snapshot file. Its chunks are read lazily.
pub(crate) fn read(path: &Path) -> Result<SnapshotData, SnapshotError> {
    let mut file = BufReader::new(File::open(path)?);
    let mut number = 0;
    let mut ended = false;
    Ok(SnapshotData::from_chunks(std::iter::from_fn(move || {
        if ended {
            return None;
        }
        let chunk = read_chunk(&mut file, number).transpose()?;
        number += 1;
        ended = chunk.as_ref().map_or(true, |chunk| chunk.last);
        Some(chunk)
    })))
}

/// Reads the next chunk, or returns `None` at the end of the file.
fn read_chunk(file: &mut impl Read, number: u32) -> Result<Option<RowChunk>, SnapshotError> {
    let mut header = [0; HEADER_BYTES];
    match file.read_exact(&mut header) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        read => read?,
    }
    let damaged = |source| SnapshotError::Chunk { number, source };
    let mut body = vec![0; RowChunk::body_bytes(&header).map_err(damaged)?];
    file.read_exact(&mut body)?;
    RowChunk::decode(&header, Bytes::from(body)).map(Some).map_err(damaged)
}
