//! How a file is read, for every command that imports one.

use encoding_rs::Encoding;
use jiff::tz::TimeZone;

/// What a file does not say about itself.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct FileOptions {
    /// The time zone of times without an offset, such as `Europe/Berlin`
    #[arg(long, value_name = "ZONE", value_parser = zone)]
    pub timezone: Option<TimeZone>,
    /// The encoding of the file if it is not Unicode, such as `windows-1252`
    #[arg(long, value_parser = encoding)]
    pub encoding: Option<&'static Encoding>,
    /// The sheet of a workbook, if it has several
    #[arg(long, value_name = "NAME")]
    pub sheet: Option<String>,
    /// Read ids and phone numbers such as `7001.0`, which pandas writes, as `7001`
    #[arg(long)]
    pub integer_ids: bool,
}

fn zone(name: &str) -> Result<TimeZone, String> {
    baton_model::time::zone(name)
        .ok_or_else(|| "no such zone is known: write one such as `Europe/Berlin` or `UTC`".to_owned())
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let known = Encoding::for_label(name.trim().as_bytes());
    known.ok_or_else(|| {
        "no such encoding is known: write one such as `windows-1252`, `windows-1251`, `iso-8859-2` or `shift_jis`"
            .to_owned()
    })
}
