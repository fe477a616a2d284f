//! Searches a data directory for text, as someone with the disk would: in every file, and in the compressed blocks of
//! SSTables.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// How a block of an SSTable begins. Its type (1 byte), checksum (16), stored and original length (4 each) and a
/// checksum (4) follow.
const BLOCK: &[u8] = b"LSM\x03";
const LENGTHS_AT: usize = 21;
const HEADER_BYTES: usize = 33;

/// The files below `data` that contain one of the markers, relative to `data`.
pub fn files_with(data: &Path, markers: &[&str]) -> Vec<PathBuf> {
    let has_marker = |bytes: &[u8]| markers.iter().any(|marker| positions(bytes, marker.as_bytes()).next().is_some());
    let found = files(data).into_iter().filter(|file| {
        // A running node may have deleted the file.
        let bytes = fs::read(file).unwrap_or_default();
        has_marker(&bytes) || decompressed_blocks(&bytes).any(|block| has_marker(&block))
    });
    found.map(|file| file.strip_prefix(data).unwrap().to_owned()).collect()
}

/// The kinds of files that contain the marker: `log`, `journal`, `table` or `snapshot`.
pub fn file_kinds_with(data: &Path, marker: &str) -> BTreeSet<String> {
    let place = |file: PathBuf| match file.extension().and_then(|ending| ending.to_str()) {
        Some("jnl") => "journal".to_owned(),
        Some("snapshot") => "snapshot".to_owned(),
        _ if file.starts_with("log") => "log".to_owned(),
        _ if file.starts_with("customers/keyspaces") => "table".to_owned(),
        _ => file.display().to_string(),
    };
    files_with(data, &[marker]).into_iter().map(place).collect()
}

/// The number of compressed blocks below `data` that contain the marker.
pub fn compressed_blocks_with(data: &Path, marker: &str) -> usize {
    let count = |file: PathBuf| {
        let bytes = fs::read(file).unwrap_or_default();
        decompressed_blocks(&bytes).filter(|block| positions(block, marker.as_bytes()).next().is_some()).count()
    };
    files(data).into_iter().map(count).sum()
}

fn files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| files(&entry.path())).collect(),
        Err(_) => vec![path.to_owned()],
    }
}

fn decompressed_blocks(bytes: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    positions(bytes, BLOCK).filter_map(|start| {
        let length = |at: usize| Some(u32::from_le_bytes(*bytes.get(start + at..)?.first_chunk()?) as usize);
        let stored = bytes.get(start + HEADER_BYTES..)?.get(..length(LENGTHS_AT)?)?;
        lz4_flex::block::decompress(stored, length(LENGTHS_AT + 4)?).ok()
    })
}

/// Skips pages of zeros, of which preallocated files mostly consist.
fn positions(bytes: &[u8], text: &[u8]) -> impl Iterator<Item = usize> {
    const ZEROS: [u8; 4_096] = [0; 4_096];
    let pages = bytes.chunks(ZEROS.len()).enumerate().filter(|(_, page)| *page != ZEROS);
    let offsets = pages.flat_map(|(number, page)| number * ZEROS.len()..number * ZEROS.len() + page.len());
    offsets.filter(move |at| bytes[*at] == text[0] && bytes[*at..].starts_with(text))
}
