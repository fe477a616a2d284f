//! Filters for URL encoding, Base64 and JSON.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use percent_encoding::percent_decode_str;

use super::{FilterInput, FilterResult};
use crate::utm::url_component;
use crate::value::LiquidValue;

/// Encodes for a URL query, in which a space becomes `+`.
pub(super) fn url_encode(input: &FilterInput<'_>) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
    }
    Ok(LiquidValue::text(url_component(&input.value.to_text()).replace("%20", "+")))
}

pub(super) fn url_decode(input: &FilterInput<'_>) -> FilterResult {
    if input.value.is_nil() {
        return Ok(LiquidValue::Nil);
    }
    let text = input.value.to_text().replace('+', " ");
    Ok(LiquidValue::text(percent_decode_str(&text).decode_utf8_lossy()))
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
