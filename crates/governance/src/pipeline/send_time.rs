//! Row 7: the hour at which the customer reacts most often, within the time that the message gives.

use baton_model::decision::Check;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::time::saturating_add;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, Unit, ZonedRound};

use super::{Refusal, Subject, passed, refused};
use crate::life::expires;
use crate::message::OnRefusal;

const NAME: &str = "send_time";

/// Fewer reactions than this say nothing about an hour.
const REACTIONS_MIN: u32 = 5;

/// The longest time that is looked at: hours repeat every day.
const HOURS_MAX: usize = 24;

/// Refuses until the best hour that is left. Which one that is follows from the reactions that are known now.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<Check>) -> Option<Refusal> {
    let Subject { send, message, world, .. } = subject;
    let within = message.send_within?;
    let zone = world.zone_of(message);
    let reactions = reactions(subject, zone);
    let known: u32 = reactions.iter().sum();
    if known < REACTIONS_MIN {
        checks.push(passed(NAME, format!("too few past interactions ({known}) to choose an hour")));
        return None;
    }
    let latest = within.after(send.decided_at, zone).min(expires(send, message, world));
    let mut best = (world.at, reactions[hour(world.at, zone)]);
    for candidate in hours_after(world.at, zone).take_while(|candidate| *candidate <= latest) {
        let count = reactions[hour(candidate, zone)];
        if count > best.1 {
            best = (candidate, count);
        }
    }
    let (wake, count) = best;
    let detail = format!("{count} of {known} past interactions occurred at {:02}:00", hour(wake, zone));
    if wake == world.at {
        checks.push(passed(NAME, detail));
        return None;
    }
    checks.push(refused(NAME, &detail));
    Some(Refusal { reason: Reason::new(ReasonCode::SendTime, detail), action: OnRefusal::Defer, wake: Some(wake) })
}

/// How often the customer reacted in each hour of the day.
fn reactions(subject: &Subject<'_>, zone: &TimeZone) -> [u32; 24] {
    let mut counts = [0; 24];
    for reacted in subject.ledger.sends().iter().filter_map(|send| send.engagement.get().reacted()) {
        counts[hour(reacted, zone)] += 1;
    }
    counts
}

fn hour(at: Timestamp, zone: &TimeZone) -> usize {
    usize::from(at.to_zoned(zone.clone()).hour().unsigned_abs())
}

/// The beginnings of the hours after an instant.
fn hours_after(at: Timestamp, zone: &TimeZone) -> impl Iterator<Item = Timestamp> {
    let hour = SignedDuration::from_hours(1);
    let begun = at.to_zoned(zone.clone()).round(ZonedRound::new().smallest(Unit::Hour).mode(jiff::RoundMode::Trunc));
    let first = begun.map_or(at, |begun| begun.timestamp());
    std::iter::successors(Some(saturating_add(first, hour)), move |last| Some(saturating_add(*last, hour)))
        .take(HOURS_MAX)
}
