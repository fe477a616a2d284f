//! The errors for things that do not exist.

use baton_jobs::unknown_id_error;
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::SendId;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_ports::errors::QueryError;

/// The error for a journey that was deleted, or never published.
pub fn no_journey(library: &DefinitionsLibrary, journey: &JourneyId) -> QueryError {
    if library.current().deletions.deleted.contains_key(journey) {
        return QueryError::Deleted { what: "journey", id: journey.to_string() };
    }
    let known: Vec<&str> = library.current().journeys.keys().map(JourneyId::as_str).collect();
    unknown_id_error("journey", journey.as_str(), &known)
}

pub(crate) fn no_message(send: SendId) -> QueryError {
    QueryError::NotFound { what: "message", id: send.to_string() }
}

/// Fails unless the segment is published.
pub fn check_segment(library: &DefinitionsLibrary, segment: &SegmentId) -> Result<(), QueryError> {
    let known: Vec<&str> = library.current().segments.iter().map(|segment| segment.id.as_str()).collect();
    if known.contains(&segment.as_str()) { Ok(()) } else { Err(unknown_id_error("segment", segment.as_str(), &known)) }
}
