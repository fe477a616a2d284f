//! One file of contacts, and what its columns mean.

use std::collections::BTreeMap;
use std::io;

use jiff::tz::TimeZone;

use super::permission::{PermissionHint, PermissionValue};
use super::row::{has_time, text};
use super::vendor::{GENERIC, Vendor, fold};
use super::{ContactField, ContactStatus, RowCells};
use crate::cell::inference::{TypeInference, is_date};
use crate::cell::{CellType, boolean};
use crate::{ColumnMapping, DayOrder, FileImport, FileOptions, ImportOpenError, ImportRowError, InputFile};

/// How many different values of a column the sample keeps, and how much of each.
const EXAMPLES_MAX: usize = 12;
const EXAMPLE_BYTES_MAX: usize = 100;

/// The user's settings for the files. They take precedence over the suggestions.
#[derive(Debug, Clone, Default)]
pub struct ContactSettings {
    /// The [`ContactField`] of some columns.
    pub columns: Vec<ColumnMapping>,
    /// What some values of status columns mean.
    pub meanings: Vec<(String, ContactStatus)>,
    /// A status that every row has, unless it has a greater one or an empty status cell.
    pub status: Option<ContactStatus>,
    /// The order of dates that their column leaves ambiguous.
    pub day_order: Option<DayOrder>,
    /// How the files are read.
    pub file: FileOptions,
}

/// A column, and how it is understood.
#[derive(Debug, Clone)]
pub struct ContactColumn {
    /// Its header.
    pub name: String,
    /// What it is imported as.
    pub field: ContactField,
    /// Its first different values.
    pub examples: Vec<String>,
    /// What the user should decide about it.
    pub question: Option<ColumnQuestion>,
    /// The type that its cells suggest for a trait, unless the user has chosen the field.
    pub(super) inferred_type: Option<CellType>,
    pub(super) inference: TypeInference,
}

/// What a file does not tell about a column. Without an answer, the column is a trait with text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnQuestion {
    /// Whether it says who may be contacted. The rows that it may mark as a no get no consent.
    Permission(PermissionHint),
    /// The same, in the export of a product whose own columns decide.
    UnusedPermission,
    /// Whether its dates begin with the day or the month. The value is `date` or `time`.
    DayOrder(&'static str),
    /// Whether its numbers have a decimal point or a decimal comma.
    DecimalSign,
    /// Whether it is to get this type, although customers have the trait as text.
    HeldAsText(&'static str),
}

impl ColumnQuestion {
    /// What is open, and what follows from that. It continues a sentence that begins with the column.
    pub fn explanation(self) -> &'static str {
        match self {
            Self::Permission(_) => {
                "looks like permission, so the rows that it may mark as a no get no consent until you map or ignore it"
            }
            Self::UnusedPermission => {
                "looks like permission, but is only a trait, because the product’s own columns decide"
            }
            Self::DayOrder(_) => {
                "has ambiguous dates, which stay text until you say whether the day or the month comes first"
            }
            Self::DecimalSign => {
                "has ambiguous numbers, which stay text until you say whether they have decimal points or commas"
            }
            Self::HeldAsText(_) => "stays text, because customers already have this trait as text",
        }
    }
}

impl ContactColumn {
    /// The name of the type that was inferred for its trait, unless that is text.
    pub fn type_name(&self) -> Option<&'static str> {
        match self.inferred_type? {
            CellType::Number(_) => Some("number"),
            CellType::Date(_) => Some("date"),
            _ => Some("time"),
        }
    }
}

/// A file of contacts.
pub struct ContactFile {
    /// The file name, without its directory.
    pub name: String,
    /// The columns, in the order of the file.
    pub columns: Vec<ContactColumn>,
    pub(super) import: FileImport,
    /// The time of the traits in a row without an update time.
    pub(super) saved_at: Option<jiff::Timestamp>,
    pub(super) vendor: &'static Vendor,
    pub(super) day_order: Option<DayOrder>,
    /// The status that every row has at least.
    pub(super) least_status: Option<ContactStatus>,
    /// The status of a row that states none.
    pub(super) default_status: Option<ContactStatus>,
    meanings: BTreeMap<String, ContactStatus>,
}

