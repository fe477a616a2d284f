//! The overview: the cluster's health, recent activity, and the work that needs a person.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::{ConsolePage, NavSection};
use crate::api::with_timeout;
use crate::components::chart::TimeAxis;
use crate::components::forms::PageContext;
use crate::components::health::{HEALTH_TIMEOUT, HealthPanel};
use crate::components::stats::{availability_notice, headline_row, reason, sum_by_name};
use crate::components::text::{count_with_noun, number};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const CHART_DAYS: u32 = 14;

/// The most journeys that are named with one reason.
const JOURNEYS_MAX: usize = 5;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let is_today = !context.page.get("today").is_empty();
    let (days, by) = if is_today { (1, pb::Dimension::Hour) } else { (CHART_DAYS, pb::Dimension::Day) };
    let by_time = pb::StatsRequest { days, by: vec![by.into()], ..Default::default() };
    let (health, now, lately, proposals) = futures::join!(
        HealthPanel::load(context.visitor),
        api.stats(with_timeout(HEALTH_TIMEOUT, pb::StatsRequest::default())),
        api.stats(with_timeout(HEALTH_TIMEOUT, by_time)),
        api.open_proposals(HEALTH_TIMEOUT)
    );
    let health = health?;
    let mut headlines = health.rates().to_vec();
    if let Ok(now) = &now {
        headlines.extend([
            (number(now.customers), "customers"),
            (number(now.rows.iter().map(|row| row.waiting).sum()), "waiting in journeys"),
        ]);
    }
    let body = html! {
        div #alarms data-region { (health.alarms(context)) (availability_notice(&now)) }
        div #figures data-region { (headline_row(&headlines)) }
        div.with-side {
            div #lately data-region {
                @if health.cluster.definitions_version == 0 || now.as_ref().is_ok_and(|now| now.customers == 0) {
                    (first_steps(health.cluster.definitions_version > 0))
                }
                @else if let Ok(lately) = &lately { (charts(lately, is_today)) }
            }
            aside #waiting data-region aria-label="Pending work" {
                @if let Ok(now) = &now {
                    (todo_list(now, &proposals.unwrap_or_default())) (deferred_messages(&now.rows))
                }
            }
        }
    };
    let about = html! { p.soft {
        (health.pill()) " "
        a href=(PageUrl::new("cluster")) {
            (count_with_noun(health.cluster.nodes.len() as u64, "node")) ", "
            (count_with_noun(health.cluster.shards.len() as u64, "shard"))
        }
        " · documents at version " (health.cluster.definitions_version)
    } };
    let is_new = now.is_ok_and(|now| !super::start::has_sent(&now));
    let actions = html! { @if is_new { a.button.primary href=(PageUrl::new("start")) { "First steps" } } };
    Ok(ConsolePage { subtitle: about, actions, ..ConsolePage::new(NavSection::Overview, "Home", body).live() })
}

fn charts(stats: &pb::StatsResponse, is_today: bool) -> Markup {
    let axis = if is_today { TimeAxis::hours(stats) } else { TimeAxis::days(stats, CHART_DAYS) };
    let days = format!("{CHART_DAYS} days");
    let (shown, other) = if is_today { ("Today", days.as_str()) } else { (days.as_str(), "Today") };
    let unknown: u64 = stats.rows.iter().map(|row| row.unknown).sum();
    html! { section.sheet {
        div.apart {
            h2 { (shown) " (" (stats.zone) ")" }
            a href=(PageUrl::new("overview").with("today", if is_today { "" } else { "1" })) { (other) }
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

fn first_steps(has_documents: bool) -> Markup {
    html! { div.sheet.empty {
        @if has_documents { (crate::components::scan::no_customers_notice()) }
        @else { h2 { "Nothing is published yet" } p { "The first steps lead you to a newsletter." } }
    } }
}

fn todo_list(now: &pb::StatsResponse, proposals: &[pb::Proposal]) -> Markup {
    let all = |of: fn(&pb::Figures) -> u64| now.rows.iter().map(of).sum();
    let lists = [
        ("Proposals", "proposals", proposals.len() as u64),
        ("Approvals", "approvals", all(|row| row.asking)),
        ("Failed deliveries", "dead", all(|row| row.dead)),
        ("Parked customers", "parked", now.parked),
    ];
    let lines = html! {
        @for (name, page, count) in lists { p.count { a href=(PageUrl::new(page)) { (name) } span.num { (number(count)) } } }
        @for row in now.rows.iter().filter(|row| row.stuck > 0) {
            p.count { a href=(PageUrl::journey(&row.journey)) { "Stuck in " bdi { (row.journey) } } span.num { (number(row.stuck)) } }
        }
    };
    html! { section.sheet { h2 { "To do" } (lines) } }
}

fn deferred_messages(rows: &[pb::Figures]) -> Markup {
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
