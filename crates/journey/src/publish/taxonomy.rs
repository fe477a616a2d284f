//! Topics, purposes and channels.

use baton_model::format::DataFormat;
use baton_model::taxonomy::{Channel, ChannelKind, Purpose, Taxonomy, Topic};
use baton_model::text_id::ChannelId;

use crate::document::channel::{ChannelDocument, CostPer};
use crate::document::{Body, Document, DocumentKind};
use crate::error::Faults;
use crate::publish::reporter;
use crate::step::call::CALL;
use crate::text::path::Path;

/// Adds the topics, purposes and channels among `documents`.
pub(crate) fn compile(documents: &[Document], taxonomy: &mut Taxonomy, faults: &mut Faults) {
    let root = Path::root();
    for document in documents {
        let mut reporter = reporter(document, faults);
        match &document.body {
            Body::Topic(topic) => {
                reporter.require(DataFormat::TOPIC_TEXTS, &root, &["name", "description"]);
                reporter.require(DataFormat::RECIPIENT_PAGES, &root, &["languages", "hidden"]);
                let id = topic.id.clone();
                let default = topic.default.into();
                let channels = topic.channels.clone();
                taxonomy.topics.insert(topic.id.clone(), Topic { id, default, channels });
            }
            Body::Purpose(purpose) => {
                let id = purpose.id.clone();
                let legal_basis = purpose.legal_basis.clone();
                taxonomy.purposes.insert(purpose.id.clone(), Purpose { id, legal_basis });
            }
            Body::Channel(channel) => {
                if let Some(message) = wrong_trait(channel) {
                    reporter.add(&root.field("trait"), message);
                }
                reporter.require(DataFormat::ANALYTICS, &root, &["cost"]);
                reporter.require(DataFormat::MESSAGE_OPTIONS, &root, &["ignore_machines"]);
                reporter.require(DataFormat::REVENUE, &root, &["cost_per"]);
                match channel.address {
                    ChannelKind::Voice => reporter.require(DataFormat::VOICE, &root, &["type"]),
                    ChannelKind::Chat | ChannelKind::Inbox => reporter.require(DataFormat::CHATS, &root, &["type"]),
                    _ => {}
                }
                taxonomy.channels.insert(channel.id.clone(), compile_channel(channel));
            }
            _ => (),
        }
    }
    add_call(taxonomy);
    check_topics(documents, taxonomy, faults);
}

/// The channel of calls, if no document says what it is: also without a journey that makes some, as enrolments of an earlier version
/// may.
fn add_call(taxonomy: &mut Taxonomy) {
    let id: ChannelId = CALL.parse().expect("it is an id");
    taxonomy.channels.entry(id.clone()).or_insert(Channel::new(id, ChannelKind::Webhook));
}

/// One channel.
fn compile_channel(channel: &ChannelDocument) -> Channel {
    let ChannelDocument { id, address, chat_trait, roles, providers, at_most_once, cost, cost_per, ignore_machines } =
        channel.clone();
    Channel {
        id,
        kind: address,
        chat_trait,
        roles,
        providers,
        at_most_once,
        cost: cost.unwrap_or_default(),
        is_cost_per_part: cost_per == Some(CostPer::Part),
        ignore_machines,
    }
}

/// A chat names the trait with its address, and no other channel does.
fn wrong_trait(channel: &ChannelDocument) -> Option<&'static str> {
    match (channel.address, channel.chat_trait.as_deref()) {
        (ChannelKind::Chat, None | Some("")) => Some(
            "a chat channel needs `trait`: name the trait that contains the customer's id in this chat service, such \
             as `telegram_id`",
        ),
        (ChannelKind::Chat, Some(_)) | (_, None) => None,
        (_, Some(_)) => Some("`trait` can only be used with `type: chat`: remove it"),
    }
}

/// Topics name channels that exist.
fn check_topics(documents: &[Document], taxonomy: &Taxonomy, faults: &mut Faults) {
    for document in documents {
        let Body::Topic(topic) = &document.body else {
            continue;
        };
        for (index, channel) in topic.channels.iter().enumerate() {
            let path = Path::root().field("channels").item(index);
            reporter(document, faults).document(
                &path,
                DocumentKind::Channel,
                channel.as_str(),
                taxonomy.channels.keys().map(ChannelId::as_str),
            );
        }
    }
}
