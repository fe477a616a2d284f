//! Saves the form of the editor. A form that cannot be saved comes back, so that nothing typed is lost.

use std::collections::BTreeMap;

use axum::http::StatusCode;
use axum::response::Response;
use baton_journey::text::edit::{self, NotEditableError};
use maud::html;
use serde_json::Value;
use tonic::Status;

use super::codec::{Codec, unix_lines};
use super::commands::{self, Command};
use super::draft::{Draft, path};
use super::names::Names;
use super::{broadcast, copies, preview, review, translations};
use crate::address::Address;
use crate::frame;
use crate::pages::Shown;
use crate::parts::forms::Forms;
use crate::problem::Problem;
use crate::visitor::Visitor;

/// The largest form: a draft of 256 KiB, of which each byte can take three, and the names of its inputs.
pub(crate) const BYTES_MAX: usize = 1 << 20;

/// Each edit parses its document, so a form with more changes than this is refused.
const EDITS_MAX: usize = 200;

/// The submitted inputs of one value.
pub(super) struct Field {
    pub(super) codec: Codec,
    pub(super) file: String,
    pub(super) at: String,
    pub(super) parts: Vec<String>,
}

pub(crate) async fn save(visitor: &Visitor, body: &[u8]) -> Result<Shown, Problem> {
    let api = &visitor.api;
    let form = Address::read("save", body);
    let fields = fields(body);
    let mut page = Address::named(form.get("back"));
    for (name, value) in form_urlencoded::parse(body) {
        if let Some(name) = name.strip_prefix("view.") {
            page = page.with(name, value.trim());
        }
    }
    let mut draft = Draft::load(visitor, page.get("draft"), form.number("version")).await?;
    let command: Option<(String, Command)> = serde_json::from_str(form.get("do")).ok();
    for name in fields.iter().map(|field| &field.file).chain(command.iter().map(|(file, _)| file)) {
        draft.open(api, name).await?;
    }
    let before = draft.files.clone();
    let shown = draft.tree(&draft.main).unwrap_or_default();
    let mut applied = apply(&mut draft, &fields, &Names::load(api).await);
    if applied.is_ok() && fields.iter().all(|field| field.codec != Codec::Yaml) {
        for file in &before {
            draft.edit(&file.name, |text| translations::mark_outdated(&file.text, text))?;
        }
        applied = copies::copy_chosen(api, &mut draft, &shown).await;
    }
    let is_repetition = draft.is_stored() && applied.is_ok() && draft.files == before && form.get("do").is_empty();
    if draft.stored.revision != form.number::<u64>("revision") && !is_repetition {
        let what = if draft.is_stored() {
            format!("changed by `{}`", draft.stored.editor)
        } else {
            "published, proposed or discarded".to_owned()
        };
        return Err(Status::aborted(format!("this draft has since been {what}")).into());
    }
    applied?;
    if let Some((file, Command::CopyTemplate(at))) = &command {
        draft.open(api, &copies::template_at(&draft, file, at)).await?;
    }
    if let Some((file, Command::SplitTest(true))) = &command {
        draft.open(api, &broadcast::template(&draft.tree(file).unwrap_or_default(), 0)).await?;
    }
    match (form.get("do"), command) {
        (_, Some((file, command))) => page = command.apply(&mut draft, &file, &form, page)?,
        ("undo", _) if draft.can_undo() => draft.files.clone_from(&draft.stored.previous_files),
        _ => {}
    }
    draft.save(visitor).await?;
    let notice = match form.get("do") {
        "test" => preview::send_test(visitor, &draft, &form).await,
        "publish" | "propose" | "discard" => match Box::pin(review::finish(visitor, draft, &form)).await {
            Ok(next) => return Ok(Shown::Elsewhere(next)),
            Err(status) => Err(status),
        },
        // The script keeps the input in use, so the next save must conflict with any that comes before this page is loaded.
        "" => return Ok(Shown::Elsewhere(page.with("saved", &draft.stored.revision.to_string()))),
        _ => return Ok(Shown::Elsewhere(page)),
    };
    let notice = notice.unwrap_or_else(|status| Problem::from(status).told());
    Box::pin(super::page(Forms { visitor, page: &page }, &notice)).await.map(Shown::Page)
}

/// Says why a form was not saved, shows its text, and offers to send it again.
pub(crate) fn unsaved(problem: &Problem, body: &[u8]) -> Response {
    let status = problem.status();
    let back = Address::named(Address::read("save", body).get("back"));
    let content = html! {
        div #notice { div.note.alarm.bad role="alert" {
            p { b { "Your last change is not saved: " } (problem.sentence()) "." }
            @match status {
                StatusCode::UNAUTHORIZED => p { a href=(Address::of("overview")) target="_blank" { "Log in in a new tab" } ", and then return to this one." },
                _ if status.is_server_error() => {},
                _ => p { "Copy what you want to keep, and then " a data-leaves href=(back) { "load the saved draft" } "." },
            }
        } }
        form.stacked method="post" action=(Address::of("save")) {
            @for (name, value) in form_urlencoded::parse(body).filter(|(name, _)| name != "do") { input type="hidden" name=(name) value=(value); }
            @for Field { at, parts, .. } in fields(body).iter().filter(|field| !field.parts[0].is_empty()) {
                label { "Your input " (at) textarea readonly { (parts.join(" ")) } }
            }
            @if status != StatusCode::CONFLICT { button.primary { "Save again" } }
        }
    };
    frame::alone(status, "Not saved", &content)
}

pub(super) fn fields(body: &[u8]) -> Vec<Field> {
    let mut inputs = BTreeMap::<_, Vec<_>>::new();
    for (name, value) in form_urlencoded::parse(body) {
        inputs.entry(name.into_owned()).or_default().push(unix_lines(&value));
    }
    let field = |(name, parts): (String, _)| {
        serde_json::from_str(&name).ok().map(|(codec, file, at)| Field { codec, file, at, parts })
    };
    inputs.into_iter().filter_map(field).collect()
}

/// Rewrites the values whose inputs differ from what the form showed.
pub(super) fn apply(draft: &mut Draft, fields: &[Field], names: &Names) -> Result<(), Problem> {
    let mut trees = BTreeMap::new();
    let is_changed = |Field { codec, file, at, parts }: &&Field| {
        let tree = trees.entry((file.clone(), *codec == Codec::Yaml)).or_insert_with(|| {
            if *codec == Codec::Yaml { draft.text(file).map(Value::from) } else { draft.tree(file) }.unwrap_or_default()
        });
        codec.show(edit::find(tree, &path(at))).as_ref() != Some(parts)
    };
    let changed: Vec<_> = fields.iter().filter(is_changed).collect();
    if changed.len() > EDITS_MAX {
        return Err(Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            &format!("a form can change {EDITS_MAX} values at a time"),
        ));
    }
    for Field { codec, file, at, parts } in changed {
        draft.edit(file, |text| match codec.read(parts, names) {
            _ if *codec == Codec::Yaml => Ok(parts[0].replace('\n', if text.contains("\r\n") { "\r\n" } else { "\n" })),
            Some(value) => edit::set(text, &path(at), &value),
            None if edit::get(text, &path(at)).is_some() => commands::remove(text, at),
            None => Ok(text.to_owned()),
        })?;
    }
    Ok(())
}

impl From<NotEditableError> for Problem {
    fn from(NotEditableError { path }: NotEditableError) -> Self {
        let message = format!("the forms cannot change `{path}` in the way it is written, so edit it in the YAML tab");
        Self::new(StatusCode::BAD_REQUEST, &message)
    }
}
