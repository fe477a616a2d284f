//! The lists of templates, segments, and policies and topics; and what all lists of documents have in common.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tonic::Status;

use super::{Page, Section};
use crate::acts::Act;
use crate::address::Address;
use crate::api::Api;
use crate::parts::clock::Clock;
use crate::parts::forms::Forms;
use crate::parts::scan::table;
use crate::parts::text::counted;
use crate::problem::Problem;
use crate::visitor::Visitor;

pub(super) async fn show(Forms { visitor, page: address }: Forms<'_>) -> Result<Page, Problem> {
    let api = &visitor.api;
    let mut sizes = Vec::new();
    let (kind, column) = match address.page.as_str() {
        "templates" => ("Template", "Version"),
        "segments" => ("Segment", "Size"),
        _ => ("Policy", "Kind"),
    };
    let section = Section::of_kind(kind);
    let (drafts, documents) = futures::join!(drafts(visitor, section), api.documents(""));
    if section == Section::Segments {
        sizes = api.customers().list_segments(pb::ListSegmentsRequest::default()).await?.into_inner().segments;
    }
    let rows = html! { @for document in documents?.iter().filter(|document| Section::of_kind(&document.kind) == section) { tr {
        td { a href=(Address::editor(&document.kind, &document.id)) { b { bdi { (if document.name.is_empty() { &document.id } else { &document.name }) } } } }
        td { @match sizes.iter().find(|size| size.id == document.id) {
            Some(size) => { (counted(size.members, "member")) @if size.building { " " span.pill.now { "building" } } },
            None if section == Section::Policies => (document.kind),
            None => (document.version),
        } }
        td.soft { (Clock::UTC.full(document.publish_time)) }
    } } };
    Ok(page(
        visitor,
        kind,
        html! { (drafts) div.sheet { @if rows.0.is_empty() { (empty(kind)) } @else { (table(&["Name", column, "Published"], &rows)) } } },
    ))
}

/// A list, with the button that adds to it.
pub(super) fn page(visitor: &Visitor, kind: &str, body: Markup) -> Page {
    let section = Section::of_kind(kind);
    let actions = html! { @if visitor.may(Act::Create.method()) {
        @if section == Section::Policies { @for kind in ["Topic", "Purpose", "Channel", "Policy"] {
                    a.button href=(Address::of("new").with("kind", kind)) { "New " (kind.to_lowercase()) }
                }
                a.button href=(Address::editor("Revenue", "default")) { "Define revenue" } }
        @else { @if section == Section::Templates { a.button href=(Address::of("images")) { "Images" } }
                a.button.primary href=(Address::of("new").with("kind", kind)) { "New " (kind.to_lowercase()) } }
    } };
    Page { actions, ..Page::new(section, section.label().unwrap_or_default(), body) }
}

pub(super) fn empty(kind: &str) -> Markup {
    html! { div.empty { h2 { "No " (Section::of_kind(kind).label().unwrap_or_default().to_lowercase()) " yet" } p { "They appear here once they are published." } } }
}

/// The drafts of a section, for those who may see them.
pub(super) async fn drafts(visitor: &Visitor, section: Section) -> Markup {
    if !visitor.may(Act::Create.method()) {
        return html! {};
    }
    let drafts = match visitor.api.drafts().list(pb::ListDraftsRequest::default()).await {
        Ok(listed) => listed.into_inner().drafts,
        Err(status) => {
            return html! { p.note.wait { "Drafts are currently unavailable: " (Problem::from(status).sentence()) } };
        }
    };
    let rows = html! { @for draft in &drafts { @if let Some((kind, id)) = draft.name.split_once('/').filter(|(kind, _)| Section::of_kind(kind) == section) {
        p.record { a href=(Address::editor(kind, id)) { b { bdi { (if draft.title.is_empty() { id } else { &draft.title }) } } } span.soft { bdi { (draft.editor) } " · " (Clock::UTC.full(draft.update_time)) } }
    } } };
    html! { @if !rows.0.is_empty() { section #drafts.sheet { h2 { "Drafts" } (rows) } } }
}

/// The published documents that refer to a segment or a template.
pub(crate) async fn used_by(api: &Api, name: &str) -> Result<Markup, Status> {
    let users = api.users(name).await?;
    Ok(html! { section #users.sheet {
        h2 { "Used by" }
        @if users.is_empty() { p.soft { "No published document uses it." } }
        @for pb::Definition { kind, id, .. } in &users { p.record { a href=(Address::published(kind, id)) { bdi { (id) } } span.soft { (kind) } } }
    } })
}
