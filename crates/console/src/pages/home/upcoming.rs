//! The broadcasts that go out next, and the drafts that were edited last.

use std::cmp::Reverse;

use baton_journey::text::edit;
use baton_journey::text::path::DocumentPath;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use jiff::civil::Date;
use maud::{Html, html};

use super::HomeView;
use crate::actions::FormAction;
use crate::components::campaigns::time_of_day;
use crate::page_url::PageUrl;
use crate::pages::journey::sending;
use crate::visitor::ConsoleVisitor;

/// The most rows. The list of broadcasts has the others.
const ROWS_MAX: usize = 3;

/// A row of the panel.
#[derive(Clone)]
pub(super) struct UpcomingBroadcast {
    name: String,
    address: PageUrl,
    day: Option<Date>,
    remark: String,
    state: Html,
}

/// Returns the drafts of broadcasts that were edited last, if the user may see them.
pub(super) async fn drafts(visitor: &ConsoleVisitor) -> Vec<UpcomingBroadcast> {
    if !visitor.may_call(FormAction::CreateDraft.method()) {
        return Vec::new();
    }
    let api = &visitor.api;
    let listed = api.drafts().list(pb::ListDraftsRequest::default()).await;
    let mut drafts = listed.map_or_default(|listed| listed.into_inner().drafts);
    drafts.retain(|draft| draft.name.starts_with("Broadcast/"));
    drafts.sort_by_key(|draft| Reverse(draft.update_time.map(|time| time.seconds)));
    let load = |draft: pb::Draft| async move {
        api.drafts().get(pb::GetDraftRequest { workspace: 0, name: draft.name }).await
    };
    let loaded = join_all(drafts.into_iter().take(ROWS_MAX).map(load)).await;
    loaded.into_iter().flatten().map(|draft| from_draft(draft.get_ref())).collect()
}

pub(super) fn render(view: &HomeView, drafts: &[UpcomingBroadcast]) -> Html {
    let today = view.now().map(|now| now.date());
    let mut unfinished: Vec<_> = view.broadcasts.broadcasts.iter().filter(|it| !sending::has_ended(it)).collect();
    unfinished.sort_by_key(|broadcast| broadcast.send_time.map(|time| time.seconds));
    // A draft whose day has passed is not coming up, and must not displace a broadcast that is.
    let drafts = drafts
        .iter()
        .map(|draft| UpcomingBroadcast { day: draft.day.filter(|day| Some(*day) >= today), ..draft.clone() });
    let has_more = unfinished.len() + drafts.len() > ROWS_MAX;
    let mut rows: Vec<_> =
        unfinished.into_iter().take(ROWS_MAX).map(|it| from_broadcast(view, it)).chain(drafts).collect();
    rows.sort_by_key(|row| row.day.unwrap_or(Date::MAX));
    html! { section #upcoming.sheet.fields {
        div.apart { h2 { "Coming up" } @if has_more { a.action href=(PageUrl::new("broadcasts")) { "See more" } } }
        @if rows.is_empty() { p.soft { "No broadcast is scheduled." } } @else {
            div.rundown { @for row in rows.iter().take(ROWS_MAX) { a href=(row.address) {
                span.emblem.date {
                    @if let Some(day) = row.day { (day.strftime("%b")) b { (day.day()) } } @else { "–" }
                }
                p { b { bdi { (row.name) } } small { (row.remark) } }
                (row.state)
            } } }
        }
    } }
}

fn from_broadcast(view: &HomeView, broadcast: &pb::Broadcast) -> UpcomingBroadcast {
    let day = view.clock().zoned(broadcast.send_time).map(|time| time.date());
    let time = time_of_day(broadcast, &view.totals.zone);
    UpcomingBroadcast {
        name: view.name(&broadcast.id).to_owned(),
        address: PageUrl::journey(&broadcast.id),
        day,
        remark: day.zip(time).map_or_default(|(day, time)| format!("{}, {time}", day.strftime("%A"))),
        state: sending::pill(broadcast),
    }
}

fn from_draft(draft: &pb::Draft) -> UpcomingBroadcast {
    let id = draft.name.trim_start_matches("Broadcast/");
    let time =
        draft.files.iter().find_map(|file| edit::get(&file.text, &DocumentPath::root().join("entry.schedule.at")));
    UpcomingBroadcast {
        name: if draft.title.is_empty() { id } else { &draft.title }.to_owned(),
        address: PageUrl::editor("Broadcast", id),
        day: time.and_then(|time| time.as_str()?.split('T').next()?.parse().ok()),
        remark: "Not scheduled yet".to_owned(),
        state: html! { span.pill { "draft" } },
    }
}
