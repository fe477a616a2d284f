//! Converts a row to an event. The mapped cells are parsed into one JSON object, which is then read like any JSON
//! event.

use std::io;

use baton_wire::pb::v1 as pb;
use baton_wire::segment;
use jiff::tz::TimeZone;
use serde_json::{Map, Value};

use super::cell::{CellError, CellType, ColumnContext, ColumnEvidence, DayOrder, DecimalSign};
use super::mapping::ColumnMapping;
use super::{FileImport, ImportOpenError, ImportRowError, RawRow, RowData, RowFormat, ids};

/// The times in an event of a client library, as [`segment::folded`] spells them.
const TIME_FIELDS: [&str; 4] = ["timestamp", "originaltimestamp", "sentat", "receivedat"];

static UTC: TimeZone = TimeZone::UTC;

/// [`FileImport::read`] or [`FileImport::read_as_written`].
pub(super) type ReadCell =
    fn(&FileImport, &ColumnMapping, &Value, &dyn Fn() -> ColumnEvidence) -> Result<Option<Value>, CellError>;

impl FileImport {
    /// Checks for errors that would affect every row.
    pub(super) fn check(&self) -> Result<(), ImportOpenError> {
        for constant in &self.options.constants {
            self.constant(constant).map_err(ImportOpenError::Refused)?;
        }
        if let (RowFormat::Json, false) = (&self.table, self.options.columns.is_empty()) {
            self.check_paths()?;
        }
        Ok(())
    }

    /// Refuses a mapped path that no object has, because it is probably a typo.
    fn check_paths(&self) -> Result<(), ImportOpenError> {
        let mut missing: Vec<&str> = self.options.columns.iter().map(|mapping| mapping.source.as_str()).collect();
        let mut example = None;
        for row in self.rows(self.source.rereadable_bytes()?)?.filter_map(Result::ok) {
            let RowData::Object(object) = row.data else { continue };
            missing.retain(|source| find(&object, source).is_none());
            if missing.is_empty() {
                return Ok(());
            }
            example.get_or_insert(object);
        }
        let (Some(example), true) = (example, self.source.is_fully_rereadable()) else { return Ok(()) };
        let known: Vec<&str> = example.keys().map(String::as_str).collect();
        let message = format!("no object has the field `{}`; the first object has {}", missing[0], known.join(", "));
        Err(ImportOpenError::Refused(message))
    }

    /// Converts a row to an event, without a message id if the row has none.
    pub(super) fn event(&self, row: RawRow, read: ReadCell) -> Result<pb::Event, ImportRowError> {
        let RawRow { line, data, .. } = row;
        let object = self.object(data, read).map_err(|message| ImportRowError::new(line, message))?;
        let event = segment::event(object).map_err(|error| ImportRowError::new(line, error))?;
        for id in [&event.customer_id, &event.message_id] {
            ids::check_decoded(id).map_err(|error| ImportRowError::new(line, error))?;
        }
        // Drop `sent_at`: a node would use it to correct clock skew, and so move archived events to today.
        Ok(pb::Event { sent_at: String::new(), ..event })
    }

    /// The row in the shape of a JSON event.
    fn object(&self, data: RowData, read: ReadCell) -> Result<Map<String, Value>, String> {
        let columns = &self.options.columns;
        let (mut event, cells) = match data {
            RowData::Cells(cells) => (Map::new(), cells),
            RowData::Object(object) => {
                let cells = self.cells(&object);
                (self.unmapped_fields(object)?, cells)
            }
        };
        for constant in &self.options.constants {
            constant.write(self.constant(constant)?, &mut event);
        }
        let mut has_value = vec![false; columns.len()];
        for (index, (mapping, cell)) in columns.iter().zip(&cells).enumerate() {
            if let Some(value) =
                read(self, mapping, cell, &|| self.column_evidence(index)).map_err(|error| error.to_string())?
            {
                mapping.write(value, &mut event);
                has_value[index] = true;
            }
        }
        // Returns the first column that is mapped to a field, if neither a column nor a constant gives that field a
        // value.
        let missing = |sets_field: fn(&ColumnMapping) -> bool| {
            let mut candidates = columns.iter().zip(&has_value).filter(|(mapping, _)| sets_field(mapping)).peekable();
            let first = candidates.peek().map(|(mapping, _)| *mapping);
            let is_missing =
                !candidates.any(|(_, has_value)| *has_value) && !self.options.constants.iter().any(sets_field);
            first.filter(|_| is_missing)
        };
        if let Some(mapping) = missing(ColumnMapping::is_customer_id) {
            return Err(format!("column `{}` has no customer ID", mapping.source));
        }
        if missing(ColumnMapping::is_timestamp).is_some() {
            // The event happened at an unknown time in the past, so it must not trigger anything.
            segment::clear(&mut event, "timestamp");
            event.insert("historical".to_owned(), true.into());
        }
        Ok(event)
    }

    /// Returns the object's value for each mapping.
    pub(super) fn cells(&self, object: &Map<String, Value>) -> Vec<Value> {
        let cell = |mapping: &ColumnMapping| find(object, &mapping.source).cloned().unwrap_or_default();
        self.options.columns.iter().map(cell).collect()
    }

