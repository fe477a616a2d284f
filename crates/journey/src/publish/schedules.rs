//! Shows the author of a recurring schedule when it fires, and refuses one that never does.

use baton_model::diagnostic::DiagnosticCode;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::journey::Journey;
use crate::schedule::{Recurrence, ScheduleKind};
use crate::text::path::DocumentPath;

/// Enough to show a schedule that skips months, or that fires on consecutive days.
const DATES_SHOWN: usize = 3;

fn recurring<'s>(document: &Document, set: &'s Definitions) -> Option<(&'s Journey, &'s Recurrence)> {
    let journey = set.journeys.get(document.id.as_str()).filter(|_| document.kind == DocumentKind::Journey)?;
    let ScheduleKind::Recurring(recurrence) = &journey.entry.schedule.as_ref()?.kind else { return None };
    Some((journey, recurrence))
}

fn path() -> DocumentPath {
    DocumentPath::root().join("entry.schedule")
}

/// Refuses the `changed` journeys whose schedule has no date left. A journey may still be ended with `valid.until`, and
/// one that has ended may be edited.
pub fn check_schedules(
    changed: &[Document],
    next: &Definitions,
    before: &Definitions,
    now: Timestamp,
) -> Result<(), Vec<DocumentError>> {
    let mut errors = DocumentErrors::default();
    for document in changed {
        let Some((journey, recurrence)) = recurring(document, next) else { continue };
        if !next.has_ended(journey, now) || journey.valid.has_ended(now, &TimeZone::UTC) {
            continue;
        }
        let has_dates = recurrence.next_unfired(TimeZone::UTC.to_datetime(now), now, &TimeZone::UTC).is_some();
        let message = match before.journeys.get(&journey.id) {
            Some(old) if has_dates || before.has_ended(old, now) => continue,
            _ if has_dates => "the schedule does not fire before `valid.until`: change one of the two",
            _ => {
                "the schedule never fires, because its last date has passed: set `from` to its first date, from which \
                 `COUNT` and `INTERVAL` count, or end the journey with `valid.until`"
            }
        };
        errors.push(document.diagnostic(DiagnosticCode::InvalidValue, &path(), message));
    }
    errors.finish(())
}

/// Describes the next dates of a document's recurring schedule, if it has one.
pub fn next_dates(document: &Document, set: &Definitions, now: Timestamp) -> Option<DocumentError> {
    let (journey, recurrence) = recurring(document, set)?;
    let zone = journey.timezone.clone().unwrap_or(TimeZone::UTC);
    let after = |at: Timestamp| recurrence.next_unfired(zone.to_datetime(at), at, &zone);
    let just_before = |from: Timestamp| baton_model::time::saturating_add(from, jiff::SignedDuration::from_secs(-1));
    let start = journey.valid.from.map_or(now, |from| just_before(from.instant(&zone)).max(now));
    let dates =
        std::iter::successors(after(start), |at| after(*at)).take_while(|at| journey.valid.contains(*at, &zone));
    let dates: Vec<_> =
        dates.take(DATES_SHOWN).map(|at| zone.to_datetime(at).strftime("%a %F %R").to_string()).collect();
    let message = match dates.len() {
        0 => "the schedule has no further date".to_owned(),
        DATES_SHOWN => format!("the next dates are {}, in each customer's time zone", dates.join(", ")),
        _ => format!("the schedule ends after {}, in each customer's time zone", dates.join(" and ")),
    };
    Some(document.diagnostic(DiagnosticCode::NextDates, &path(), message))
}
