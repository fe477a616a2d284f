//! The names of time zones, and the choice of one.

use maud::{Html, html};

use crate::page_url::PageUrl;

/// The city of a zone, such as "New York" for `America/New_York`.
pub(crate) fn city(zone: &str) -> String {
    zone.rsplit('/').next().unwrap_or(zone).replace('_', " ")
}

/// The company's time zone, as a link to where it is chosen.
pub(crate) fn zone_link(zone: &str) -> Html {
    html! { a href=(PageUrl::new("start").with("step", "defaults")) { (city(zone)) } }
}

/// The options of a drop-down list of all time zones.
pub(crate) fn zone_options(chosen: &str) -> Html {
    let all = jiff::tz::TimeZoneDatabase::bundled();
    let mut zones: Vec<_> = all.available().map(|zone| zone.to_string()).filter(|zone| zone.contains('/')).collect();
    zones.sort();
    zones.insert(0, "UTC".to_owned());
    if !chosen.is_empty() && !zones.iter().any(|zone| zone == chosen) {
        zones.push(chosen.to_owned());
    }
    html! { @for zone in &zones { option value=(zone) selected[zone == chosen] { (zone) } } }
}
