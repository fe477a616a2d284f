//! The most clicked links of a broadcast.

use baton_wire::pb::v1 as pb;
use baton_wire::rates::RateKind;
use maud::{Html, html};

use super::email::MessagePreview;
use super::{ReportView, people};
use crate::components::text::{decimal, number, to_f64};

/// The links that are shown at first, and marked in the email.
pub(super) const RANKED_MAX: usize = 5;

pub(super) fn render(view: &ReportView<'_>, preview: Option<&MessagePreview>) -> Html {
    let Some(clicked) = RateKind::Clicked.find(&view.report.rates) else { return html! {} };
    let links = &view.figures.links;
    let (first, others) = links.split_at(links.len().min(RANKED_MAX));
    let rows = |links: &[pb::Count], skipped: usize| {
        html! { ol.rundown.ranking { @for (link, rank) in links.iter().zip(skipped + 1..) {
            (row(link, rank, preview.and_then(|preview| preview.link_text(&link.name)), clicked.count))
        } } }
    };
    html! { section.fields {
        div.apart {
            h2 { "Most clicked links" }
            @if links.len() > 1 { small { "Of " (people(clicked.count)) ", who may have clicked several" } }
        }
        @if !links.is_empty() { (rows(first, 0)) }
        @else if clicked.count == 0 { p.soft { "No link has been clicked." } }
        @else { p.soft { "The reports of these clicks named no link." } }
        @if !others.is_empty() { details #other-links.before { summary { "All links" } (rows(others, RANKED_MAX)) } }
    } }
}

fn row(link: &pb::Count, rank: usize, text: Option<&str>, clickers: u64) -> Html {
    let address = link.name.split_once("://").map_or(link.name.as_str(), |(_, address)| address);
    let clickers = clickers.max(link.count).max(1);
    html! { li {
        span.emblem { (rank) }
        div {
            p { b { bdi { (text.unwrap_or(address)) } } @if text.is_some() { " " span.hint { bdi { (address) } } } }
            progress max=(clickers) value=(link.count) aria-hidden="true" {}
        }
        p.num {
            b { (number(link.count)) } small { (decimal(to_f64(link.count) / to_f64(clickers) * 100.0, 0)) "\u{a0}%" }
        }
    } }
}
