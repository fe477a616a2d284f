//! The charter of a company: words that no message may have.

use baton_governance::{AppliesTo, Charter, CheckDocument, PolicyDocument};
use baton_model::text_id::TemplateId;

use crate::document::template::TemplateDocument;
use crate::document::{Body, Document};
use crate::error::Faults;
use crate::publish::reporter;
use crate::template::Texts;
use crate::text::path::Path;

/// Notes templates that say what a charter bans: all of them, or those of journeys that name its policy.
pub(crate) fn check(documents: &[Document], faults: &mut Faults) {
    let policies = documents.iter().filter_map(|document| match &document.body {
        Body::Policy(policy) => Some(&**policy),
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
        let Body::Template(template) = &document.body else { continue };
        let texts = texts(template);
        for (policy, charter) in &charters {
            if policy.applies_to == AppliesTo::Named && !is_sent(documents, policy, &template.id) {
                continue;
            }
            for (path, text) in &texts {
                if let Some(term) = charter.find_banned_term(text) {
                    let message =
                        format!("the term `{term}` is banned by policy `{}`: remove or replace it", policy.id);
                    reporter(document, faults).add(path, message);
                }
            }
        }
    }
}

/// Everything that a template says, in every language.
fn texts(template: &TemplateDocument) -> Vec<(Path, String)> {
    let fields = template.all_texts().flat_map(|(path, texts)| {
        let Texts { from, reply_to, subject, text, html, mjml, held, .. } = texts;
        let fields = [
            ("from", from),
            ("reply_to", reply_to),
            ("subject", subject),
            ("text", Some(text)),
            ("html", html),
            ("mjml", mjml),
        ];
        let fields = fields.map(|(field, text)| Some((path.field(field), text?)));
        let parameters = held.into_iter().flat_map(|held| held.parameters).enumerate();
        let parameters = parameters.map(move |(place, text)| (path.join("held.parameters").item(place), text));
        fields.into_iter().flatten().chain(parameters)
    });
    let mut texts: Vec<_> = fields.collect();
    let previews = template
        .languages
        .iter()
        .map(|(name, translation)| (Path::root().field("languages").field(name), &translation.preview_text));
    texts.extend(
        previews
            .chain([(Path::root(), &template.preview_text)])
            .filter_map(|(path, text)| Some((path.field("preview_text"), text.clone()?))),
    );
    for (index, block) in template.blocks.iter().flatten().enumerate() {
        let path = Path::root().field("blocks").item(index);
        texts.extend(
            block
                .words()
                .chain(block.mjml.as_deref().map(|mjml| ("mjml", mjml)))
                .map(|(field, words)| (path.field(field), words.to_owned())),
        );
        for language in block.languages.keys() {
            texts.extend(
                block
                    .translated(language)
                    .words()
                    .map(|(field, words)| (path.field("languages").field(language).field(field), words.to_owned())),
            );
        }
    }
    texts
}

/// Whether a journey that names the policy sends the template.
fn is_sent(documents: &[Document], policy: &PolicyDocument, template: &TemplateId) -> bool {
    documents.iter().any(|document| {
        let Body::Journey(journey) = &document.body else { return false };
        let mut messages = journey.steps.iter().filter_map(|step| step.message.as_ref());
        journey.policies.contains(&policy.id) && messages.any(|message| message.template == *template)
    })
}
