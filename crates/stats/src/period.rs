//! Hours and days in the cluster's time zone, and how long their statistics are kept.

use std::ops::Range;

use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan};

/// Hourly statistics are kept for this many days before today.
const HOURLY_RETENTION_DAYS: i64 = 14;

/// Daily statistics are kept for two years before today.
const DAILY_RETENTION_DAYS: i64 = 731;

/// The time resolution of statistics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TimeGrain {
    /// From midnight to midnight.
    Day,
    /// From one full hour to the next.
    Hour,
}

/// The period that statistics cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatsPeriod {
    /// All time.
    Total,
    /// A day.
    Day(Date),
    /// The hour that begins at this instant.
    Hour(Timestamp),
}

/// Maps instants to periods in the cluster's time zone.
#[derive(Debug, Clone)]
pub struct StatsCalendar {
    /// The cluster's time zone.
    pub zone: TimeZone,
    /// The zones that the cluster had before, oldest first, each with the instant at which the next took over.
    pub former_zones: Vec<(TimeZone, Timestamp)>,
    /// The current time.
    pub now: Timestamp,
}

/// Returns the zone that applies at an instant: one of the [former ones](StatsCalendar::former_zones), or else the
/// `present` one.
pub fn zone_at<'z>(former: &'z [(TimeZone, Timestamp)], present: &'z TimeZone, at: Timestamp) -> &'z TimeZone {
    former.iter().find(|(_, until)| at < *until).map_or(present, |(zone, _)| zone)
}

impl StatsCalendar {
    /// Creates the calendar of a cluster that has always had this zone.
    pub fn new(zone: TimeZone, now: Timestamp) -> Self {
        Self { zone, former_zones: Vec::new(), now }
    }

    /// The day of an instant, in the zone that applied then.
    pub fn day(&self, at: Timestamp) -> Date {
        zone_at(&self.former_zones, &self.zone, at).to_datetime(at).date()
    }

    /// The period in which an instant lies.
    pub fn period(&self, grain: TimeGrain, at: Timestamp) -> StatsPeriod {
        match grain {
            TimeGrain::Day => StatsPeriod::Day(self.day(at)),
            TimeGrain::Hour => {
                let time = self.zone.to_datetime(at).time();
                let past = SignedDuration::new(
                    i64::from(time.minute()) * 60 + i64::from(time.second()),
                    time.subsec_nanosecond(),
                );
                StatsPeriod::Hour(at.saturating_sub(past).unwrap_or(at))
            }
        }
    }

    /// The first period of a day.
    pub fn first_of(&self, grain: TimeGrain, day: Date) -> StatsPeriod {
        match grain {
            TimeGrain::Day => StatsPeriod::Day(day),
            TimeGrain::Hour => StatsPeriod::Hour(self.midnight(day)),
        }
    }

    /// The oldest period that is kept.
    pub fn oldest(&self, grain: TimeGrain) -> StatsPeriod {
        let days = if grain == TimeGrain::Day { DAILY_RETENTION_DAYS } else { HOURLY_RETENTION_DAYS };
        self.first_of(grain, self.day(self.now).saturating_sub(days.days()))
    }

    /// The days from one day on, including all that are still to come.
    pub fn from_day(first: Date) -> Range<StatsPeriod> {
        StatsPeriod::Day(first)..StatsPeriod::Day(Date::MAX)
    }

    /// When a period begins.
    pub fn start(&self, period: StatsPeriod) -> Option<Timestamp> {
        match period {
            StatsPeriod::Total => None,
            StatsPeriod::Day(day) => Some(self.midnight(day)),
            StatsPeriod::Hour(start) => Some(start),
        }
    }

    fn midnight(&self, day: Date) -> Timestamp {
        let end_of_time = if day.year() < 0 { Timestamp::MIN } else { Timestamp::MAX };
        day.to_zoned_datetime(self.zone.clone()).map_or(end_of_time, |midnight| midnight.timestamp())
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
            // 02:30 occurs twice when daylight saving time ends.
            ("Europe/Berlin", "2024-10-27T00:30:00Z", "2024-10-27T00:00:00Z", "2024-10-26T22:00:00Z"),
            ("Europe/Berlin", "2024-10-27T01:30:00Z", "2024-10-27T01:00:00Z", "2024-10-26T22:00:00Z"),
            // This day begins at 01:00, because daylight saving time skips midnight.
            ("America/Santiago", "2024-09-08T12:10:00Z", "2024-09-08T12:00:00Z", "2024-09-08T04:00:00Z"),
        ] {
            let calendar = StatsCalendar::new(baton_model::time::zone(zone).unwrap(), at.parse().unwrap());
            let start = |grain| calendar.start(calendar.period(grain, calendar.now)).unwrap().to_string();
            assert_eq!([start(TimeGrain::Hour), start(TimeGrain::Day)], [hour, day], "{zone} {at}");
        }
    }
}
