//! The changes of structure that buttons make. Each is applied to one document, after the inputs of the same form.

use baton_journey::text::edit::{self, NotEditableError};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::draft::{EditorDraft, path};
use super::{blocks, broadcast, copies, defaults, graph, split_name, starters, step, translations, variants};
use crate::page_url::PageUrl;

/// A structural edit that a button triggers. A leading string is usually a path in the document.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum EditorCommand {
    Set(String, Value),
    Remove(String),
    Rename(String, String),
    /// Adds an item to a list, which need not exist.
    Append(String, Value),
    /// Adds a condition to a rule, which need not exist.
    AddCondition(String, Value),
    Negate(String),
    /// Adds a document of a kind to the draft, and writes its id into a value that has an empty string in its place.
    Create(String, String, Value),
    /// Replaces a template by a copy that belongs to the journey.
    CopyTemplate(String),
    /// Inserts a step of a kind into an edge.
    AddStep(String, String),
    /// Inserts a message step into an edge, with a copy of the named template.
    AddCopiedMessage(String, String),
    DeleteStep(usize),
    /// Turns the plain text of a template into a block.
    AddDesign,
    /// Inserts a block at an index, and opens it.
    InsertBlock(usize, Value),
    /// Moves a block from one index to another.
    MoveBlock(usize, usize),
    CopyBlock(usize),
    RemoveLanguage(String),
    /// Makes revenue the goal, and asks for its definition if there is none.
    MeasureRevenue,
    /// Adds the translation that the form's input `language` names.
    AddLanguage,
    /// Adds a second variant to a broadcast, or removes it.
    SplitTest(bool),
    /// Gives variant B a copy of the content that it has shared with A.
    SeparateVariants,
    /// Removes the document from the draft.
    Drop,
}

impl EditorCommand {
    /// The template that must be open before the command is applied to `file`.
    pub(super) fn needed_template(&self, draft: &EditorDraft, file: &str) -> Option<String> {
        match self {
            Self::CopyTemplate(at) => Some(copies::template_at(draft, file, at)),
            Self::AddCopiedMessage(_, template) => Some(template.clone()),
            Self::SplitTest(_) | Self::SeparateVariants => {
                let journey = draft.tree(file)?;
                let first = broadcast::messages(&journey).next()?;
                Some(broadcast::template(&journey, first))
            }
            _ => None,
        }
    }

