//! Parses the one-line lists, tables and quoted strings of environment variables: `[a:7401, b:7401]`,
//! `{path=out.jsonl, type=file}`, `"12"`.

use std::str::FromStr;

use super::raw_value::{RawData, RawValue, ValueOrigin};

/// The deepest nesting; the configuration itself has less.
const DEPTH_MAX: usize = 8;

/// Strips surrounding spaces and double quotes. Single quotes are kept, unless they enclose exactly one character.
pub(super) fn unquote(raw: &str) -> String {
    let raw = raw.trim();
    if raw.starts_with('\'') && raw.chars().count() != 3 {
        return raw.to_owned();
    }
    let mut line = InlineParser { rest: raw, origin: &ValueOrigin::Default };
    match line.quoted() {
        Some(text) if line.rest.is_empty() => text,
        _ => raw.to_owned(),
    }
}

/// Parses a list, whose brackets are optional. Returns `None` if a bracket or quote is unbalanced.
pub(super) fn parse_list(text: &str, origin: &ValueOrigin) -> Option<Vec<RawValue>> {
    if text.starts_with('[') {
        return match parse_value(text, origin)? {
            RawData::List(items) => Some(items),
            RawData::Text(_) | RawData::Table(_) => None,
        };
    }
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    Some(items.map(|item| RawValue { origin: origin.clone(), data: RawData::Text(item.to_owned()) }).collect())
}

/// Replaces a string that has table syntax with the parsed table.
pub(super) fn expand_table(written: &mut RawValue) {
    if let RawData::Text(text) = &written.data
        && text.starts_with('{')
        && let Some(table @ RawData::Table(_)) = parse_value(text, &written.origin)
    {
        written.data = table;
    }
}

fn parse_value(text: &str, origin: &ValueOrigin) -> Option<RawData> {
    let mut line = InlineParser { rest: text, origin };
    let value = line.value(DEPTH_MAX)?;
    line.rest.is_empty().then_some(value.data)
}

/// A parser over the unread rest of a line.
struct InlineParser<'t> {
    rest: &'t str,
    origin: &'t ValueOrigin,
}

impl InlineParser<'_> {
    fn value(&mut self, depth: usize) -> Option<RawValue> {
        let depth = depth.checked_sub(1)?;
        self.rest = self.rest.trim_start();
        let data = match self.rest.chars().next() {
            Some('[') => RawData::List(self.delimited(']', |line| line.value(depth))?),
            Some('{') => RawData::Table(self.delimited('}', |line| line.field(depth))?.into_iter().collect()),
            Some('"' | '\'') => RawData::Text(self.quoted()?),
            _ => RawData::Text(self.until([',', '[', ']', '{', '}'])?),
        };
        self.rest = self.rest.trim_start();
        Some(RawValue { origin: self.origin.clone(), data })
    }

    /// Parses `name = value`.
    fn field(&mut self, depth: usize) -> Option<(String, RawValue)> {
        let name = if self.rest.starts_with('"') { self.quoted()? } else { self.until(['=', ',', '}'])? };
        self.rest = self.rest.trim_start().strip_prefix('=')?;
        Some((name, self.value(depth)?))
    }

    /// Parses comma-separated items from the current bracket up to `close`.
    fn delimited<T>(&mut self, close: char, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.rest = self.rest.get(1..)?.trim_start();
        let mut items = Vec::new();
        loop {
            if let Some(rest) = self.rest.strip_prefix(close) {
                self.rest = rest;
                return Some(items);
            }
            items.push(item(self)?);
            match self.rest.strip_prefix(',') {
                Some(rest) => self.rest = rest.trim_start(),
                None if self.rest.starts_with(close) => (),
                None => return None,
            }
        }
    }

    /// Parses a string in double quotes with TOML escapes, or a literal string in single quotes.
    fn quoted(&mut self) -> Option<String> {
        if let Some(inner) = self.rest.strip_prefix('\'') {
            let (text, rest) = inner.split_once('\'')?;
            self.rest = rest;
            return Some(text.to_owned());
        }
        let inner = self.rest.strip_prefix('"')?;
        let mut is_escaped = false;
        let end = inner.find(|character| {
            let ends = character == '"' && !is_escaped;
            is_escaped = character == '\\' && !is_escaped;
            ends
        })?;
        let (quoted, rest) = self.rest.split_at(end + 2);
        self.rest = rest;
        toml::Value::from_str(quoted).ok()?.as_str().map(str::to_owned)
    }

    /// Consumes the text up to one of the delimiters. Returns `None` if that text is empty.
    fn until<const SIGNS: usize>(&mut self, delimiters: [char; SIGNS]) -> Option<String> {
        let end = self.rest.find(delimiters).unwrap_or(self.rest.len());
        let (words, rest) = self.rest.split_at(end);
        self.rest = rest;
        let words = words.trim();
        (!words.is_empty()).then(|| words.to_owned())
    }
}

#[cfg(test)]
mod tests;
