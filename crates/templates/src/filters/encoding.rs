//! Filters for URL encoding, Base64 and JSON.

use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

use super::{FilterInput, FilterResult};
use crate::value::LiquidValue;

/// Encodes for a URL query, in which a space becomes `+`.
pub(super) fn url_encode(input: &FilterInput<'_>) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
    }
    let mut encoded = String::new();
    for byte in input.value.to_text().bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => encoded.push(char::from(byte)),
            b' ' => encoded.push('+'),
            _ => write!(encoded, "%{byte:02X}").unwrap_or_default(),
        }
    }
    Ok(LiquidValue::text(encoded))
}

pub(super) fn url_decode(input: &FilterInput<'_>) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
    }
    let text = input.value.to_text();
    let mut decoded = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        let code = || {
            let digits = std::str::from_utf8(after.get(..2)?).ok()?;
            u8::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
        };
        rest = after;
        match (first, (*first == b'%').then(code).flatten()) {
            (_, Some(byte)) => {
                decoded.push(byte);
                rest = &after[2..];
            }
            (b'+', None) => decoded.push(b' '),
            (byte, None) => decoded.push(*byte),
        }
    }
    Ok(LiquidValue::text(String::from_utf8_lossy(&decoded)))
}

pub(super) fn base64_encode(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(STANDARD.encode(&*input.value.to_text())))
}

pub(super) fn base64_url_safe_encode(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(URL_SAFE.encode(&*input.value.to_text())))
}

/// Decodes both the standard and the URL-safe alphabet.
pub(super) fn base64_decode(input: &FilterInput<'_>) -> FilterResult {
    let text = input.value.to_text();
    let bytes = STANDARD.decode(text.replace('-', "+").replace('_', "/"));
    let bytes = bytes.map_err(|error| format!("`{text}` is not valid base64: {error}"))?;
    String::from_utf8(bytes).map(LiquidValue::text).map_err(|_| format!("`{text}` does not decode to valid UTF-8"))
}

pub(super) fn json(input: &FilterInput<'_>) -> FilterResult {
    Ok(LiquidValue::text(input.value.to_json()))
}
