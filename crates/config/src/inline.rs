//! Lists, tables and quoted texts in one line, as the environment has them: `[a:7401, b:7401]`, `{path=out.jsonl, type=file}`, `"12"`.

use std::str::FromStr;

use super::written::{Data, Place, Written};

/// The deepest nesting; the configuration itself has less.
const DEPTH_MAX: usize = 8;

/// The text that somebody means who writes `raw`: without the spaces and the double quotes around it. Single ones belong to it, unless
/// they enclose one character alone.
pub(super) fn text(raw: &str) -> String {
    let raw = raw.trim();
    if raw.starts_with('\'') && raw.chars().count() != 3 {
        return raw.to_owned();
    }
    let mut line = Line { rest: raw, place: &Place::Default };
    match line.quoted() {
        Some(text) if line.rest.is_empty() => text,
        _ => raw.to_owned(),
    }
}

/// The items of a list; a text without brackets is a list as well. `None` if a bracket or quote has no other one.
pub(super) fn list(text: &str, place: &Place) -> Option<Vec<Written>> {
    if text.starts_with('[') {
        return match value(text, place)? {
            Data::List(items) => Some(items),
            Data::Text(_) | Data::Table(_) => None,
        };
    }
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    Some(items.map(|item| Written { place: place.clone(), data: Data::Text(item.to_owned()) }).collect())
}

/// Makes a table of a text that is written as one.
pub(super) fn open_table(written: &mut Written) {
    if let Data::Text(text) = &written.data
        && text.starts_with('{')
        && let Some(table @ Data::Table(_)) = value(text, &written.place)
    {
        written.data = table;
    }
}

fn value(text: &str, place: &Place) -> Option<Data> {
    let mut line = Line { rest: text, place };
    let value = line.value(DEPTH_MAX)?;
    line.rest.is_empty().then_some(value.data)
}

/// What has not been read yet.
struct Line<'t> {
    rest: &'t str,
    place: &'t Place,
}

impl Line<'_> {
    fn value(&mut self, depth: usize) -> Option<Written> {
        let depth = depth.checked_sub(1)?;
        self.rest = self.rest.trim_start();
        let data = match self.rest.chars().next() {
            Some('[') => Data::List(self.between(']', |line| line.value(depth))?),
            Some('{') => Data::Table(self.between('}', |line| line.field(depth))?.into_iter().collect()),
            Some('"' | '\'') => Data::Text(self.quoted()?),
            _ => Data::Text(self.until([',', '[', ']', '{', '}'])?),
        };
        self.rest = self.rest.trim_start();
        Some(Written { place: self.place.clone(), data })
    }

    /// `name = value`
    fn field(&mut self, depth: usize) -> Option<(String, Written)> {
        let name = if self.rest.starts_with('"') { self.quoted()? } else { self.until(['=', ',', '}'])? };
        self.rest = self.rest.trim_start().strip_prefix('=')?;
        Some((name, self.value(depth)?))
    }

    /// What stands between the bracket here and the one that closes it, with commas between.
    fn between<T>(&mut self, close: char, item: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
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

    /// A text in double quotes, with the escapes of TOML, or in single ones, as it is.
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

    /// The words up to one of these signs; none if there are no words.
    fn until<const SIGNS: usize>(&mut self, signs: [char; SIGNS]) -> Option<String> {
        let end = self.rest.find(signs).unwrap_or(self.rest.len());
        let (words, rest) = self.rest.split_at(end);
        self.rest = rest;
        let words = words.trim();
        (!words.is_empty()).then(|| words.to_owned())
    }
}

#[cfg(test)]
mod tests;
