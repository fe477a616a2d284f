//! How a column is understood, and what the user must still say about it. Every upload shows this.

use crate::contacts::PermissionHint;

/// How many examples of a column are shown.
const SHOWN_MAX: usize = 3;

/// A column, and how it is understood.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnSummary {
    /// Its header.
    pub name: String,
    /// What it is imported as.
    pub field: String,
    /// The type that its cells have shown, unless that is text.
    pub inferred_type: Option<&'static str>,
    /// Its first different values.
    pub examples: Vec<String>,
    /// What the user should decide about it.
    pub question: Option<ColumnQuestion>,
}

impl ColumnSummary {
    /// Its first examples, on one line.
    pub fn shown_examples(&self) -> String {
        self.examples[..self.examples.len().min(SHOWN_MAX)].join(" · ")
    }
}

/// What a file does not tell about a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnQuestion {
    /// Whether it says who may be contacted.
    Permission(PermissionHint),
    /// The same, in the export of a product whose own columns decide.
    UnusedPermission,
    /// Whether it has the addresses that are meant, because other columns have addresses too.
    Address,
    /// Whether its dates begin with the day or the month. The value is `date` or `time`.
    DayOrder(&'static str),
    /// Whether its numbers have a decimal point or a decimal comma.
    DecimalSign,
    /// Whether it is meant to have numbers, although some of its cells are none.
    PartlyNumbers,
    /// Whether it is to get this type, although customers have the trait as text.
    HeldAsText(&'static str),
    /// What some of its time zones stand for.
    UnknownZones,
    /// What some of its languages stand for.
    UnknownLanguages,
}

impl ColumnQuestion {
    /// What is open. It continues a sentence that begins with the column.
    pub fn explanation(self) -> &'static str {
        match self {
            Self::Permission(_) => "looks like permission or preferences, and may have opt-outs",
            Self::UnusedPermission => {
                "looks like permission, but is only a trait, because the product’s own columns decide"
            }
            Self::Address => "is one of several with addresses",
            Self::DayOrder(_) => "has ambiguous dates, in which either the day or the month comes first",
            Self::DecimalSign => "has ambiguous numbers, with either decimal points or decimal commas",
            Self::PartlyNumbers => "has both numbers and other text, and rules do not compare text with numbers",
            Self::HeldAsText(_) => "stays text, because customers already have this trait as text",
            Self::UnknownZones => {
                "has values that Baton ignores, because they are not time zones such as Europe/Berlin"
            }
            Self::UnknownLanguages => "has values that Baton ignores, because they are not language tags such as de-AT",
        }
    }
}
