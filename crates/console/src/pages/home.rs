//! Home: what the campaigns have earned, what waits for a person, what goes out next, and the cluster's health.

mod campaigns;
mod period;
mod plot;
mod revenue;
mod subscribers;
pub(crate) mod todo;
mod upcoming;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use self::period::Period;
use self::todo::ToDo;
use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, display_name, with_timeout};
use crate::components::campaigns::zone_in_words;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::health::{HEALTH_TIMEOUT, HealthPanel};
use crate::components::scan::no_customers_notice;
use crate::components::stats::availability_notice;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The results of the chosen period, with the names and dates of the campaigns.
struct HomeView {
    period: Period,
    /// One row for each campaign.
    totals: pb::StatsResponse,
    /// One row for each day of the period, and of as many days before it.
    days: Vec<pb::Figures>,
    broadcasts: pb::ListBroadcastsResponse,
    /// The published journeys and segments.
    documents: Vec<pb::Definition>,
}

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let PageContext { visitor, page } = context;
    let api = &visitor.api;
    let period = Period::from_page(api, page).await;
    let (health, todo, view, subscribers, drafts) = futures::join!(
        Box::pin(HealthPanel::load(visitor)),
        Box::pin(ToDo::load(api, HEALTH_TIMEOUT)),
        Box::pin(HomeView::load(api, period)),
        Box::pin(subscribers::load(api, period)),
        Box::pin(upcoming::drafts(visitor))
    );
    let health = health?;
    let has_documents = health.cluster.definitions_version > 0;
    let may_create = visitor.may_call(FormAction::CreateDraft.method());
    let shown = view.as_ref().ok();
    let body = html! {
        div #alarms data-region { (health.summary()) (health.notices(context)) (availability_notice(&todo.stats)) }
        div.columns.home {
            section #revenue.sheet data-region { @match &view {
                Ok(view) if !has_documents || view.totals.customers == 0 => (first_steps(has_documents)),
                Ok(view) => (revenue::render(view, may_create)),
                Err(_) => p.soft { "The results are currently unavailable." },
            } }
            section #waiting.sheet.fields data-region { (todo.render(shown.map_or(&[], |view| &view.documents))) }
            @if let Some(view) = shown {
                section #campaigns.sheet.results data-region { (campaigns::render(view, may_create)) }
                div #outlook.stack data-region {
                    (upcoming::render(view, &drafts)) (subscribers::render(view, &subscribers))
                }
            }
        }
    };
    let is_new = todo.stats.as_ref().is_ok_and(|stats| !super::start::has_sent(stats));
    let actions = html! {
        (period::switch(page))
        @if is_new { a.button.primary href=(PageUrl::new("start")) { "First steps" } }
        @else if may_create { (new_broadcast()) }
    };
    let today = shown
        .and_then(|view| Some(format!("{} · {}", view.now()?.strftime("%A %-d %B"), zone_in_words(&view.totals.zone))));
    let page = ConsolePage { actions, ..ConsolePage::new(NavSection::Overview, "Home", body) };
    Ok(page.subtitle(&today.unwrap_or_default()).live())
}

impl HomeView {
    async fn load(api: &ConsoleApi, period: Period) -> Result<Self, Status> {
        let by_day = pb::StatsRequest {
            days: period.days * 2,
            by: vec![pb::Dimension::Day.into()],
            combine_journeys: true,
            ..period.request()
        };
        let mut client = api.broadcasts();
        let (totals, days, broadcasts, journeys, segments) = futures::try_join!(
            api.stats(with_timeout(HEALTH_TIMEOUT, period.request())),
            api.stats(with_timeout(HEALTH_TIMEOUT, by_day)),
            client.list(pb::ListBroadcastsRequest::default()),
            api.documents("Journey"),
            api.documents("Segment")
        )?;
        let documents = [journeys, segments].concat();
        Ok(Self { period, totals, days: days.rows, broadcasts: broadcasts.into_inner(), documents })
    }

    fn name<'a>(&'a self, journey: &'a str) -> &'a str {
        display_name(&self.documents, "Journey", journey)
    }

    /// Returns the campaign's state, if it is a published broadcast.
    fn broadcast(&self, journey: &str) -> Option<&pb::Broadcast> {
        let all = &self.broadcasts.broadcasts;
        all.binary_search_by(|broadcast| broadcast.id.as_str().cmp(journey)).ok().map(|index| &all[index])
    }

    /// Formats times in the cluster's time zone, in which the statistics count days.
    fn clock(&self) -> TimeFormatter {
        TimeFormatter::in_zone(&self.totals.zone)
    }

    fn now(&self) -> Option<jiff::ZonedDateTime> {
        self.clock().zoned(self.totals.time)
    }
}

fn new_broadcast() -> Html {
    html! { a.button.primary href=(PageUrl::new("new").with("kind", "Broadcast")) { "New broadcast" } }
}

fn first_steps(has_documents: bool) -> Html {
    html! { div.empty {
        @if has_documents { (no_customers_notice()) }
        @else { h2 { "Nothing is published yet" } p { "The first steps lead you to a newsletter." } }
    } }
}
