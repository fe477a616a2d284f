//! The errors for things that do not exist.

use baton_journey::library::Library;
use baton_journey::nearest::nearest;
use baton_model::ids::SendId;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_ports::errors::AskError;

/// Suggests the nearest of the `known` ids, if one is near.
pub(crate) fn unknown(what: &'static str, id: &str, known: &[&str]) -> AskError {
    let id = id.to_owned();
    match nearest(&id, known) {
        Some(meant) => AskError::Misspelt { what, meant: meant.to_owned(), id },
        None => AskError::NotFound { what, id },
    }
}

pub(crate) fn no_journey(library: &Library, journey: &JourneyId) -> AskError {
    if library.current().deletions.deleted.contains_key(journey) {
        return AskError::Deleted { what: "journey", id: journey.to_string() };
    }
    let known: Vec<&str> = library.current().journeys.keys().map(JourneyId::as_str).collect();
    unknown("journey", journey.as_str(), &known)
}

pub(crate) fn no_message(send: SendId) -> AskError {
    AskError::NotFound { what: "message", id: send.to_string() }
}

pub(crate) fn check_segment(library: &Library, segment: &SegmentId) -> Result<(), AskError> {
    let known: Vec<&str> = library.current().segments.iter().map(|segment| segment.id.as_str()).collect();
    if known.contains(&segment.as_str()) { Ok(()) } else { Err(unknown("segment", segment.as_str(), &known)) }
}
