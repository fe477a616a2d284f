//! Reads the text that users give Baton in files and on standard input.
//!
//! Text is UTF-8, or UTF-16 with a byte order mark, as Windows programs save it. Every function here goes through
//! [`decode`], so all files accept the same encodings.

use std::fs::File;
use std::io::{self, Cursor, ErrorKind, Read};
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;

/// The input is not text in a supported encoding. Functions return it inside an [`io::Error`].
#[derive(Debug, thiserror::Error)]
#[error("line {line} is neither UTF-8 nor UTF-16 with a byte order mark: save the file as UTF-8")]
pub struct InvalidText {
    /// The first line with an invalid byte, from 1.
    pub line: usize,
}

/// Opens a file without decoding it; `-` is standard input.
pub fn open(path: &Path) -> io::Result<Box<dyn Read>> {
    Ok(if path.as_os_str() == "-" { Box::new(io::stdin()) } else { Box::new(File::open(path)?) })
}

/// Reads a file like [`read`].
pub fn read_file(path: &Path) -> io::Result<String> {
    read(File::open(path)?)
}

/// Reads a file like [`read`]. Fails with [`ErrorKind::FileTooLarge`] if it has more than `bytes_max` bytes.
pub fn read_small_file(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut file = File::open(path)?.take(bytes_max + 1);
    let text = read(&mut file);
    if file.limit() == 0 {
        return Err(io::Error::new(ErrorKind::FileTooLarge, format!("it is larger than {bytes_max} bytes")));
    }
    text
}

/// Reads all of a text. Fails with [`InvalidText`] at an invalid byte or a NUL, which is how UTF-16 without a byte
/// order mark shows. In UTF-16, a replacement character counts as invalid, because damaged characters become one.
pub fn read(mut input: impl Read) -> io::Result<String> {
    let mut raw = Vec::new();
    input.read_to_end(&mut raw)?;
    let is_utf16 = Encoding::for_bom(&raw).is_some_and(|(marked, _)| marked != UTF_8);
    let is_invalid = |character| character == '\0' || (is_utf16 && character == char::REPLACEMENT_CHARACTER);
    let bytes = read_bytes(&raw[..])?;
    let valid = bytes.utf8_chunks().next().and_then(|chunk| chunk.valid().split(is_invalid).next()).unwrap_or_default();
    if valid.len() < bytes.len() {
        return Err(io::Error::new(ErrorKind::InvalidData, InvalidText { line: valid.split('\n').count() }));
    }
    Ok(valid.to_owned())
}

/// Reads all that [`decode`] yields, for a format whose parser decides which bytes are valid.
pub fn read_bytes(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    decode(input, None)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Converts a stream to UTF-8, and removes its byte order mark. The mark overrides `encoding`, whose default is UTF-8.
///
/// Invalid UTF-8 is passed on, so that the caller can refuse just the row that has it. What is invalid in another
/// encoding becomes U+FFFD.
pub fn decode<'a>(mut input: impl Read + 'a, encoding: Option<&'static Encoding>) -> io::Result<Box<dyn Read + 'a>> {
    let mut start = Vec::new();
    input.by_ref().take(3).read_to_end(&mut start)?;
    let encoding = Encoding::for_bom(&start).map(|(marked, _)| marked).or(encoding).filter(|known| *known != UTF_8);
    let mut builder = DecodeReaderBytesBuilder::new();
    builder.encoding(encoding).utf8_passthru(true).strip_bom(true);
    Ok(Box::new(builder.build(Cursor::new(start).chain(input))))
}

#[cfg(test)]
mod tests;
