//! How a file is read, for every command that imports one.

use encoding_rs::Encoding;
use jiff::tz::TimeZone;

/// What a file does not say about itself.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct FileOptions {
    /// Time zone for times without a UTC offset, such as `Europe/Berlin`
    #[arg(long, value_name = "ZONE", value_parser = zone)]
    pub timezone: Option<TimeZone>,
    /// Character encoding of a file that is not UTF-8 and has no byte order mark, such as `windows-1252`
    #[arg(long, value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// Sheet to read, if the workbook has several
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// Read IDs and phone numbers such as `7001.0` (as pandas writes them) as `7001`
    #[arg(long)]
    pub integer_ids: bool,
}

/// Why a value of [`FileOptions`] is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FileOptionError {
    /// No time zone has that name.
    #[error("unknown time zone: expected a name such as `Europe/Berlin` or `UTC`")]
    UnknownZone,
    /// No encoding has that name.
    #[error("unknown encoding: expected a name such as `windows-1252`, `windows-1251`, `iso-8859-2` or `shift_jis`")]
    UnknownEncoding,
}

impl FileOptions {
    /// Parses the options from the fields of a web form. Each can be empty.
    pub fn parse(timezone: &str, character_encoding: &str, sheet: &str) -> Result<Self, FileOptionError> {
        Ok(Self {
            timezone: (!timezone.is_empty()).then(|| zone(timezone)).transpose()?,
            encoding: (!character_encoding.is_empty()).then(|| encoding(character_encoding)).transpose()?,
            sheet: (!sheet.is_empty()).then(|| sheet.to_owned()),
            integer_ids: false,
        })
    }
}

fn zone(name: &str) -> Result<TimeZone, FileOptionError> {
    baton_model::time::zone(name).ok_or(FileOptionError::UnknownZone)
}

fn encoding(name: &str) -> Result<&'static Encoding, FileOptionError> {
    Encoding::for_label(name.trim().as_bytes()).ok_or(FileOptionError::UnknownEncoding)
}