impl ContactFile {
    /// Opens a file, and suggests a field for each column that the settings do not name.
    pub fn open(stored: InputFile, settings: &ContactSettings) -> Result<Self, ImportOpenError> {
        let name = stored.name.clone();
        let saved_at = stored.saved_at;
        let mapped = settings.columns.iter().map(|mapping| &mapping.source);
        let hints: Vec<_> = GENERIC.columns[&ContactField::Email]
            .iter()
            .chain(mapped)
            .map(String::as_str)
            .chain(["address", "phone"])
            .collect();
        let import = FileImport::for_all_columns(stored, settings.file.clone(), &hints)?;
        let names: Vec<_> = import.options.columns.iter().map(|mapping| mapping.source.clone()).collect();
        let vendor = Vendor::recognise(&names);
        let chosen = settings.meanings.iter().map(|(value, status)| (fold(value), *status));
        let mut file = Self {
            columns: sample(&import)?,
            saved_at,
            import,
            vendor,
            day_order: settings.day_order.or(vendor.day_first.then_some(DayOrder::DayFirst)),
            least_status: settings.status.max(vendor.status_of_file(&name)),
            default_status: vendor.default_status(&names),
            meanings: vendor.meanings().chain(chosen).collect(),
            name,
        };
        file.map_columns(&settings.columns).map_err(ImportOpenError::Refused)?;
        if file.position(&ContactField::Status).is_some() {
            // An empty status cell is no consent.
            file.least_status = file.least_status.filter(|status| *status != ContactStatus::Subscribed);
            file.default_status = file.default_status.filter(|status| *status != ContactStatus::Subscribed);
        }
        Ok(file)
    }

    /// The product that exported the file, and what the user must know about its exports.
    pub fn vendor(&self) -> Option<(&'static str, &'static str)> {
        (!self.vendor.name.is_empty()).then_some((&self.vendor.name, &self.vendor.note))
    }

    /// Reads times without an offset as UTC, unless the settings have a time zone.
    pub fn assume_utc(&mut self) {
        self.import.options.file.timezone.get_or_insert(TimeZone::UTC);
    }

    /// The rows, from the beginning.
    pub fn rows(&self) -> io::Result<impl Iterator<Item = Result<RowCells, ImportRowError>>> {
        self.import.all_cells()
    }

    /// The index of the column with a name, in any letter case and spacing.
    pub fn find(&self, name: &str) -> Option<usize> {
        let exact = self.columns.iter().position(|column| column.name == name);
        exact.or_else(|| self.columns.iter().position(|column| fold(&column.name) == fold(name)))
    }

    /// The index of the first column of a field.
    pub fn position(&self, field: &ContactField) -> Option<usize> {
        self.columns.iter().position(|column| column.field == *field)
    }

    /// The status that a value stands for.
    pub fn meaning(&self, value: &str) -> Option<ContactStatus> {
        let of_answer = |is_yes| if is_yes { ContactStatus::Subscribed } else { ContactStatus::NotSubscribed };
        self.meanings.get(&fold(value)).copied().or_else(|| boolean::parse(value).map(of_answer))
    }

    /// Whether the file or the settings say who is subscribed.
    pub fn has_status(&self) -> bool {
        self.least_status.or(self.default_status).is_some() || self.position(&ContactField::Status).is_some()
    }

    /// The column of the address that every row needs.
    pub fn address_column(&self) -> Option<usize> {
        self.position(&ContactField::Email).or_else(|| self.position(&ContactField::Phone))
    }

    pub(super) fn permission_value(&self, cell: &str) -> PermissionValue {
        match (boolean::parse(cell), self.meaning(cell)) {
            (Some(answer), _) => PermissionValue::Answer(answer),
            (None, Some(status)) => PermissionValue::Status(status),
            _ if !has_time(&cell.into()) => PermissionValue::Empty,
            _ if is_date(cell) => PermissionValue::Date,
            _ if cell.contains('@') => PermissionValue::Address,
            _ if cell.trim_end_matches('%').parse::<f64>().is_ok() => PermissionValue::Number,
            _ => PermissionValue::Other,
        }
    }
}

/// Reads the whole file, because one that is sorted by status has its opt-outs at the end.
fn sample(import: &FileImport) -> io::Result<Vec<ContactColumn>> {
    let column = |mapping: &ColumnMapping| ContactColumn {
        name: mapping.source.clone(),
        field: ContactField::Ignore,
        examples: Vec::new(),
        question: None,
        inferred_type: None,
        inference: TypeInference::default(),
    };
    let mut columns: Vec<_> = import.options.columns.iter().map(column).collect();
    for row in import.all_cells()?.flatten() {
        for (ContactColumn { examples, inference, .. }, cell) in columns.iter_mut().zip(&row.values) {
            inference.add(cell);
            if examples.len() == EXAMPLES_MAX {
                continue;
            }
            let value = text(cell);
            let value = &value[..value.floor_char_boundary(EXAMPLE_BYTES_MAX)];
            if !value.is_empty() && examples.iter().all(|known| known != value) {
                examples.push(value.to_owned());
            }
        }
    }
    Ok(columns)
}
