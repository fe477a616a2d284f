//! Filters that write a text for another program.

use std::fmt::Write;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};

use super::{Input, Made};
use crate::value::Value;

/// For the query of an address: white space becomes `+`.
pub(super) fn url_encode(input: &Input<'_>) -> Made {
    if input.value.is_nil() {
        return Ok(Value::Nil);
    }
    let mut encoded = String::new();
    for byte in input.value.to_text().bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'~' => encoded.push(char::from(byte)),
            b' ' => encoded.push('+'),
            _ => write!(encoded, "%{byte:02X}").unwrap_or_default(),
        }
    }
    Ok(Value::text(encoded))
}

pub(super) fn url_decode(input: &Input<'_>) -> Made {
    if input.value.is_nil() {
        return Ok(Value::Nil);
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
    Ok(Value::text(String::from_utf8_lossy(&decoded)))
}

pub(super) fn base64_encode(input: &Input<'_>) -> Made {
    Ok(Value::text(STANDARD.encode(&*input.value.to_text())))
}

pub(super) fn base64_url_safe_encode(input: &Input<'_>) -> Made {
    Ok(Value::text(URL_SAFE.encode(&*input.value.to_text())))
}

/// Of both alphabets.
pub(super) fn base64_decode(input: &Input<'_>) -> Made {
    let text = input.value.to_text();
    let bytes = STANDARD.decode(text.replace('-', "+").replace('_', "/"));
    let bytes = bytes.map_err(|error| format!("`{text}` is not valid base64: {error}"))?;
    String::from_utf8(bytes).map(Value::text).map_err(|_| format!("`{text}` does not decode to valid UTF-8"))
}

pub(super) fn json(input: &Input<'_>) -> Made {
    Ok(Value::text(input.value.to_json()))
}
