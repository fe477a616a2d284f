//! Is it healthy, what is going on, and what waits for somebody?

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::{Page, Section};
use crate::address::Address;
use crate::api::within;
use crate::parts::chart::Axis;
use crate::parts::figures::{caveat, reason, strip, sum};
use crate::parts::forms::Forms;
use crate::parts::health::{Health, PATIENCE};
use crate::parts::text::{counted, number};
use crate::problem::Problem;

/// The days of the charts.
const DAYS: u32 = 14;

/// The most journeys that are named with one reason.
const JOURNEYS_MAX: usize = 5;

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let is_today = !forms.page.get("today").is_empty();
    let (days, by) = if is_today { (1, pb::Dimension::Hour) } else { (DAYS, pb::Dimension::Day) };
    let by_time = pb::StatsRequest { days, by: vec![by.into()], ..Default::default() };
    let (health, now, lately, proposals) = futures::join!(
        Health::of(forms.visitor),
        api.stats(within(PATIENCE, pb::StatsRequest::default())),
        api.stats(within(PATIENCE, by_time)),
        api.open_proposals(PATIENCE)
    );
    let health = health?;
    let mut figures = health.rates().to_vec();
    if let Ok(now) = &now {
        figures.extend([
            (number(now.customers), "customers"),
            (number(now.rows.iter().map(|row| row.waiting).sum()), "waiting in journeys"),
        ]);
    }
    let body = html! {
        div #alarms data-region { (health.alarms(forms)) (caveat(&now)) }
        div #figures data-region { (strip(&figures)) }
        div.with-side {
            div #lately data-region {
                @if health.cluster.definitions_version == 0 || now.as_ref().is_ok_and(|now| now.customers == 0) { (first_steps(health.cluster.definitions_version > 0)) }
                @else if let Ok(lately) = &lately { (charts(lately, is_today)) }
            }
            aside #waiting data-region aria-label="Pending work" { @if let Ok(now) = &now { (for_somebody(now, &proposals.unwrap_or_default())) (held(&now.rows)) } }
        }
    };
    let about = html! { p.soft {
        (health.pill()) " " a href=(Address::of("cluster")) { (counted(health.cluster.nodes.len() as u64, "node")) ", " (counted(health.cluster.shards.len() as u64, "shard")) }
        " · documents at version " (health.cluster.definitions_version)
    } };
    let is_new = now.is_ok_and(|now| !super::start::has_sent(&now));
    let actions = html! { @if is_new { a.button.primary href=(Address::of("start")) { "First steps" } } };
    Ok(Page { about, actions, ..Page::new(Section::Overview, "Overview", body).live() })
}

fn charts(stats: &pb::StatsResponse, is_today: bool) -> Markup {
    let axis = if is_today { Axis::hours(stats) } else { Axis::days(stats, DAYS) };
    let days = format!("{DAYS} days");
    let (shown, other) = if is_today { ("Today", days.as_str()) } else { (days.as_str(), "Today") };
    let unknown: u64 = stats.rows.iter().map(|row| row.unknown).sum();
    html! { section.sheet {
        div.apart { h2 { (shown) " (" (stats.zone) ")" } a href=(Address::of("overview").with("today", if is_today { "" } else { "1" })) { (other) } }
        (axis.chart("entered a journey", &stats.rows, |row| row.entered))
        (axis.chart("messages sent", &stats.rows, |row| row.sent))
        @if unknown > 0 { p.count { a href=(Address::of("messages").with("state", "unknown")) { "Messages with an unknown outcome" } span.num { (number(unknown)) } } }
        (axis.chart("goals reached", &stats.rows, |row| row.goals))
    } }
}

fn first_steps(has_documents: bool) -> Markup {
    html! { div.sheet.empty {
        @if has_documents { (crate::parts::scan::nobody()) }
        @else { h2 { "Nothing is published yet" } p { "The first steps lead you to a newsletter." } }
    } }
}

fn for_somebody(now: &pb::StatsResponse, proposals: &[pb::Proposal]) -> Markup {
    let all = |of: fn(&pb::Figures) -> u64| now.rows.iter().map(of).sum();
    let lists = [
        ("Proposals", "proposals", proposals.len() as u64),
        ("Approvals", "approvals", all(|row| row.asking)),
        ("Failed deliveries", "dead", all(|row| row.dead)),
        ("Parked customers", "parked", now.parked),
    ];
    let lines = html! {
        @for (name, page, count) in lists { @if count > 0 { p.count { a href=(Address::of(page)) { (name) } span.num { (number(count)) } } } }
        @for row in now.rows.iter().filter(|row| row.stuck > 0) {
            p.count { a href=(Address::journey(&row.journey)) { "Stuck in " bdi { (row.journey) } } span.num { (number(row.stuck)) } }
        }
    };
    html! { section.sheet { h2 { "To do" } @if lines.0.is_empty() { p.soft { "Nothing needs attention." } } (lines) } }
}

fn held(rows: &[pb::Figures]) -> Markup {
    let reasons = sum(rows.iter().flat_map(|row| &row.held_now));
    let underway = rows.iter().map(|row| row.underway).sum();
    html! { section.sheet {
        h2 { "Deferred messages, by reason" }
        @if reasons.is_empty() { p.soft { "None." } }
        @for one in &reasons {
            p.count { span { (reason(&one.name)) } span.num { (number(one.count)) } }
            ul.some { @for row in rows.iter().filter(|row| row.held_now.iter().any(|held| held.name == one.name)).take(JOURNEYS_MAX) {
                li { a href=(Address::journey(&row.journey)) { bdi { (row.journey) } } }
            } }
        }
        @if underway > 0 { p.count { span { "waiting for a provider" } span.num { (number(underway)) } } }
    } }
}
