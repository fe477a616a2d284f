//! Reads tables from Excel workbooks. A sheet is loaded whole, and has at most a million rows.

use std::io::{Cursor, Read};
use std::sync::Arc;

use calamine::{Data, ExcelDateTime, Reader, SheetVisible, Xlsx, XlsxError};
use jiff::civil::{Date, DateTime, Time};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use super::address_list::AddressList;
use super::cell::trimmed;
use super::header::{self, TableHeader};
use super::row::{ImportRowError, RawRow, RowData};

/// The largest workbook, which is read into memory and expands to many times its size.
const BYTES_MAX: u64 = 128 * 1024 * 1024;

/// The most cells of a sheet. More would take gigabytes of memory.
const CELLS_MAX: usize = 20_000_000;

/// Spreadsheets keep fifteen digits of a number; longer ones end in zeros.
const EXACT_BELOW: f64 = 1e15;

/// The sheet of a workbook that has the events.
#[derive(Debug, Clone)]
pub(super) struct Workbook {
    /// Its columns.
    pub(super) header: Arc<TableHeader>,
    /// The name of the sheet.
    pub(super) sheet: String,
    rows: Arc<Vec<SheetRow>>,
}

#[derive(Debug, Clone, PartialEq)]
struct SheetRow {
    line: u64,
    cells: Vec<Value>,
}

impl Workbook {
    /// Creates a sheet without a header, whose one column has these entries.
    pub(super) fn from_list(entries: AddressList) -> Self {
        let header = TableHeader { row: 0, line: 0, names: vec![String::new()], column_indexes: Vec::new() };
        let rows = entries.into_iter().map(|(line, entry)| SheetRow { line, cells: vec![entry.into()] });
        Self { header: Arc::new(header), sheet: String::new(), rows: Arc::new(rows.collect()) }
    }

    /// Returns each row with its line, as cells that are separated by tabs.
    pub(super) fn lines(&self) -> impl Iterator<Item = (u64, String)> {
        self.rows.iter().map(|row| (row.line, row.cells.iter().map(text).collect::<Vec<_>>().join("\t")))
    }

    /// Reads the named sheet, or else the one that has the requested columns.
    pub(super) fn read(file: impl Read, sheet: Option<&str>, sources: &[&str], hints: &[&str]) -> Result<Self, String> {
        let mut bytes = Vec::new();
        file.take(BYTES_MAX + 1)
            .read_to_end(&mut bytes)
            .map_err(|error| format!("the file cannot be read: {error}"))?;
        if bytes.len() as u64 > BYTES_MAX {
            return Err(too_large());
        }
        let mut workbook = Xlsx::new(Cursor::new(bytes)).map_err(|error| {
            format!("the file is not an Excel workbook: {error}; if it is a ZIP archive, unpack it")
        })?;
        let visible = workbook.sheets_metadata().iter().filter(|sheet| sheet.visible == SheetVisible::Visible);
        let names: Vec<String> = visible.map(|sheet| sheet.name.clone()).collect();
        let names = match sheet {
            Some(name) if names.iter().any(|known| known == name) => vec![name.to_owned()],
            Some(name) => return Err(format!("sheet `{name}` not found; the workbook has {}", names.join(", "))),
            None => names,
        };
        let mut found = Vec::new();
        for name in names {
            let beginning = rows(&mut workbook, &name, header::ROWS_MAX)?;
            let texts = beginning.into_iter().map(|row| (row.line, row.cells.iter().map(text).collect()));
            found.extend(header::find(texts, &[sources, hints].concat()).map(|candidate| (name, candidate)));
        }
        let best = found.iter().map(|(_, candidate)| candidate.score().0).max().ok_or("the workbook is empty")?;
        found.retain(|(_, candidate)| candidate.score().0 == best);
        if found.len() > 1 && !(sources.is_empty() && hints.is_empty()) {
            let names: Vec<&str> = found.iter().map(|(name, _)| name.as_str()).collect();
            return Err(format!("several sheets match: add --sheet with one of {}", names.join(", ")));
        }
        let (sheet, candidate) = found.swap_remove(0);
        let header = candidate.into_header(sources).map_err(|error| format!("sheet `{sheet}`, {error}"))?;
        let rows = rows(&mut workbook, &sheet, usize::MAX)?;
        Ok(Self { header: Arc::new(header), sheet, rows: Arc::new(rows) })
    }

