//! Pagination: page size limits and page tokens.
//!
//! A token is opaque to clients. It is the hex encoding of a cursor, which marks where the next page starts, and of a
//! checksum over the cursor and the list's name. A truncated or invented token, or one from another list, is therefore
//! refused instead of yielding a wrong page.

use std::str::FromStr;

use baton_wire::limits::{PAGE_SIZE_DEFAULT, PAGE_SIZE_MAX};

use crate::request::{RequestError, invalid_field};

/// Validates a requested page size. 0 selects the default.
pub fn size(requested: i32) -> Result<usize, RequestError> {
    match usize::try_from(requested) {
        Ok(0) => Ok(PAGE_SIZE_DEFAULT),
        Ok(size) if size <= PAGE_SIZE_MAX => Ok(size),
        _ => Err(invalid_field(
            "page_size",
            format!(
                "{requested} is out of range: expected 1 to {PAGE_SIZE_MAX}, or 0 for the default of {PAGE_SIZE_DEFAULT}"
            ),
        )),
    }
}

/// Encodes a cursor as a page token. `list` must identify the list and all of its filters.
pub fn encode_token(list: &str, cursor: &str) -> String {
    hex::encode(cursor) + &hex::encode(checksum(list, cursor).to_be_bytes())
}

/// Returns the cursor in a token, or `None` for the empty token, which requests the first page.
pub fn decode_token(list: &str, token: &str) -> Result<Option<String>, RequestError> {
    if token.is_empty() {
        return Ok(None);
    }
    decode(list, token).map(Some).ok_or_else(invalid_token)
}

/// Like [`decode_token`], for a cursor that is a number.
pub fn decode_numeric_token<T: FromStr>(list: &str, token: &str) -> Result<Option<T>, RequestError> {
    decode_token(list, token)?.map(|cursor| cursor.parse().map_err(|_| invalid_token())).transpose()
}

/// Returns the error for a token that this list did not issue.
pub fn invalid_token() -> RequestError {
    let instead = "pass `next_page_token` from the previous response with the same filters, or omit it";
    invalid_field("page_token", format!("is not valid for this list: {instead}"))
}

fn decode(list: &str, token: &str) -> Option<String> {
    let (cursor, sum) = token.split_at_checked(token.len().checked_sub(CHECKSUM_DIGITS)?)?;
    let sum = u32::from_str_radix(sum, 16).ok()?;
    let cursor = String::from_utf8(hex::decode(cursor).ok()?).ok()?;
    (checksum(list, &cursor) == sum).then_some(cursor)
}

/// The length of the checksum in hexadecimal digits.
const CHECKSUM_DIGITS: usize = 8;

/// Computes 32-bit FNV-1a, which is enough to detect accidents. A token grants no access, so forging one gains nothing.
fn checksum(list: &str, cursor: &str) -> u32 {
    let bytes = list.bytes().chain([0]).chain(cursor.bytes());
    bytes.fold(0x811c_9dc5, |sum, byte| (sum ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_round_trips_through_its_token() {
        for cursor in ["", "17", "3/ümlaut/ff00"] {
            assert_eq!(decode_token("timeline a", &encode_token("timeline a", cursor)), Ok(Some(cursor.to_owned())));
        }
        assert_eq!(decode_token("timeline a", ""), Ok(None), "the first page has no token");
    }

    #[test]
    fn corrupt_tokens_and_tokens_of_other_lists_are_refused() {
        let good = encode_token("timeline a", "17");
        for (list, bad) in [
            ("timeline b", good.as_str()),
            ("timeline a", &good[1..]),
            ("timeline a", "zz"),
            ("timeline a", "ä1234567"),
        ] {
            let error = decode_token(list, bad).unwrap_err();
            assert!(matches!(error, RequestError::InvalidField { field: "page_token", .. }), "{list} {bad}: {error}");
        }
    }

    #[test]
    fn sizes_are_within_bounds() {
        for (requested, expected) in [(0, Some(100)), (1, Some(1)), (1_000, Some(1_000)), (1_001, None), (-1, None)] {
            assert_eq!(size(requested).ok(), expected, "{requested}");
        }
    }
}
