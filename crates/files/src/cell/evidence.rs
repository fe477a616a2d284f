//! Infers a column's decimal sign and date order from its unambiguous cells, to resolve the ambiguous ones.

use serde_json::Value;

use super::blank::unwrap_cell;
use super::date::{DayOrder, with_leap_year};
use super::number::DecimalSign;
use super::{CellType, number, scalar_text, time};

/// The formats that a column's cells imply.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ColumnEvidence {
    decimal: Evidence<DecimalSign>,
    order: Evidence<DayOrder>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
enum Evidence<T> {
    #[default]
    Unknown,
    Consistent(T),
    /// Different cells imply different formats.
    Conflicting,
}

impl<T: Copy + PartialEq> Evidence<T> {
    fn add(&mut self, proven: Option<T>) {
        *self = match (*self, proven) {
            (known, None) => known,
            (Self::Unknown, Some(proven)) => Self::Consistent(proven),
            (Self::Consistent(known), Some(proven)) if known == proven => Self::Consistent(known),
            _ => Self::Conflicting,
        }
    }

    fn get(self) -> Option<T> {
        if let Self::Consistent(proven) = self { Some(proven) } else { None }
    }
}

impl ColumnEvidence {
    /// Adds the evidence from one cell of a column of the given type.
    pub(crate) fn add(&mut self, cell: &Value, cell_type: CellType) {
        let Some(text) = scalar_text(cell) else { return };
        let text = unwrap_cell(&text);
        match cell_type {
            CellType::Number(None) => self.decimal.add(number::parse(text).and_then(|number| number.implied_sign())),
            CellType::EventTime(None) | CellType::Time(None) | CellType::Date(None) => {
                let completed = with_leap_year(text).filter(|_| cell_type == CellType::Date(None));
                self.order.add(time::parse(completed.as_deref().unwrap_or(text)).and_then(|time| time.implied_order()));
            }
            _ => {}
        }
    }

    /// Falls back to `order` if the column implies no date order.
    pub(crate) fn or_order(mut self, order: Option<DayOrder>) -> Self {
        if self.order == Evidence::Unknown {
            self.order.add(order);
        }
        self
    }

    /// Returns the implied decimal sign.
    pub fn decimal(self) -> Option<DecimalSign> {
        self.decimal.get()
    }

    /// Returns the implied order of day and month.
    pub fn order(self) -> Option<DayOrder> {
        self.order.get()
    }
}
