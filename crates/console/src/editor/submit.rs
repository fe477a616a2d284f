//! Saves the form of the editor. A form that cannot be saved comes back, so that nothing typed is lost.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::Response;
use baton_journey::text::edit::{self, NotEditableError};
use maud::html;
use serde_json::Value;
use tonic::Status;

use super::codec::{FieldCodec, unix_lines};
use super::commands::{self, EditorCommand};
use super::draft::{EditorDraft, path};
use super::names::NameSuggestions;
use super::{preview, review, translations, variants};
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::pages::PageResponse;
use crate::visitor::ConsoleVisitor;

/// The largest form: a draft of 256 KiB, which URL encoding can triple, plus the names of its inputs.
pub(crate) const BYTES_MAX: usize = 1 << 20;

/// Each edit parses its document, so a form with more changes than this is refused.
const EDITS_MAX: usize = 200;

/// The submitted inputs of one value.
pub(super) struct SubmittedField {
    pub(super) codec: FieldCodec,
    pub(super) file: String,
    pub(super) at: String,
    pub(super) parts: Vec<String>,
}

pub(crate) async fn save(visitor: &ConsoleVisitor, body: &[u8]) -> Result<PageResponse, ConsoleError> {
    let api = &visitor.api;
    let form = PageUrl::from_encoded("save", body);
    let fields = fields(body);
    let mut page = PageUrl::parse_local(form.get("back"));
    for (name, value) in form_urlencoded::parse(body) {
        if let Some(name) = name.strip_prefix("view.") {
            page = page.with(name, value.trim());
        }
    }
    let mut draft = EditorDraft::load(visitor, page.get("draft"), form.number("version")).await?;
    let command: Option<(String, EditorCommand)> = serde_json::from_str(form.get("do")).ok();
    for name in fields.iter().map(|field| &field.file).chain(command.iter().map(|(file, _)| file)) {
        draft.open(api, name).await?;
    }
    let before = draft.files.clone();
    let applied = apply(&mut draft, &fields, &NameSuggestions::load(api).await);
    if applied.is_ok() && fields.iter().all(|field| field.codec != FieldCodec::Yaml) {
        for file in &before {
            draft.edit(&file.name, |text| translations::mark_outdated(&file.text, text))?;
            variants::share_edit(&mut draft, &file.name, &file.text)?;
        }
    }
    let is_unchanged = draft.modified_files() == draft.stored.files;
    let is_repetition = draft.is_stored() && applied.is_ok() && is_unchanged && form.get("do").is_empty();
    if draft.stored.revision != form.number::<u64>("revision") && !is_repetition {
        let what = if draft.is_stored() {
            format!("changed by `{}`", draft.stored.editor)
        } else {
            "published, proposed or discarded".to_owned()
        };
        return Err(Status::aborted(format!("this draft has since been {what}")).into());
    }
    applied?;
    if let Some(template) = command.as_ref().and_then(|(file, command)| command.needed_template(&draft, file)) {
        draft.open(api, &template).await?;
    }
    match (form.get("do"), command) {
        (_, Some((file, command))) => {
            let before = draft.text(&file).unwrap_or_default().to_owned();
            page = command.apply(&mut draft, &file, &form, page)?;
            variants::share_edit(&mut draft, &file, &before)?;
        }
        ("undo", _) if draft.can_undo() => draft.files.clone_from(&draft.stored.previous_files),
        _ => {}
    }
    draft.save(visitor).await?;
    let notice = match form.get("do") {
        "test" => preview::send_test(visitor, &draft, &form).await,
        "publish" | "propose" | "discard" => match Box::pin(review::finish(visitor, draft, &form)).await {
            Ok(next) => return Ok(PageResponse::Redirect(next)),
            Err(status) => Err(status),
        },
        // The browser script does not replace the input that is being edited, so the next save must conflict with any
        // other save that happens before this page is loaded.
        "" => return Ok(PageResponse::Redirect(page.with("saved", &draft.stored.revision.to_string()))),
        _ => return Ok(PageResponse::Redirect(page)),
    };
    let notice = notice.unwrap_or_else(|status| ConsoleError::from(status).alert());
    Box::pin(super::page(PageContext { visitor, page: &page }, &notice)).await.map(PageResponse::Page)
}

