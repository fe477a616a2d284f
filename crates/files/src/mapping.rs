//! Which column of a file becomes which field of an event: `customer_id=id`, `properties.total=amount:number`.

use baton_wire::segment;
use serde_json::{Map, Value};

use super::cell::{CellType, DayOrder, DecimalSign};
use super::names::is_id_field;

/// The fields that a column can be mapped to. Those that end in a dot are prefixes of nested fields.
const FIELDS: [&str; 8] =
    ["customer_id", "message_id", "type", "name", "timestamp", "properties.", "context.", "traits."];

/// The type suffixes that may follow a column's name.
const CELL_TYPES: [(&str, CellType); 12] = [
    ("email", CellType::Email),
    ("text", CellType::Verbatim),
    ("number", CellType::Number(None)),
    ("number-comma", CellType::Number(Some(DecimalSign::Comma))),
    ("number-point", CellType::Number(Some(DecimalSign::Point))),
    ("bool", CellType::Bool),
    ("time", CellType::Time(None)),
    ("time-dmy", CellType::Time(Some(DayOrder::DayFirst))),
    ("time-mdy", CellType::Time(Some(DayOrder::MonthFirst))),
    ("date", CellType::Date(None)),
    ("date-dmy", CellType::Date(Some(DayOrder::DayFirst))),
    ("date-mdy", CellType::Date(Some(DayOrder::MonthFirst))),
];

/// One `FIELD=COLUMN[:TYPE]`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnMapping {
    /// The path of the field, such as `traits`, `address`, `country`.
    pub(super) path: Vec<String>,
    /// The column's header or a path in a JSON object. For `--set`, the value itself.
    pub source: String,
    /// The column's type, if the user specified one.
    pub(super) cell_type: Option<CellType>,
    /// Otherwise, the type that most of its cells have.
    pub(super) inferred_type: Option<CellType>,
}

/// Why a mapping is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ColumnMappingError {
    /// The mapping has no `=`.
    #[error(
        "missing `=` in `{0}`: expected FIELD=COLUMN, such as `customer_id=id` or `properties.total=amount:number`"
    )]
    MissingEquals(String),
    /// The field does not exist.
    #[error(
        "unknown event field `{0}`: expected customer_id, message_id, type, name, timestamp, properties.X, context.X \
         or traits.X"
    )]
    UnknownField(String),
    /// The mapping of an item names no field.
    #[error("expected FIELD=COLUMN, such as `price=Price:number`")]
    NoItemField,
}

impl std::str::FromStr for ColumnMapping {
    type Err = ColumnMappingError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (field, source) = text.split_once('=').ok_or_else(|| ColumnMappingError::MissingEquals(text.to_owned()))?;
        let holds = |known: &&str| known.ends_with('.') && field.len() > known.len() && field.starts_with(*known);
        let path: Vec<String> = field.split('.').map(str::to_owned).collect();
        if !FIELDS.contains(&field) && !FIELDS.iter().any(holds) || path.iter().any(String::is_empty) {
            return Err(ColumnMappingError::UnknownField(field.to_owned()));
        }
        let named = |ending: &str| CELL_TYPES.iter().find(|(name, _)| *name == ending).map(|(_, cell_type)| *cell_type);
        let (source, cell_type) = match source.rsplit_once(':').map(|(source, ending)| (source, named(ending))) {
            Some((source, Some(cell_type))) => (source, Some(cell_type)),
            _ => (source, None),
        };
        Ok(Self { path, source: source.to_owned(), cell_type, inferred_type: None })
    }
}

impl ColumnMapping {
    /// Parses `FIELD=COLUMN[:TYPE]` for an item, which may have any field.
    pub fn for_item(text: &str) -> Result<Self, ColumnMappingError> {
        let sides = text.split_once('=').filter(|(field, _)| !field.is_empty());
        let (field, source) = sides.ok_or(ColumnMappingError::NoItemField)?;
        let mapping: Self = format!("properties.field={source}").parse()?;
        Ok(Self { cell_type: mapping.cell_type, ..Self::for_column(field.to_owned(), &mapping.source) })
    }

    /// Maps a column to a field of an item. The path starts with an empty name, so that it never matches an event
    /// field.
    pub(super) fn for_column(field: String, source: &str) -> Self {
        Self { path: vec![String::new(), field], source: source.to_owned(), cell_type: None, inferred_type: None }
    }

    /// Maps a column of ids or codes, which are always text.
    pub(super) fn for_id(field: &str, source: &str) -> Self {
        Self { cell_type: Some(CellType::Id), ..Self::for_column(field.to_owned(), source) }
    }

    /// Whether the field can have a value of any type, unlike the id or the name of an event.
    pub(super) fn is_free_field(&self) -> bool {
        self.path.len() > 1
    }

    /// The last part of the field's path.
    pub(super) fn field_name(&self) -> &str {
        self.path.last().map_or("", String::as_str)
    }

    /// Whether the mapping sets the customer id.
    pub fn is_customer_id(&self) -> bool {
        self.path == ["customer_id"]
    }

    /// Whether the column contains ids or phone numbers, by its type or, without one, by the field's name.
    pub(super) fn holds_ids(&self) -> bool {
        self.cell_type.map_or_else(|| is_id_field(self.field_name()), |cell_type| cell_type == CellType::Id)
    }

    /// Whether the mapping sets the event's timestamp.
    pub(super) fn is_timestamp(&self) -> bool {
        self.path == ["timestamp"]
    }

    /// The field, as it is written on the command line.
    pub(super) fn field(&self) -> String {
        self.path[usize::from(self.path[0].is_empty())..].join(".")
    }

    /// Returns the column's type. Ordinary fields default to text in a table, and keep their own types in JSON
    /// (`is_typed`).
    pub(super) fn cell_type(&self, is_typed: bool) -> CellType {
        match (self.cell_type, self.path[0].as_str()) {
            (Some(CellType::Time(order)), "timestamp") => CellType::EventTime(order),
            (Some(cell_type), _) => cell_type,
            (None, "timestamp") => CellType::EventTime(None),
            (None, "customer_id" | "message_id") => CellType::Id,
            (None, _) if is_typed => CellType::Json,
            (None, _) => CellType::Text,
        }
    }

    /// Writes a value into its field of an event.
    pub(super) fn write(&self, value: Value, event: &mut Map<String, Value>) {
        let Some((last, way)) = self.path.split_last() else { return };
        if way.is_empty() {
            segment::clear(event, last);
        }
        let mut object = event;
        for name in way {
            let inner = object.entry(name.as_str()).or_insert(Value::Null);
            if !inner.is_object() {
                *inner = Value::Object(Map::new());
            }
            let Value::Object(inner) = inner else { return };
            object = inner;
        }
        object.insert(last.clone(), value);
    }
}
