//! All journeys or all broadcasts, with their recent statistics.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use maud::{Markup, html};

use super::journey::{broadcast_line, broadcast_text, sending, state};
use super::{Page, Section, library, proposals};
use crate::address::Address;
use crate::api::{Api, display_name};
use crate::parts::chart::Axis;
use crate::parts::figures::caveat;
use crate::parts::forms::Forms;
use crate::parts::scan::table_with_numbers;
use crate::parts::text::{number, percent};
use crate::problem::Problem;

/// The days of the trend.
const DAYS: u32 = 14;

/// Each takes a call, so broadcasts that have ended are shown with their time and audience only in this many rows.
const DESCRIBED_MAX: usize = 30;

/// The list does without proposals if they take longer.
const PROPOSALS_WAIT_MAX: Duration = Duration::from_secs(1);

pub(super) async fn show(Forms { visitor, page }: Forms<'_>) -> Result<Page, Problem> {
    let api = &visitor.api;
    let mut journeys = visitor.api.journeys();
    let by_day = pb::StatsRequest { days: DAYS, by: vec![pb::Dimension::Day.into()], ..Default::default() };
    let kind = if page.page == "broadcasts" { "Broadcast" } else { "Journey" };
    let section = Section::of_kind(kind);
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
    let archived: Vec<_> = by_id.keys().filter(|id| listed.iter().all(|journey| journey.id != ***id)).collect();
    listed.retain(|journey| journey.is_broadcast == (section == Section::Broadcasts));
    if section == Section::Broadcasts {
        listed.sort_by_key(|journey| (journey.state == "ended", Reverse(journey.version)));
    } else {
        // Those that nobody has entered come last.
        listed.sort_by_key(|journey| by_id.get(&journey.id).is_none_or(|row| row.entered + row.waiting == 0));
    }
    let described = listed.iter().filter(|journey| journey.state != "ended").count().max(DESCRIBED_MAX);
    let texts = join_all(listed.iter().take(described).map(|journey| broadcast_text(api, journey)));
    let (texts, pending) = futures::join!(texts, pending(api, kind, &listed));
    let sending = if section == Section::Broadcasts { sending::list(api, "").await } else { Vec::new() };
    let documents = api.documents("Journey").await?;
    let axis = Axis::days(&days, DAYS);
    let rows = html! { @for (index, journey) in listed.iter().enumerate() {
        @let text = texts.get(index).map_or("", String::as_str);
        @let all = by_id.get(&journey.id).copied().unwrap_or(&nothing);
        tr {
            td { a href=(Address::journey(&journey.id)) { b { bdi { (display_name(&documents, "Journey", &journey.id)) } } } br; span.soft { bdi { (broadcast_line(text).as_ref().unwrap_or(&journey.entry)) } @if !journey.owner.is_empty() { " · " bdi { (journey.owner) } } } }
            td { (state(journey, sending.iter().find(|it| it.id == journey.id))) @if all.stuck > 0 { " " span.pill.bad { (number(all.stuck)) " stuck" } } }
            td.num { (number(all.entered)) }
            td.num { (number(all.waiting)) }
            td.num { (number(all.sent)) }
            td.num { @if journey.goal.is_empty() && all.goals == 0 { "–" } @else { (percent(all.goals, all.entered)) } }
            td.trend { @if all.entered > 0 { (axis.bars("entered", days.rows.iter().filter(|row| row.journey == journey.id), |row| row.entered)) } }
        }
    } };
    let body = html! {
        (caveat(&totals))
        (drafts)
        (pending)
        div.sheet {
            @if listed.is_empty() {
                (library::empty(kind))
            } @else {
                (table_with_numbers(&[kind, "State", "Entered", "Waiting", "Sent", "Conversion", &format!("Entries in {DAYS} days")], 2..6, &rows))
            }
        }
        @if !archived.is_empty() { details.sheet {
            summary.count { span { "Archived journeys and broadcasts" } span.num { (archived.len()) } }
            ul.some { @for id in archived { li { a href=(Address::journey(id)) { bdi { (id) } } } } }
        } }
    };
    Ok(library::page(visitor, kind, body).about("Conversion is the share of enrolments that have reached the goal."))
}

/// People's open proposals that change one of the listed journeys, or whose title names their kind, as the editor's do.
async fn pending(api: &Api, kind: &str, listed: &[pb::Journey]) -> Markup {
    let mut open = api.open_proposals(PROPOSALS_WAIT_MAX).await.unwrap_or_default();
    let of_kind = format!(" the {} ", kind.to_lowercase());
    let is_listed = |name: &String| listed.iter().any(|journey| name.strip_prefix("Journey/") == Some(&journey.id));
    open.retain(|it| it.finding.is_none() && (it.title.contains(&of_kind) || it.documents.iter().any(is_listed)));
    html! { @if !open.is_empty() { section #pending.sheet { h2 { "Waiting for approval" } @for proposal in &open { (proposals::summary(proposal)) } } } }
}
