//! Pipeline stage 7: defers a message to the hour at which the customer is most likely to interact, within the time
//! that its step allows. It uses the customer's past interactions and, if there is one, a *fit*: a model trained on all
//! customers.

use baton_learning::to_share;
use baton_model::decision::CheckRecord;
use baton_model::plural::counted;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, Unit, ZonedDateTimeRound};

use super::quiet_hours::ApplicableQuietHours;
use super::{SendCandidate, StageRefusal, passed, refused};
use crate::interactions::{self, local_hour};
use crate::lifecycle::expiry;
use crate::message::RefusalAction;

const NAME: &str = "send_time";

/// The minimum number of past interactions for choosing an hour without a fit.
const INTERACTIONS_MIN: usize = 5;

/// The number of hours to look ahead. The scores repeat every day.
const HOURS_MAX: usize = 24;

/// The time that must remain between the chosen hour and the message's expiry, so that it does not expire in the
/// delivery queue.
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_mins(30);

/// Defers the message until the best remaining hour outside quiet hours. Each call chooses again from the current data.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let SendCandidate { send, message, context, ledger } = candidate;
    let within = message.send_within?;
    let zone = context.zone_for(message);
    let past_hours = interactions::local_hours(ledger, zone);
    let interaction_count = past_hours.len();
    let scores = match context.engagement {
        Some((_, fit)) => fit.chances_by_hour(&past_hours),
        None if interaction_count >= INTERACTIONS_MIN => past_hours.iter().fold([0; HOURS_MAX], |mut counts, hour| {
            counts[*hour] += 1;
            counts
        }),
        None => {
            checks.push(passed(NAME, format!("too few past interactions ({interaction_count}) to choose an hour")));
            return None;
        }
    };
    let latest = within
        .after(send.decided_at, zone)
        .min(saturating_add(expiry::deadline(send, message, context), -EXPIRY_MARGIN));
    let quiet = ApplicableQuietHours::for_candidate(candidate);
    let mut best = (context.at, scores[local_hour(context.at, zone)]);
    for hour_start in hours_after(context.at, zone).take_while(|hour_start| *hour_start <= latest) {
        let score = scores[local_hour(hour_start, zone)];
        if score > best.1 && !quiet.is_quiet(hour_start) {
            best = (hour_start, score);
        }
    }
    let (wake, score) = best;
    let detail = match (context.engagement, local_hour(wake, zone)) {
        (None, hour) => format!("{score} of {interaction_count} past interactions occurred at {hour:02}:00"),
        (Some((number, _)), hour) => format!(
            "{:.0}% of interactions are expected around {hour:02}:00, by the customer's {} and engagement fit {number}",
            100.0 * to_share(score),
            counted(interaction_count, "past interaction"),
        ),
    };
    if wake == context.at {
        checks.push(passed(NAME, detail));
        return None;
    }
    checks.push(refused(NAME, &detail));
    Some(StageRefusal {
        reason: Reason::new(ReasonCode::SendTime, detail),
        action: RefusalAction::Defer,
        wake: Some(wake),
    })
}

/// Returns the starts of the next [`HOURS_MAX`] local hours after `at`.
fn hours_after(at: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
    let hour = SignedDuration::from_hours(1);
    let hour_start = at
        .to_zoned_datetime(zone.clone())
        .round(ZonedDateTimeRound::new().smallest(Unit::Hour).mode(jiff::RoundMode::Trunc));
    let first = hour_start.map_or(at, |hour_start| hour_start.timestamp());
    std::iter::successors(Some(saturating_add(first, hour)), move |last| Some(saturating_add(*last, hour)))
        .take(HOURS_MAX)
}
