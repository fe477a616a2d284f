//! How many subscribers can get email, and how their list has grown in the period.
//! Without that segment, the number of customers.

use baton_model::permission::EmailState;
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

/// The most subscribers whose status is read. The share of them who can be reached stands for a longer list.
const SAMPLE_MAX: u64 = 2_000;

/// The segment of subscribers.
pub(super) struct Subscribers {
    /// The days of the period, oldest first. There are none if the segment does not exist or does not respond.
    days: Vec<pb::SegmentDay>,
    sample: Option<StatusSample>,
}

/// The email statuses of some or all subscribers.
#[derive(Default, Clone, Copy)]
struct StatusSample {
    read: u64,
    reachable: u64,
    is_complete: bool,
}

pub(super) async fn load(api: &ConsoleApi, period: Period) -> Subscribers {
    let (days, sample) = futures::join!(load_days(api, period), tokio::time::timeout(HEALTH_TIMEOUT, sample(api)));
    Subscribers { days, sample: sample.ok().flatten() }
}

/// A segment does not read the suppression list, so this asks for the status of its members.
async fn sample(api: &ConsoleApi) -> Option<StatusSample> {
    let mut sample = StatusSample::default();
    let mut request =
        pb::SearchCustomersRequest { segment: SUBSCRIBERS.to_owned(), page_size: 1_000, ..Default::default() };
    while !sample.is_complete && sample.read < SAMPLE_MAX {
        let page = api.customers().search(request.clone()).await.ok()?.into_inner();
        for customer in page.customers {
            sample.read += 1;
            sample.reachable += u64::from(customer.email_status?.state == EmailState::Subscribed.name());
        }
        sample.is_complete = page.next_page_token.is_empty();
        request.page_token = page.next_page_token;
    }
    Some(sample)
}

async fn load_days(api: &ConsoleApi, period: Period) -> Vec<pb::SegmentDay> {
    let days = period.days + period.days_since;
    let request = pb::GetSegmentHistoryRequest { workspace: 0, segment: SUBSCRIBERS.to_owned(), days };
    let history = api.insights().get_segment_history(with_timeout(HEALTH_TIMEOUT, request)).await;
    let mut days = history.map_or_default(|history| history.into_inner().days);
    days.truncate(period.days as usize);
    days
}

pub(super) fn render(view: &HomeView, Subscribers { days, sample }: &Subscribers) -> Html {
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
        @if let [first, .., last] = &days[..] {
            @match sample {
                Some(StatusSample { reachable, is_complete: true, .. }) => p { b.large { (number(*reachable)) } " can get email" },
                Some(StatusSample { read, reachable, .. }) => p {
                    "about " b.large { (number(last.members * reachable / read)) } " can get email"
                },
                None => p.soft { "The number who can get email is currently unavailable." },
            }
            small {
                "The list has " (number(last.members)) " members, including addresses on the suppression list. "
                (number(joined)) " joined, " (number(left)) " left."
            }
            @let summary = format!("Subscribers by day, from {} to {}", number(first.members), number(last.members));
            (plot::curve(&summary, &points, |members| decimal(members, 0)))
        } @else { p { b.large { (number(view.totals.customers)) } } }
    } }
}
