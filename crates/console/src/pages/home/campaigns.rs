//! The latest broadcasts and the most successful journeys of the period, with their results in it.

use std::cmp::Reverse;

use baton_model::conversation::AGENT_REPLY_ID;
use baton_wire::pb::v1 as pb;
use baton_wire::rates::{CampaignSetup, RateKind, open_rate, rates, whole_orders};
use maud::{Html, html};

use super::{HomeView, new_broadcast};
use crate::components::campaigns::{RESULT_COLUMNS, day_and_audience, result_cells};
use crate::components::earnings::priced;
use crate::components::scan::table_with_numbers;
use crate::components::text::number;
use crate::page_url::PageUrl;

/// The most rows of each kind. The lists of broadcasts and journeys have the others.
const BROADCASTS_MAX: usize = 4;
const JOURNEYS_MAX: usize = 3;

pub(super) fn render(view: &HomeView, may_create: bool) -> Html {
    let active = || view.totals.rows.iter().filter(|row| row.sent > 0);
    let mut broadcasts: Vec<_> = active().filter_map(|row| Some((row, view.broadcast(&row.journey)?))).collect();
    broadcasts.sort_by_key(|(_, broadcast)| Reverse(broadcast.send_time.map(|time| time.seconds)));
    let is_journey = |row: &&pb::Figures| row.journey != AGENT_REPLY_ID && view.broadcast(&row.journey).is_none();
    let mut journeys: Vec<_> = active().filter(is_journey).collect();
    journeys.sort_by(|one, other| credit(other).value.total_cmp(&credit(one).value).then(other.sent.cmp(&one.sent)));
    let shown: Vec<_> = broadcasts
        .iter()
        .map(|(row, _)| *row)
        .take(BROADCASTS_MAX)
        .chain(journeys.iter().copied().take(JOURNEYS_MAX))
        .collect();
    let all: Vec<_> = view.totals.rows.iter().collect();
    let mut others = all.clone();
    others.retain(|row| (row.sent > 0 || credit(row).value != 0.0) && shown.iter().all(|it| it.journey != row.journey));
    let rows = html! {
        @for (figures, broadcast) in broadcasts.iter().take(BROADCASTS_MAX) { (row(view, figures, Some(broadcast))) }
        @if !broadcasts.is_empty() && !journeys.is_empty() {
            tr.part { th colspan=(RESULT_COLUMNS.len() + 1) { "Journeys" } }
        }
        @for figures in journeys.iter().take(JOURNEYS_MAX) { (row(view, figures, None)) }
        @if !others.is_empty() { tr { (sums(view, "Others", &others)) } }
        tr.total { (sums(view, "All campaigns", &all)) }
    };
    let heading = [&[if broadcasts.is_empty() { "Journeys" } else { "Broadcasts" }][..], &RESULT_COLUMNS].concat();
    html! {
        div.apart { h2 { "Recent campaigns" } a.action href=(PageUrl::new("broadcasts")) { "All broadcasts" } }
        @if broadcasts.is_empty() && journeys.is_empty() {
            div.empty {
                p { "No campaign has sent a message in this period." }
                @if may_create { p.onward { (new_broadcast()) } }
            }
        } @else { (table_with_numbers(&heading, 1..heading.len(), &rows)) }
    }
}

fn row(view: &HomeView, figures: &pb::Figures, broadcast: Option<&pb::Broadcast>) -> Html {
    let setup = broadcast.map(|broadcast| CampaignSetup {
        tracks_opens: open_rate(&broadcast.rates).is_some(),
        tracks_clicks: RateKind::Clicked.find(&broadcast.rates).is_some(),
        goal: RateKind::Orders.find(&broadcast.rates).map(|_| RateKind::Orders),
    });
    html! { tr {
        th scope="row" {
            a href=(PageUrl::journey(&figures.journey)) { bdi { (view.name(&figures.journey)) } }
            @if let Some(broadcast) = broadcast {
                small { bdi { (day_and_audience(broadcast, &view.totals.zone, &view.documents)) } }
            }
        }
        (result_cells(figures.sent, &rates(figures, setup.unwrap_or_default()), &view.broadcasts.currency))
    } }
}

/// Renders the cells of a row that adds up campaigns.
fn sums(view: &HomeView, label: &str, rows: &[&pb::Figures]) -> Html {
    let revenue: f64 = rows.iter().map(|row| credit(row).value).sum();
    html! {
        th scope="row" { (label) }
        td.num { (number(rows.iter().map(|row| row.sent).sum())) }
        td.num colspan="2" {}
        @if revenue == 0.0 { td.num colspan="2" {} } @else {
            td.num { (number(rows.iter().map(|row| whole_orders(credit(row))).sum())) }
            td.num { (priced(revenue, &view.broadcasts.currency)) }
        }
    }
}

fn credit(row: &pb::Figures) -> pb::Credit {
    row.last_touch.unwrap_or_default()
}
