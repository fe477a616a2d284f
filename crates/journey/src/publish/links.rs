//! Rejects messages that print an unsubscribe link, but have no topic to unsubscribe from.

use baton_model::text_id::TemplateId;

use crate::definitions::Definitions;
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::publish::reporter;
use crate::step::StepKind;
use crate::text::path::DocumentPath;

/// Checks the messages of `next` whose journey or template is in `changed`. `prints_link` returns whether a template
/// always prints `unsubscribe_url`. Only messages with a topic have that value, and a message that prints a missing
/// value is never sent.
pub fn check_links(
    documents: &[Document],
    changed: &[Document],
    next: &Definitions,
    prints_link: &dyn Fn(&TemplateId) -> bool,
) -> Result<(), Vec<DocumentError>> {
    let is_changed =
        |kind: DocumentKind, id: &str| changed.iter().any(|document| document.kind == kind && document.id == id);
    let mut errors = DocumentErrors::default();
    for document in documents {
        let DocumentBody::Journey(body) = &document.body else { continue };
        let steps = next.journeys.get(&body.id).into_iter().flat_map(|journey| &journey.steps).enumerate();
        for (index, step) in steps {
            let StepKind::Message(message) = &step.kind else { continue };
            let template = &message.template;
            let is_new = is_changed(DocumentKind::Journey, &document.id)
                || is_changed(DocumentKind::Template, template.as_str());
            if is_new && message.topic.is_none() && prints_link(template) {
                let message = format!(
                    "template `{template}` uses `unsubscribe_url`, which is set only for messages with a topic: add a \
                     `topic`, or wrap the link in `{{% if unsubscribe_url %}}` in the template"
                );
                reporter(document, &mut errors)
                    .add(&DocumentPath::root().field("steps").item(index).join("message"), message);
            }
        }
    }
    errors.finish(())
}
