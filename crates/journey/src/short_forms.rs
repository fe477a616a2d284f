//! Expands the short forms that stand for a whole document, which is called a *part* of its *owner*: a template inside
//! a message step, and the journey of a template with `send`.
//!
//! A part is published and stored like any other document, so nothing after the parser needs to know the short forms.

use baton_model::document_kind::DocumentKind;
use serde_json::Value;

use crate::journey::Journey;
use crate::text::edit::{self, NotEditableError};
use crate::text::node::{YamlField, YamlNode, YamlValue};
use crate::text::path::DocumentPath;
use crate::text::{SourcePosition, SourceText, yaml};

/// A document that a short form stands for.
pub(crate) struct DocumentPart {
    /// The field of the owner that has the short form.
    pub path: DocumentPath,
    /// The document. Its positions are in the text of the owner.
    pub tree: YamlNode,
}

/// Returns the parts of a document, and leaves its steps with the ids of their templates. A malformed short form is
/// left to the parser.
pub(crate) fn expand(document: &mut YamlNode) -> Vec<DocumentPart> {
    let text = |field| document.get(field).and_then(YamlNode::as_str).map(str::to_owned);
    let Some((kind, id)) = text("kind").zip(text("id")) else { return Vec::new() };
    match DocumentKind::from_name(&kind) {
        Some(DocumentKind::Journey) => take_templates(document, &id),
        Some(DocumentKind::Template) => sending_journey(document, &id).into_iter().collect(),
        _ => Vec::new(),
    }
}

fn take_templates(journey: &mut YamlNode, journey_id: &str) -> Vec<DocumentPart> {
    let Some(YamlNode { data: YamlValue::List(steps), .. }) = journey.get_mut("steps") else { return Vec::new() };
    let take = |(index, step): (usize, &mut YamlNode)| {
        let default_id = format!("{journey_id}-{}", step.get("id")?.as_str()?);
        let template = step.get_mut("message")?.get_mut("template")?;
        let YamlValue::Map(written) = &template.data else { return None };
        let at = template.at;
        let id = template.get("id").cloned().unwrap_or_else(|| string(at, &default_id));
        let mut fields = vec![field("kind", string(at, DocumentKind::Template.name())), field("id", id.clone())];
        fields.extend(written.iter().filter(|field| !["kind", "id"].contains(&field.name.as_str())).cloned());
        *template = id;
        let path = DocumentPath::root().field("steps").item(index).join("message.template");
        Some(DocumentPart { path, tree: YamlNode { at, data: YamlValue::Map(fields) } })
    };
    steps.iter_mut().enumerate().filter_map(take).collect()
}

fn sending_journey(template: &YamlNode, id: &str) -> Option<DocumentPart> {
    let send = template.get("send")?;
    let at = send.at;
    let map = |fields| YamlNode { at, data: YamlValue::Map(fields) };
    let text = |name, text: &str| field(name, string(at, text));

    let is_supplied = |variable: &&YamlField| ["pool", "recent"].iter().all(|key| variable.value.get(key).is_none());
    let declared = template.get("vars").map_or_default(YamlNode::fields).iter().filter(is_supplied);
    let vars: Vec<_> = declared.map(|YamlField { name, .. }| text(name, &format!("context.{name}"))).collect();
    let mut message = vec![send.field("channel")?.clone(), text("template", id)];
    message.extend((!vars.is_empty()).then(|| field("vars", map(vars))));
    let step = map(vec![text("id", "send"), field("message", map(message))]);

    let api = field("api", YamlNode { at, data: YamlValue::Bool(true) });
    let mut fields = vec![
        text("kind", DocumentKind::Journey.name()),
        text("id", id),
        text("category", "transactional"),
        field("entry", map(vec![api, text("key", Journey::DIRECT_KEY)])),
        field("steps", YamlNode { at, data: YamlValue::List(vec![step]) }),
    ];
    let copied = [template.field("name"), template.field("owner"), send.field("sensitive"), send.field("max_defer")];
    fields.extend(copied.into_iter().flatten().cloned());
    Some(DocumentPart { path: DocumentPath::root().field("send"), tree: map(fields) })
}

fn string(at: SourcePosition, text: &str) -> YamlNode {
    YamlNode { at, data: YamlValue::Text(text.to_owned()) }
}

fn field(name: &str, value: YamlNode) -> YamlField {
    YamlField { at: value.at, name: name.to_owned(), value }
}

impl DocumentPart {
    /// Its name, as `Kind/id`.
    fn name(&self) -> String {
        let text = |field| self.tree.get(field).and_then(YamlNode::as_str).unwrap_or_default();
        format!("{}/{}", text("kind"), text("id"))
    }
}

fn expand_text(text: &str) -> Option<(YamlNode, Vec<DocumentPart>)> {
    let mut tree = yaml::parse(&SourceText::new("", text)).ok()?;
    let parts = expand(&mut tree);
    Some((tree, parts))
}

/// Reads a document, which need not be valid, with the id of a template in each message step.
pub fn long_form(text: &str) -> Option<Value> {
    expand_text(text).map(|(tree, _)| edit::json(&tree))
}

/// Returns the name (`Kind/id`) and the text of each part of a document.
pub fn parts(text: &str) -> Vec<(String, String)> {
    let parts = expand_text(text).map_or_default(|(_, parts)| parts);
    parts.iter().map(|part| (part.name(), edit::new_document(&part.tree))).collect()
}

/// The result of an edit of a part.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EditedOwner {
    /// The new text of the owner.
    pub text: String,
    /// Whether the owner still contains the part. If not, the part is a document of its own.
    pub has_part: bool,
}

/// Gives the part `name` of `owner` the text `edited`. A template stays in its step. An edited journey becomes a
/// document of its own, because `send` has only a few of its fields.
pub fn edit_part(owner: &str, name: &str, edited: &str) -> Result<EditedOwner, NotEditableError> {
    let root = DocumentPath::root();
    let part = expand_text(owner).and_then(|(_, parts)| parts.into_iter().find(|part| part.name() == name));
    let (Some(DocumentPart { path, tree }), Some(Value::Object(after))) = (part, edit::get(edited, &root)) else {
        return Err(NotEditableError { path: root });
    };
    let before = edit::json(&tree);
    if before.as_object() == Some(&after) {
        return Ok(EditedOwner { text: owner.to_owned(), has_part: true });
    }
    if before["kind"] != DocumentKind::Template.name() {
        return Ok(EditedOwner { text: edit::remove(owner, &path)?, has_part: false });
    }
    let mut text = owner.to_owned();
    for (field, value) in after.iter().filter(|(field, value)| before.get(field) != Some(value)) {
        text = edit::set(&text, &path.field(field), value)?;
    }
    for YamlField { name, .. } in tree.fields().iter().skip(2).filter(|field| !after.contains_key(&field.name)) {
        text = edit::remove(&text, &path.field(name))?;
    }
    Ok(EditedOwner { text, has_part: true })
}

#[cfg(test)]
mod tests;
