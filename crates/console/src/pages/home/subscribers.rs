//! How the list of subscribers has grown in the period. Without that segment, the number of customers.

use baton_wire::pb::v1 as pb;
use jiff::civil::Date;
use maud::{Html, html};

use super::HomeView;
use super::period::Period;
use super::plot::{self, PlotPoint};
use crate::api::{ConsoleApi, with_timeout};
use crate::components::health::HEALTH_TIMEOUT;
use crate::components::text::{decimal, number, to_f64};
use crate::editor::starters::SUBSCRIBERS;
use crate::page_url::PageUrl;

/// Returns the days of the period, oldest first. Returns none if the segment does not exist or does not respond.
pub(super) async fn load(api: &ConsoleApi, period: Period) -> Vec<pb::SegmentDay> {
    let days = period.days + period.days_since;
    let request = pb::GetSegmentHistoryRequest { workspace: 0, segment: SUBSCRIBERS.to_owned(), days };
    let history = api.insights().get_segment_history(with_timeout(HEALTH_TIMEOUT, request)).await;
    let mut days = history.map_or_default(|history| history.into_inner().days);
    days.truncate(period.days as usize);
    days
}

pub(super) fn render(view: &HomeView, days: &[pb::SegmentDay]) -> Html {
    let joined: u64 = days.iter().map(|day| day.entered).sum();
    let left: u64 = days.iter().map(|day| day.left).sum();
    let point = |day: &pb::SegmentDay| PlotPoint {
        day: day.day.parse::<Date>().map_or_default(|date| date.strftime("%-d %b").to_string()),
        value: to_f64(day.members),
        broadcast: None,
    };
    let points: Vec<_> = days.iter().map(point).collect();
    html! { section #subscribers.sheet {
        div.apart {
            h2 { (if days.is_empty() { "Customers" } else { "Subscribers" }) }
            a.action href=(PageUrl::new("customers")) { "All customers" }
        }
        @if let [first, .., last] = days {
            p {
                b.large { (number(last.members)) } " "
                @if joined != left {
                    span.pill.good[joined > left] {
                        (if joined > left { "↑ " } else { "↓ " }) (number(joined.abs_diff(left)))
                    }
                }
            }
            small { (number(joined)) " joined, " (number(left)) " left. The total includes addresses on the suppression list." }
            @let summary = format!("Subscribers by day, from {} to {}", number(first.members), number(last.members));
            (plot::curve(&summary, &points, |members| decimal(members, 0)))
        } @else { p { b.large { (number(view.totals.customers)) } } }
    } }
}
