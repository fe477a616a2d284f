//! Tests how the time of an event is derived from the client's `timestamp` and `sent_at` and the time of receipt, when
//! the client's clock is right, skewed or missing.

use baton_model::event::{Event, EventKind};
use baton_model::reason::ReasonCode;
use baton_model::text_id::{EventName, MessageId};
use jiff::Timestamp;

use super::{EventTiming, resolve_timing};
use crate::{DecisionSettings, EventArrival, EventRejection};

const RECEIVED: &str = "2024-06-15T12:00:00Z";

/// Computes the time of an event that arrives at [`RECEIVED`]. An empty string omits the field.
fn timing_for(timestamp: &str, sent_at: &str) -> Result<EventTiming, EventRejection> {
    let event = Event {
        message_id: MessageId::new("m").unwrap(),
        former_message_id: None,
        origin: None,
        kind: EventKind::Track,
        name: EventName::new("Seen").unwrap(),
        client_timestamp: None,
        timestamp: timestamp.parse().ok(),
        sent_at: sent_at.parse().ok(),
        historical: false,
        properties: baton_model::value::EncodedFields::default(),
        context: baton_model::value::EncodedFields::default(),
        traits: baton_model::value::Fields::new(),
    };
    resolve_timing(&event, RECEIVED.parse().unwrap(), &DecisionSettings::default())
}

/// Asserts the event's corrected time, whether it was ahead of the node's clock, and whether it is historical (too old
/// to trigger journeys).
#[track_caller]
fn check(timestamp: &str, sent_at: &str, occurred_at: &str, arrival: EventArrival, historical: bool) {
    let occurred_at: Timestamp = occurred_at.parse().unwrap();
    assert_eq!(timing_for(timestamp, sent_at), Ok(EventTiming { occurred_at, arrival, historical }));
}

#[test]
fn an_event_without_a_timestamp_gets_the_time_of_receipt() {
    check("", "", RECEIVED, EventArrival::Normal, false);
    check("", "2020-01-01T00:00:00Z", RECEIVED, EventArrival::Normal, false);
}

#[test]
fn sent_at_corrects_the_clock_of_the_client() {
    check("2024-06-15T13:00:00Z", "2024-06-15T13:00:10Z", "2024-06-15T11:59:50Z", EventArrival::Normal, false);
    check("2024-06-15T10:00:00Z", "2024-06-15T10:30:00Z", "2024-06-15T11:30:00Z", EventArrival::Normal, false);
}

#[test]
fn future_timestamps_are_clamped_to_the_time_of_receipt() {
    check("2024-06-15T12:00:00Z", "", RECEIVED, EventArrival::Normal, false);
    check("2024-06-15T12:00:00.001Z", "", RECEIVED, EventArrival::FromTheFuture, false);
    check("2024-06-15T12:05:00Z", "", RECEIVED, EventArrival::FromTheFuture, false);
    check("2024-06-15T13:00:10Z", "2024-06-15T13:00:00Z", RECEIVED, EventArrival::FromTheFuture, false);
}

#[test]
fn network_latency_is_not_corrected_as_clock_skew() {
    // A difference of up to a second counts as network latency, not as clock skew. Correcting for it would swap the
    // first two events.
    check(
        "2024-06-15T11:59:59.100Z",
        "2024-06-15T11:59:59.200Z",
        "2024-06-15T11:59:59.100Z",
        EventArrival::Normal,
        false,
    );
    check(
        "2024-06-15T11:59:59.110Z",
        "2024-06-15T11:59:59.950Z",
        "2024-06-15T11:59:59.110Z",
        EventArrival::Normal,
        false,
    );
    check(
        "2024-06-15T11:59:59.100Z",
        "2024-06-15T12:00:01.001Z",
        "2024-06-15T11:59:58.099Z",
        EventArrival::Normal,
        false,
    );
}

#[test]
fn events_are_historical_after_a_day_and_rejected_beyond_retention() {
    check("2024-06-14T12:00:00Z", "", "2024-06-14T12:00:00Z", EventArrival::Normal, false);
    check("2024-06-14T11:59:59.999Z", "", "2024-06-14T11:59:59.999Z", EventArrival::Late, true);
    check("2023-05-12T12:00:00Z", "", "2023-05-12T12:00:00Z", EventArrival::Late, true);
    let rejection = timing_for("2023-05-12T11:59:59.999Z", "").unwrap_err();
    assert_eq!((rejection.reason, rejection.field.as_str()), (ReasonCode::TooOld, "timestamp"));
    let corrected_to_now = timing_for("1970-01-01T00:00:00Z", "1970-01-01T00:00:01Z").unwrap_err();
    assert_eq!(corrected_to_now.reason, ReasonCode::TooOld);
}
