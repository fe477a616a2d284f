//! The lists of templates, segments, and policies and topics; and what all lists of documents have in common.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::{Code, Status};

use super::publish::{PUBLISH_TIMEOUT, TOOL};
use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, display_name, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::scan::table;
use crate::components::text::{count_with_noun, is_blank};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let PageContext { visitor, page: address } = context;
    let api = &visitor.api;
    let mut sizes = Vec::new();
    let (kind, column) = match address.page.as_str() {
        "templates" => ("Template", "Version"),
        "segments" => ("Segment", "Size"),
        _ => ("Policy", "Kind"),
    };
    let section = NavSection::for_kind(kind);
    let (drafts, documents) = futures::join!(drafts(visitor, section), api.documents(""));
    if section == NavSection::Segments {
        sizes = api.customers().list_segments(pb::ListSegmentsRequest::default()).await?.into_inner().segments;
    }
    let documents = if kind == "Template" { templates(api, &documents?).await? } else { documents? };
    let rows = html! { @for document in documents.iter().filter(|document| NavSection::for_kind(&document.kind) == section) { tr {
        td {
            a href=(PageUrl::editor(&document.kind, &document.id)) {
                b { bdi { (if document.name.is_empty() { &document.id } else { &document.name }) } }
            }
        }
        td { @match sizes.iter().find(|size| size.id == document.id) {
            Some(size) => { (count_with_noun(size.members, "member")) @if size.building { " " span.pill.now { "building" } } },
            None if section == NavSection::Policies => (document.kind),
            None => (document.version),
        } }
        td.soft {
            (TimeFormatter::UTC.full(document.publish_time))
            @if section == NavSection::Segments { " " (delete_form(context, &document.id)) }
        }
    } } };
    Ok(page(
        visitor,
        kind,
        html! { (drafts) div.sheet { @if is_blank(&rows) { (empty(kind)) } @else { (table(&["Name", column, "Published"], &rows)) } } },
    ))
}

fn delete_form(context: PageContext<'_>, segment: &str) -> Html {
    let terms =
        html! { p.hint { "Its customers stay. A segment cannot be deleted while something published uses it." } };
    context.confirmed(FormAction::DeleteSegment, &[("id", segment)], "Delete", &terms)
}

/// If the segment is in use, the error names its users, which the API's error knows only by id.
pub(crate) async fn delete_segment(visitor: &ConsoleVisitor, id: &str) -> Result<(), Status> {
    let name = format!("Segment/{id}");
    let by = visitor.name.clone();
    let request =
        pb::DeleteDefinitionsRequest { names: vec![name.clone()], by, tool: TOOL.to_owned(), ..Default::default() };
    let Err(refusal) = visitor.api.definitions().delete(with_timeout(PUBLISH_TIMEOUT, request)).await else {
        return Ok(());
    };
    let users = visitor.api.dependents(&name).await.unwrap_or_default();
    if users.is_empty() || !matches!(refusal.code(), Code::InvalidArgument | Code::FailedPrecondition) {
        return Err(refusal);
    }
    let names: Vec<_> = users.iter().map(|user| format!("“{}”", display_name(&users, &user.kind, &user.id))).collect();
    let advice = "First archive each of these, or remove the segment from it";
    Err(Status::failed_precondition(format!("The segment is in use. {advice}: {}.", names.join(", "))))
}

/// A list, with the button that adds to it.
pub(super) fn page(visitor: &ConsoleVisitor, kind: &str, body: Html) -> ConsolePage {
    let section = NavSection::for_kind(kind);
    let actions = html! { @if visitor.may_call(FormAction::CreateDraft.method()) {
        @if section == NavSection::Policies { @for kind in ["Topic", "Purpose", "Channel", "Policy"] {
                    a.button href=(PageUrl::new("new").with("kind", kind)) { "New " (kind.to_lowercase()) }
                }
                a.button href=(PageUrl::editor("Revenue", "default")) { "Define revenue" } }
        @else { @if section == NavSection::Templates { a.button href=(PageUrl::new("images")) { "Images" } }
                a.button.primary href=(PageUrl::new("new").with("kind", kind)) { "New " (kind.to_lowercase()) } }
    } };
    ConsolePage { actions, ..ConsolePage::new(section, section.label().unwrap_or_default(), body) }
}

pub(super) fn empty(kind: &str) -> Html {
    html! {
        div.empty {
            h2 { "No " (NavSection::for_kind(kind).label().unwrap_or_default().to_lowercase()) " yet" }
            p { "They appear here once they are published." }
        }
    }
}

/// Renders the drafts of a section, if the user may see them.
pub(super) async fn drafts(visitor: &ConsoleVisitor, section: NavSection) -> Html {
    if !visitor.may_call(FormAction::CreateDraft.method()) {
        return html! {};
    }
    let drafts = match visitor.api.drafts().list(pb::ListDraftsRequest::default()).await {
        Ok(listed) => listed.into_inner().drafts,
        Err(status) => {
            return html! { p.note.wait { "Drafts are currently unavailable: " (ConsoleError::from(status).message_html()) } };
        }
    };
    let rows = html! {
        @for draft in &drafts {
            @if let Some((kind, id)) = draft.name.split_once('/').filter(|(kind, _)| NavSection::for_kind(kind) == section) {
                p.record {
                    a href=(PageUrl::editor(kind, id)) {
                        b { bdi { (if draft.title.is_empty() { id } else { &draft.title }) } }
                    }
                    span.soft { bdi { (draft.editor) } " · " (TimeFormatter::UTC.full(draft.update_time)) }
                }
            }
        }
    };
    html! { @if !is_blank(&rows) { section #drafts.sheet { h2 { "Drafts" } (rows) } } }
}

/// The templates among `documents`, without the messages that belong to a campaign and are edited there.
pub(crate) async fn templates(api: &ConsoleApi, documents: &[pb::Definition]) -> Result<Vec<pb::Definition>, Status> {
    let mut templates = Vec::new();
    for template in documents.iter().filter(|document| document.kind == "Template") {
        let is_owner = |user: &pb::Definition| user.kind == "Journey" && is_named_for(&template.id, &user.id);
        // Most have the id of their campaign. Only the few others are looked up.
        let is_owned = documents.iter().any(|user| user.id == template.id && is_owner(user))
            || documents.iter().any(is_owner)
                && matches!(&api.dependents(&format!("Template/{}", template.id)).await?[..], [only] if is_owner(only));
        if !is_owned {
            templates.push(template.clone());
        }
    }
    Ok(templates)
}

/// Whether the editor would give this id to a template or a segment that it makes for a journey.
pub(crate) fn is_named_for(id: &str, journey: &str) -> bool {
    id.strip_prefix(journey).is_some_and(|rest| rest.is_empty() || rest.starts_with('-'))
}

/// The published documents that refer to a segment or a template.
pub(crate) async fn used_by(api: &ConsoleApi, name: &str) -> Result<Html, Status> {
    let users = api.dependents(name).await?;
    Ok(html! { section #users.sheet {
        h2 { "Used by" }
        @if users.is_empty() { p.soft { "No published document uses it." } }
        @for pb::Definition { kind, id, .. } in &users { p.record { a href=(PageUrl::published(kind, id)) { bdi { (display_name(&users, kind, id)) } } span.soft { (kind) } } }
    } })
}
