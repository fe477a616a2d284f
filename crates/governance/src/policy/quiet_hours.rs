//! The `quiet_hours` policy check. A quiet period that crosses midnight belongs to the day on which it starts.

use baton_model::clock_time::ClockTime;
use baton_model::send::OutboundMessage;
use baton_model::text_id::ChannelId;
use baton_model::time::to_millis;
use baton_model::weekdays::Weekdays;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use jiff::{Timestamp, ToSpan};
use serde::Deserialize;

use super::DeferOrDrop;
use super::exempt::Exempt;

/// A part of the day, in the customer's time zone, in which marketing and service messages are not sent.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct QuietHours {
    /// The time at which quiet hours begin.
    pub(crate) from: ClockTime,
    /// The time at which quiet hours end. If it is not later than `from`, they end on the next day.
    pub(crate) to: ClockTime,
    /// The days of the week on which quiet hours begin. Defaults to every day.
    #[serde(default = "every_day")]
    pub(crate) days: Weekdays,
    /// The channels that quiet hours apply to. Defaults to all channels.
    #[serde(default)]
    pub(crate) channels: Vec<ChannelId>,
    /// The countries that quiet hours apply in, as two-letter ISO 3166-1 codes such as `DE`. Defaults to all countries.
    /// They always apply to customers whose country is unknown.
    #[serde(default)]
    pub(crate) countries: Vec<String>,
    /// Messages that this check does not apply to.
    #[serde(default)]
    pub(crate) exempt: Exempt,
    /// What happens to a message during quiet hours.
    #[serde(default)]
    pub(crate) action: DeferOrDrop,
}

fn every_day() -> Weekdays {
    Weekdays::EVERY
}

impl QuietHours {
    /// Returns whether the check applies to this message for a customer in `country` (`None` if unknown).
    pub(crate) fn applies_to(&self, send: &OutboundMessage, country: Option<&str>) -> bool {
        let channel = self.channels.is_empty() || self.channels.contains(&send.kind.channel);
        let is_listed = |country: &str| self.countries.iter().any(|listed| listed.eq_ignore_ascii_case(country));
        channel && (self.countries.is_empty() || country.is_none_or(is_listed)) && !self.exempt.covers(send)
    }

    /// Returns the end of the quiet period that contains `at` in `zone`, or `None` if `at` is outside quiet hours.
    pub(crate) fn ends_at(&self, at: Timestamp, zone: &TimeZone) -> Option<Timestamp> {
        let today = zone.to_datetime(at).date();
        let yesterday = today.checked_sub(1.day()).ok();
        let periods =
            [yesterday, Some(today)].into_iter().flatten().filter_map(|day| self.period_starting_on(day, zone));
        periods.filter(|(start, end)| (*start..*end).contains(&at)).map(|(_, end)| end).max()
    }

    /// Returns the start and end of the quiet period that begins on the local `day`, if there is one. A time that a
    /// clock change skips uses the offset before the change, and a repeated time uses its first occurrence.
    fn period_starting_on(&self, day: Date, zone: &TimeZone) -> Option<(Timestamp, Timestamp)> {
        if !self.days.contains(day.weekday()) {
            return None;
        }
        let last_day = if self.from.0 < self.to.0 { day } else { day.checked_add(1.day()).ok()? };
        let start = zone.to_timestamp(day.to_datetime(self.from.0)).ok()?;
        let end = zone.to_timestamp(last_day.to_datetime(self.to.0)).ok()?;
        Some((to_millis(start), to_millis(end)))
    }
}

#[cfg(test)]
mod tests;
