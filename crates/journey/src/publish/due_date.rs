//! Dates that something follows from: `at`, and what stands beside it.

use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use baton_rules::{Expression, Moment, RulePlace};

use crate::annual_day::AnnualDay;
use crate::binding::Binding;
use crate::definitions::Definitions;
use crate::document::clock_time::ClockTime;
use crate::document::step::delay::Every;
use crate::document::{Body, Document};
use crate::due_date::DueDate;
use crate::error::{DocumentError, Faults};
use crate::publish::compile_context::CompileContext;
use crate::publish::reporter;
use crate::step::StepKind;
use crate::step::delay::Deadline;
use crate::text::path::Path;

/// What a document says of a date.
pub(crate) struct DateDocument<'d> {
    /// The date as it is, or in CEL.
    pub at: &'d str,
    /// Whether it comes again.
    pub every: Option<Every>,
    /// Added to it.
    pub offset: Option<CalendarSpan>,
    /// The time of that day.
    pub local_time: Option<ClockTime>,
}

/// A date without a fault. What can be read as one is that date; anything else is an expression.
pub(crate) fn compile(
    document: &DateDocument<'_>,
    place: RulePlace,
    path: &Path,
    cx: &mut CompileContext<'_>,
) -> Option<DueDate> {
    let yearly = document.every == Some(Every::Year);
    let date = if is_date(document.at, yearly) {
        Binding::Literal(Value::from(document.at))
    } else {
        Binding::Expression(expression(document.at, place, &path.field("at"), cx)?)
    };
    Some(DueDate { date, yearly, offset: document.offset, time: document.local_time.map(|time| time.0) })
}

/// Checks the dates of new documents, which `next` was made of. A delay that waits for something else would fail for everybody who comes to
/// it. What was published by an earlier release is not asked: it goes on as it is.
pub fn check_dates(documents: &[Document], next: &Definitions) -> Result<(), Vec<DocumentError>> {
    let mut faults = Faults::default();
    for document in documents {
        let Body::Journey(body) = &document.body else { continue };
        let steps = next.journeys.get(&body.id).into_iter().flat_map(|journey| &journey.steps).enumerate();
        for (index, step) in steps {
            let StepKind::Delay(delay) = &step.kind else { continue };
            let Deadline::At(date) = &delay.deadline else { continue };
            if let Some(message) = fault(date) {
                let path = Path::root().field("steps").item(index).join("delay.until.at");
                reporter(document, &mut faults).add(&path, message);
            }
        }
    }
    faults.finish(())
}

/// What is wrong with a date that is sure to be none.
pub(crate) fn fault(date: &DueDate) -> Option<String> {
    let Binding::Expression(expression) = &date.date else { return None };
    let may_be = expression.may_be_date(|text| is_date(text, date.yearly));
    (!may_be).then(|| {
        let source = expression.source();
        format!("`{source}` is not a date: expected a date such as `2026-01-31`, or an expression that returns one")
    })
}

/// Whether a text is a date.
fn is_date(text: &str, yearly: bool) -> bool {
    if yearly { AnnualDay::parse(text).is_some() } else { text.parse::<Moment>().is_ok() }
}

fn expression(source: &str, place: RulePlace, path: &Path, cx: &mut CompileContext<'_>) -> Option<Expression> {
    let compiled = Expression::compile(source, place);
    let faults = compiled.map_err(|errors| {
        for error in errors {
            let message = format!("{} (for a fixed date, use the format `2026-01-31`)", error.message);
            cx.fault(&path.join(&error.path), message);
        }
    });
    faults.ok()
}
