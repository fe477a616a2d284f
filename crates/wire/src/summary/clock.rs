//! Formats times for people, in the customer's time zone.

use baton_model::time::{month_name, zone_name};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

/// The reference time and time zone for formatting times.
#[derive(Debug, Clone, Copy)]
pub struct Clock<'z> {
    /// The time of the query.
    pub now: Timestamp,
    /// The customer's zone.
    pub zone: &'z TimeZone,
}

impl Clock<'_> {
    /// Formats a time as `3 March 09:00 in Berlin`, with the year if it is not the current one.
    pub(super) fn moment(self, at: Timestamp) -> String {
        let local = self.zone.to_datetime(at);
        let now = self.zone.to_datetime(self.now);
        let year = if local.year() == now.year() { String::new() } else { format!(" {}", local.year()) };
        format!("{} {}{year} {}", local.day(), month_name(local.date()), self.time(at))
    }

    /// Like [`Self::moment`], but omits the date of a time less than 24 hours ahead.
    pub(super) fn deadline(self, at: Timestamp) -> String {
        if at.duration_since(self.now) < SignedDuration::from_hours(24) { self.time(at) } else { self.moment(at) }
    }

    fn time(self, at: Timestamp) -> String {
        let time = self.zone.to_datetime(at).time();
        format!("{:02}:{:02}{}", time.hour(), time.minute(), zone_suffix(&zone_name(self.zone)))
    }
}

/// Turns `Europe/Berlin` into the suffix ` in Berlin`. A zone that is not named after a place keeps its name.
fn zone_suffix(zone: &str) -> String {
    match zone.rsplit_once('/') {
        Some((area, city)) if area != "Etc" => format!(" in {}", city.replace('_', " ")),
        _ => format!(" {}", zone.trim_start_matches("Etc/")),
    }
}

#[cfg(test)]
mod tests {
    //! In these tests, it is 12:00 UTC on 3 March 2026.

    use super::*;

    #[test]
    fn times_omit_redundant_parts() {
        let check = |zone: &str, at: &str, moment: &str, deadline: &str| {
            let now = "2026-03-03T12:00:00Z".parse().unwrap();
            let zone = baton_model::time::zone(zone).unwrap();
            let clock = Clock { now, zone: &zone };
            let at = at.parse().unwrap();
            assert_eq!((&*clock.moment(at), &*clock.deadline(at)), (moment, deadline));
        };
        check("Europe/Berlin", "2026-03-04T07:00:00Z", "4 March 08:00 in Berlin", "08:00 in Berlin");
        check("America/New_York", "2026-03-05T13:05:00Z", "5 March 08:05 in New York", "5 March 08:05 in New York");
        check("UTC", "2027-01-01T00:00:00Z", "1 January 2027 00:00 UTC", "1 January 2027 00:00 UTC");
        check("Etc/GMT+5", "2026-03-03T13:00:00Z", "3 March 08:00 GMT+5", "08:00 GMT+5");
    }
}
