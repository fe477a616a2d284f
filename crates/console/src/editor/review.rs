//! Shows the changes of a draft, and publishes, proposes or discards it.

use baton_wire::cause;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use maud::{Markup, html};
use tonic::{Code, Status};

use super::draft::EditorDraft;
use super::findings::DraftValidation;
use super::names::NameSuggestions;
use super::{Editor, broadcast, panels, split_name};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::components::diff::side_by_side;
use crate::page_url::PageUrl;
use crate::pages::NavSection;
use crate::pages::publish::PUBLISH_TIMEOUT;
use crate::pages::publish::review::concurrent_changes;
use crate::visitor::ConsoleVisitor;

pub(super) async fn show(api: &ConsoleApi, editor: &Editor) -> Markup {
    let draft = &editor.draft;
    let changes = &editor.check.changes;
    let newer: Vec<_> = changes
        .iter()
        .filter_map(|change| change.published.as_ref())
        .filter(|it| it.version > draft.base_version())
        .collect();
    let overtaken = futures::future::join_all(
        newer.iter().map(|published| concurrent_changes(api, published, draft.base_version())),
    )
    .await;
    let is_ready = !changes.is_empty() && !editor.check.has_problems();
    let deleted = deleted(api, draft).await.unwrap_or_default();
    let broadcast = editor.form(&draft.main).filter(|_| draft.is_broadcast());
    html! { div.with-side {
        div {
            section.sheet {
                h2 {
                    @if is_ready {
                        "Before it goes out"
                    } @else if editor.check.has_problems() {
                        "Fix these problems before you publish"
                    } @else {
                        "Nothing has changed"
                    }
                }
                @if let Some(time) = draft.text(&draft.main).and_then(broadcast::time) {
                    p.lead { (broadcast::describe_publish_effect(api, &draft.main, &time, changes).await) }
                }
                (editor.list_of_findings())
            }
            @for one in overtaken { (one) }
            @if is_ready { (panels::recipient_panels(&editor.panel_address(&draft.main), &editor.check.messages)) }
                @if is_ready && broadcast.is_none() && changes.iter().any(|change| split_name(&change.name).0 != "Template") {
                    (editor.panel("effect", &draft.main))
                }
                @if let Some(form) = broadcast.as_ref().filter(|_| is_ready) {
                    section.sheet { h2 { "Preview" } (broadcast::preview(api, form).await) }
                }
            @for pb::DocumentChange { name, text, published, .. } in changes { section.sheet {
                h2 { a href=(editor.address(name, "")) { bdi { (name) } } @if published.is_none() { " " span.pill.good { "new" } } }
                @if let Some(published) = published { (side_by_side(&format!("Version {}", published.version), &published.text, "This draft", text)) }
                @else { p.typed { code { (text) } } }
            } }
        }
        aside aria-label="Publishing" {
            @if is_ready { (decision(editor, newer.iter().map(|published| published.version.max(draft.version)).max(), &deleted)) }
            @if draft.is_stored() { section.sheet.fields {
                p.soft { "Last saved by " bdi { (draft.stored.editor) } " on " (TimeFormatter::UTC.full(draft.stored.update_time)) "." }
                details {
                    summary.button { "Discard the draft…" }
                    p.onward { "This deletes the changes of everyone who has worked on it." }
                    button.danger name="do" value="discard" { "Discard" }
                }
            } }
        }
    } }
}

/// The documents that were deleted, and that publishing the draft would bring back.
async fn deleted<'d>(api: &ConsoleApi, draft: &'d EditorDraft) -> Result<Vec<&'d str>, Status> {
    let mut deleted = Vec::new();
    for pb::DocumentFile { name, .. } in draft.stored.files.iter().filter(|file| draft.published(&file.name).is_none())
    {
        let (kind, id) = split_name(name);
        match api.document(kind, id, 0).await {
            Err(status) if status.code() != Code::NotFound => return Err(status),
            Err(status) if cause::of(&status).as_deref() == Some(cause::DELETED) => deleted.push(name.as_str()),
            _ => {}
        }
    }
    Ok(deleted)
}

fn decision(editor: &Editor, overtaken_by: Option<u64>, deleted: &[&str]) -> Markup {
    html! { section.sheet.fields {
        h2 { "Publish" }
        @if let Some(version) = overtaken_by {
            label.tick { input type="checkbox" name="seen" value=(version); "Overwrite the newer published changes" }
        }
        @if !deleted.is_empty() {
            label.tick {
                input type="checkbox" name="restore" value="1";
                span { "Restore what was cancelled, archived or deleted: " bdi { (deleted.join(", ")) } }
            }
        }
        label { "Note for the reviewer" textarea name="reason" rows="3" maxlength="4000" {} }
        div.acts {
            button.primary name="do" value="propose" { "Ask for approval" }
            @if editor.may_publish { button name="do" value="publish" { "Publish without approval" } }
        }
        p.hint { "A proposal needs a note, and takes effect when another person approves it." }
    } }
}

/// Publishes, proposes or discards the draft, depending on the button. Then deletes the draft, and returns the next
/// page.
pub(super) async fn finish(
    visitor: &ConsoleVisitor,
    mut draft: EditorDraft,
    form: &PageUrl,
) -> Result<PageUrl, Status> {
    let api = &visitor.api;
    let (kind, id) = split_name(&draft.stored.name);
    let by = visitor.name.clone();
    if form.get("do") == "discard" {
        let list = NavSection::for_kind(kind).address();
        draft.files.clear();
        return draft.save(visitor).await.map(|()| list);
    }
    let check = DraftValidation::run(api, &draft, &NameSuggestions::load(api).await).await?;
    if check.has_problems() {
        return Err(Status::failed_precondition("Nothing was published, because the draft has problems."));
    }
    if form.get("restore").is_empty() && !deleted(api, &draft).await?.is_empty() {
        return Err(Status::failed_precondition(
            "This was cancelled, archived or deleted. To publish it again, tick “Restore”.",
        ));
    }
    let files = draft
        .stored
        .files
        .iter()
        .filter(|file| !check.unused_templates.contains(&file.name))
        .map(|file| pb::DocumentFile { name: new_file(&file.name), text: file.text.clone() })
        .collect();
    let edited_version = Some(draft.base_version().max(form.number("seen")));
    let next = if form.get("do") == "publish" {
        api.definitions()
            .apply(with_timeout(PUBLISH_TIMEOUT, pb::ApplyRequest { files, by, edited_version, ..Default::default() }))
            .await?;
        PageUrl::published(split_name(&draft.main).0, id).with("done", FormAction::Publish.name())
    } else {
        let verb = if draft.published(&draft.main).is_some() { "Change" } else { "Add" };
        let title = format!("{verb} the {} {id}", kind.to_lowercase());
        let reason = form.get_owned("reason");
        let request = pb::CreateProposalRequest { files, title, reason, by, edited_version, ..Default::default() };
        let number = api.proposals().create(with_timeout(PUBLISH_TIMEOUT, request)).await?.into_inner().number;
        PageUrl::new("proposal").with("id", &number.to_string())
    };
    // If another user has just changed the draft, deleting it fails. The action above has still succeeded.
    draft.files.clear();
    draft.save(visitor).await.ok();
    Ok(next)
}
