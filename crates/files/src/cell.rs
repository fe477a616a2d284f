//! Parses a cell as a string, number, boolean or time. An ambiguous value is refused, unless other cells of its column
//! settle the format.

mod blank;
pub(crate) mod boolean;
mod damage;
mod date;
pub(crate) mod email;
mod evidence;
pub(crate) mod inference;
mod money;
mod number;
mod offset;
mod time;

use std::borrow::Cow;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::Value;

pub(super) use blank::{guarded_digits, is_non_text_null_marker, is_null_marker, text, trimmed, unwrap_cell};
pub use date::DayOrder;
pub use evidence::ColumnEvidence;
pub(crate) use money::currency;
pub use number::DecimalSign;
use number::NumberError;
use time::CellTimeError;

/// How the cells of a column are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CellType {
    /// Keeps the type that the value has in JSON.
    Json,
    /// Text without the spaces around it.
    Text,
    /// Unchanged text, including spaces, `NULL` and damaged values.
    Verbatim,
    /// An identifier.
    Id,
    /// An email address, in lower case.
    Email,
    /// A number, with its decimal sign if that is known.
    Number(Option<DecimalSign>),
    /// Yes or no.
    Bool,
    /// An event's timestamp. An unrecognised value is left for the node to refuse.
    EventTime(Option<DayOrder>),
    /// An instant.
    Time(Option<DayOrder>),
    /// A day.
    Date(Option<DayOrder>),
}

/// The facts about a column that are needed to parse its cells.
pub(super) struct ColumnContext<'a> {
    /// The column's header.
    pub(super) name: &'a str,
    /// The time zone for times without an offset.
    pub(super) zone: Option<&'a TimeZone>,
    /// A program wrote the file, not a localised spreadsheet. `1.250` is then a decimal, unless the column implies
    /// otherwise.
    pub(super) assumes_decimal_point: bool,
    /// Returns the format that the whole column implies. Called only for an ambiguous cell.
    pub(super) evidence: &'a dyn Fn() -> ColumnEvidence,
}

/// Why a cell cannot be imported.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CellError {
    /// The cell does not have its column's type, or is damaged.
    #[error("`{text}` in column `{column}` {fault}")]
    Invalid {
        /// The cell.
        text: String,
        /// The name of its column.
        column: String,
        /// What is wrong and what to write instead.
        fault: String,
    },
    /// An id or a phone number has a fraction of zero.
    #[error(
        "`{text}` in column `{column}` is written as a float: export the column as text, or add --integer-ids to read \
         it without the fraction"
    )]
    FloatId {
        /// The cell.
        text: String,
        /// The name of its column.
        column: String,
    },
    /// An id has lost characters, so that different ids could be equal.
    #[error("the ID `{id}` has undecodable characters: pass the correct `--encoding`, or export the file as UTF-8")]
    UndecodableId {
        /// The id.
        id: String,
    },
}

impl CellType {
    /// Returns the name of a type that can be inferred.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Number(_) => "number",
            Self::Bool => "bool",
            Self::Date(_) => "date",
            Self::Time(_) | Self::EventTime(_) => "time",
            Self::Json | Self::Text | Self::Verbatim | Self::Id | Self::Email => "text",
        }
    }

    /// Parses a cell. Returns `None` if it is empty.
    pub(super) fn read(self, cell: &Value, column: &ColumnContext<'_>) -> Result<Option<Value>, CellError> {
        if cell.is_null() {
            return Ok(None);
        }
        let text = match (self, scalar_text(cell)) {
            (Self::Json, _) | (_, None) => return Ok(Some(json_value(cell)).filter(|value| !value.is_null())),
            // A float id may have lost digits, which the conversion to an event checks.
            (Self::Id, _) if cell.is_f64() => return Ok(Some(cell.clone())),
            (Self::Verbatim, Some(text)) => return Ok((!text.is_empty()).then(|| Value::from(text))),
            (_, Some(text)) => text,
        };
        let text = unwrap_cell(&text);
        let is_nothing = if self == Self::Text { is_null_marker(text) } else { is_non_text_null_marker(text) };
        if is_nothing {
            return Ok(None);
        }
        let invalid = |fault| CellError::Invalid { text: text.to_owned(), column: column.name.to_owned(), fault };
        self.value(text, column).map(Some).map_err(invalid)
    }

    fn value(self, text: &str, column: &ColumnContext<'_>) -> Result<Value, String> {
        match self {
            Self::Id if is_totals_label(text) => {
                Err("marks a row of totals, not a customer: delete the row".to_owned())
            }
            // Python's form of a long id that has become a float.
            Self::Id if text.contains("e+") => undamaged_string(&text.replace("e+", "E+"), column).map(|_| text.into()),
            Self::Json | Self::Text | Self::Verbatim | Self::Id => undamaged_string(text, column),
            Self::Email => email::parse(text).map(Value::from).ok_or_else(|| "is not an email address".to_owned()),
            Self::Number(decimal) => parse_number(text, decimal, column),
            Self::Bool => boolean::parse(text).map(Value::from).ok_or_else(|| "is neither true nor false".to_owned()),
            // Keep a valid timestamp unchanged, because a node recognises a late duplicate by its message id and this
            // exact string.
            Self::EventTime(_) if text.parse::<Timestamp>().is_ok() => Ok(text.into()),
            Self::EventTime(order) => match time::parse(text) {
                None => reject_serial_date(text).map(|()| text.into()),
                Some(time) => instant(&time, order, column),
            },
            Self::Time(order) => instant(&parse_time(text)?, order, column),
            Self::Date(order) => {
                let completed = date::with_leap_year(text);
                let time = parse_time(completed.as_deref().unwrap_or(text))?;
                let date = with_day_order(order, column, |order| time.date(order, column.zone));
                let date = date.map_err(|error| time_error_message(&error, "date", column))?;
                Ok(if completed.is_some() { date.strftime("--%m-%d").to_string() } else { date.to_string() }.into())
            }
        }
    }
}

