//! Rejects messages that print an unsubscribe link without having a topic, and those with an
//! [obstacle](crate::opt_out) to opting out.

use baton_model::text_id::TemplateId;

use crate::definitions::Definitions;
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::{DocumentError, DocumentErrors};
use crate::publish::reporter;
use crate::step::StepKind;
use crate::text::path::DocumentPath;

/// Checks the messages of `next` whose journey or template is in `changed`. `prints_link` returns whether a template
/// always prints `unsubscribe_url`. Only messages with a topic have that value, and a message that prints a missing
/// value is never sent. `has_links` is whether the node has a public URL.
pub fn check_links(
    documents: &[Document],
    changed: &[Document],
    next: &Definitions,
    prints_link: &dyn Fn(&TemplateId) -> bool,
    has_links: bool,
) -> Result<(), Vec<DocumentError>> {
    let is_changed =
        |kind: DocumentKind, id: &str| changed.iter().any(|document| document.kind == kind && document.id == id);
    let mut errors = DocumentErrors::default();
    for document in documents {
        let DocumentBody::Journey(body) = &document.body else { continue };
        let Some(journey) = next.journeys.get(&body.id) else { continue };
        for (index, step) in journey.steps.iter().enumerate() {
            let StepKind::Message(message) = &step.kind else { continue };
            let template = &message.template;
            let is_new = is_changed(DocumentKind::Journey, &document.id)
                || is_changed(DocumentKind::Template, template.as_str());
            if !is_new {
                continue;
            }
            let path = DocumentPath::root().field("steps").item(index).join("message");
            let mut channels = message.channels.iter();
            if let Some(obstacle) =
                channels.find_map(|channel| next.opt_out_obstacle(journey, message, channel, has_links))
            {
                reporter(document, &mut errors).add(&path, obstacle.to_string());
            } else if message.topic.is_none() && prints_link(template) {
                let message = format!(
                    "template `{template}` uses `unsubscribe_url`, which is set only for messages with a topic: add a \
                     `topic`, or wrap the link in `{{% if unsubscribe_url %}}` in the template"
                );
                reporter(document, &mut errors).add(&path, message);
            }
        }
    }
    errors.finish(())
}