/// Says why a form was not saved, shows its text, and offers to send it again.
pub(crate) fn save_error_page(problem: &ConsoleError, body: &[u8]) -> Response {
    let status = problem.status();
    let back = PageUrl::parse_local(PageUrl::from_encoded("save", body).get("back"));
    let content = html! {
        div #notice { div.note.alarm.bad role="alert" {
            p { b { "Your last change is not saved: " } (problem.message_html()) "." }
            @match status {
                StatusCode::UNAUTHORIZED => p {
                    a href=(PageUrl::new("overview")) target="_blank" { "Log in in a new tab" }
                    ", and then return to this one."
                },
                _ if status.is_server_error() => {},
                _ => p { "Copy what you want to keep, and then " a data-leaves href=(back) { "load the saved draft" } "." },
            }
        } }
        form.stacked method="post" action=(PageUrl::new("save")) {
            @for (name, value) in form_urlencoded::parse(body).filter(|(name, _)| name != "do") { input type="hidden" name=(name) value=(value); }
            @for SubmittedField { at, parts, .. } in fields(body).iter().filter(|field| !field.parts[0].is_empty()) {
                label { "Your input " (at) textarea readonly { (parts.join(" ")) } }
            }
            @if status != StatusCode::CONFLICT { button.primary { "Save again" } }
        }
    };
    frame::standalone_page(status, "Not saved", &content)
}

pub(super) fn fields(body: &[u8]) -> Vec<SubmittedField> {
    let mut inputs = BTreeMap::<_, Vec<_>>::new();
    for (name, value) in form_urlencoded::parse(body) {
        inputs.entry(name.into_owned()).or_default().push(unix_lines(&value));
    }
    let field = |(name, parts): (String, _)| {
        serde_json::from_str(&name).ok().map(|(codec, file, at)| SubmittedField { codec, file, at, parts })
    };
    inputs.into_iter().filter_map(field).collect()
}

/// Rewrites the values whose inputs differ from what the form showed.
pub(super) fn apply(
    draft: &mut EditorDraft,
    fields: &[SubmittedField],
    names: &NameSuggestions,
) -> Result<(), ConsoleError> {
    let mut trees = BTreeMap::new();
    let is_changed = |SubmittedField { codec, file, at, parts }: &&SubmittedField| {
        let tree = trees.entry((file.clone(), *codec == FieldCodec::Yaml)).or_insert_with(|| {
            if *codec == FieldCodec::Yaml { draft.text(file).map(Value::from) } else { draft.tree(file) }
                .unwrap_or_default()
        });
        codec.to_inputs(edit::find(tree, &path(at))).as_ref() != Some(parts)
    };
    let changed: Vec<_> = fields.iter().filter(is_changed).collect();
    if changed.len() > EDITS_MAX {
        return Err(ConsoleError::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            &format!("a form can change {EDITS_MAX} values at a time"),
        ));
    }
    for SubmittedField { codec, file, at, parts } in changed {
        draft.edit(file, |text| match codec.parse_inputs(parts, names) {
            _ if *codec == FieldCodec::Yaml => {
                Ok(parts[0].replace('\n', if text.contains("\r\n") { "\r\n" } else { "\n" }))
            }
            Some(value) => edit::set(text, &path(at), &value),
            None if edit::get(text, &path(at)).is_some() => commands::remove(text, at),
            None => Ok(text.to_owned()),
        })?;
    }
    Ok(())
}

impl From<NotEditableError> for ConsoleError {
    fn from(NotEditableError { path }: NotEditableError) -> Self {
        let message = format!("the forms cannot change `{path}` in the way it is written, so edit it in the YAML tab");
        Self::new(StatusCode::BAD_REQUEST, &message)
    }
}