    /// Returns the cell of each mapping.
    pub(super) fn mapped_cells(&self, data: RowData) -> Vec<Value> {
        match data {
            RowData::Cells(cells) => cells,
            RowData::Object(object) => self.cells(&object),
        }
    }

    /// Removes the mapped fields that are not event fields, and parses the object's times unless the timestamp is
    /// mapped.
    fn unmapped_fields(&self, mut object: Map<String, Value>) -> Result<Map<String, Value>, String> {
        for mapping in &self.options.columns {
            if !segment::is_field(&mapping.source) {
                object.remove(&mapping.source);
            }
        }
        let is_mapped = self.options.columns.iter().chain(&self.options.constants).any(ColumnMapping::is_timestamp);
        for (name, value) in object.iter_mut().filter(|(_, value)| value.is_string()) {
            if !is_mapped && TIME_FIELDS.contains(&segment::folded(name).as_str()) {
                let column = ColumnContext {
                    name,
                    zone: self.zone(name),
                    assumes_decimal_point: true,
                    evidence: &ColumnEvidence::default,
                };
                *value = CellType::EventTime(None)
                    .read(value, &column)
                    .map_err(|error| error.to_string())?
                    .unwrap_or_default();
            }
        }
        Ok(object)
    }

    /// Returns the value of a `--set`, unchanged unless it has a type.
    fn constant(&self, constant: &ColumnMapping) -> Result<Value, String> {
        let column = ColumnContext {
            name: "--set",
            zone: self.zone(""),
            assumes_decimal_point: true,
            evidence: &ColumnEvidence::default,
        };
        let typed = Value::from(constant.source.as_str());
        let value = match constant.cell_type(false) {
            CellType::Text | CellType::Id => Some(typed),
            cell_type => cell_type.read(&typed, &column).map_err(|error| error.to_string())?,
        };
        value.ok_or_else(|| format!("`--set {}=` has no value", constant.field()))
    }

    /// Returns the time zone for times without an offset: from the options, or from a header such as `Created (UTC)`.
    pub(super) fn zone(&self, column: &str) -> Option<&TimeZone> {
        let says_utc = column.split(|one: char| !one.is_alphanumeric()).any(|word| word.eq_ignore_ascii_case("UTC"));
        self.options.file.timezone.as_ref().or(says_utc.then_some(&UTC))
    }

    /// Whether a decimal point can be assumed. Programs write one, but spreadsheets follow their locale, and separate
    /// cells with semicolons where it has a decimal comma.
    pub(super) fn assumes_decimal_point(&self) -> bool {
        match &self.table {
            RowFormat::Json => true,
            RowFormat::Csv(table) => table.separator != b';' && !self.source.is_from_spreadsheet(),
            RowFormat::Workbook(_) => false,
        }
    }

    /// Returns the formats that a mapped column implies. Scans the file once, on the first call.
    pub(super) fn column_evidence(&self, index: usize) -> ColumnEvidence {
        let evidence = self.evidence.get_or_init(|| self.collect_evidence().unwrap_or_default());
        evidence.get(index).copied().unwrap_or_default()
    }

    fn collect_evidence(&self) -> io::Result<Vec<ColumnEvidence>> {
        let readings = self.options.columns.iter().map(|mapping| self.cell_type(mapping));
        let mut columns: Vec<(CellType, ColumnEvidence)> =
            readings.map(|cell_type| (cell_type, ColumnEvidence::default())).collect();
        for row in self.rows(self.source.rereadable_bytes()?)?.filter_map(Result::ok) {
            let cells = self.mapped_cells(row.data);
            for ((cell_type, evidence), cell) in columns.iter_mut().zip(&cells) {
                evidence.add(cell, *cell_type);
            }
        }
        Ok(columns.into_iter().map(|(_, evidence)| evidence).collect())
    }

    /// Describes how a mapped column is parsed, for the preview.
    pub(super) fn describe_type(&self, index: usize) -> String {
        let mapping = &self.options.columns[index];
        let evidence = self.column_evidence(index);
        match mapping.inferred_type.unwrap_or_else(|| self.cell_type(mapping)) {
            CellType::Json => "unchanged".to_owned(),
            CellType::Text | CellType::Verbatim => "text".to_owned(),
            CellType::Id => "id".to_owned(),
            CellType::Email => "email address".to_owned(),
            CellType::Bool => "yes or no".to_owned(),
            CellType::Number(decimal) => match decimal.or(evidence.decimal()) {
                Some(DecimalSign::Comma) => "number such as 1.234,50".to_owned(),
                Some(DecimalSign::Point) => "number such as 1,234.50".to_owned(),
                None => "number".to_owned(),
            },
            CellType::EventTime(order) | CellType::Time(order) => describe_order("time", order.or(evidence.order())),
            CellType::Date(order) => describe_order("date", order.or(evidence.order())),
        }
    }
}

fn describe_order(cell_type: &str, order: Option<DayOrder>) -> String {
    order.map_or_else(|| cell_type.to_owned(), |order| format!("{cell_type}, {order}"))
}

/// The value at a path such as `properties.distinct_id`; a field of that very name comes first.
fn find<'a>(object: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    object.get(path).or_else(|| {
        // Field names may contain dots too.
        path.match_indices('.').find_map(|(point, _)| match object.get(&path[..point]) {
            Some(Value::Object(inner)) => find(inner, &path[point + 1..]),
            _ => None,
        })
    })
}
