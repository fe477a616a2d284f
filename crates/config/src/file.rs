//! Reads the TOML configuration file, and keeps the line number of every value.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::error::NodeConfigError;
use super::raw_value::{RawData, RawValue, ValueOrigin};

pub(super) fn read(path: &Path) -> Result<RawValue, NodeConfigError> {
    let refused = |message: String| NodeConfigError::new("", format!("{} {message}", path.display()));
    let text = baton_text::read_file(path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => refused("does not exist: check the path of the configuration file".to_owned()),
        _ => refused(format!("cannot be read: {error}")),
    })?;
    let file = TomlFile { path: Arc::from(path), text: &text };
    let table = DeTable::parse(&text).map_err(|error| {
        // Use only the message. The full error quotes the line, which may contain a secret.
        let offset = error.span().unwrap_or_default().start;
        let what =
            if file.lacks_quotes(offset) { "strings must be quoted, as in `key = \"value\"`" } else { error.message() };
        NodeConfigError::new("", format!("invalid TOML: {what}")).with_origin(file.origin_at(offset))
    })?;
    Ok(RawValue { origin: file.origin_at(0), data: file.table(table.get_ref()) })
}

/// A file that is being read.
struct TomlFile<'t> {
    path: Arc<Path>,
    text: &'t str,
}

impl TomlFile<'_> {
    fn table(&self, table: &DeTable<'_>) -> RawData {
        let field = |(name, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
            let name: &std::borrow::Cow<'_, str> = name.get_ref();
            (name.clone().into_owned(), self.value(value))
        };
        RawData::Table(table.iter().map(field).collect())
    }

    fn value(&self, value: &Spanned<DeValue<'_>>) -> RawValue {
        let data = match value.get_ref() {
            DeValue::Table(table) => self.table(table),
            DeValue::Array(items) => RawData::List(items.iter().map(|item| self.value(item)).collect()),
            DeValue::String(text) => RawData::Text(text.clone().into_owned()),
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) => {
                RawData::Text(self.text.get(value.span()).unwrap_or_default().to_owned())
            }
        };
        RawValue { origin: self.origin_at(value.span().start), data }
    }

    /// Returns whether the value on the line at this byte offset is unquoted and is not any other kind of TOML value.
    fn lacks_quotes(&self, byte: usize) -> bool {
        let before = self.text.get(..byte).unwrap_or_default();
        let line = self.text[before.rfind('\n').map_or(0, |end| end + 1)..].lines().next().unwrap_or_default();
        let value = line.split_once('=').map(|(_, value)| value.split('#').next().unwrap_or_default().trim());
        let is_number = |value: &str| value.parse::<f64>().is_ok() && (!value.starts_with('0') || value.len() == 1);
        value.is_some_and(|value| {
            !value.starts_with(['"', '\'', '[', '{']) && !is_number(value) && !["true", "false"].contains(&value)
        })
    }

    /// Returns the file and line of a byte offset.
    fn origin_at(&self, byte: usize) -> ValueOrigin {
        let before = self.text.as_bytes().iter().take(byte);
        ValueOrigin::File { path: Arc::clone(&self.path), line: 1 + before.filter(|byte| **byte == b'\n').count() }
    }
}
