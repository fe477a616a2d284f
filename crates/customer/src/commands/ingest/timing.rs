//! Determines when an event occurred, correcting its timestamp for the sender's clock skew.

use baton_model::event::{Event, EventKind};
use baton_model::plural::counted;
use baton_model::reason::ReasonCode;
use baton_model::time::{saturating_add, to_millis};
use jiff::{SignedDuration, Timestamp};

use crate::{DecisionSettings, EventArrival, EventRejection};

/// Up to this difference between `sentAt` and the receive time, the sender's clock counts as correct. The difference is
/// then network latency, which varies by request, so correcting for it could reorder events.
const TRANSIT_TIME_MAX: SignedDuration = SignedDuration::from_secs(1);

/// When an event occurred, and whether it can trigger journeys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EventTiming {
    /// The corrected time of the event.
    pub occurred_at: Timestamp,
    /// How the timestamp relates to the time of receipt.
    pub arrival: EventArrival,
    /// Whether the event triggers nothing, because it is marked as historical or is too old.
    pub historical: bool,
}

/// Returns the timing of an event received at `at`. If the client's clock is skewed, the event occurred as long before
/// `at` as `timestamp` is before `sentAt`. A future time is capped at `at`, because rules never read the future.
pub(crate) fn resolve_timing(
    event: &Event,
    at: Timestamp,
    settings: &DecisionSettings,
) -> Result<EventTiming, EventRejection> {
    // A profile keeps traits, lists, consents and subscriptions for good, so the history's retention does not limit
    // them.
    let is_state = event.kind == EventKind::Identify
        || crate::profile::is_statement(event)
        || crate::profile::lists::is_change(event, settings.format);
    let is_too_old = |then| !is_state && at.duration_since(then) > settings.history_retention;
    if event.timestamp.is_some_and(is_too_old) {
        return Err(too_old(settings));
    }
    let corrected = match (event.timestamp, event.sent_at) {
        (Some(timestamp), Some(sent_at)) if at.duration_since(sent_at).abs() > TRANSIT_TIME_MAX => {
            saturating_add(timestamp, at.duration_since(sent_at))
        }
        (Some(timestamp), _) => timestamp,
        (None, _) => at,
    };
    if is_too_old(corrected) {
        return Err(too_old(settings));
    }
    let occurred_at = to_millis(corrected).min(at);
    let historical = event.historical || at.duration_since(occurred_at) > settings.trigger_max_age;
    let arrival = if corrected > at {
        EventArrival::FromTheFuture
    } else if historical && !event.historical {
        EventArrival::Late
    } else {
        EventArrival::Normal
    };
    Ok(EventTiming { occurred_at, arrival, historical })
}

fn too_old(settings: &DecisionSettings) -> EventRejection {
    EventRejection {
        reason: ReasonCode::TooOld,
        field: "timestamp".to_owned(),
        detail: format!(
            "the event is older than the history retention period ({}): to import it, first raise `cluster.history_days`",
            counted(settings.history_retention.as_hours() / 24, "day")
        ),
    }
}

#[cfg(test)]
mod tests;
