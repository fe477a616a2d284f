//! Reads the input of an import from a file or stream, decompresses gzip, and converts it to UTF-8.

use std::cell::RefCell;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::path::Path;

use encoding_rs::Encoding;
use flate2::read::MultiGzDecoder;

use crate::InputFile;

/// How much of the input is buffered, so that it can be inspected before it is read.
const HEAD_BYTES: u64 = 64 * 1024;

/// The buffer of a file that is read.
const BUFFER_BYTES: usize = 64 * 1024;

/// A file, or a stream that can be read once.
pub(super) struct ByteSource {
    file: InputFile,
    /// The first raw bytes.
    head: Vec<u8>,
    /// The remainder of a stream; `None` for a file.
    rest: Option<RefCell<Option<Box<dyn Read>>>>,
    encoding: Option<&'static Encoding>,
}

impl ByteSource {
    /// Opens a file; `-` is standard input.
    pub(super) fn open(path: &Path, encoding: Option<&'static Encoding>) -> io::Result<Self> {
        let mut file = baton_text::open(path)?;
        let mut head = Vec::new();
        file.by_ref().take(HEAD_BYTES).read_to_end(&mut head)?;
        let is_stream = !path.metadata().is_ok_and(|file| file.is_file());
        let rest = is_stream.then(|| RefCell::new(Some(file)));
        Ok(Self { file: InputFile::from_path(path), head, rest, encoding })
    }

    pub(super) fn from_file(file: InputFile, encoding: Option<&'static Encoding>) -> io::Result<Self> {
        let mut head = Vec::new();
        file.read()?.take(HEAD_BYTES).read_to_end(&mut head)?;
        Ok(Self { file, head, rest: None, encoding })
    }

    /// Returns the first raw bytes.
    pub(super) fn head(&self) -> &[u8] {
        &self.head
    }

    /// Returns the file's extension in lower case, ignoring `.gz`.
    pub(super) fn extension(&self) -> String {
        let name = self.file.name.to_lowercase();
        let name = name.strip_suffix(".gz").unwrap_or(&name);
        name.rsplit_once('.').map_or_default(|(_, ending)| ending.to_owned())
    }

    /// Whether it can be read only once.
    pub(super) fn is_stream(&self) -> bool {
        self.rest.is_some()
    }

    /// Returns all raw bytes. A stream yields them once, and only its head after that.
    pub(super) fn bytes(&self) -> io::Result<Box<dyn Read>> {
        let Some(rest) = &self.rest else { return self.file.read() };
        let rest = rest.take().unwrap_or_else(|| Box::new(io::empty()));
        Ok(Box::new(Cursor::new(self.head.clone()).chain(rest)))
    }

    /// Returns the bytes that can be read repeatedly: a whole file, or the head of a stream.
    pub(super) fn rereadable_bytes(&self) -> io::Result<Box<dyn Read>> {
        if self.rest.is_some() { Ok(Box::new(Cursor::new(self.head.clone()))) } else { self.bytes() }
    }

    /// Whether [`Self::rereadable_bytes`] returns the whole input.
    pub(super) fn is_fully_rereadable(&self) -> bool {
        self.rest.is_none() || (self.head.len() as u64) < HEAD_BYTES
    }

    /// Decompresses and decodes raw bytes of this source. Invalid UTF-8 is left as it is.
    pub(super) fn text(&self, bytes: Box<dyn Read>) -> io::Result<Box<dyn BufRead>> {
        let text = baton_text::decode(decompress(&self.head, bytes), self.encoding)?;
        Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, text)))
    }

    /// The first bytes of the text.
    pub(super) fn text_head(&self) -> io::Result<Vec<u8>> {
        let mut text = Vec::new();
        // The head of a compressed file ends mid-stream. The part that could be decompressed is enough.
        let _ = self.text(Box::new(Cursor::new(self.head.clone())))?.take(HEAD_BYTES).read_to_end(&mut text);
        Ok(text)
    }

    /// Whether the encoding suggests a spreadsheet, which formats values for its user's locale.
    pub(super) fn is_from_spreadsheet(&self) -> bool {
        self.encoding.is_some() || self.head.starts_with(b"\xff\xfe")
    }
}

fn decompress(head: &[u8], bytes: Box<dyn Read>) -> Box<dyn Read> {
    if head.starts_with(b"\x1f\x8b") { Box::new(MultiGzDecoder::new(BufReader::new(bytes))) } else { bytes }
}
