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

/// Text has at most one control character in this many bytes. Compressed data has about one in ten.
const BYTES_PER_CONTROL_MIN: usize = 32;

/// A text of any length may have this many control characters, such as the end-of-file mark of DOS.
const STRAY_CONTROLS_MAX: usize = 8;

/// Detects the format from a file's first raw `bytes`, its first decoded `text` and its extension. Mapped columns
/// (`has_columns`) suggest CSV. Returns `None` for a binary file that is not a workbook.
pub(super) fn detect(bytes: &[u8], text: &[u8], extension: &str, has_columns: bool) -> Option<FileFormat> {
    if bytes.starts_with(b"PK\x03\x04") {
        return Some(FileFormat::Workbook);
    }
    let text = text.trim_ascii_start();
    if is_binary(text) {
        return None;
    }
    let second = text.get(1..).and_then(|rest| rest.trim_ascii_start().first());
    let is_json = match text.first() {
        Some(b'{') => true,
        Some(b'[') => second.is_none_or(|second| b"{[]\"".contains(second)),
        _ => false,
    };
    let is_table = ["csv", "tsv", "tab", "txt"].contains(&extension) || has_columns;
    Some(if is_json || ["json", "jsonl", "ndjson"].contains(&extension) || !is_table {
        FileFormat::Json
    } else {
        FileFormat::Csv
    })
}

/// Whether this is not the start of a text. Some databases write a NUL for an empty value, but not in a header.
fn is_binary(text: &[u8]) -> bool {
    // 0x1e starts each value of a JSON text sequence.
    let controls = text.iter().filter(|byte| byte.is_ascii_control() && !b"\0\t\n\r\x1e".contains(byte)).count();
    let mut first_line = text.iter().take_while(|byte| !b"\r\n".contains(byte));
    first_line.any(|byte| *byte == 0) || controls > STRAY_CONTROLS_MAX.max(text.len() / BYTES_PER_CONTROL_MIN)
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
        check("{\"userId\":1}", "csv", true, Some(FileFormat::Json));
        check("\n [ {", "txt", false, Some(FileFormat::Json));
        check("[Orders],total\n", "csv", false, Some(FileFormat::Csv));
        check("id,total\n", "csv", false, Some(FileFormat::Csv));
        check("id,total\n", "log", true, Some(FileFormat::Csv));
        check("id,total\n", "log", false, Some(FileFormat::Json));
        check("nonsense\n{}", "jsonl", true, Some(FileFormat::Json));
        check("PK\x03\x04", "csv", true, Some(FileFormat::Workbook));
        check("ORCID,email\n", "csv", false, Some(FileFormat::Csv));
        check("<id>,total\n1,\0\n\x1a", "csv", false, Some(FileFormat::Csv));
        check(&"\x1e{}\n".repeat(100), "", false, Some(FileFormat::Json));
        check("PAR1\x15\0", "csv", true, None);
        check("\ni\0d\0\n\0", "csv", true, None);
        check(&format!("%PDF-1.7\n{}", "x\x01yz\x12abcdefghijklmno".repeat(50)), "", false, None);
    }
}
