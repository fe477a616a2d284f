//! Copies templates, so that each campaign owns its content. That happens when a user edits a copy of a shared
//! template, duplicates a journey or restores a version.

use std::collections::BTreeMap;

use baton_journey::text::edit;
use baton_journey::text::edit::NotEditableError;
use baton_journey::text::path::DocumentPath;
use baton_wire::pb::v1 as pb;
use tonic::Status;

use super::draft::{EditorDraft, path};
use super::{broadcast, findings, split_name};
use crate::api::ConsoleApi;
use crate::error::ConsoleError;

/// The other documents that use a template, as `Kind/id`.
pub(super) async fn other_users(api: &ConsoleApi, draft: &EditorDraft, template: &str) -> Result<Vec<String>, Status> {
    if draft.published(template).is_none() {
        return Ok(Vec::new());
    }
    let users = api.dependents(template).await?.into_iter().map(|user| format!("{}/{}", user.kind, user.id));
    Ok(users.filter(|name| *name != draft.main).collect())
}

/// Replaces the template that is named at a path by a copy. The original must be open.
pub(super) fn copy_template(draft: &mut EditorDraft, file: &str, at: &str) -> Result<(), NotEditableError> {
    let text = draft.text(&template_at(draft, file, at)).ok_or(NotEditableError { path: path(at) })?.to_owned();
    let id = draft.add("Template", split_name(file).1, &text)?;
    draft.edit(file, |journey| edit::set(journey, &path(at), &id.into()))
}

/// The name of the template whose id is at a path.
pub(super) fn template_at(draft: &EditorDraft, file: &str, at: &str) -> String {
    let id = draft.tree(file).and_then(|tree| edit::find(&tree, &path(at)).cloned()).unwrap_or_default();
    format!("Template/{}", id.as_str().unwrap_or_default())
}

/// Fills an empty draft with a copy of a journey and its templates. A broadcast needs a new time.
pub(super) async fn duplicate(api: &ConsoleApi, draft: &mut EditorDraft, original: &str) -> Result<(), ConsoleError> {
    let journey = api.journey(original, 0).await?;
    let version = if journey.state == "deleted" { journey.version } else { 0 };
    let file = draft.main.clone();
    let id = draft.add("Journey", split_name(&file).1, &api.document("Journey", original, version).await?.text)?;
    let mut values = Vec::new();
    if let Some(tree) = findings::parse(draft, &file) {
        for (at, _, text) in findings::strings(&tree, &DocumentPath::root()) {
            if at.ends_with(".split.experiment") {
                values.push((at, format!("{id}{}", text.strip_prefix(original).unwrap_or(&format!("-{text}")))));
            } else if (at.starts_with("steps") || at.starts_with("exit"))
                && at.ends_with(".message.journey")
                && text == original
            {
                values.push((at, id.clone()));
            }
        }
    }
    values.extend(journey.is_broadcast.then(|| (broadcast::SCHEDULE_PATH.to_owned(), "T09:00".to_owned())));
    for (at, value) in values {
        draft.edit(&file, |text| edit::set(text, &path(&at), &value.into()))?;
    }
    for (name, fields) in templates(draft) {
        add_copy(draft, &api.document("Template", split_name(&name).1, version).await?.text, &fields)?;
    }
    Ok(())
}

/// Gives a draft the templates that its journey had at a version. A shared one is copied, so its other users keep
/// theirs.
pub(super) async fn restore_templates(
    api: &ConsoleApi,
    draft: &mut EditorDraft,
    version: u64,
) -> Result<(), ConsoleError> {
    for (name, fields) in templates(draft) {
        if draft.published(&name).is_some_and(|published| published.version <= version) {
            continue;
        }
        let text = api.document("Template", split_name(&name).1, version).await?.text;
        if other_users(api, draft, &name).await?.is_empty() {
            draft.files.push(pb::DocumentFile { name, text });
        } else {
            add_copy(draft, &text, &fields)?;
        }
    }
    Ok(())
}

/// The templates that the draft's journey names and does not contain, each with the fields that name it.
fn templates(draft: &EditorDraft) -> BTreeMap<String, Vec<DocumentPath>> {
    let journey = draft.tree(&draft.main).unwrap_or_default();
    let mut templates = BTreeMap::<_, Vec<_>>::new();
    for index in broadcast::messages(&journey) {
        templates
            .entry(broadcast::template(&journey, index))
            .or_default()
            .push(path("steps").item(index).join("message.template"));
    }
    templates.retain(|name, _| draft.find_part(name).is_none());
    templates
}

fn add_copy(draft: &mut EditorDraft, text: &str, fields: &[DocumentPath]) -> Result<(), NotEditableError> {
    let file = draft.main.clone();
    let id = draft.add("Template", split_name(&file).1, text)?.into();
    fields.iter().try_for_each(|at| draft.edit(&file, |journey| edit::set(journey, at, &id)))
}
