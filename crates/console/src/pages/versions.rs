//! The versions of a journey side by side: their statistics, and the documents of two of them.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::{Code, Status};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::ConsoleApi;
use crate::components::clock::TimeFormatter;
use crate::components::diff::side_by_side;
use crate::components::forms::PageContext;
use crate::components::scan::table_with_numbers;
use crate::components::stats::{availability_notice, total};
use crate::components::text::{decimal, number, percent};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The most revisions that are listed of each document, because each takes a call.
const REVISIONS_MAX: usize = 20;

const HEADING: [&str; 9] =
    ["Version", "Published", "Entered", "Waiting", "Sent", "Not sent", "Opened", "Conversion", "Value"];

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let PageContext { visitor, page } = context;
    let api = &visitor.api;
    let id = page.get("id");
    let kind = page.get("kind");
    if !["", "Journey"].contains(&kind) {
        let body = history(context, kind, id, BTreeSet::new()).await?;
        return Ok(ConsolePage::new(NavSection::for_kind(kind), &format!("Versions of {id}"), body));
    }
    let by_version =
        pb::StatsRequest { journey: id.to_owned(), by: vec![pb::Dimension::Version.into()], ..Default::default() };
    let (journey, stats) = futures::join!(api.journey(id, 0), api.stats(by_version));
    let journey = journey?;
    let nothing = pb::Figures::default();
    let chosen = |name, index: usize| {
        Some(page.number(name)).filter(|version| *version > 0).or(journey.versions.get(index).map(|one| one.version))
    };
    let comparison = if let (Some(old), Some(new)) = (chosen("old", 1), chosen("new", 0)) {
        let (before, after) = futures::try_join!(api.document("Journey", id, old), api.document("Journey", id, new))?;
        html! {
            form.filters action=(PageUrl::new("versions")) {
                input type="hidden" name="id" value=(id);
                @for (name, label, version) in [("old", "Left", old), ("new", "Right", new)] {
                    label {
                        (label)
                        select name=(name) {
                            @for one in &journey.versions {
                                option value=(one.version) selected[one.version == version] { "version " (one.version) }
                            }
                        }
                    }
                }
                button { "Compare" }
            }
            (side_by_side(&format!("Version {old}"), &before.text, &format!("Version {new}"), &after.text))
        }
    } else {
        html! { div.empty {
            h2 { "The steps and settings have not changed" }
            @if journey.state != "deleted" {
                p { "After you " a href=(PageUrl::editor("Journey", id)) { "edit the journey" } ", changes appear here." }
            }
        } }
    };
    let rows = html! { @for one in &journey.versions {
        @let row = stats.iter().flat_map(|stats| &stats.rows).find(|row| row.version == one.version).unwrap_or(&nothing);
        tr {
            td { a href=(PageUrl::journey(id).with("version", &one.version.to_string())) { "version " (one.version) } }
            td.soft { (TimeFormatter::UTC.full(one.publish_time)) }
            @for count in [row.entered, row.waiting, row.sent, total(&row.not_sent)] { td.num { (number(count)) } }
            td.num { (percent(row.opened, row.sent)) }
            td.num { (percent(row.goals, row.entered)) }
            td.num { (decimal(row.goal_value, 2)) }
        }
    } };
    let templates = journey.steps.iter().map(|step| step.template.as_str()).filter(|id| !id.is_empty()).collect();
    let history = history(context, "Journey", id, templates).await?;
    let body = html! {
        (availability_notice(&stats))
        div.sheet { (table_with_numbers(&HEADING, 2..HEADING.len(), &rows)) }
        div.sheet { (comparison) }
        (history)
    };
    let about = html! { p.soft {
        "Activity in " a href=(PageUrl::journey(id)) { bdi { (id) } }
        " is counted under the version that the enrolment was following at the time."
    } };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Journeys, &format!("Versions of {id}"), body) })
}

/// The latest publishes of a document and of its templates, each of which can be restored.
async fn history(context: PageContext<'_>, kind: &str, id: &str, templates: BTreeSet<&str>) -> Result<Html, Status> {
    let api = &context.visitor.api;
    let mut all = revisions(api, kind, id).await?;
    let first = all.last().map_or(u64::MAX, |oldest| oldest.version);
    for template in templates {
        all.extend(revisions(api, "Template", template).await?.into_iter().filter(|it| it.version >= first));
    }
    all.sort_by_key(|revision| Reverse(revision.version));
    let name = format!("{kind}/{id}");
    Ok(html! { @if !all.is_empty() { section #history.sheet {
        h2 { "History" }
        @for (index, changes) in all.chunk_by(|one, other| one.version == other.version).enumerate() {
            @let version = changes[0].version.to_string();
            div.item {
                div.apart {
                    p { b { "Version " (version) } " " span.soft { (TimeFormatter::UTC.full(changes[0].publish_time)) } }
                    @if index > 0 { (context.button(FormAction::CreateDraft, &[("document", &name), ("version", &version)], "Restore")) }
                }
                @for change in changes {
                    details { summary { bdi { (change.kind) "/" (change.id) } } p.typed { code { (change.text) } } }
                }
            }
        }
        p.hint { "Restoring makes a draft, which you review before you publish it." }
    } } })
}

/// Returns the revisions of a document, newest first, back to its creation or last deletion.
async fn revisions(api: &ConsoleApi, kind: &str, id: &str) -> Result<Vec<pb::Definition>, Status> {
    let mut all = Vec::<pb::Definition>::new();
    while all.len() < REVISIONS_MAX && all.last().is_none_or(|oldest| oldest.version > 1) {
        match api.document(kind, id, all.last().map_or(0, |oldest| oldest.version - 1)).await {
            Err(status) if status.code() == Code::NotFound => break,
            revision => all.push(revision?),
        }
    }
    Ok(all)
}
