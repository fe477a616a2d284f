//! Detects the format of a file from its content, and then from its extension.

/// The supported formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileFormat {
    /// Objects, one a line, in an array or one after the other.
    Json,
    /// A header and rows.
    Csv,
    /// An Excel workbook.
    Workbook,
}

/// The first bytes of unsupported formats, each with a description and advice.
const UNSUPPORTED_FORMATS: [(&[u8], &str); 13] = [
    (b"\xd0\xcf\x11\xe0", "a legacy or password-protected workbook: save it as .xlsx or `CSV UTF-8`"),
    (b"PAR1", "a Parquet file: export CSV or JSON"),
    (b"Obj\x01", "an Avro file: export CSV or JSON"),
    (b"ORC", "an ORC file: export CSV or JSON"),
    (b"SQLite format 3", "an SQLite database: export CSV or JSON"),
    (b"%PDF", "a PDF file: export CSV or JSON"),
    (b"BZh", "compressed with bzip2: decompress it first"),
    (b"\x28\xb5\x2f\xfd", "compressed with zstd: decompress it first"),
    (b"\xfd7zXZ", "compressed with xz: decompress it first"),
    (b"7z\xbc\xaf", "compressed with 7-Zip: decompress it first"),
    (b"<", "HTML or XML: export CSV or JSON"),
    (b"{\\rtf", "an RTF document: export CSV or JSON"),
    (b"PK\x05\x06", "an empty archive"),
];

/// Detects the format from a file's first raw `bytes`, its first decoded `text` and its extension. Mapped columns
/// (`has_columns`) suggest CSV. The error describes an unsupported format.
pub(super) fn detect(
    bytes: &[u8],
    text: &[u8],
    extension: &str,
    has_columns: bool,
) -> Result<FileFormat, &'static str> {
    if bytes.starts_with(b"PK\x03\x04") {
        return Ok(FileFormat::Workbook);
    }
    let text = text.trim_ascii_start();
    if let Some((_, what)) =
        UNSUPPORTED_FORMATS.iter().find(|(beginning, _)| bytes.starts_with(beginning) || text.starts_with(beginning))
    {
        return Err(what);
    }
    let second = text.get(1..).and_then(|rest| rest.trim_ascii_start().first());
    let is_json = match text.first() {
        Some(b'{') => true,
        Some(b'[') => second.is_none_or(|second| b"{[]\"".contains(second)),
        _ => false,
    };
    let is_table = ["csv", "tsv", "tab", "txt"].contains(&extension) || has_columns;
    Ok(if is_json || ["json", "jsonl", "ndjson"].contains(&extension) || !is_table {
        FileFormat::Json
    } else {
        FileFormat::Csv
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn content_takes_precedence_over_the_extension() {
        let check = |text: &str, extension: &str, has_columns: bool, expected| {
            assert_eq!(
                detect(text.as_bytes(), text.as_bytes(), extension, has_columns),
                expected,
                "{text} in .{extension}"
            );
        };
        check("{\"userId\":1}", "csv", true, Ok(FileFormat::Json));
        check("\n [ {", "txt", false, Ok(FileFormat::Json));
        check("[Orders],total\n", "csv", false, Ok(FileFormat::Csv));
        check("id,total\n", "csv", false, Ok(FileFormat::Csv));
        check("id,total\n", "log", true, Ok(FileFormat::Csv));
        check("id,total\n", "log", false, Ok(FileFormat::Json));
        check("nonsense\n{}", "jsonl", true, Ok(FileFormat::Json));
        check("PK\x03\x04", "csv", true, Ok(FileFormat::Workbook));
        check("<html>", "xls", true, Err("HTML or XML: export CSV or JSON"));
        check("PAR1", "", false, Err("a Parquet file: export CSV or JSON"));
    }
}