/// Returns a scalar cell as a string; `None` for lists and objects.
fn scalar_text(cell: &Value) -> Option<Cow<'_, str>> {
    match cell {
        Value::String(text) => Some(text.into()),
        Value::Number(number) => Some(number.to_string().into()),
        Value::Bool(value) => Some(if *value { "TRUE" } else { "FALSE" }.into()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Keeps a JSON value's type, but turns a string that marks a missing value into `null`.
fn json_value(cell: &Value) -> Value {
    match cell {
        Value::String(text) if is_null_marker(trimmed(text)) => Value::Null,
        Value::String(text) => trimmed(text).into(),
        other => other.clone(),
    }
}

/// Returns the string, or an error if a spreadsheet has damaged it.
fn undamaged_string(text: &str, column: &ColumnContext<'_>) -> Result<Value, String> {
    let advice = |fault| format!("{fault}, or import it unchanged with `{}:text`", column.name);
    damage::detect(text).map_or_else(|| Ok(text.into()), |fault| Err(advice(fault)))
}

/// Whether the text labels a spreadsheet's row of totals, which would otherwise become a customer.
fn is_totals_label(text: &str) -> bool {
    const TOTALS: [&str; 12] = [
        "total",
        "totals",
        "grand total",
        "subtotal",
        "sum",
        "summe",
        "gesamt",
        "gesamtsumme",
        "somme",
        "suma",
        "totale",
        "total general",
    ];
    text.len() <= 14 && TOTALS.contains(&text.trim_end_matches(':').to_lowercase().as_str())
}

fn parse_number(text: &str, decimal: Option<DecimalSign>, column: &ColumnContext<'_>) -> Result<Value, String> {
    let name = column.name;
    let written = number::parse(text).ok_or("is not a number")?;
    let decimal = match &written {
        number::CellNumber::Ambiguous { sign, .. } if decimal.is_none() => {
            let plain = column.assumes_decimal_point && *sign == DecimalSign::Point;
            (column.evidence)().decimal().or(plain.then_some(DecimalSign::Point))
        }
        _ => decimal,
    };
    written.number(decimal).map(Value::Number).map_err(|error| match error {
        NumberError::Ambiguous => format!(
            "has an ambiguous separator: use `{name}:number-comma` if this column has decimal commas, or \
             `{name}:number-point` if it has decimal points"
        ),
        NumberError::Inexact => format!("has too many digits to store as a number: use `{name}:text`"),
    })
}

fn parse_time(text: &str) -> Result<time::CellTime, String> {
    reject_serial_date(text)?;
    time::parse(text).ok_or_else(|| "is not a recognised time: use a format like `2026-05-01T09:00:00Z`".to_owned())
}

/// Refuses a spreadsheet's serial date, such as `46082.375`.
fn reject_serial_date(text: &str) -> Result<(), String> {
    let is_of_our_time = text.parse::<f64>().is_ok_and(|number| (20_000.0..80_000.0).contains(&number));
    if is_of_our_time && !text.contains(['e', 'E']) {
        return Err("is a spreadsheet serial date: format the column as a date and export again".to_owned());
    }
    Ok(())
}

fn instant(time: &time::CellTime, order: Option<DayOrder>, column: &ColumnContext<'_>) -> Result<Value, String> {
    let instant = with_day_order(order, column, |order| time.instant(order, column.zone));
    instant.map(|instant| instant.to_string().into()).map_err(|error| time_error_message(&error, "time", column))
}

/// Calls `read` with `order`, and consults the column's evidence only if the date is ambiguous.
fn with_day_order<T>(
    order: Option<DayOrder>,
    column: &ColumnContext<'_>,
    read: impl Fn(Option<DayOrder>) -> Result<T, CellTimeError>,
) -> Result<T, CellTimeError> {
    match read(order) {
        Err(CellTimeError::AmbiguousOrder) => read((column.evidence)().order()),
        found => found,
    }
}

fn time_error_message(error: &CellTimeError, cell_type: &str, column: &ColumnContext<'_>) -> String {
    let name = column.name;
    match error {
        CellTimeError::AmbiguousOrder => format!(
            "is an ambiguous date: use `{name}:{cell_type}-dmy` if the day comes first in this column, or \
             `{name}:{cell_type}-mdy` if the month does"
        ),
        CellTimeError::MissingZone => "has no time zone: add --timezone, such as `--timezone Europe/Berlin`".to_owned(),
        CellTimeError::InvalidDate => "is a date that does not exist".to_owned(),
    }
}

#[cfg(test)]
mod tests;
