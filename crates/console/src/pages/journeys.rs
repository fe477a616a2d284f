//! All journeys or all broadcasts, with their recent statistics.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::conversation::AGENT_REPLY_ID;
use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::journey::state;
use super::{ConsolePage, NavSection, broadcasts, library, proposals};
use crate::api::{ConsoleApi, display_name};
use crate::components::chart::TimeAxis;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::stats::availability_notice;
use crate::components::text::{number, percent};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const TREND_DAYS: u32 = 14;

/// The list is shown without proposals if they take longer than this.
const PROPOSALS_WAIT_MAX: Duration = Duration::from_secs(1);

pub(super) async fn show(PageContext { visitor, page }: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &visitor.api;
    let mut journeys = visitor.api.journeys();
    let shows_broadcasts = page.page == "broadcasts";
    let kind = if shows_broadcasts { "Broadcast" } else { "Journey" };
    let (drafts, listed, totals, documents) = futures::join!(
        library::drafts(visitor, NavSection::for_kind(kind)),
        journeys.list(pb::ListJourneysRequest::default()),
        api.stats(pb::StatsRequest::default()),
        api.documents("Journey")
    );
    let mut listed = listed?.into_inner().journeys;
    let documents = documents?;
    let by_id: BTreeMap<_, _> = totals.iter().flat_map(|totals| &totals.rows).map(|row| (&row.journey, row)).collect();
    let is_archived = |id: &str| id != AGENT_REPLY_ID && listed.iter().all(|journey| journey.id != id);
    let archived: Vec<_> = by_id.keys().filter(|id| is_archived(id)).collect();
    listed.retain(|journey| journey.is_broadcast == shows_broadcasts);
    let pending = pending_proposals(api, kind, &listed).await;
    let (table, about) = if shows_broadcasts {
        let about = "Opens leave out machines. Orders and revenue are credited to the last message before them.";
        (broadcasts::table(api, &documents).await?, about)
    } else {
        let about = "Conversion is the share of enrolments that have reached the goal.";
        (table(api, listed, &by_id, &documents).await, about)
    };
    let body = html! {
        (availability_notice(&totals))
        (drafts)
        (pending)
        div.sheet { (table) }
        @if !archived.is_empty() { details.sheet {
            summary.count { span { "Archived journeys and broadcasts" } span.num { (archived.len()) } }
            ul.some { @for id in archived { li { a href=(PageUrl::journey(id)) { bdi { (id) } } } } }
        } }
    };
    Ok(library::page(visitor, kind, body).subtitle(about))
}

async fn table(
    api: &ConsoleApi,
    mut listed: Vec<pb::Journey>,
    totals: &BTreeMap<&String, &pb::Figures>,
    documents: &[pb::Definition],
) -> Html {
    if listed.is_empty() {
        return library::empty("Journey");
    }
    // Journeys that no customer has entered come last.
    listed.sort_by_key(|journey| totals.get(&journey.id).is_none_or(|row| row.entered + row.waiting == 0));
    let by_day = pb::StatsRequest { days: TREND_DAYS, by: vec![pb::Dimension::Day.into()], ..Default::default() };
    let days = api.stats(by_day).await.unwrap_or_default();
    let axis = TimeAxis::days(&days, TREND_DAYS);
    let nothing = pb::Figures::default();
    let rows = html! { @for journey in &listed {
        @let all = totals.get(&journey.id).copied().unwrap_or(&nothing);
        tr {
            td {
                a href=(PageUrl::journey(&journey.id)) {
                    b { bdi { (display_name(documents, "Journey", &journey.id)) } }
                }
                br;
                span.soft {
                    bdi { (journey.entry) }
                    @if !journey.owner.is_empty() { " · " bdi { (journey.owner) } }
                }
            }
            td {
                (state(journey, None))
                @if all.stuck > 0 { " " span.pill.bad { (number(all.stuck)) " stuck" } }
            }
            td.num { (number(all.entered)) }
            td.num { (number(all.waiting)) }
            td.num { (number(all.sent)) }
            td.num { @if journey.goal.is_empty() && all.goals == 0 { "–" } @else { (percent(all.goals, all.entered)) } }
            td.trend { @if all.entered > 0 { (axis.bars("entered", days.rows.iter().filter(|row| row.journey == journey.id), |row| row.entered)) } }
        }
    } };
    let trend = format!("Entries in {TREND_DAYS} days");
    table_with_numbers(&["Journey", "State", "Entered", "Waiting", "Sent", "Conversion", &trend], 2..6, &rows)
}

/// Renders users' open proposals that change one of the listed journeys, or whose title names `kind`, as proposals from
/// the editor do.
async fn pending_proposals(api: &ConsoleApi, kind: &str, listed: &[pb::Journey]) -> Html {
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
