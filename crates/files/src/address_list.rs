//! Recognises a list of addresses as people copy it from a mail program, with several on a line. Each address is a row.

use std::io::{self, BufRead as _, Read as _};

use crate::cell::{email, trimmed};
use crate::file_format::{self, FileFormat};
use crate::input::ByteSource;

/// A longer line is no list that somebody has copied. It has room for several hundred thousand addresses.
const LINE_BYTES_MAX: u64 = 16 << 20;

/// The most entries of a list, which is loaded whole. A longer file is read as a table.
const ENTRIES_MAX: usize = 2_000_000;

/// The separators to try. Outlook separates by semicolons, and does not quote a name such as `Smith, Bob`.
const SEPARATORS: [&[char]; 2] = [&[',', ';', '\t', '|'], &[';']];

/// The entries of a list, each with its line.
pub(crate) type AddressList = Vec<(u64, String)>;

/// Reads a text as a list, if it is one.
pub(crate) fn from_text(source: &ByteSource) -> io::Result<Option<AddressList>> {
    if file_format::detect(source.head(), &source.text_head()?, &source.extension(), true) != Some(FileFormat::Csv) {
        return Ok(None);
    }
    let mut text = source.text(source.bytes()?)?;
    let mut is_cut = false;
    let lines = std::iter::from_fn(|| {
        let mut line = Vec::new();
        let length = text.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line);
        is_cut = !length.as_ref().is_ok_and(|length| (*length as u64) < LINE_BYTES_MAX);
        (!is_cut && !line.is_empty()).then(|| String::from_utf8_lossy(&line).into_owned())
    });
    let split = |text: String| text.trim_end_matches(['\r', '\n']).split('\r').map(str::to_owned).collect::<Vec<_>>();
    let list = from_lines((1..).zip(lines.flat_map(split)));
    Ok(list.filter(|_| !is_cut))
}

/// Returns the entries if a line has several addresses, and none has an address beside other data. The first line may
/// be a heading. A later one without an address is an entry too, so that it is reported as invalid.
pub(crate) fn from_lines(lines: impl Iterator<Item = (u64, String)>) -> Option<AddressList> {
    let mut entries = Vec::new();
    let mut has_several = false;
    let mut is_first = true;
    for (number, line) in lines.filter(|(_, line)| !trimmed(line).is_empty()) {
        let may_be_heading = std::mem::take(&mut is_first);
        if let Some(addresses) = SEPARATORS.iter().find_map(|separators| addresses_in(&line, separators)) {
            has_several |= addresses.len() > 1;
            entries.extend(addresses.into_iter().map(|address| (number, address)));
        } else if cells(&line, SEPARATORS[0]).nth(1).is_some() || line.matches('@').count() > 1 {
            return None;
        } else if !may_be_heading || line.contains('@') {
            entries.push((number, trimmed(&line).to_owned()));
        }
        if entries.len() > ENTRIES_MAX {
            return None;
        }
    }
    has_several.then_some(entries)
}

/// Whether a cell is an email address or an international phone number.
pub(crate) fn is_address(cell: &str) -> bool {
    email::parse(cell).is_some() || is_international_number(cell)
}

/// Returns the addresses of a line that has nothing else. An email address beside a phone number is one person's row.
fn addresses_in(line: &str, separators: &[char]) -> Option<Vec<String>> {
    if separators == [';'] && !line.contains(';') {
        return None;
    }
    if cells(line, separators).all(is_international_number) {
        return Some(cells(line, separators).map(str::to_owned).collect());
    }
    let mut addresses = Vec::new();
    for cell in cells(line, separators) {
        for mailbox in cell.split_inclusive('>').map(trimmed) {
            if let Some((name, _)) = mailbox.rsplit_once('<') {
                let address = email::parse(&mailbox[name.len()..])?;
                // A display name may repeat the address, but another address in it would be lost.
                if name.to_lowercase().replace(&address, "").contains('@') {
                    return None;
                }
                addresses.push(address);
            } else {
                for word in mailbox.split_whitespace() {
                    addresses.push(email::parse(word.trim_matches(['"', '\'']))?);
                }
            }
        }
    }
    Some(addresses)
}

/// Splits a line outside the quotes of display names, and leaves out empty cells.
fn cells<'l>(line: &'l str, separators: &[char]) -> impl Iterator<Item = &'l str> {
    // A spreadsheet puts quotes around a whole cell, which may itself be a list.
    let line = trimmed(line);
    let inner = line.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|inner| !inner.contains('"'));
    let mut is_quoted = false;
    let ends_cell = move |sign: char| {
        is_quoted ^= sign == '"';
        !is_quoted && separators.contains(&sign)
    };
    inner
        .unwrap_or(line)
        .split(ends_cell)
        .map(|cell| trimmed(trimmed(cell).trim_matches('"')))
        .filter(|it| !it.is_empty())
}

fn is_international_number(cell: &str) -> bool {
    let digits = cell.bytes().filter(u8::is_ascii_digit).count();
    let is_part = |sign: char| sign.is_ascii_digit() || sign.is_whitespace() || "-()./".contains(sign);
    cell.strip_prefix('+').is_some_and(|rest| rest.chars().all(is_part)) && digits > 5
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_file_of_nothing_but_addresses_is_a_list() {
        for (text, expected) in [
            ("a@x.org, b@x.org,c@x.org,", Some("a@x.org b@x.org c@x.org")),
            ("a@x.org;b@x.org\n\nc@x.org\td@x.org", Some("a@x.org b@x.org c@x.org d@x.org")),
            ("a@x.org b@x.org", Some("a@x.org b@x.org")),
            ("\"a@x.org, b@x.org\"", Some("a@x.org b@x.org")),
            (r#"Ada <a@x.org>, "Smith, Bob" <B@x.org>, 'c@x.org' <c@x.org>"#, Some("a@x.org b@x.org c@x.org")),
            ("Lee, Al <a@x.org>; Smith, Bob <b@x.org>", Some("a@x.org b@x.org")),
            ("Email\na@x.org, b@x.org\nc(at)x.org", Some("a@x.org b@x.org c(at)x.org")),
            ("+4915112345678, +4915187654321", Some("+4915112345678 +4915187654321")),
            ("a@x.org\nb@x.org", None),
            ("a@x.org,+4915112345678", None),
            ("a@x.org,b@x.org,unsubscribed", None),
            ("Email,Owner\na@x.org,b@x.org", None),
            ("a@x.org Bob <b@x.org>; c@x.org", None),
        ] {
            let list = from_lines((1..).zip(text.lines().map(str::to_owned)));
            let entries = list.map(|list| list.into_iter().map(|(_, entry)| entry).collect::<Vec<_>>().join(" "));
            assert_eq!(entries.as_deref(), expected, "{text}");
        }
    }
}
