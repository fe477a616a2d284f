//! Checks the blocks of a template, and derives its bodies and variables from them.

use baton_model::brand::Brand;
use baton_model::format::DataFormat;
use baton_model::language::Language;
use baton_model::value::Value;

use crate::document::block::{BLOCKS_MAX, ProductsBlock, code_variable, products_variable};
use crate::document::template::{TemplateDocument, VariableDocument};
use crate::error::DocumentReporter;
use crate::template::TemplateContent;
use crate::template::layout::EmailLayout;
use crate::template::markdown::has_unsupported_markdown;
use crate::text::path::DocumentPath;

const PRODUCTS_DEFAULT: usize = 3;

pub(super) fn check(body: &TemplateDocument, reporter: &mut DocumentReporter<'_>) {
    for (path, _) in body.all_content() {
        let [text, html, mjml, preview_text] = ["text", "html", "mjml", "preview_text"]
            .map(|field| Some(path.field(field)).filter(|field| reporter.tree.find(field).is_some()));
        if body.blocks.is_some() {
            for field in [text, html, mjml].into_iter().flatten() {
                reporter.add(&field, "both bodies are derived from `blocks`: remove this field");
            }
        } else if let Some(field) = preview_text {
            reporter.add(&field, "`preview_text` needs `blocks`: remove it");
        }
    }
    let Some(blocks) = &body.blocks else { return check_texts(body, reporter) };
    let list = DocumentPath::root().field("blocks");
    if !(1..=BLOCKS_MAX).contains(&blocks.len()) {
        return reporter.add(&list, format!("expected 1 to {BLOCKS_MAX} blocks"));
    }
    if body.subject.is_none() {
        reporter.add(&DocumentPath::root().field("subject"), "an email needs a subject: add `subject`");
    }
    for (index, block) in blocks.iter().enumerate() {
        let problems = block.problems();
        for (field, problem) in &problems {
            reporter.add(&list.item(index).join(field), *problem);
        }
        let require_format = |reporter: &mut DocumentReporter<'_>, path: &DocumentPath, text: &Option<String>| {
            if text.as_deref().is_some_and(has_unsupported_markdown) {
                reporter.require_format(DataFormat::PASTED_EMAILS, path, &["text"]);
            }
        };
        require_format(reporter, &list.item(index), &block.text);
        for (language, translation) in &block.languages {
            let path = list.item(index).field("languages").field(language);
            require_format(reporter, &path, &translation.text);
            if !body.languages.contains_key(language) {
                reporter.add(&path, format!("add `{language}` with its subject to the template's `languages`"));
            }
            for (field, problem) in
                block.translated(language).problems().into_iter().filter(|it| !problems.contains(it))
            {
                reporter.add(&path.join(field), problem);
            }
        }
    }
}

/// Sets the bodies of one language, or of the default content, if the template has blocks.
pub(super) fn lay_out(
    body: &TemplateDocument,
    translation: Option<&str>,
    brand: &Brand,
    content: &mut TemplateContent,
) {
    let Some(blocks) = &body.blocks else { return };
    let (field, preview_text) = match translation {
        Some(name) => (format!("languages.{name}.preview_text"), &body.languages[name].preview_text),
        None => ("preview_text".to_owned(), &body.preview_text),
    };
    let mut layout = EmailLayout::new(brand, translation.and_then(Language::new), field, preview_text.as_deref());
    for (index, block) in blocks.iter().take(BLOCKS_MAX).enumerate() {
        match translation.filter(|name| block.languages.contains_key(*name)) {
            Some(name) => layout.add(index, format!("blocks[{index}].languages.{name}"), &block.translated(name)),
            None => layout.add(index, format!("blocks[{index}]"), block),
        }
    }
    layout.finish(body.view_in_browser, content);
}

/// The variable of each block with products or a code, with its name and the field that defines it.
pub(super) fn variables(body: &TemplateDocument) -> impl Iterator<Item = (String, DocumentPath, VariableDocument)> {
    body.blocks.iter().flatten().enumerate().filter_map(|(index, block)| {
        let path = DocumentPath::root().field("blocks").item(index);
        if block.code.is_some() {
            let variable = VariableDocument { pool: block.code.clone(), ..VariableDocument::default() };
            return Some((code_variable(index), path.field("code"), variable));
        }
        let ProductsBlock { catalog, items, recommender, recent, count, .. } = block.products.clone()?;
        let is_chosen = catalog.is_some() && recent.is_none();
        let default = is_chosen.then(|| Value::List(items.into_iter().map(Value::String).collect()));
        let count = (recommender.is_some() || recent.is_some()).then(|| count.unwrap_or(PRODUCTS_DEFAULT));
        let variable = VariableDocument { default, catalog, recommender, recent, pool: None, count };
        Some((products_variable(index), path.field("products"), variable))
    })
}

/// Checks that a template without blocks has a body in every language.
fn check_texts(body: &TemplateDocument, reporter: &mut DocumentReporter<'_>) {
    let has_text = |path: &DocumentPath| {
        let translation =
            body.languages.iter().find(|(name, _)| *path == DocumentPath::root().field("languages").field(name));
        translation.map_or(&body.text, |(_, translation)| &translation.text).is_some()
    };
    for (path, content) in body.all_content() {
        if content.derives_text || content.mjml.as_ref().is_some_and(|mjml| mjml.contains("<mj-html-attributes")) {
            reporter.require_format(DataFormat::PASTED_EMAILS, &path, &["html", "mjml"]);
        } else if !has_text(&path) {
            reporter.add(&path.field("text"), "missing field `text`: add it, or `blocks`, `html` or `mjml`");
        }
    }
}