    /// Returns the page that shows the result. `form` has the inputs that belong to no document.
    pub(super) fn apply(
        self,
        draft: &mut EditorDraft,
        file: &str,
        form: &PageUrl,
        page: PageUrl,
    ) -> Result<PageUrl, NotEditableError> {
        match self {
            Self::Set(at, value) => draft.edit(file, |text| edit::set(text, &path(&at), &value))?,
            Self::Remove(at) => draft.edit(file, |text| remove(text, &at))?,
            Self::Rename(at, name) => draft.edit(file, |text| edit::rename(text, &path(&at), &name))?,
            Self::Append(at, item) => draft.edit(file, |text| append(text, &at, &item))?,
            Self::AddCondition(at, condition) => draft.edit(file, |text| match edit::get(text, &path(&at)) {
                Some(rule) if rule["any"].is_array() => append(text, &format!("{at}.any"), &condition),
                Some(rule) if rule["all"].is_array() => append(text, &format!("{at}.all"), &condition),
                Some(rule) => edit::set(text, &path(&at), &json!({"all": [rule, condition]})),
                None => edit::set(text, &path(&at), &condition),
            })?,
            Self::Negate(at) => draft.edit(file, |text| {
                let rule = edit::get(text, &path(&at)).unwrap_or_default();
                edit::set(text, &path(&at), rule.get("not").unwrap_or(&json!({"not": rule})))
            })?,
            Self::Create(at, kind, mut value) => {
                let usual = edit::get(starters::blank(&kind), &path("id")).unwrap_or_default();
                let wanted = usual.as_str().filter(|id| *id != "new").unwrap_or(split_name(file).1);
                let id = match kind.as_str() {
                    "Template" => defaults::add_template(draft, wanted, starters::LETTER)?,
                    _ => draft.add(&kind, wanted, starters::blank(&kind))?,
                };
                fill(&mut value, &id);
                draft.edit(file, |text| edit::set(text, &path(&at), &value))?;
                return Ok(page.with("doc", &format!("{kind}/{id}")).with("tab", ""));
            }
            Self::CopyTemplate(at) => {
                copies::copy_template(draft, file, &at)?;
                return Ok(page.with("doc", &copies::template_at(draft, file, &at)).with("tab", ""));
            }
            Self::AddStep(edge, kind) => {
                return Ok(page.with("add", "").with("step", &step::add(draft, file, &edge, &kind)?));
            }
            Self::AddCopiedMessage(edge, template) => {
                let text = draft.text(&template).ok_or(NotEditableError { path: path(&template) })?.to_owned();
                return Ok(page.with("add", "").with("step", &step::add_message(draft, file, &edge, &text)?));
            }
            Self::DeleteStep(index) => draft.edit(file, |text| graph::delete(text, index))?,
            Self::AddDesign => draft.edit(file, blocks::from_text)?,
            Self::InsertBlock(index, block) => {
                draft.edit(file, |text| edit::insert(text, &path("blocks").item(index), &block))?;
                return Ok(page.with("block", &index.to_string()));
            }
            Self::CopyBlock(index) => {
                let block = draft.tree(file).unwrap_or_default()["blocks"][index].clone();
                return Self::InsertBlock(index.saturating_add(1), block).apply(draft, file, form, page);
            }
            Self::MoveBlock(from, to) => {
                draft.edit(file, |text| blocks::move_block(text, from, to))?;
                return Ok(page.with("block", &to.to_string()));
            }
            Self::RemoveLanguage(language) => draft.edit(file, |text| translations::remove(text, &language))?,
            Self::MeasureRevenue => {
                draft.edit(file, |text| {
                    let within = edit::get(text, &path("goal.within")).unwrap_or_else(|| "7d".into());
                    edit::set(text, &path("goal"), &json!({"revenue": true, "within": within}))
                })?;
                if draft.ids("Revenue").is_empty() {
                    draft.add("Revenue", "default", starters::blank("Revenue"))?;
                    return Ok(page.with("doc", "Revenue/default").with("tab", ""));
                }
            }
            Self::AddLanguage => {
                let language = form.get("language").trim().replace(['.', '['], "-");
                draft.edit(file, |text| translations::add(text, &language))?;
                return Ok(page.with("language", &language));
            }
            Self::SplitTest(true) => variants::add(draft, file)?,
            Self::SplitTest(false) => variants::remove(draft, file)?,
            Self::SeparateVariants => variants::separate(draft, file)?,
            Self::Drop => draft.files.retain(|other| other.name != file),
        }
        Ok(page)
    }
}

/// Removes a value, and the optional map around it if that is then empty.
pub(super) fn remove(text: &str, at: &str) -> Result<String, NotEditableError> {
    let text = edit::remove(text, &path(at))?;
    let parent = at.rsplit_once('.').map_or("", |(parent, _)| parent);
    let is_optional = matches!(
        parent.rsplit('.').next(),
        Some("goal" | "holdout" | "reentry" | "valid" | "vars" | "languages" | "refund" | "for" | "running")
    );
    if is_optional && edit::get(&text, &path(parent)) == Some(json!({})) {
        edit::remove(&text, &path(parent))
    } else {
        Ok(text)
    }
}

pub(super) fn append(text: &str, at: &str, item: &Value) -> Result<String, NotEditableError> {
    match edit::get(text, &path(at)) {
        Some(Value::Array(items)) => edit::insert(text, &path(at).item(items.len()), item),
        _ => edit::set(text, &path(at), &json!([item])),
    }
}

fn fill(value: &mut Value, id: &str) {
    match value {
        Value::String(text) if text.is_empty() => id.clone_into(text),
        Value::Object(fields) => fields.values_mut().for_each(|value| fill(value, id)),
        Value::Array(items) => items.iter_mut().for_each(|value| fill(value, id)),
        _ => {}
    }
}
