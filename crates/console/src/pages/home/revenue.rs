//! The revenue of the period by day, credited to the last message before each order. Without revenue, the messages
//! that were sent take its place.

use std::collections::BTreeMap;

use baton_wire::pb::v1 as pb;
use baton_wire::rates::whole_orders;
use jiff::civil::Date;
use maud::{Html, html};

use super::HomeView;
use super::plot::{self, PlotPoint};
use crate::components::earnings::priced;
use crate::components::text::{count_with_noun, decimal, to_f64};
use crate::page_url::PageUrl;

pub(super) fn render(view: &HomeView, may_set_up: bool) -> Html {
    let currency = &view.broadcasts.currency;
    let has_revenue = !currency.is_empty() || view.days.iter().any(|day| credited(day) != 0.0);
    let measure = if has_revenue { credited } else { sent };
    let format = |value| if has_revenue { priced(value, currency) } else { decimal(value, 0) };
    let title = if has_revenue { "Revenue" } else { "Messages sent" };
    let points = points(view, measure);
    let total: f64 = points.iter().map(|point| point.value).sum();
    let before = view.days.iter().map(measure).sum::<f64>() - total;
    let orders = view.totals.rows.iter().filter_map(|row| row.last_touch).map(whole_orders).sum();
    let peak = points.iter().filter(|point| point.value > 0.0).max_by(|one, other| one.value.total_cmp(&other.value));
    let peak = peak.map_or_default(|peak| format!(", highest on {} with {}", peak.day, format(peak.value)));
    html! {
        div.apart {
            @if has_revenue {
                h2 { (title) " " span.hint { "from " (count_with_noun(orders, "order")) " that followed a message" } }
                a.action href=(PageUrl::new("insights")) { "Insights" }
            } @else {
                h2 { (title) }
                @if may_set_up { a.action href=(PageUrl::editor("Revenue", "default")) { "Set up revenue" } }
            }
        }
        div.apart.headline {
            div {
                p { b.large { (format(total)) } " " (change(total, before)) }
                small { (format(before)) " in the " (view.period.days) " days before" }
            }
            div.sums { @for (label, sum) in sums(view, measure) { p { small { (label) } b { (format(sum)) } } } }
        }
        (plot::bars(&format!("{title} by day{peak}"), &points, format))
    }
}

fn credited(row: &pb::Figures) -> f64 {
    row.last_touch.unwrap_or_default().value
}

fn sent(row: &pb::Figures) -> f64 {
    to_f64(row.sent)
}

/// One point for each day of the period, named after the largest broadcast of that day.
fn points(view: &HomeView, measure: fn(&pb::Figures) -> f64) -> Vec<PlotPoint> {
    let clock = view.clock();
    let date = |time| clock.zoned(time).map(|time| time.date());
    let values: BTreeMap<_, _> = view.days.iter().map(|day| (date(day.start_time), measure(day))).collect();
    let mut sent: Vec<_> = view.broadcasts.broadcasts.iter().filter(|it| !it.rates.is_empty()).collect();
    sent.sort_by_key(|broadcast| broadcast.progress.unwrap_or_default().sent);
    let largest: BTreeMap<_, _> = sent.into_iter().map(|it| (date(it.send_time), &it.id)).collect();
    let point = |day: Date| PlotPoint {
        day: day.strftime("%-d %b").to_string(),
        value: values.get(&Some(day)).copied().unwrap_or_default(),
        broadcast: largest.get(&Some(day)).map(|id| view.name(id).to_owned()),
    };
    view.period.dates(date(view.totals.time).unwrap_or_default()).into_iter().map(point).collect()
}

/// Divides the total between broadcasts and journeys. Archived campaigns and agents' replies are neither.
fn sums(view: &HomeView, measure: fn(&pb::Figures) -> f64) -> Vec<(&'static str, f64)> {
    let mut sums = [("Broadcasts", 0.0), ("Journeys", 0.0), ("Other", 0.0)];
    for row in &view.totals.rows {
        let is_published = || view.documents.iter().any(|it| it.id == row.journey && it.kind == "Journey");
        let index = match view.broadcast(&row.journey) {
            Some(_) => 0,
            None if is_published() => 1,
            None => 2,
        };
        sums[index].1 += measure(row);
    }
    sums.into_iter().filter(|(label, sum)| *label != "Other" || *sum != 0.0).collect()
}

/// Renders the change from the period before, unless that had nothing.
fn change(now: f64, before: f64) -> Html {
    let percent = ((now - before) / before * 100.0).round();
    html! { @if before >= 0.01 && percent != 0.0 {
        span.pill.good[percent > 0.0] {
            (if percent > 0.0 { "↑ " } else { "↓ " }) (decimal(percent.abs(), 0)) "\u{a0}%"
        }
    } }
}
