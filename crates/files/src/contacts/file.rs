//! One file of contacts, and what its columns mean.

use std::collections::BTreeMap;
use std::io;

use jiff::tz::TimeZone;

use super::permission::PermissionValue;
use super::preferences::{NestedColumn, add_nested_cells, add_nested_columns};
use super::row::has_time;
use super::vendor::{GENERIC, Vendor};
use super::{ContactField, ContactStatus, RowCells};
use crate::address_list::is_address;
use crate::cell::inference::is_date;
use crate::cell::{CellType, boolean};
use crate::column_reader::ColumnSample;
use crate::names::fold;
use crate::{
    ColumnMapping, ColumnQuestion, ColumnSummary, DayOrder, FileImport, FileOptions, ImportOpenError, ImportRowError,
    InputFile,
};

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
    /// The ids of the published topics. A column of yes and no whose header names one needs a field.
    pub topics: Vec<String>,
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
    /// Whether it is a part of another column, and so has no place of its own in the file.
    pub(super) is_nested: bool,
}

/// A file of contacts.
pub struct ContactFile {
    /// The file name, without its directory.
    pub name: String,
    /// The columns, in the order of the file.
    pub columns: Vec<ContactColumn>,
    pub(super) import: FileImport,
    nested: Vec<NestedColumn>,
    /// The time of the traits in a row without an update time.
    pub(super) saved_at: Option<jiff::Timestamp>,
    pub(super) vendor: &'static Vendor,
    pub(super) day_order: Option<DayOrder>,
    pub(super) topics: Vec<String>,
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
        let mut import = FileImport::for_all_columns(stored, settings.file.clone(), &hints)?;
        let nested = add_nested_columns(&mut import, &settings.topics)?;
        let names: Vec<_> = import.options.columns.iter().map(|mapping| mapping.source.clone()).collect();
        let vendor = Vendor::recognise(&names);
        let chosen = settings.meanings.iter().map(|(value, status)| (fold(value), *status));
        let mut file = Self {
            columns: Vec::new(),
            nested,
            saved_at,
            import,
            vendor,
            day_order: settings.day_order.or(vendor.day_first.then_some(DayOrder::DayFirst)),
            topics: settings.topics.clone(),
            least_status: settings.status.max(vendor.status_of_file(&name)),
            default_status: vendor.default_status(&names),
            meanings: vendor.meanings().chain(chosen).collect(),
            name,
        };
        let samples = file.sample()?;
        let first_nested = names.len() - file.nested.len();
        let column = |(index, (name, sample)): (usize, (String, &ColumnSample))| ContactColumn {
            name,
            field: ContactField::Ignore,
            examples: sample.examples.clone(),
            question: None,
            is_nested: index >= first_nested,
        };
        file.columns = names.into_iter().zip(&samples).enumerate().map(column).collect();
        file.map_columns(&settings.columns, &samples).map_err(ImportOpenError::Refused)?;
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
        let width = self.import.options.columns.len() - self.nested.len();
        Ok(self.import.all_cells()?.map(move |row| {
            let mut row = row?;
            row.values.truncate(width);
            add_nested_cells(&self.nested, &mut row.values);
            Ok(row)
        }))
    }

    /// Describes how a column is understood.
    pub fn summary(&self, index: usize) -> ColumnSummary {
        let ContactColumn { name, field, examples, question, .. } = self.columns[index].clone();
        let inferred_type = self.import.options.columns[index].inferred_type.map(CellType::name);
        ColumnSummary { name, field: field.to_string(), inferred_type, examples, question }
    }

    /// Whether the choices in a column are columns of their own.
    pub(super) fn has_nested_columns(&self, index: usize) -> bool {
        self.nested.iter().any(|nested| nested.parent == index)
    }

    /// Reads the whole file, because one that is sorted by status has its opt-outs at the end.
    fn sample(&self) -> io::Result<Vec<ColumnSample>> {
        let mut samples: Vec<_> = self.import.options.columns.iter().map(ColumnSample::with_inference).collect();
        for row in self.rows()?.flatten() {
            samples.iter_mut().zip(&row.values).for_each(|(sample, cell)| sample.add(cell));
        }
        Ok(samples)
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

    /// Returns the columns that mostly have email addresses. With `with_phones`, international phone numbers count too.
    pub fn address_columns(&self, with_phones: bool) -> impl Iterator<Item = usize> {
        let is_wanted = move |value: &&String| is_address(value) && (with_phones || value.contains('@'));
        (0..self.columns.len()).filter(move |index| {
            let examples = &self.columns[*index].examples;
            2 * examples.iter().filter(is_wanted).count() > examples.len()
        })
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
