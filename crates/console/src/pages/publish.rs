//! Edits and publishes documents as YAML. The draft is not stored: each check submits it, and the response contains it
//! again with the results.

mod draft;
mod errors;
pub(crate) mod review;

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use maud::{Html, html};
use tonic::Code;

use super::{ConsolePage, NavSection, PageResponse};
use crate::actions::FormAction;
use crate::api::with_timeout;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::text::prose;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use draft::YamlDraft;

/// A publish waits until every shard has adopted the new version.
pub(crate) const PUBLISH_TIMEOUT: Duration = Duration::from_secs(30);

/// What documents record as the source of a change that is made in the console.
pub(crate) const TOOL: &str = "the console";

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let kind = context.page.get("kind");
    let id = context.page.get("id");
    // Read the version before the document, so that a publish in between counts as a concurrent change.
    let edited = api.version().await?;
    let all = api.documents("").await?;
    let document = if id.is_empty() { None } else { Some(api.document(kind, id, 0).await?) };
    let file = |document: &pb::Definition| pb::DocumentFile {
        name: format!("{id}.{}.yaml", kind.to_lowercase()),
        text: document.text.clone(),
    };
    let mut draft = YamlDraft { files: document.iter().map(file).collect(), base_version: edited };
    if let number @ 1.. = context.page.number("proposal") {
        let pb::Proposal { details, base_version, .. } = api.proposal(number).await?;
        let file = |change: pb::DocumentChange| pb::DocumentFile { name: new_file(&change.name), text: change.text };
        draft = YamlDraft { files: details.unwrap_or_default().changes.into_iter().map(file).collect(), base_version };
    }
    let drafts = super::library::drafts(context.visitor, NavSection::Documents).await;
    let body = html! { div.with-side {
        div {
            @if context.visitor.may_call(FormAction::Publish.method()) { (draft.form(context, &html! {})) } @else {
                p.note.now { "You need the author role to publish." }
                @for file in &draft.files { div.sheet { (errors::annotated_listing(0, &file.text, &[])) } }
            }
        }
        aside aria-label="Published documents" { (drafts) (published(&all, context.page)) }
    } };
    let about = html! { p.soft {
        @if let Some(document) = &document {
            "Published in version " (document.version) " on " (TimeFormatter::UTC.full(document.publish_time))
            @if !document.by.is_empty() { " by " bdi { (document.by) } " from " bdi { (document.source) } }
            @if kind == "Journey" { " · " a href=(PageUrl::journey(id)) { "View statistics" } }
        } @else { "Add files or write a document, check it, then publish. Other documents are not affected." }
    } };
    let title = if id.is_empty() { "Documents".to_owned() } else { format!("{kind} {id}") };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Documents, &title, body) })
}

/// Checks a draft, or publishes it if it is the one that was checked.
pub(crate) async fn submit(context: PageContext<'_>, form: &PageUrl) -> Result<PageResponse, ConsoleError> {
    let mut draft = YamlDraft::from_form(form);
    let api = &context.visitor.api;
    let mut note = html! {};
    if !form.get("publish").is_empty() && form.get("publish") != draft.digest() {
        note = html! { p.note.wait role="alert" {
            "Not published: the draft has changed since it was checked. Review the new results below."
        } };
    } else if !form.get("publish").is_empty() {
        draft.base_version = draft.base_version.max(form.number("seen"));
        let request = pb::ApplyRequest {
            files: draft.files.clone(),
            by: context.visitor.name.clone(),
            tool: TOOL.to_owned(),
            edited_version: Some(draft.base_version),
            ..Default::default()
        };
        match api.definitions().apply(with_timeout(PUBLISH_TIMEOUT, request)).await {
            Ok(_) => return Ok(PageResponse::Redirect(context.page.clone().with("done", FormAction::Publish.name()))),
            Err(status) => {
                let is_refused =
                    matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition | Code::PermissionDenied);
                let verdict =
                    if is_refused { "Not published: " } else { "The draft may or may not have been published: " };
                note = html! { p.note.bad role="alert" { (verdict) (prose(status.message())) } };
            }
        }
    }
    // A user who may check gets the draft back after any error.
    let review = match review::render(api, &draft).await {
        Ok(review) => review,
        Err(status) if status.code() == Code::PermissionDenied => return Err(status.into()),
        Err(status) => ConsoleError::from(status).alert(),
    };
    let page = ConsolePage::new(NavSection::Documents, "Documents", draft.form(context, &html! { (note) (review) }));
    Ok(PageResponse::Page(
        page.subtitle(&format!("Draft based on version {}. Nothing changes until you publish it.", draft.base_version)),
    ))
}

fn published(all: &[pb::Definition], page: &PageUrl) -> Html {
    html! { section.sheet {
        h2 { "Published" }
        @if all.is_empty() { p.soft { "Nothing yet. The " code { "journeys/" } " directory contains examples." } }
        @for documents in all.chunk_by(|one, other| one.kind == other.kind) {
            @let kind = &documents[0].kind;
            details open[kind == page.get("kind")] {
                summary.count { span { (kind) } span.num { (documents.len()) } }
                ul.some { @for document in documents { li { a href=(PageUrl::document(kind, &document.id)) { bdi { (document.id) } } } } }
            }
        }
    } }
}
