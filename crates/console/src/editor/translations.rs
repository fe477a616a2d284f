//! The translations of a template. In a template with blocks, all languages share the structure and differ only in
//! text.

use baton_journey::document::block::EmailBlock;
use baton_journey::text::edit::{self, NotEditableError};
use serde_json::Value;

use super::commands;
use super::draft::path;

/// Adds a translation, which begins as a copy of the default content.
pub(super) fn add(text: &str, language: &str) -> Result<String, NotEditableError> {
    let at = path("languages").field(language);
    if language.is_empty() || edit::get(text, &at).is_some() {
        return Ok(text.to_owned());
    }
    let copied = ["subject", "preview_text", "text", "html", "mjml", "held"]
        .into_iter()
        .filter_map(|field| Some((field, edit::get(text, &path(field))?)));
    edit::set(text, &at, &copied.collect())
}

pub(super) fn remove(text: &str, language: &str) -> Result<String, NotEditableError> {
    let mut text = commands::remove(text, &format!("languages.{language}"))?;
    for (index, block) in blocks(&text).iter().enumerate() {
        if block["languages"].get(language).is_some() {
            text = commands::remove(&text, &format!("blocks[{index}].languages.{language}"))?;
        }
    }
    Ok(text)
}

/// In a template with blocks, marks the translations whose original an edit has changed, and unmarks edited
/// translations.
pub(super) fn mark_outdated(before: &str, after: &str) -> Result<String, NotEditableError> {
    let mut text = after.to_owned();
    let [before, after] = [before, after].map(|text| edit::get(text, &path("")).unwrap_or_default());
    let Some(blocks) = after["blocks"].as_array() else { return Ok(text) };
    let differ = |old: &Value, new: &Value| {
        EmailBlock::TRANSLATABLE_FIELDS.iter().chain(&["subject", "preview_text"]).any(|field| old[field] != new[field])
    };
    let blocks =
        blocks.iter().enumerate().map(|(index, block)| (path("blocks").item(index), &before["blocks"][index], block));
    for (whole, old, new) in blocks.chain([(path(""), &before, &after)]) {
        for (language, translation) in new["languages"].as_object().into_iter().flatten() {
            let at = whole.field("languages").field(language).field("to_check");
            if differ(old, new) {
                text = edit::set(&text, &at, &true.into())?;
            } else if translation["to_check"] == true && differ(&old["languages"][language], translation) {
                text = edit::remove(&text, &at)?;
            }
        }
    }
    Ok(text)
}

/// Whether a block has words whose translation is missing or outdated.
pub(super) fn needs_check(block: &Value, language: &str) -> bool {
    let translation = &block["languages"][language];
    translation["to_check"] == true
        || EmailBlock::TRANSLATABLE_FIELDS.iter().any(|field| block[field].is_string() && translation[field].is_null())
}

/// Each language of a template with the paths of the translations that need a check.
pub(super) fn to_check(template: &Value) -> Vec<(&str, Vec<String>)> {
    let paths = |language: &str| {
        let subject =
            (template["languages"][language]["to_check"] == true).then(|| format!("languages.{language}.subject"));
        let blocks = template["blocks"]
            .as_array()
            .into_iter()
            .flatten()
            .enumerate()
            .filter(|(_, block)| needs_check(block, language));
        subject.into_iter().chain(blocks.map(|(index, _)| format!("blocks[{index}].languages.{language}"))).collect()
    };
    template["languages"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(language, _)| (language.as_str(), paths(language)))
        .collect()
}

fn blocks(text: &str) -> Vec<Value> {
    if let Some(Value::Array(blocks)) = edit::get(text, &path("blocks")) { blocks } else { Vec::new() }
}
