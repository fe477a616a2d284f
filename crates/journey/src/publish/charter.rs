//! Checks templates against the banned terms of a policy's `charter` check.

use baton_governance::{AppliesTo, Charter, CheckDocument, PolicyDocument};
use baton_model::text_id::TemplateId;

use crate::document::template::TemplateDocument;
use crate::document::{Document, DocumentBody};
use crate::error::DocumentErrors;
use crate::publish::reporter;
use crate::template::{ProviderTemplateDocument, TemplateContent};
use crate::text::path::DocumentPath;

/// Reports templates that contain a banned term. A policy covers either all templates, or those of the journeys that
/// list it.
pub(crate) fn check(documents: &[Document], errors: &mut DocumentErrors) {
    let policies = documents.iter().filter_map(|document| match &document.body {
        DocumentBody::Policy(policy) => Some(&**policy),
        _ => None,
    });
    let charters: Vec<(&PolicyDocument, &Charter)> = policies
        .flat_map(|policy| policy.checks.iter().map(move |check| (policy, check)))
        .filter_map(|(policy, check)| match check {
            CheckDocument::Charter(charter) => Some((policy, charter)),
            _ => None,
        })
        .collect();
    for document in documents {
        let DocumentBody::Template(template) = &document.body else { continue };
        let content = template_strings(template);
        for (policy, charter) in &charters {
            if policy.applies_to == AppliesTo::Named && !is_sent(documents, policy, &template.id) {
                continue;
            }
            for (path, text) in &content {
                if let Some(term) = charter.find_banned_term(text) {
                    let message =
                        format!("the term `{term}` is banned by policy `{}`: remove or replace it", policy.id);
                    reporter(document, errors).add(path, message);
                }
            }
        }
    }
}

/// Returns the content of a template in every language, with the path of each string.
fn template_strings(template: &TemplateDocument) -> Vec<(DocumentPath, String)> {
    let fields = template.all_content().flat_map(|(path, content)| {
        let TemplateContent { from, reply_to, subject, text, html, mjml, provider_template: hosted, .. } = content;
        let fields = [
            ("from", from),
            ("reply_to", reply_to),
            ("subject", subject),
            ("text", Some(text)),
            ("html", html),
            ("mjml", mjml),
        ];
        let fields = fields.map(|(field, text)| Some((path.field(field), text?)));
        let values = hosted.iter().flat_map(ProviderTemplateDocument::values);
        let values: Vec<_> = values.map(|(field, text)| (path.join(&field), text.to_owned())).collect();
        fields.into_iter().flatten().chain(values)
    });
    let mut content: Vec<_> = fields.collect();
    let previews = template
        .languages
        .iter()
        .map(|(name, translation)| (DocumentPath::root().field("languages").field(name), &translation.preview_text));
    content.extend(
        previews
            .chain([(DocumentPath::root(), &template.preview_text)])
            .filter_map(|(path, text)| Some((path.field("preview_text"), text.clone()?))),
    );
    for (index, block) in template.blocks.iter().flatten().enumerate() {
        let path = DocumentPath::root().field("blocks").item(index);
        content.extend(
            block
                .translatable_fields()
                .chain(block.mjml.as_deref().map(|mjml| ("mjml", mjml)))
                .map(|(field, words)| (path.field(field), words.to_owned())),
        );
        for language in block.languages.keys() {
            content.extend(
                block
                    .translated(language)
                    .translatable_fields()
                    .map(|(field, words)| (path.field("languages").field(language).field(field), words.to_owned())),
            );
        }
    }
    content
}

/// Whether a journey that names the policy sends the template.
fn is_sent(documents: &[Document], policy: &PolicyDocument, template: &TemplateId) -> bool {
    documents.iter().any(|document| {
        let DocumentBody::Journey(journey) = &document.body else { return false };
        let mut messages = journey.steps.iter().filter_map(|step| step.message.as_ref());
        journey.policies.contains(&policy.id) && messages.any(|message| message.template == *template)
    })
}
