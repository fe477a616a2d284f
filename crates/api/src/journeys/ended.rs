//! Whether a journey can still admit a customer.

use baton_journey::binding::Binding;
use baton_journey::journey::Journey;
use baton_journey::schedule::Calendar;
use jiff::Timestamp;
use jiff::tz::{self, TimeZone};

/// Whether its validity or its schedule is over. Both are read in each customer's time zone, so they are over once they are in every zone.
pub(super) fn has_ended(journey: &Journey, published: Timestamp, now: Timestamp) -> bool {
    let is_over = |zone: TimeZone| {
        let next = match journey.entry.schedule.as_ref().map(|schedule| &schedule.calendar) {
            Some(Calendar::Common(recurrence)) => recurrence.next_unserved(zone.to_datetime(now), now, &zone),
            Some(Calendar::Own(due)) => match &due.date {
                Binding::Literal(date) => due.next_unserved(date, zone.to_datetime(now), now, &zone),
                Binding::Expression(_) => Some(now),
            },
            Some(Calendar::Once(broadcast)) => {
                broadcast.period(published, &zone).filter(|(_, last)| *last > now).map(|(first, _)| first.max(now))
            }
            None => Some(now),
        };
        next.is_none_or(|next| journey.valid.until.is_some_and(|until| until.instant(&zone) <= next))
    };
    (-12..=14).all(|hours| is_over(TimeZone::fixed(tz::offset(hours))))
}
