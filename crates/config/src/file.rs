//! The configuration file: TOML, of which every value keeps its line.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::error::ConfigError;
use super::written::{Data, Place, Written};

/// What a file says.
pub(super) fn read(path: &Path) -> Result<Written, ConfigError> {
    let refused = |message: String| ConfigError::new("", format!("{} {message}", path.display()));
    let bytes = fs::read(path).map_err(|error| match error.kind() {
        ErrorKind::NotFound => refused("does not exist: check the path of the configuration file".to_owned()),
        _ => refused(format!("cannot be read: {error}")),
    })?;
    let text =
        String::from_utf8(bytes).map_err(|_| refused("is not valid UTF-8: save it with that encoding".to_owned()))?;
    let file = File { path: Arc::from(path), text: &text };
    let table = DeTable::parse(&text).map_err(|error| {
        // Not the error as a whole: that shows the line, which may hold a secret.
        let place = error.span().unwrap_or_default().start;
        let what =
            if file.lacks_quotes(place) { "strings must be quoted, as in `key = \"value\"`" } else { error.message() };
        ConfigError::new("", format!("invalid TOML: {what}")).placed(file.place(place))
    })?;
    Ok(Written { place: file.place(0), data: file.table(table.get_ref()) })
}

/// A file that is being read.
struct File<'t> {
    path: Arc<Path>,
    text: &'t str,
}

impl File<'_> {
    fn table(&self, table: &DeTable<'_>) -> Data {
        let field = |(name, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| {
            let name: &std::borrow::Cow<'_, str> = name.get_ref();
            (name.clone().into_owned(), self.value(value))
        };
        Data::Table(table.iter().map(field).collect())
    }

    fn value(&self, value: &Spanned<DeValue<'_>>) -> Written {
        let data = match value.get_ref() {
            DeValue::Table(table) => self.table(table),
            DeValue::Array(items) => Data::List(items.iter().map(|item| self.value(item)).collect()),
            DeValue::String(text) => Data::Text(text.clone().into_owned()),
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) => {
                Data::Text(self.text.get(value.span()).unwrap_or_default().to_owned())
            }
        };
        Written { place: self.place(value.span().start), data }
    }

    /// Whether the value on the line of a byte is neither in quotes nor anything else that TOML knows.
    fn lacks_quotes(&self, byte: usize) -> bool {
        let before = self.text.get(..byte).unwrap_or_default();
        let line = self.text[before.rfind('\n').map_or(0, |end| end + 1)..].lines().next().unwrap_or_default();
        let value = line.split_once('=').map(|(_, value)| value.split('#').next().unwrap_or_default().trim());
        let is_number = |value: &str| value.parse::<f64>().is_ok() && (!value.starts_with('0') || value.len() == 1);
        value.is_some_and(|value| {
            !value.starts_with(['"', '\'', '[', '{']) && !is_number(value) && !["true", "false"].contains(&value)
        })
    }

    /// The place of a byte.
    fn place(&self, byte: usize) -> Place {
        let before = self.text.as_bytes().iter().take(byte);
        Place::File { path: Arc::clone(&self.path), line: 1 + before.filter(|byte| **byte == b'\n').count() }
    }
}
