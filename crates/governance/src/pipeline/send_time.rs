//! Row 7: the hour at which the customer is most likely to react, within the time that the message gives.

use baton_learning::to_share;
use baton_model::decision::CheckRecord;
use baton_model::plural::counted;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, Unit, ZonedRound};

use super::quiet_hours::Applicable;
use super::{Refusal, Subject, passed, refused};
use crate::interactions::{self, hour};
use crate::life::expires;
use crate::message::OnRefusal;

const NAME: &str = "send_time";

/// Without a fit, fewer reactions than this say nothing about an hour.
const REACTIONS_MIN: usize = 5;

/// The longest time that is looked at: hours repeat every day.
const HOURS_MAX: usize = 24;

/// The time that a message must have left at the chosen hour, so that a queue does not let it expire.
const TO_SPARE: SignedDuration = SignedDuration::from_mins(30);

/// Refuses until the best hour that is left and not quiet. Which one that is follows from the reactions and the fit that are known now.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Option<Refusal> {
    let Subject { send, message, world, ledger } = subject;
    let within = message.send_within?;
    let zone = world.zone_of(message);
    let own = interactions::hours(ledger, zone);
    let known = own.len();
    let scores = match world.engagement {
        Some((_, fit)) => fit.chances_by_hour(&own),
        None if known >= REACTIONS_MIN => own.iter().fold([0; HOURS_MAX], |mut counts, hour| {
            counts[*hour] += 1;
            counts
        }),
        None => {
            checks.push(passed(NAME, format!("too few past interactions ({known}) to choose an hour")));
            return None;
        }
    };
    let latest = within.after(send.decided_at, zone).min(saturating_add(expires(send, message, world), -TO_SPARE));
    let quiet = Applicable::to(subject);
    let mut best = (world.at, scores[hour(world.at, zone)]);
    for candidate in hours_after(world.at, zone).take_while(|candidate| *candidate <= latest) {
        let score = scores[hour(candidate, zone)];
        if score > best.1 && !quiet.is_quiet(candidate) {
            best = (candidate, score);
        }
    }
    let (wake, score) = best;
    let detail = match (world.engagement, hour(wake, zone)) {
        (None, hour) => format!("{score} of {known} past interactions occurred at {hour:02}:00"),
        (Some((number, _)), hour) => format!(
            "{:.0}% of interactions are expected around {hour:02}:00, by the customer's {} and engagement fit {number}",
            100.0 * to_share(score),
            counted(known, "past interaction"),
        ),
    };
    if wake == world.at {
        checks.push(passed(NAME, detail));
        return None;
    }
    checks.push(refused(NAME, &detail));
    Some(Refusal { reason: Reason::new(ReasonCode::SendTime, detail), action: OnRefusal::Defer, wake: Some(wake) })
}

/// The beginnings of the hours after an instant.
fn hours_after(at: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
    let hour = SignedDuration::from_hours(1);
    let begun = at.to_zoned(zone.clone()).round(ZonedRound::new().smallest(Unit::Hour).mode(jiff::RoundMode::Trunc));
    let first = begun.map_or(at, |begun| begun.timestamp());
    std::iter::successors(Some(saturating_add(first, hour)), move |last| Some(saturating_add(*last, hour)))
        .take(HOURS_MAX)
}
