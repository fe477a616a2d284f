//! Whether a journey can still admit a customer.

use crate::binding::ValueBinding;
use crate::definitions::Definitions;
use crate::journey::Journey;
use crate::schedule::ScheduleKind;
use jiff::Timestamp;
use jiff::tz::{self, TimeZone};

impl Definitions {
    /// Whether the journey's validity period or schedule has ended. Both use each customer's time zone, so they must
    /// have ended in every zone.
    pub fn has_ended(&self, journey: &Journey, now: Timestamp) -> bool {
        let is_over = |zone: TimeZone| {
            let next = match journey.entry.schedule.as_ref().map(|schedule| &schedule.kind) {
                Some(ScheduleKind::Recurring(recurrence)) => recurrence.next_unfired(zone.to_datetime(now), now, &zone),
                Some(ScheduleKind::CustomerDate(due)) => match &due.date {
                    ValueBinding::Literal(date) => due.next_unfired(date, zone.to_datetime(now), now, &zone),
                    ValueBinding::Expression(_) => Some(now),
                },
                Some(ScheduleKind::Once(_)) => self
                    .broadcast_period(journey, &zone, now)
                    .filter(|(_, last)| *last > now)
                    .map(|(first, _)| first.max(now)),
                None => Some(now),
            };
            next.is_none_or(|next| journey.valid.until.is_some_and(|until| until.instant(&zone) <= next))
        };
        (-12..=14).all(|hours| is_over(TimeZone::fixed(tz::offset(hours))))
    }
}
