//! Formats the results and the times of campaigns, which Home, the list of broadcasts and the report have in common.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::{RateKind, open_rate};
use maud::{Html, html};

use super::clock::TimeFormatter;
use super::earnings::priced;
use super::text::{decimal, number};
use super::time_zones::city;
use crate::api::display_name;

/// The headings of [`result_cells`].
pub(crate) const RESULT_COLUMNS: [&str; 5] = ["Sent", "Opened", "Clicked", "Orders", "Revenue"];

/// Renders the table cells with a campaign's results. A rate that is not measured is never shown as zero.
pub(crate) fn result_cells(sent: u64, rates: &[pb::Rate], currency: &str) -> Html {
    let revenue = RateKind::Revenue.find(rates);
    html! {
        td.num { (number(sent)) }
        @for rate in [open_rate(rates), RateKind::Clicked.find(rates)] {
            td.num { @if let Some(rate) = rate { (percentage(rate, rate.value)) } @else { span.soft { "–" } } }
        }
        @if let Some(revenue) = revenue {
            td.num { (number(revenue.count)) }
            td.num { b { (priced(revenue.amount.unwrap_or_default(), currency)) } }
        } @else {
            td.num { span.soft { "–" } }
            td.num { span.soft { "–" } }
        }
    }
}

/// Formats a value of this kind of rate. The rates that are usually below one per cent get a second decimal.
pub(crate) fn percentage(rate: &pb::Rate, value: f64) -> String {
    let small = [RateKind::Bounced, RateKind::Unsubscribed, RateKind::Complained];
    let digits = if small.iter().any(|kind| kind.name() == rate.name) { 2 } else { 1 };
    format!("{}\u{a0}%", decimal(value * 100.0, digits))
}

/// The day and the audience of a broadcast, such as `Tue 2 March 2027 · Subscribers`.
pub(crate) fn day_and_audience(broadcast: &pb::Broadcast, zone: &str, segments: &[pb::Definition]) -> String {
    let day = TimeFormatter::in_zone(zone).day(broadcast.send_time);
    let part = if broadcast.is_part_of_segment { "part of " } else { "" };
    let audience = format!("{part}{}", display_name(segments, "Segment", &broadcast.segment));
    let parts = [day, audience];
    parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" · ")
}

/// The time of day of a broadcast, such as `09:00 their time` or `17:00 Berlin time`.
pub(crate) fn time_of_day(broadcast: &pb::Broadcast, zone: &str) -> Option<String> {
    let time = TimeFormatter::in_zone(zone).zoned(broadcast.send_time)?;
    let clock = if broadcast.is_local_time { "their time".to_owned() } else { zone_in_words(zone) };
    Some(format!("{} {clock}", time.strftime("%H:%M")))
}

/// Turns `America/New_York` into `New York time`. A zone without a city keeps its name.
pub(crate) fn zone_in_words(zone: &str) -> String {
    if zone.contains('/') { format!("{} time", city(zone)) } else { zone.to_owned() }
}
