//! Hours and days on the cluster's clock, and for how long their figures are kept.

use std::ops::Range;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

/// For how many days before today hours are kept.
const DAYS_OF_HOURS: i64 = 14;

/// For how many days before today days are kept: two years.
const DAYS_OF_DAYS: i64 = 731;

/// A length of time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grain {
    /// From midnight to midnight.
    Day,
    /// From one full hour to the next.
    Hour,
}

/// The time that figures are about.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Period {
    /// All of it.
    Total,
    /// A day.
    Day(Date),
    /// The hour that begins then.
    Hour(Timestamp),
}

/// The cluster's clock.
#[derive(Debug, Clone)]
pub struct Calendar {
    /// Its zone.
    pub zone: TimeZone,
    /// What it shows.
    pub now: Timestamp,
}

impl Calendar {
    /// The day of an instant.
    pub fn day(&self, at: Timestamp) -> Date {
        self.zone.to_datetime(at).date()
    }

    /// The period in which an instant lies.
    pub fn period(&self, grain: Grain, at: Timestamp) -> Period {
        match grain {
            Grain::Day => Period::Day(self.day(at)),
            Grain::Hour => {
                let time = self.zone.to_datetime(at).time();
                let past = SignedDuration::new(
                    i64::from(time.minute()) * 60 + i64::from(time.second()),
                    time.subsec_nanosecond(),
                );
                Period::Hour(at.saturating_sub(past).unwrap_or(at))
            }
        }
    }

    /// The first period of a day.
    pub fn first_of(&self, grain: Grain, day: Date) -> Period {
        match grain {
            Grain::Day => Period::Day(day),
            Grain::Hour => Period::Hour(self.midnight(day)),
        }
    }

    /// The oldest period that is kept.
    pub fn oldest(&self, grain: Grain) -> Period {
        let days = if grain == Grain::Day { DAYS_OF_DAYS } else { DAYS_OF_HOURS };
        self.first_of(grain, self.day(self.now).saturating_sub(days.days()))
    }

    /// The days from one day on, including all that are still to come.
    pub fn from_day(first: Date) -> Range<Period> {
        Period::Day(first)..Period::Day(Date::MAX)
    }

    /// When a period begins.
    pub fn start(&self, period: Period) -> Option<Timestamp> {
        match period {
            Period::Total => None,
            Period::Day(day) => Some(self.midnight(day)),
            Period::Hour(start) => Some(start),
        }
    }

    fn midnight(&self, day: Date) -> Timestamp {
        let end_of_time = if day.year() < 0 { Timestamp::MIN } else { Timestamp::MAX };
        day.to_zoned(self.zone.clone()).map_or(end_of_time, |midnight| midnight.timestamp())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hours_and_days_are_those_of_the_zone() {
        for (zone, at, hour, day) in [
            ("Asia/Kathmandu", "2024-03-01T18:20:00Z", "2024-03-01T18:15:00Z", "2024-03-01T18:15:00Z"),
            ("Asia/Kolkata", "2024-03-01T18:29:59.5Z", "2024-03-01T17:30:00Z", "2024-02-29T18:30:00Z"),
            // Half past two, twice.
            ("Europe/Berlin", "2024-10-27T00:30:00Z", "2024-10-27T00:00:00Z", "2024-10-26T22:00:00Z"),
            ("Europe/Berlin", "2024-10-27T01:30:00Z", "2024-10-27T01:00:00Z", "2024-10-26T22:00:00Z"),
            // This day begins at one.
            ("America/Santiago", "2024-09-08T12:10:00Z", "2024-09-08T12:00:00Z", "2024-09-08T04:00:00Z"),
        ] {
            let calendar = Calendar { zone: baton_model::time::zone(zone).unwrap(), now: at.parse().unwrap() };
            let start = |grain| calendar.start(calendar.period(grain, calendar.now)).unwrap().to_string();
            assert_eq!([start(Grain::Hour), start(Grain::Day)], [hour, day], "{zone} {at}");
        }
    }
}
