//! Predicts from a journey's document on which days it can send messages.

use std::collections::BTreeSet;

use baton_model::span::CalendarSpan;
use baton_model::text_id::ChannelId;
use baton_model::time::saturating_add;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

use crate::journey::{EntryTrigger, Journey};
use crate::schedule::ScheduleKind;
use crate::step::delay::{DelayDeadline, DelayStep};
use crate::step::{JourneyStep, StepKind, StepTarget};

/// The most pairs of step and time that are followed through the branches and loops of a journey.
const VISITS_MAX: usize = 10_000;

/// A period of whole days that begins today.
#[derive(Debug, Clone)]
pub struct ForecastHorizon {
    /// The current time.
    pub now: Timestamp,
    /// The number of days.
    pub days: u32,
    /// The time zone that defines the days.
    pub zone: TimeZone,
}

/// When a scheduled or segment journey can send.
#[derive(Debug, Clone)]
pub struct SendForecast {
    /// The days, unless they depend on a date of each customer.
    pub days: Option<BTreeSet<Date>>,
    /// The channels of its messages.
    pub channels: BTreeSet<ChannelId>,
    /// The seconds from an entry to each of its messages.
    offsets: BTreeSet<i64>,
}

impl ForecastHorizon {
    fn duration(&self) -> SignedDuration {
        SignedDuration::from_hours(24 * i64::from(self.days))
    }
}

impl SendForecast {
    /// Returns the forecast, or `None` if events start the journey.
    pub fn for_journey(journey: &Journey, horizon: &ForecastHorizon) -> Option<Self> {
        let zone = journey.timezone.as_ref().unwrap_or(&horizon.zone);
        let offsets = offsets(journey, horizon.duration().as_secs());
        let earliest = saturating_add(horizon.now, -SignedDuration::from_secs(offsets.last().copied().unwrap_or(0)));
        let next = |after: &Timestamp| match journey.entry.schedule.as_ref().map(|schedule| &schedule.kind) {
            Some(ScheduleKind::Recurring(times)) => times.next_unfired(zone.to_datetime(*after), *after, zone),
            // A segment can change at any hour.
            _ => Some(saturating_add(*after, SignedDuration::from_hours(1))),
        };
        let channels = journey.steps.iter().flat_map(|step| match &step.kind {
            StepKind::Message(message) => message.channels.as_slice(),
            _ => &[],
        });
        let mut forecast = Self { days: None, channels: channels.cloned().collect(), offsets };
        match journey.entry.on {
            EntryTrigger::Event(_) | EntryTrigger::Started(_) => return None,
            EntryTrigger::Scheduled if journey.entry.is_dated() => {}
            EntryTrigger::Scheduled | EntryTrigger::Segment { .. } => {
                let end = saturating_add(horizon.now, horizon.duration());
                let entries = std::iter::successors(next(&earliest), next).take_while(|entry| *entry < end);
                // The first and the last entry of a day cover all the days on which its other entries lead to messages.
                let entries: Vec<_> = entries.filter(|entry| journey.valid.contains(*entry, zone)).collect();
                let days =
                    entries.chunk_by(|one, other| zone.to_datetime(*one).date() == zone.to_datetime(*other).date());
                let outermost = days.flat_map(|day| [day[0], day[day.len() - 1]]);
                forecast.days = Some(outermost.flat_map(|entry| forecast.days_after(entry, horizon)).collect());
            }
        }
        Some(forecast)
    }

    /// The days within the horizon on which an entry at that time leads to a message.
    pub fn days_after(&self, entry: Timestamp, horizon: &ForecastHorizon) -> BTreeSet<Date> {
        let day = |time| horizon.zone.to_datetime(time).date();
        let end = day(horizon.now).saturating_add(i64::from(horizon.days).days());
        let times = self.offsets.iter().map(|offset| saturating_add(entry, SignedDuration::from_secs(*offset)));
        times.filter(|time| *time >= horizon.now).map(day).filter(|day| *day < end).collect()
    }
}

/// Returns the seconds from entry to each message, following every path through the steps for at most `limit` seconds.
/// A wait without a fixed duration counts as zero.
fn offsets(journey: &Journey, limit: i64) -> BTreeSet<i64> {
    let mut visited = BTreeSet::new();
    let mut pending = BTreeSet::from([(0, Journey::FIRST_STEP)]);
    let mut offsets = BTreeSet::new();
    while let Some((elapsed, index)) = pending.pop_first().filter(|_| visited.len() < VISITS_MAX) {
        let Some(step) = journey.step(index).filter(|_| elapsed <= limit && visited.insert((elapsed, index))) else {
            continue;
        };
        if matches!(step.kind, StepKind::Message(_)) {
            offsets.insert(elapsed);
        }
        for (_, target) in step.edges() {
            if let StepTarget::Step(next) = target {
                pending.insert((elapsed_after(step, target, elapsed), next));
            }
        }
    }
    offsets
}

#[expect(clippy::cast_possible_truncation, reason = "the seconds of a duration fit the target type")]
fn elapsed_after(step: &JourneyStep, target: StepTarget, elapsed: i64) -> i64 {
    let seconds = |span: &CalendarSpan| span.nominal_seconds() as i64;
    match &step.kind {
        StepKind::Delay(DelayStep {
            deadline: DelayDeadline::For(span) | DelayDeadline::Random { min: span, .. },
            ..
        }) => elapsed + seconds(span),
        StepKind::Delay(DelayStep { deadline: DelayDeadline::SinceEntry(span), .. }) => elapsed.max(seconds(span)),
        StepKind::WaitFor(wait) if target == wait.on_timeout => elapsed + wait.timeout.as_ref().map_or(0, seconds),
        _ => elapsed,
    }
}
