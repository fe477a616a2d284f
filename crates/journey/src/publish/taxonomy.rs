//! Validates and compiles topics, purposes and channels, which together form the taxonomy.

use baton_model::taxonomy::{Channel, ChannelKind, Purpose, Taxonomy, Topic};
use baton_model::text_id::ChannelId;

use crate::document::channel::{ChannelDocument, CostPer};
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::DocumentErrors;
use crate::publish::reporter;
use crate::step::call::CALL_CHANNEL;
use crate::text::path::DocumentPath;

/// Adds the topics, purposes and channels among `documents`.
pub(crate) fn compile(documents: &[Document], taxonomy: &mut Taxonomy, errors: &mut DocumentErrors) {
    let root = DocumentPath::root();
    for document in documents {
        let mut reporter = reporter(document, errors);
        match &document.body {
            DocumentBody::Topic(topic) => {
                let id = topic.id.clone();
                let default = topic.default.into();
                let channels = topic.channels.clone();
                taxonomy.topics.insert(topic.id.clone(), Topic { id, default, channels });
            }
            DocumentBody::Purpose(purpose) => {
                let id = purpose.id.clone();
                let legal_basis = purpose.legal_basis.clone();
                taxonomy.purposes.insert(purpose.id.clone(), Purpose { id, legal_basis });
            }
            DocumentBody::Channel(channel) => {
                if let Some(message) = chat_trait_error(channel) {
                    reporter.add(&root.field("trait"), message);
                }
                if channel.ignore_machines == Some(false) {
                    reporter.refuse_machines(&root);
                }
                taxonomy.channels.insert(channel.id.clone(), compile_channel(channel));
            }
            _ => (),
        }
    }
    add_call_channel(taxonomy);
    check_topics(documents, taxonomy, errors);
}

/// Adds the `call` channel unless a document defines it. It is added even if no journey has a `call` step, because
/// enrolments of earlier versions may still make calls.
fn add_call_channel(taxonomy: &mut Taxonomy) {
    let id: ChannelId = CALL_CHANNEL.parse().expect("the built-in id is valid");
    taxonomy.channels.entry(id.clone()).or_insert(Channel::new(id, ChannelKind::Webhook));
}

fn compile_channel(channel: &ChannelDocument) -> Channel {
    let ChannelDocument { id, address, chat_trait, roles, providers, at_most_once, cost, cost_per, .. } =
        channel.clone();
    Channel {
        id,
        kind: address,
        chat_trait,
        roles,
        providers,
        at_most_once,
        cost: cost.unwrap_or_default(),
        is_cost_per_part: cost_per.map(|unit| unit == CostPer::Part),
    }
}

/// Returns an error message if a chat channel lacks `trait`, or another type of channel has it.
fn chat_trait_error(channel: &ChannelDocument) -> Option<&'static str> {
    match (channel.address, channel.chat_trait.as_deref()) {
        (ChannelKind::Chat, None | Some("")) => Some(
            "a chat channel needs `trait`: name the trait that contains the customer's id in this chat service, such \
             as `telegram_id`",
        ),
        (ChannelKind::Chat, Some(_)) | (_, None) => None,
        (_, Some(_)) => Some("`trait` can only be used with `type: chat`: remove it"),
    }
}

/// Checks that the channels which topics list exist.
fn check_topics(documents: &[Document], taxonomy: &Taxonomy, errors: &mut DocumentErrors) {
    for document in documents {
        let DocumentBody::Topic(topic) = &document.body else {
            continue;
        };
        for (index, channel) in topic.channels.iter().enumerate() {
            let path = DocumentPath::root().field("channels").item(index);
            reporter(document, errors).check_document_reference(
                &path,
                DocumentKind::Channel,
                channel.as_str(),
                taxonomy.channels.keys().map(ChannelId::as_str),
            );
        }
    }
}
