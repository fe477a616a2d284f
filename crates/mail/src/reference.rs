//! Where a sent email carries the signed references by which reports and replies identify it.
//!
//! The full reference is in the `Message-ID`. A local part has room for only 64 bytes (RFC 5321 §4.5.3.1.1), so the
//! return path has a short one.

/// The hexadecimal digits of a send id.
const SEND_DIGITS: usize = 32;

/// The hexadecimal digits of a short reference: a send id and a signature.
pub const SHORT_DIGITS: usize = 52;

/// Returns the `Message-ID` of a send, with its angle brackets.
pub fn message_id(send: &str, reference: Option<&str>, domain: &str) -> String {
    match reference {
        Some(reference) => format!("<{send}.{reference}@{domain}>"),
        None => format!("<{send}@{domain}>"),
    }
}

/// Returns the references in a header that has message ids, in their order.
pub fn in_message_ids(header: &str) -> impl DoubleEndedIterator<Item = &str> {
    header.split(['<', '>', ' ', '\t', '\r', '\n']).filter_map(|id| {
        let (send, reference) = id.split_once('@')?.0.split_once('.')?;
        is_hex(send, SEND_DIGITS).then_some(reference)
    })
}

/// Returns the local part of a send's return path.
pub fn return_path(local_part: &str, short_reference: &str) -> String {
    format!("{local_part}+{short_reference}")
}

/// Returns the short reference in the first return path that a text mentions.
pub(crate) fn in_return_path(text: &str) -> Option<String> {
    text.split('+').skip(1).find_map(|rest| {
        let (digits, _) = rest.split_once('@')?;
        is_hex(digits, SHORT_DIGITS).then(|| digits.to_ascii_lowercase())
    })
}

fn is_hex(text: &str, digits: usize) -> bool {
    text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}
