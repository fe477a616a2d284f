//! Writes a flat row as a line of JSON, straight into a buffer.

use jiff::Timestamp;
use jiff::fmt::temporal::DateTimePrinter;
use serde_json::{Value, to_writer};

use crate::redaction::SignedLinks;

const TIME_PRINTER: DateTimePrinter = DateTimePrinter::new().precision(Some(3));

/// The name of a column, which needs no escaping, and its value.
pub type Column<'a> = (&'a str, ColumnValue<'a>);

/// The value of a column.
#[derive(Clone, Copy)]
pub enum ColumnValue<'a> {
    /// A string.
    Text(&'a str),
    /// A whole number.
    Integer(u64),
    /// A number with a fraction.
    Decimal(f64),
    /// True or false.
    Bool(bool),
    /// An instant, which is written with milliseconds.
    Time(Timestamp),
    /// The JSON of a list or an object, which is written as a string.
    Nested(&'a str),
    /// Any of the above.
    Any(&'a Value),
}

/// Appends one line with the columns of all `groups`, ordered by name. It hides signed links first, because a link that
/// is wrapped over two lines is not recognised once it is escaped.
pub fn write(out: &mut Vec<u8>, groups: &[&[Column<'_>]], links: &SignedLinks) {
    let mut columns = groups.concat();
    // Most names differ in their first byte, which is much cheaper to compare.
    columns.sort_unstable_by_key(|(name, _)| (name.bytes().next(), *name));
    out.push(b'{');
    for (index, (name, value)) in columns.into_iter().enumerate() {
        out.extend_from_slice(if index == 0 { b"\"" } else { b",\"" });
        out.extend_from_slice(name.as_bytes());
        out.extend_from_slice(b"\":");
        write_value(out, value, links).expect("nested JSON is valid, and writing to memory cannot fail");
    }
    out.extend_from_slice(b"}\n");
}

fn write_value(out: &mut Vec<u8>, value: ColumnValue<'_>, links: &SignedLinks) -> serde_json::Result<()> {
    match value {
        ColumnValue::Text(text) if links.may_be_in(text.as_bytes()) => write_without_links(out, text.into(), links),
        ColumnValue::Nested(json) if links.may_be_in(json.as_bytes()) => {
            write_without_links(out, serde_json::from_str(json)?, links)
        }
        ColumnValue::Any(value) => write_without_links(out, value.clone(), links),
        ColumnValue::Text(text) | ColumnValue::Nested(text) => to_writer(out, text),
        ColumnValue::Integer(number) => to_writer(out, &number),
        ColumnValue::Decimal(number) => to_writer(out, &number),
        ColumnValue::Bool(truth) => to_writer(out, &truth),
        ColumnValue::Time(at) => to_writer(out, &TIME_PRINTER.timestamp_to_string(&at)),
    }
}

fn write_without_links(out: &mut Vec<u8>, mut value: Value, links: &SignedLinks) -> serde_json::Result<()> {
    hide_links(&mut value, links);
    if value.is_object() || value.is_array() { to_writer(out, &value.to_string()) } else { to_writer(out, &value) }
}

fn hide_links(value: &mut Value, links: &SignedLinks) {
    match value {
        Value::String(text) if links.may_be_in(text.as_bytes()) => links.hide(text),
        Value::Array(items) => items.iter_mut().for_each(|item| hide_links(item, links)),
        Value::Object(fields) => fields.values_mut().for_each(|field| hide_links(field, links)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::ColumnValue::{Decimal, Nested, Text, Time};
    use super::*;

    #[test]
    fn line_has_sorted_columns_and_no_signed_link() {
        let own = [("d", Text("shop.example/u/abc")), ("a", Nested(r#"["shop.example/u/ab\nc"]"#))];
        let common = [("b", Time(Timestamp::UNIX_EPOCH)), ("c", Decimal(2.0))];
        let mut line = Vec::new();
        write(&mut line, &[&own, &common], &SignedLinks::new("https://shop.example", &["/u/"]));
        assert_eq!(
            String::from_utf8(line).unwrap().trim_end(),
            r#"{"a":"[\"shop.example/u/hidden\"]","b":"1970-01-01T00:00:00.000Z","c":2.0,"d":"shop.example/u/hidden"}"#
        );
    }
}
