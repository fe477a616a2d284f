//! Bar charts of the last days, or of the hours of today.

use std::collections::BTreeMap;

use baton_wire::pb::v1 as pb;
use jiff::{ToSpan, ZonedDateTime};
use maud::{Html, html};

use super::clock::TimeFormatter;
use super::text::{number, to_f64};

/// The width of a bar with its gap, and the height of the tallest bar, in SVG units.
const PITCH: usize = 10;
const HEIGHT: f64 = 40.0;

/// The periods of a chart, oldest first: the start of each in Unix seconds, and its label.
pub(crate) struct TimeAxis(Vec<(i64, String)>);

impl TimeAxis {
    /// Returns an axis of the last `days` days, including today.
    pub(crate) fn days(stats: &pb::StatsResponse, days: u32) -> Self {
        let day = |now: &ZonedDateTime, ago: u32| now.checked_sub(i64::from(ago).days()).ok()?.start_of_day().ok();
        let all = TimeFormatter::in_zone(&stats.zone)
            .zoned(stats.time)
            .into_iter()
            .flat_map(|now| (0..days).rev().filter_map(move |ago| day(&now, ago)));
        Self::from_starts(all, "%-d %b")
    }

    /// The hours of today.
    pub(crate) fn hours(stats: &pb::StatsResponse) -> Self {
        let midnight = TimeFormatter::in_zone(&stats.zone).zoned(stats.time).and_then(|now| now.start_of_day().ok());
        let next = |hour: &ZonedDateTime| hour.checked_add(1.hour()).ok().filter(|next| next.date() == hour.date());
        Self::from_starts(std::iter::successors(midnight, next), "%H:%M")
    }

    fn from_starts(starts: impl Iterator<Item = ZonedDateTime>, format: &str) -> Self {
        Self(starts.map(|start| (start.timestamp().as_second(), start.strftime(format).to_string())).collect())
    }

    /// Renders a bar for each period, with the sum of `field` over the period's rows.
    pub(crate) fn bars<'r>(
        &self,
        what: &str,
        rows: impl IntoIterator<Item = &'r pb::Figures>,
        field: impl Fn(&pb::Figures) -> u64,
    ) -> Html {
        let mut sums = BTreeMap::<_, u64>::new();
        for row in rows {
            *sums.entry(row.start_time.unwrap_or_default().seconds).or_default() += field(row);
        }
        let bars: Vec<_> = self.0.iter().map(|(start, name)| (name, sums.get(start).copied().unwrap_or(0))).collect();
        let all = bars.iter().map(|(_, count)| count).sum();
        let most = bars.iter().max_by_key(|(_, count)| *count);
        let label = match most {
            Some((name, most)) if all > 0 => format!("{} {what}, peaking at {} ({name})", number(all), number(*most)),
            _ => format!("0 {what}"),
        };
        columns(&label, &bars)
    }

    /// Renders the bars with a caption, and the labels of the first and last period.
    pub(crate) fn chart(&self, what: &str, rows: &[pb::Figures], field: impl Fn(&pb::Figures) -> u64) -> Html {
        html! { div.chart {
            p.apart { span { (what) } span.num { (number(rows.iter().map(&field).sum())) } }
            (self.bars(what, rows, field))
            p.apart.soft aria-hidden="true" { @for (_, name) in [self.0.first(), self.0.last()].into_iter().flatten() { span { (name) } } }
        } }
    }
}

/// A bar for each name and count.
pub(crate) fn columns(label: &str, bars: &[(&String, u64)]) -> Html {
    let scale = HEIGHT / to_f64(bars.iter().map(|(_, count)| *count).max().unwrap_or(0).max(1));
    html! {
        svg.bars viewBox={ "0 0 " (bars.len().max(1) * PITCH) " " (HEIGHT) } preserveAspectRatio="none" role="img" aria-label=(label) {
            @for (index, (name, count)) in bars.iter().enumerate() {
                @let height = (to_f64(*count) * scale).max(1.0).round();
                rect.none[*count == 0] x=(index * PITCH + 1) y=(HEIGHT - height) width=(PITCH - 2) height=(height) {
                    title { (name) ": " (number(*count)) }
                }
            }
        }
    }
}
