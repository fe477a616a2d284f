//! All journeys or all broadcasts, with their recent statistics.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::conversation::AGENT_REPLY_ID;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use maud::{Markup, html};

use super::journey::{broadcast_line, broadcast_text, sending, state};
use super::{ConsolePage, NavSection, library, proposals};
use crate::api::{ConsoleApi, display_name};
use crate::components::chart::TimeAxis;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::stats::availability_notice;
use crate::components::text::{number, percent};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const TREND_DAYS: u32 = 14;

/// Ended broadcasts show their time and audience only within this many rows, because each takes an API call.
const DESCRIBED_MAX: usize = 30;

/// The list is shown without proposals if they take longer than this.
const PROPOSALS_WAIT_MAX: Duration = Duration::from_secs(1);

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &visitor.api;
    let mut journeys = visitor.api.journeys();
    let by_day = pb::StatsRequest { days: TREND_DAYS, by: vec![pb::Dimension::Day.into()], ..Default::default() };
    let kind = if page.page == "broadcasts" { "Broadcast" } else { "Journey" };
    let section = NavSection::for_kind(kind);
    let (drafts, listed, totals, days) = futures::join!(
        library::drafts(visitor, section),
        journeys.list(pb::ListJourneysRequest::default()),
        api.stats(pb::StatsRequest::default()),
        api.stats(by_day)
    );
    let mut listed = listed?.into_inner().journeys;
    let days = days.unwrap_or_default();
    let nothing = pb::Figures::default();
    let by_id: BTreeMap<_, _> = totals.iter().flat_map(|totals| &totals.rows).map(|row| (&row.journey, row)).collect();
    let is_archived = |id: &str| id != AGENT_REPLY_ID && listed.iter().all(|journey| journey.id != id);
    let archived: Vec<_> = by_id.keys().filter(|id| is_archived(id)).collect();
    listed.retain(|journey| journey.is_broadcast == (section == NavSection::Broadcasts));
    if section == NavSection::Broadcasts {
        listed.sort_by_key(|journey| (journey.state == "ended", Reverse(journey.version)));
    } else {
        // Journeys that no customer has entered come last.
        listed.sort_by_key(|journey| by_id.get(&journey.id).is_none_or(|row| row.entered + row.waiting == 0));
    }
    let described = listed.iter().filter(|journey| journey.state != "ended").count().max(DESCRIBED_MAX);
    let texts = join_all(listed.iter().take(described).map(|journey| broadcast_text(api, journey)));
    let (texts, pending) = futures::join!(texts, pending_proposals(api, kind, &listed));
    let sending = if section == NavSection::Broadcasts { sending::list(api, "").await } else { Vec::new() };
    let documents = api.documents("Journey").await?;
    let axis = TimeAxis::days(&days, TREND_DAYS);
    let rows = html! { @for (index, journey) in listed.iter().enumerate() {
        @let text = texts.get(index).map_or("", String::as_str);
        @let all = by_id.get(&journey.id).copied().unwrap_or(&nothing);
        tr {
            td {
                a href=(PageUrl::journey(&journey.id)) {
                    b { bdi { (display_name(&documents, "Journey", &journey.id)) } }
                }
                br;
                span.soft {
                    bdi { (broadcast_line(text).as_ref().unwrap_or(&journey.entry)) }
                    @if !journey.owner.is_empty() { " · " bdi { (journey.owner) } }
                }
            }
            td {
                (state(journey, sending.iter().find(|it| it.id == journey.id)))
                @if all.stuck > 0 { " " span.pill.bad { (number(all.stuck)) " stuck" } }
            }
            td.num { (number(all.entered)) }
            td.num { (number(all.waiting)) }
            td.num { (number(all.sent)) }
            td.num { @if journey.goal.is_empty() && all.goals == 0 { "–" } @else { (percent(all.goals, all.entered)) } }
            td.trend { @if all.entered > 0 { (axis.bars("entered", days.rows.iter().filter(|row| row.journey == journey.id), |row| row.entered)) } }
        }
    } };
    let body = html! {
        (availability_notice(&totals))
        (drafts)
        (pending)
        div.sheet {
            @if listed.is_empty() {
                (library::empty(kind))
            } @else {
                (table_with_numbers(
                    &[kind, "State", "Entered", "Waiting", "Sent", "Conversion", &format!("Entries in {TREND_DAYS} days")],
                    2..6,
                    &rows,
                ))
            }
        }
        @if !archived.is_empty() { details.sheet {
            summary.count { span { "Archived journeys and broadcasts" } span.num { (archived.len()) } }
            ul.some { @for id in archived { li { a href=(PageUrl::journey(id)) { bdi { (id) } } } } }
        } }
    };
    Ok(library::page(visitor, kind, body).subtitle("Conversion is the share of enrolments that have reached the goal."))
}

/// Renders users' open proposals that change one of the listed journeys, or whose title names `kind`, as proposals from
/// the editor do.
async fn pending_proposals(api: &ConsoleApi, kind: &str, listed: &[pb::Journey]) -> Markup {
    let mut open = api.open_proposals(PROPOSALS_WAIT_MAX).await.unwrap_or_default();
    let of_kind = format!(" the {} ", kind.to_lowercase());
    let is_listed = |name: &String| listed.iter().any(|journey| name.strip_prefix("Journey/") == Some(&journey.id));
    open.retain(|it| it.finding.is_none() && (it.title.contains(&of_kind) || it.documents.iter().any(is_listed)));
    html! {
        @if !open.is_empty() {
            section #pending.sheet {
                h2 { "Waiting for approval" }
                @for proposal in &open { (proposals::summary(proposal)) }
            }
        }
    }
}
