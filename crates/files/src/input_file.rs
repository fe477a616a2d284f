//! A file that can be read several times: on disk, in memory, or in a ZIP archive.

use std::fs::File;
use std::io::{self, Cursor, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use flate2::read::DeflateDecoder;
use jiff::Timestamp;
use tempfile::TempPath;
use xxhash_rust::xxh3::Xxh3;
use zip::{CompressionMethod, ZipArchive};

/// An archive with more tables is not the export of one list, and is refused.
const MEMBERS_MAX: usize = 20;

/// A file that can be read several times.
#[derive(Debug, Clone)]
pub struct InputFile {
    /// The file name, without its directory.
    pub name: String,
    /// When it was last changed, if that is known.
    pub saved_at: Option<Timestamp>,
    storage: Storage,
    member: Option<ZipMember>,
}

#[derive(Debug, Clone)]
enum Storage {
    Disk(PathBuf),
    Temporary(Arc<TempPath>),
    Memory(Bytes),
}

/// Where a file is in its archive.
#[derive(Debug, Clone, Copy)]
struct ZipMember {
    start: u64,
    length: u64,
    is_deflated: bool,
}

trait ReadSeek: Read + Seek {}

impl<T: Read + Seek> ReadSeek for T {}

impl InputFile {
    /// Opens a file. A pipe, or `-` for standard input, is copied to a temporary file.
    pub fn open(path: &Path) -> io::Result<Self> {
        if path.is_file() {
            return Ok(Self::from_path(path));
        }
        let mut stream = baton_text::open(path)?;
        let mut copy = tempfile::NamedTempFile::new()?;
        io::copy(&mut stream, &mut copy)?;
        Ok(Self {
            name: "input".to_owned(),
            saved_at: None,
            storage: Storage::Temporary(Arc::new(copy.into_temp_path())),
            member: None,
        })
    }

    /// A file that was uploaded.
    pub fn in_memory(name: &str, bytes: Bytes) -> Self {
        Self { name: name.to_owned(), saved_at: None, storage: Storage::Memory(bytes), member: None }
    }

    /// The name of an import of these files: that of the first one, and a checksum of all.
    pub fn import_name(files: &[Self]) -> io::Result<String> {
        let mut hasher = Xxh3::new();
        let mut buffer = vec![0; 1 << 16];
        for file in files {
            let mut reader = file.read()?;
            while let length @ 1.. = reader.read(&mut buffer)? {
                hasher.update(&buffer[..length]);
            }
        }
        let name: String = files.iter().take(1).flat_map(|file| file.name.chars()).take(48).collect();
        Ok(format!("{name} ({:016x})", hasher.digest()))
    }

    pub(crate) fn from_path(path: &Path) -> Self {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let saved_at = path.metadata().and_then(|file| file.modified()).ok().and_then(|time| time.try_into().ok());
        Self { name, saved_at, storage: Storage::Disk(path.to_owned()), member: None }
    }

    pub(crate) fn read(&self) -> io::Result<Box<dyn Read>> {
        let mut whole = self.open_storage()?;
        let Some(ZipMember { start, length, is_deflated }) = self.member else { return Ok(whole) };
        whole.seek(SeekFrom::Start(start))?;
        let part = whole.take(length);
        Ok(if is_deflated { Box::new(DeflateDecoder::new(part)) } else { Box::new(part) })
    }

    /// The CSV files of a ZIP archive, or else this file. An archive or workbook must not expand beyond `bytes_max`.
    pub(crate) fn unpack(&self, bytes_max: u64) -> io::Result<Vec<Self>> {
        if !self.is_archive()? {
            return Ok(vec![self.clone()]);
        }
        let mut archive = ZipArchive::new(self.open_storage()?)?;
        let mut files = Vec::new();
        let mut bytes_left = bytes_max;
        for index in 0..archive.len() {
            let mut entry = archive.by_index(index)?;
            // This verifies the checksum, and does not rely on the size that the archive states.
            bytes_left -= io::copy(&mut entry.by_ref().take(bytes_left), &mut io::sink())?;
            if bytes_left == 0 {
                return Err(io::Error::other(format!("it expands to more than {} MiB", bytes_max >> 20)));
            }
            let name = String::from_utf8_lossy(entry.name_raw()).rsplit('/').next().unwrap_or_default().to_owned();
            if name.starts_with('.') || !Path::new(&name).extension().is_some_and(|it| it.eq_ignore_ascii_case("csv")) {
                continue;
            }
            let member = ZipMember {
                start: entry.data_start().unwrap_or_default(),
                length: entry.compressed_size(),
                is_deflated: entry.compression() != CompressionMethod::Stored,
            };
            let file = Self { name, saved_at: self.saved_at, storage: self.storage.clone(), member: Some(member) };
            if files.len() == MEMBERS_MAX || file.is_archive()? {
                return Err(io::Error::other(format!("expected an archive of at most {MEMBERS_MAX} CSV files")));
            }
            files.push(file);
        }
        Ok(if files.is_empty() { vec![self.clone()] } else { files })
    }

    fn is_archive(&self) -> io::Result<bool> {
        let mut signature = Vec::new();
        self.read()?.take(4).read_to_end(&mut signature)?;
        Ok(signature == b"PK\x03\x04")
    }

    fn open_storage(&self) -> io::Result<Box<dyn ReadSeek>> {
        Ok(match &self.storage {
            Storage::Disk(path) => Box::new(File::open(path)?),
            Storage::Temporary(path) => Box::new(File::open(&**path)?),
            Storage::Memory(bytes) => Box::new(Cursor::new(bytes.clone())),
        })
    }
}
