//! Shows what a draft would send and change, and publishes, proposes or discards it.

use baton_wire::cause;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::new_file;
use maud::{Html, html};
use tonic::{Code, Status};

use super::draft::EditorDraft;
use super::findings::DraftValidation;
use super::message_previews::DraftPreviews;
use super::names::NameSuggestions;
use super::recipients::{self, AudienceWarnings};
use super::{Editor, broadcast, checklist, panels, split_name};
use crate::actions::FormAction;
use crate::api::{ConsoleApi, with_timeout};
use crate::components::clock::TimeFormatter;
use crate::page_url::PageUrl;
use crate::pages::NavSection;
use crate::pages::publish::review::concurrent_changes;
use crate::pages::publish::{PUBLISH_TIMEOUT, TOOL};
use crate::visitor::ConsoleVisitor;

pub(super) async fn show(api: &ConsoleApi, editor: &Editor) -> Html {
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
    let previews = DraftPreviews::load(api, editor).await;
    let timing = match draft.text(&draft.main).and_then(broadcast::time) {
        Some(time) => broadcast::describe_publish_effect(api, &draft.main, &time, changes).await,
        None => String::new(),
    };
    let mut warnings = AudienceWarnings::default();
    if draft.is_broadcast() && is_ready {
        // If this fails, the panel of the recipients shows the error.
        warnings = recipients::warnings(api, draft).await.unwrap_or_default();
    }
    // A broadcast has its own recipients beside the button.
    let is_other = |message: &&pb::MessageStep| !draft.is_broadcast() || message.journey != split_name(&draft.main).1;
    let messages: Vec<_> = editor.check.messages.iter().filter(is_other).cloned().collect();
    let panel_id = if draft.is_broadcast() { "other-recipients" } else { "recipients" };
    html! { div.with-side.review {
        div {
            @if draft.is_broadcast() { (checklist::render(editor, &previews, warnings, &timing)) } @else { (summary(editor, &timing)) }
            @for one in overtaken { (one) }
            (previews.sheet(editor))
            @if is_ready {
                (panels::recipient_panels(panel_id, &editor.panel_address(&draft.main), &messages, &draft.catalogue))
                @if draft.is_broadcast() {
                    (editor.panel("conflicts", &draft.main))
                } @else if changes.iter().any(|change| split_name(&change.name).0 != "Template") {
                    (editor.panel("effect", &draft.main))
                }
            }
        }
        aside aria-label="Publishing" {
            @if draft.is_broadcast() && !editor.check.has_problems() { (editor.panel("recipients", &draft.main)) }
            @if is_ready || editor.check.has_problems() {
                (decision(editor, newer.iter().map(|published| published.version.max(draft.version)).max(), &deleted))
            }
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

/// The findings and the changed documents of a draft that is not a broadcast.
fn summary(editor: &Editor, timing: &str) -> Html {
    let changes = &editor.check.changes;
    html! { section.sheet.fields {
        h2 {
            @if editor.check.has_problems() { "Fix these problems before you publish" }
            @else if changes.is_empty() { "Nothing has changed" }
            @else { "Ready to publish" }
        }
        @if !timing.is_empty() { p.lead { (timing) } }
        (editor.list_of_findings())
        @if !changes.is_empty() {
            ul.plain { @for pb::DocumentChange { name, published, .. } in changes { li {
                a href=(editor.address(name, "")) { bdi { (editor.describe(name)) } } " "
                @if published.is_some() { span.pill { "changed" } } @else { span.pill.good { "new" } }
            } } }
        }
        @if changes.iter().any(|change| change.published.is_some()) {
            p.hint { a href=(editor.address(&editor.draft.main, "yaml")) { "Compare with the published version" } }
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

fn decision(editor: &Editor, overtaken_by: Option<u64>, deleted: &[&str]) -> Html {
    let draft = &editor.draft;
    let is_blocked = editor.check.has_problems();
    let is_new_broadcast = draft.is_broadcast() && draft.published(&draft.main).is_none();
    let label = match draft.tree(&draft.main) {
        Some(journey) if is_new_broadcast && journey["entry"]["schedule"]["at"] == "now" => "Send now",
        _ if is_new_broadcast => "Schedule",
        _ => "Publish",
    };
    let proposal = html! {
        label { "Note for the reviewer" textarea name="reason" rows="3" maxlength="4000" {} }
        button.primary[!editor.may_publish] name="do" value="propose" disabled[is_blocked] { "Ask for approval" }
        p.hint { "A proposal needs a note, and takes effect when another person approves it." }
    };
    html! { section #decision.sheet.fields {
        @if let Some(version) = overtaken_by {
            label.tick { input type="checkbox" name="seen" value=(version); "Overwrite the newer published changes" }
        }
        @if !deleted.is_empty() {
            label.tick {
                input type="checkbox" name="restore" value="1";
                span { "Restore what was cancelled, archived or deleted: " bdi { (deleted.join(", ")) } }
            }
        }
        @if editor.may_publish {
            // The browser script adds the number of recipients once they are counted.
            button.primary.go name="do" value="publish" disabled[is_blocked] data-send=[is_new_broadcast.then_some(label)] { (label) }
            @if is_new_broadcast && label != "Send now" {
                p.hint { "Until it goes out, you can edit or cancel it, and the number of recipients can change." }
            }
            details.more { summary { "Ask a colleague to approve first" } div.fields { (proposal) } }
        } @else {
            (proposal)
        }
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
        .filter(|file| !check.unused.contains(&file.name))
        .map(|file| pb::DocumentFile { name: new_file(&file.name), text: file.text.clone() })
        .collect();
    let edited_version = Some(draft.base_version().max(form.number("seen")));
    let next = if form.get("do") == "publish" {
        let request = pb::ApplyRequest { files, by, edited_version, tool: TOOL.to_owned(), ..Default::default() };
        api.definitions().apply(with_timeout(PUBLISH_TIMEOUT, request)).await?;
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