    /// Returns the rows below the header.
    pub(super) fn rows(&self) -> impl Iterator<Item = Result<RawRow, ImportRowError>> + use<> {
        let Self { header, rows, .. } = self.clone();
        (header.rows_above_data()..rows.len()).map(move |index| row(&header, &rows[index]))
    }
}

fn row(header: &TableHeader, row: &SheetRow) -> Result<RawRow, ImportRowError> {
    let cell = |index: usize| row.cells.get(index).unwrap_or(&Value::Null);
    // Cells after the last that has a value are not written.
    if let Some(fault) =
        header.width_error(row.cells.len().max(header.names.len()), |index| text(cell(index)).is_empty())
    {
        return Err(ImportRowError {
            cells: row.cells.iter().map(text).collect(),
            ..ImportRowError::new(row.line, fault)
        });
    }
    let text = Value::from(row.cells.clone()).to_string();
    let cells = header.column_indexes.iter().map(|index| cell(*index).clone()).collect();
    Ok(RawRow {
        line: row.line,
        bytes: text.len(),
        data: RowData::Cells(cells),
        content_hash: xxh3_64(text.as_bytes()),
    })
}

/// The first rows of a sheet that have a value.
fn rows(workbook: &mut Xlsx<Cursor<Vec<u8>>>, sheet: &str, rows_max: usize) -> Result<Vec<SheetRow>, String> {
    let broken = |error: XlsxError| format!("sheet `{sheet}` cannot be read: {error}");
    let mut cells = workbook.worksheet_cells_reader(sheet).map_err(broken)?;
    let mut rows = Vec::<SheetRow>::new();
    let mut count = 0;
    while let Some(cell) = cells.next_cell().map_err(broken)? {
        let (row, column) = cell.get_position();
        let value = value(&Data::from(cell.get_value().clone()));
        if text(&value).is_empty() {
            continue;
        }
        let line = u64::from(row) + 1;
        if rows.last().is_none_or(|last| last.line != line) {
            if rows.len() == rows_max {
                break;
            }
            rows.push(SheetRow { line, cells: Vec::new() });
        }
        let column = column as usize;
        let Some(last) = rows.last_mut() else { continue };
        count += (column + 1).saturating_sub(last.cells.len());
        if count > CELLS_MAX {
            return Err(too_large());
        }
        last.cells.resize(last.cells.len().max(column + 1), Value::Null);
        last.cells[column] = value;
    }
    Ok(rows)
}

fn too_large() -> String {
    "the workbook is too large to load into memory: save the sheet as `CSV UTF-8`".to_owned()
}

/// Converts a cell to JSON. A date becomes a string without a time zone.
fn value(cell: &Data) -> Value {
    match cell {
        Data::Empty => Value::Null,
        Data::Int(number) => (*number).into(),
        Data::Float(number) if number.abs() >= EXACT_BELOW => format!("{number:E}").replace('E', "E+").into(),
        #[expect(clippy::cast_possible_truncation, reason = "it is whole and below 10^15")]
        Data::Float(number) if number.fract() == 0.0 => (*number as i64).into(),
        Data::Float(number) => (*number).into(),
        Data::String(text) | Data::DateTimeIso(text) | Data::DurationIso(text) => text.as_str().into(),
        Data::Bool(value) => (*value).into(),
        Data::DateTime(time) if time.is_duration() => time.as_f64().into(),
        Data::DateTime(time) => date(*time).map_or_else(|| time.as_f64().into(), Value::from),
        Data::Error(error) => error.to_string().into(),
    }
}

fn date(time: ExcelDateTime) -> Option<String> {
    let (year, month, day, hour, minute, second, milli) = time.to_ymd_hms_milli();
    let part = |number: u8| i8::try_from(number).ok();
    let date = Date::new(year.try_into().ok()?, part(month)?, part(day)?).ok()?;
    let nanos = i32::from(milli) * 1_000_000;
    let time_of_day = Time::new(part(hour)?, part(minute)?, part(second)?, nanos).ok()?;
    let is_day = time_of_day == Time::midnight();
    Some(if is_day { date.to_string() } else { DateTime::from_parts(date, time_of_day).to_string() })
}

fn text(cell: &Value) -> String {
    match cell {
        Value::Null => String::new(),
        Value::String(text) => trimmed(text).to_owned(),
        other => other.to_string(),
    }
}
