//! Editing documents and publishing them. A draft lives in its form: each check sends it, and gets it back with what was found.

mod draft;
mod faults;
pub(crate) mod review;

use std::time::Duration;

use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use maud::{Markup, html};
use tonic::Code;

use super::{Page, Section, Shown};
use crate::acts::Act;
use crate::address::Address;
use crate::api::within;
use crate::parts::clock::Clock;
use crate::parts::forms::Forms;
use crate::parts::text::prose;
use crate::problem::Problem;
use draft::Draft;

/// A publish waits for every shard to take it over.
pub(crate) const PUBLISH_MAX: Duration = Duration::from_secs(30);

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let kind = forms.page.get("kind");
    let id = forms.page.get("id");
    // Before the document: what is published in between then counts as somebody else's change.
    let edited = api.version().await?;
    let all = api.documents("").await?;
    let document = if id.is_empty() { None } else { Some(api.document(kind, id, 0).await?) };
    let file = |document: &pb::Definition| pb::DocumentFile {
        name: format!("{id}.{}.yaml", kind.to_lowercase()),
        text: document.text.clone(),
    };
    let mut draft = Draft { files: document.iter().map(file).collect(), edited };
    if let number @ 1.. = forms.page.number("proposal") {
        let pb::Proposal { details, base_version, .. } = api.proposal(number).await?;
        let file = |change: pb::DocumentChange| pb::DocumentFile { name: new_file(&change.name), text: change.text };
        draft =
            Draft { files: details.unwrap_or_default().changes.into_iter().map(file).collect(), edited: base_version };
    }
    let drafts = super::library::drafts(forms.visitor, Section::Documents).await;
    let body = html! { div.with-side {
        div {
            @if forms.visitor.may(Act::Publish.method()) { (draft.form(forms, &html! {})) } @else {
                p.note.now { "You need the author role to publish." }
                @for file in &draft.files { div.sheet { (faults::copy(0, &file.text, &[])) } }
            }
        }
        aside aria-label="Published documents" { (drafts) (published(&all, forms.page)) }
    } };
    let about = html! { p.soft {
        @if let Some(document) = &document {
            "Published in version " (document.version) " on " (Clock::UTC.full(document.publish_time))
            @if kind == "Journey" { " · " a href=(Address::journey(id)) { "View statistics" } }
        } @else { "Add files or write a document, check it, then publish. Other documents are not affected." }
    } };
    let title = if id.is_empty() { "Documents".to_owned() } else { format!("{kind} {id}") };
    Ok(Page { about, ..Page::new(Section::Documents, &title, body) })
}

/// Checks a draft, or publishes it if it is the one that was checked.
pub(crate) async fn submit(forms: Forms<'_>, form: &Address) -> Result<Shown, Problem> {
    let mut draft = Draft::of(form);
    let api = &forms.visitor.api;
    let mut note = html! {};
    if !form.get("publish").is_empty() && form.get("publish") != draft.digest() {
        note = html! { p.note.wait role="alert" {
            "Not published: the draft has changed since it was checked. Review the new results below."
        } };
    } else if !form.get("publish").is_empty() {
        draft.edited = draft.edited.max(form.number("seen"));
        let request = pb::ApplyRequest {
            files: draft.files.clone(),
            by: forms.visitor.name.clone(),
            edited_version: Some(draft.edited),
            ..Default::default()
        };
        match api.definitions().apply(within(PUBLISH_MAX, request)).await {
            Ok(_) => return Ok(Shown::Elsewhere(forms.page.clone().with("done", Act::Publish.name()))),
            Err(status) => {
                let is_refused =
                    matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition | Code::PermissionDenied);
                let verdict =
                    if is_refused { "Not published: " } else { "The draft may or may not have been published: " };
                note = html! { p.note.bad role="alert" { (verdict) (prose(status.message())) } };
            }
        }
    }
    // Whoever may check gets the draft back, whatever goes wrong.
    let review = match review::of(api, &draft).await {
        Ok(review) => review,
        Err(status) if status.code() == Code::PermissionDenied => return Err(status.into()),
        Err(status) => Problem::from(status).told(),
    };
    let page = Page::new(Section::Documents, "Documents", draft.form(forms, &html! { (note) (review) }));
    Ok(Shown::Page(
        page.about(&format!("Draft based on version {}. Nothing changes until you publish it.", draft.edited)),
    ))
}

fn published(all: &[pb::Definition], page: &Address) -> Markup {
    html! { section.sheet {
        h2 { "Published" }
        @if all.is_empty() { p.soft { "Nothing yet. The " code { "journeys/" } " directory contains examples." } }
        @for documents in all.chunk_by(|one, other| one.kind == other.kind) {
            @let kind = &documents[0].kind;
            details open[kind == page.get("kind")] {
                summary.count { span { (kind) } span.num { (documents.len()) } }
                ul.some { @for document in documents { li { a href=(Address::document(kind, &document.id)) { bdi { (document.id) } } } } }
            }
        }
    } }
}
