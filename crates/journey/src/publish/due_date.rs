//! Compiles the date of a schedule or delay: `at`, with `every`, `offset` and `local_time`.

use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use baton_rules::{DateOrInstant, Expression, RuleSite};

use crate::annual_day::AnnualDay;
use crate::binding::ValueBinding;
use crate::definitions::Definitions;
use crate::document::clock_time::ClockTime;
use crate::document::step::delay::DateRepetition;
use crate::document::{Document, DocumentBody};
use crate::due_date::DueDate;
use crate::error::{DocumentError, DocumentErrors};
use crate::publish::compile_context::CompileContext;
use crate::publish::reporter;
use crate::step::StepKind;
use crate::step::delay::DelayDeadline;
use crate::text::path::DocumentPath;

/// The fields that specify a date in a document.
pub(crate) struct DateDocument<'d> {
    /// A literal date or a CEL expression.
    pub at: &'d str,
    /// How the date repeats.
    pub every: Option<DateRepetition>,
    /// A duration that is added to the date.
    pub offset: Option<CalendarSpan>,
    /// The time of that day.
    pub local_time: Option<ClockTime>,
}

/// Compiles a date. `at` is a literal if it parses as a date, and an expression otherwise.
pub(crate) fn compile(
    document: &DateDocument<'_>,
    site: RuleSite,
    path: &DocumentPath,
    cx: &mut CompileContext<'_>,
) -> Option<DueDate> {
    let yearly = document.every == Some(DateRepetition::Year);
    let date = if is_date(document.at, yearly) {
        ValueBinding::Literal(Value::from(document.at))
    } else {
        ValueBinding::Expression(expression(document.at, site, &path.field("at"), cx)?)
    };
    Some(DueDate { date, yearly, offset: document.offset, time: document.local_time.map(|time| time.0) })
}

/// Checks the dates in newly submitted documents, from which `next` was compiled. A delay until a value that is not a
/// date would fail for every customer. Documents that are already published are not checked, so they keep working
/// unchanged.
pub fn check_dates(documents: &[Document], next: &Definitions) -> Result<(), Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    for document in documents {
        let DocumentBody::Journey(body) = &document.body else { continue };
        let steps = next.journeys.get(&body.id).into_iter().flat_map(|journey| &journey.steps).enumerate();
        for (index, step) in steps {
            let StepKind::Delay(delay) = &step.kind else { continue };
            let DelayDeadline::At(date) = &delay.deadline else { continue };
            if let Some(message) = date_error(date) {
                let path = DocumentPath::root().field("steps").item(index).join("delay.until.at");
                reporter(document, &mut errors).add(&path, message);
            }
        }
    }
    errors.finish(())
}

/// Returns an error message if the value can never be a date.
pub(crate) fn date_error(date: &DueDate) -> Option<String> {
    let ValueBinding::Expression(expression) = &date.date else { return None };
    let may_be = expression.may_be_date(|text| is_date(text, date.yearly));
    (!may_be).then(|| {
        let source = expression.source();
        format!("`{source}` is not a date: expected a date such as `2026-01-31`, or an expression that returns one")
    })
}

/// Whether a string parses as a date.
fn is_date(text: &str, yearly: bool) -> bool {
    if yearly { AnnualDay::parse(text).is_some() } else { text.parse::<DateOrInstant>().is_ok() }
}

fn expression(source: &str, site: RuleSite, path: &DocumentPath, cx: &mut CompileContext<'_>) -> Option<Expression> {
    let compiled = Expression::compile(source, site);
    let faults = compiled.map_err(|errors| {
        for error in errors {
            let message = format!("{} (for a fixed date, use the format `2026-01-31`)", error.message);
            cx.error(&path.join(&error.path), message);
        }
    });
    faults.ok()
}
