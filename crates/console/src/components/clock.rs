//! Formats times: in the customer's time zone on pages about one customer, and otherwise in UTC.

use baton_wire::instant;
use baton_wire::pb::google;
use baton_wire::pb::v1 as pb;
use jiff::ZonedDateTime;
use jiff::tz::TimeZone;
use maud::{Html, html};

type OptionalTime = Option<google::Timestamp>;

pub(crate) struct TimeFormatter {
    zone: TimeZone,
    /// Whether full times include the zone, because the page does not show it elsewhere.
    shows_zone: bool,
}

impl TimeFormatter {
    pub(crate) const UTC: Self = Self { zone: TimeZone::UTC, shows_zone: true };

    pub(crate) fn for_customer(customer: &pb::Customer) -> Self {
        baton_model::time::zone(&customer.zone).map_or(Self::UTC, |zone| Self { zone, shows_zone: false })
    }

    /// Uses the named time zone, such as the cluster's zone in a statistics response.
    pub(crate) fn in_zone(zone: &str) -> Self {
        baton_model::time::zone(zone).map_or(Self::UTC, |zone| Self { zone, shows_zone: true })
    }

    /// `Thu 20 March 1997`
    pub(crate) fn day(&self, at: OptionalTime) -> String {
        self.zoned(at).map_or_default(|at| at.strftime("%a %-d %B %Y").to_string())
    }

    /// `20 Mar 1997`
    pub(crate) fn date(&self, at: OptionalTime) -> Html {
        self.time_element(at, "%-d %b %Y")
    }

    /// `09:30`
    pub(crate) fn hour(&self, at: OptionalTime) -> Html {
        self.time_element(at, "%H:%M")
    }

    /// `20 Mar 1997, 09:30`
    pub(crate) fn full(&self, at: OptionalTime) -> Html {
        self.time_element(at, if self.shows_zone { "%-d %b %Y, %H:%M %Z" } else { "%-d %b %Y, %H:%M" })
    }

    /// Formats as `Thu 20 Mar 1997, 09:30`, which stays the same for a minute.
    pub(crate) fn now(&self, at: OptionalTime) -> String {
        self.zoned(at).map_or_default(|at| at.strftime("%a %-d %b %Y, %H:%M").to_string())
    }

    fn time_element(&self, at: OptionalTime, format: &str) -> Html {
        let Some(at) = self.zoned(at) else { return html! {} };
        let exact = format!("{:.0}", at.timestamp());
        html! { time datetime=(exact) title=(exact) { (at.strftime(format).to_string()) } }
    }

    pub(crate) fn zoned(&self, at: OptionalTime) -> Option<ZonedDateTime> {
        Some(instant::from_pb(at?).ok()?.to_zoned_datetime(self.zone.clone()))
    }
}
