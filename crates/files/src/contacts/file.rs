//! One file of contacts, and what its columns mean.

use std::collections::BTreeMap;
use std::io;

use jiff::tz::TimeZone;

use super::row::{list, text};
use super::vendor::{GENERIC, Vendor, fold};
use super::{ContactField, ContactStatus, RowCells};
use crate::cell::{CellType, boolean, email};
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

    fn map_columns(&mut self, mappings: &[ColumnMapping]) -> Result<(), String> {
        let mut chosen = BTreeMap::new();
        for mapping in mappings {
            let field = ContactField::try_from(mapping.field())?;
            chosen.extend(self.find(&mapping.source).map(|index| (index, (field, mapping.cell_type))));
        }
        let has_addresses = |column: &ContactColumn| {
            2 * column.examples.iter().filter_map(|value| email::parse(value)).count() > column.examples.len()
        };
        let email = chosen
            .iter()
            .find(|(_, (field, _))| *field == ContactField::Email)
            .map(|(index, _)| *index)
            .or_else(|| {
                self.columns.iter().position(|column| self.vendor.field(&column.name) == Some(ContactField::Email))
            })
            .or_else(|| self.columns.iter().position(has_addresses));
        let has_id = chosen.values().any(|(field, _)| *field == ContactField::CustomerId);
        for index in 0..self.columns.len() {
            let column = &self.columns[index];
            let suggested = match self.suggest(column) {
                _ if email == Some(index) => ContactField::Email,
                ContactField::Email => ContactField::Ignore,
                ContactField::CustomerId if has_id || self.position(&ContactField::CustomerId).is_some() => {
                    ContactField::trait_for(&column.name)
                }
                field => field,
            };
            let (field, reading) = chosen.remove(&index).unwrap_or((suggested, None));
            self.import.options.columns[index].cell_type = match field {
                ContactField::Email => Some(CellType::Email),
                ContactField::CustomerId => reading.or(Some(CellType::Id)),
                _ if field.is_time() => Some(CellType::Time(match reading {
                    Some(CellType::Time(order) | CellType::Date(order)) => order,
                    _ => None,
                })),
                _ => reading,
            };
            self.columns[index].field = field;
        }
        Ok(())
    }

    fn suggest(&self, column: &ContactColumn) -> ContactField {
        let values: Vec<_> = column.examples.iter().flat_map(|value| list(&value.as_str().into())).collect();
        let statuses: Vec<_> = values.iter().filter_map(|value| self.meaning(value)).collect();
        let has_statuses = 2 * statuses.len() > values.len();
        let has_dates = statuses.is_empty()
            && !values.is_empty()
            && values.iter().all(|value| value.contains(|sign: char| sign.is_ascii_digit()));
        let is_other_channel =
            ["sms", "whatsapp", "push", "phone"].iter().any(|channel| fold(&column.name).contains(channel));
        let is_opt_out_flag = !is_other_channel
            && GENERIC.names_opt_out(&column.name)
            && has_statuses
            && values.iter().all(|value| boolean::parse(value).is_some());
        // Where the file's name is the status, a column such as `Newsletter` is a custom field.
        let is_custom =
            |field: &ContactField| *field == ContactField::Status && self.vendor.status_of_file(&self.name).is_some();
        match self.vendor.field(&column.name).filter(|field| !is_custom(field)) {
            None if is_opt_out_flag => ContactField::Unsubscribed,
            // Headers such as `Opt-in` and `Unsubscribed` are used both for yes/no values and for dates.
            Some(ContactField::ConsentTime) if has_statuses => ContactField::Status,
            Some(ContactField::Unsubscribed) if has_dates => ContactField::UnsubscribeTime,
            Some(field) => field,
            None if has_statuses && !is_other_channel && statuses.iter().any(|status| status.cause().is_some()) => {
                if statuses.contains(&ContactStatus::Subscribed) {
                    ContactField::Status
                } else {
                    ContactField::Reason
                }
            }
            None => ContactField::trait_for(&column.name),
        }
    }
}

/// Reads the whole file, because one that is sorted by status has its opt-outs at the end.
fn sample(import: &FileImport) -> io::Result<Vec<ContactColumn>> {
    let column = |mapping: &ColumnMapping| ContactColumn {
        name: mapping.source.clone(),
        field: ContactField::Ignore,
        examples: Vec::new(),
    };
    let mut columns: Vec<_> = import.options.columns.iter().map(column).collect();
    for row in import.all_cells()?.flatten() {
        for (ContactColumn { examples, .. }, cell) in columns.iter_mut().zip(&row.values) {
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
