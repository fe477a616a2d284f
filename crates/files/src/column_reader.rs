//! Reads the cells of a column in the same way for every kind of upload. It infers the type of a column that has none,
//! removes a spreadsheet's apostrophe, and refuses damaged ids.

use std::io;

use serde_json::Value;

use crate::cell::inference::{TypeInference, fits};
use crate::cell::{CellError, CellType, ColumnContext, ColumnEvidence, guarded_digits, text};
use crate::names::{is_amount_name, is_birthday_name, is_code_name};
use crate::{ColumnMapping, ColumnQuestion, ColumnSummary, DayOrder, FileImport, RowFormat, ids};

/// How many different values of a column a sample keeps, and how much of each.
const EXAMPLES_MAX: usize = 12;
const EXAMPLE_BYTES_MAX: usize = 100;

/// How many rows are searched for examples, if no type has to be inferred.
const EXAMPLE_ROWS_MAX: usize = 1_000;

/// What the cells of a column have been so far.
#[derive(Debug, Clone, Default)]
pub(crate) struct ColumnSample {
    /// Its first different values.
    pub(crate) examples: Vec<String>,
    /// `None` if its type is known.
    inference: Option<TypeInference>,
}

impl ColumnSample {
    /// Creates the sample of a column whose type is to be inferred.
    pub(crate) fn with_inference(mapping: &ColumnMapping) -> Self {
        Self { examples: Vec::new(), inference: Some(TypeInference::new(mapping.field_name())) }
    }

    pub(crate) fn add(&mut self, cell: &Value) {
        if let Some(inference) = &mut self.inference {
            inference.add(cell);
        }
        if self.examples.len() < EXAMPLES_MAX {
            let value = text(cell);
            let value = &value[..value.floor_char_boundary(EXAMPLE_BYTES_MAX)];
            if !value.is_empty() && self.examples.iter().all(|known| known != value) {
                self.examples.push(value.to_owned());
            }
        }
    }
}

impl FileImport {
    /// Infers the types of a table's columns that have none, and describes all mapped columns. The values of JSON have
    /// their own types.
    pub(crate) fn infer_types(&mut self) -> io::Result<()> {
        let is_table = !matches!(self.table, RowFormat::Json);
        let sample = |mapping: &ColumnMapping| {
            let is_open = is_table && mapping.cell_type.is_none() && mapping.is_free_field();
            if is_open { ColumnSample::with_inference(mapping) } else { ColumnSample::default() }
        };
        let mut samples: Vec<_> = self.options.columns.iter().map(sample).collect();
        let rows_max = if samples.iter().any(|it| it.inference.is_some()) { usize::MAX } else { EXAMPLE_ROWS_MAX };
        for row in self.rows(self.source.rereadable_bytes()?)?.take(rows_max).flatten() {
            samples.iter_mut().zip(self.mapped_cells(row.data)).for_each(|(sample, cell)| sample.add(&cell));
        }
        for (index, sample) in samples.into_iter().enumerate() {
            let question = self.infer_type(index, &sample, None);
            let mapping = &self.options.columns[index];
            self.summaries.push(ColumnSummary {
                name: mapping.source.clone(),
                field: mapping.field(),
                inferred_type: mapping.inferred_type.map(CellType::name),
                examples: sample.examples,
                question,
            });
        }
        Ok(())
    }

    /// Gives a column the type that its sample shows, and returns what the user should say about it. `order` applies to
    /// dates that the column leaves ambiguous.
    pub(crate) fn infer_type(
        &mut self,
        index: usize,
        sample: &ColumnSample,
        order: Option<DayOrder>,
    ) -> Option<ColumnQuestion> {
        let inference = sample.inference.as_ref()?;
        let (cell_type, is_ambiguous) = inference.result(order, self.assumes_decimal_point())?;
        let is_json = matches!(self.table, RowFormat::Json);
        let mapping = &mut self.options.columns[index];
        let is_named = |is_it: fn(&str) -> bool| is_it(&mapping.source) || is_it(mapping.field_name());
        match cell_type {
            // JSON has its own numbers and booleans, so a string is meant as text.
            CellType::Number(_) | CellType::Bool if is_json => {}
            CellType::Number(_) if mapping.holds_ids() || (is_named(is_code_name) && !is_amount(mapping)) => {}
            CellType::Date(_) if inference.lacks_years() && !is_named(is_birthday_name) => {}
            CellType::Number(_) if is_ambiguous => return Some(ColumnQuestion::DecimalSign),
            _ if is_ambiguous => return Some(ColumnQuestion::DayOrder(cell_type.name())),
            _ => mapping.inferred_type = Some(cell_type),
        }
        let is_number = matches!(mapping.inferred_type, Some(CellType::Number(_)));
        (is_number && inference.has_other_than_numbers()).then_some(ColumnQuestion::PartlyNumbers)
    }

    /// Reads a cell. Returns `None` if it is empty. `evidence` gives the formats that the whole column implies.
    pub(crate) fn read(
        &self,
        mapping: &ColumnMapping,
        cell: &Value,
        evidence: &dyn Fn() -> ColumnEvidence,
    ) -> Result<Option<Value>, CellError> {
        let context = self.context(mapping, evidence);
        // A cell that does not fit a type which the user has not asked for stays text.
        if let Some(inferred) = mapping.inferred_type.filter(|it| fits(*it, cell, is_amount(mapping)))
            && let Ok(value) = inferred.read(cell, &context)
        {
            return Ok(value);
        }
        let unguarded = self.unguarded(mapping, cell);
        let cell = unguarded.as_ref().unwrap_or(cell);
        match mapping.holds_ids().then(|| ids::integer(cell)).flatten() {
            // A number is the same with and without its fraction.
            Some(integer) if self.options.file.integer_ids || cell.is_f64() => {
                self.read_as_written(mapping, &integer, evidence)
            }
            Some(_) => Err(CellError::FloatId { text: text(cell).into_owned(), column: mapping.source.clone() }),
            None => self.read_as_written(mapping, cell, evidence),
        }
    }

    /// Reads a cell with only the type that its mapping names. Derived message ids depend on this reading.
    pub(crate) fn read_as_written(
        &self,
        mapping: &ColumnMapping,
        cell: &Value,
        evidence: &dyn Fn() -> ColumnEvidence,
    ) -> Result<Option<Value>, CellError> {
        self.cell_type(mapping).read(cell, &self.context(mapping, evidence))
    }

    /// Returns the cell without the apostrophe that keeps a spreadsheet from reading digits as a number, if it has one.
    pub(crate) fn unguarded(&self, mapping: &ColumnMapping, cell: &Value) -> Option<Value> {
        let is_kept = matches!(self.cell_type(mapping), CellType::Verbatim | CellType::Json);
        cell.as_str().and_then(guarded_digits).filter(|_| !is_kept).map(Value::from)
    }

    pub(crate) fn cell_type(&self, mapping: &ColumnMapping) -> CellType {
        mapping.cell_type(matches!(self.table, RowFormat::Json))
    }

    fn context<'c>(
        &'c self,
        mapping: &'c ColumnMapping,
        evidence: &'c dyn Fn() -> ColumnEvidence,
    ) -> ColumnContext<'c> {
        ColumnContext {
            name: &mapping.source,
            zone: self.zone(&mapping.source),
            assumes_decimal_point: self.assumes_decimal_point(),
            evidence,
        }
    }
}

fn is_amount(mapping: &ColumnMapping) -> bool {
    is_amount_name(mapping.field_name())
}
