//! Warnings about broadcasts that some of their audience will not get.

use baton_model::diagnostic::DiagnosticCode;
use jiff::Timestamp;
use jiff::tz::{Offset, TimeZone};

use crate::broadcast::Broadcast;
use crate::definitions::Definitions;
use crate::document::{Document, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::publish::reporter;
use crate::text::path::DocumentPath;

/// The offsets of the world's time zones, in quarters of an hour.
const UTC_OFFSET_QUARTERS: std::ops::RangeInclusive<i32> = -12 * 4..=14 * 4;

/// The warnings about the `submitted` documents, if `next` replaces `before` at the time `now`.
pub fn broadcast_warnings(
    submitted: &[Document],
    before: &Definitions,
    next: &Definitions,
    now: Timestamp,
) -> Vec<DocumentError> {
    let mut warnings = DocumentErrors::default();
    let path = DocumentPath::root().join("entry.schedule.at");
    for document in submitted.iter().filter(|document| document.kind == DocumentKind::Journey) {
        let Some(journey) = next.journeys.get(document.id.as_str()) else { continue };
        let Some(broadcast) = journey.entry.broadcast() else { continue };
        let mut reporter = reporter(document, &mut warnings);
        if next.is_cancelled(&journey.id) {
            let message =
                "this broadcast was cancelled, so it sends nothing: to send it, resume it or give it a new time";
            reporter.add_coded(DiagnosticCode::BroadcastCancelled, &path, message);
            continue;
        }
        if before.journeys.get(&journey.id).is_some_and(|earlier| earlier.digest == journey.digest) {
            continue;
        }
        let earlier = before.journeys.get(&journey.id).and_then(|earlier| earlier.entry.broadcast());
        let is_ahead =
            earlier.is_some_and(|earlier| earlier.date.is_some() && describe_started_zones(earlier, now).is_none());
        if before.has_ever_contained(&journey.id) && !is_ahead {
            let message = "customers who have had this broadcast will not enter again: only a new id reaches them";
            reporter.add_coded(DiagnosticCode::BroadcastBegun, &path, message);
        }
        if broadcast.date.is_none() {
            let (code, message) = match next.scheduled_since.get(&journey.id).filter(|since| **since < now) {
                None => (DiagnosticCode::BroadcastStarts, "publishing starts this broadcast immediately".to_owned()),
                Some(since) => (
                    DiagnosticCode::BroadcastBegun,
                    format!(
                        "this broadcast began at {since:.0}, so new members of its audience can miss it: to reach them, choose \
                     a future time"
                    ),
                ),
            };
            reporter.add_coded(code, &path, message);
        } else if let Some(zones) = describe_started_zones(broadcast, now) {
            let message = format!(
                "this time has already passed {zones}, so customers there can miss the broadcast: choose a later time \
                 or `now`"
            );
            reporter.add_coded(DiagnosticCode::BroadcastLate, &path, message);
        }
    }
    warnings.finish(()).err().unwrap_or_default()
}

/// Describes the time zones in which a broadcast has begun, if there are any.
fn describe_started_zones(broadcast: &Broadcast, now: Timestamp) -> Option<String> {
    let has_begun =
        |offset: &Offset| broadcast.start_in(&TimeZone::fixed(*offset), now).is_some_and(|first| first < now);
    let offsets = || UTC_OFFSET_QUARTERS.filter_map(|quarters| Offset::from_seconds(quarters * 15 * 60).ok());
    let westernmost = offsets().find(has_begun)?;
    let is_everywhere = offsets().next() == Some(westernmost);
    Some(if is_everywhere { "in every time zone".to_owned() } else { format!("from UTC{westernmost} eastwards") })
}
