//! The cluster's throughput over the last days or hours, and the messages that are deferred now.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use crate::api::with_timeout;
use crate::components::chart::TimeAxis;
use crate::components::forms::PageContext;
use crate::components::health::HEALTH_TIMEOUT;
use crate::components::stats::{availability_notice, reason, sum_by_name};
use crate::components::text::number;
use crate::page_url::PageUrl;

const CHART_DAYS: u32 = 14;

/// The most journeys that are named with one reason.
const JOURNEYS_MAX: usize = 5;

pub(super) async fn render(PageContext { visitor, page }: PageContext<'_>) -> Html {
    let is_today = !page.get("today").is_empty();
    let (days, by) = if is_today { (1, pb::Dimension::Hour) } else { (CHART_DAYS, pb::Dimension::Day) };
    let by_time = pb::StatsRequest { days, by: vec![by.into()], ..Default::default() };
    let (now, lately) = futures::join!(
        visitor.api.stats(with_timeout(HEALTH_TIMEOUT, pb::StatsRequest::default())),
        visitor.api.stats(with_timeout(HEALTH_TIMEOUT, by_time))
    );
    html! { div.with-side {
        div #lately data-region {
            (availability_notice(&now))
            @if let Ok(lately) = &lately { (charts(lately, is_today)) }
        }
        aside #deferred data-region aria-label="Waiting work" {
            @if let Ok(now) = &now { (customers(now)) (deferred_messages(&now.rows)) }
        }
    } }
}

fn charts(stats: &pb::StatsResponse, is_today: bool) -> Html {
    let axis = if is_today { TimeAxis::hours(stats) } else { TimeAxis::days(stats, CHART_DAYS) };
    let days = format!("{CHART_DAYS} days");
    let (shown, other) = if is_today { ("Today", days.as_str()) } else { (days.as_str(), "Today") };
    let unknown: u64 = stats.rows.iter().map(|row| row.unknown).sum();
    html! { section.sheet {
        div.apart {
            h2 { (shown) " (" (stats.zone) ")" }
            a href=(PageUrl::new("cluster").with("today", if is_today { "" } else { "1" })) { (other) }
        }
        (axis.chart("entered a journey", &stats.rows, |row| row.entered))
        (axis.chart("messages sent", &stats.rows, |row| row.sent))
        @if unknown > 0 {
            p.count {
                a href=(PageUrl::new("messages").with("state", "unknown")) { "Messages with an unknown outcome" }
                span.num { (number(unknown)) }
            }
        }
        (axis.chart("goals reached", &stats.rows, |row| row.goals))
    } }
}

fn customers(now: &pb::StatsResponse) -> Html {
    let waiting = now.rows.iter().map(|row| row.waiting).sum();
    html! { section.sheet {
        h2 { "Customers" }
        p.count { span { "in all" } span.num { (number(now.customers)) } }
        p.count { span { "waiting in journeys" } span.num { (number(waiting)) } }
    } }
}

fn deferred_messages(rows: &[pb::Figures]) -> Html {
    let reasons = sum_by_name(rows.iter().flat_map(|row| &row.held_now));
    let underway = rows.iter().map(|row| row.underway).sum();
    html! { section.sheet {
        h2 { "Deferred messages, by reason" }
        @if reasons.is_empty() { p.soft { "None." } }
        @for one in &reasons {
            p.count { span { (reason(&one.name)) } span.num { (number(one.count)) } }
            ul.some { @for row in rows.iter().filter(|row| row.held_now.iter().any(|held| held.name == one.name)).take(JOURNEYS_MAX) {
                li { a href=(PageUrl::journey(&row.journey)) { bdi { (row.journey) } } }
            } }
        }
        @if underway > 0 { p.count { span { "waiting for a provider" } span.num { (number(underway)) } } }
    } }
}
