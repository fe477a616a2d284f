//! Builds the topics and recipient details that the preference page shows.

use std::collections::BTreeSet;

use baton_journey::definitions::Definitions;
use baton_model::language::Language;
use baton_model::profile::Subscription;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::TopicId;
use baton_model::value::Fields;
use baton_ports::preferences::{ChannelChoice, LinkRecipient, TopicChoice, TopicPreferences};

use super::TopicStatements;

pub(super) fn choices(link_topic: &TopicId, stated: &TopicStatements, definitions: &Definitions) -> TopicPreferences {
    let listed = definitions.taxonomy.topics.keys().filter(|topic| !is_hidden(topic, definitions));
    let mut topics: Vec<_> = listed.map(|topic| choice(topic, stated, definitions)).collect();
    topics.sort_by_cached_key(|topic| topic.name.to_lowercase());
    TopicPreferences {
        topic: choice(link_topic, stated, definitions),
        topics,
        recipient: LinkRecipient::default(),
        why: None,
    }
}

pub(super) fn choice(topic: &TopicId, stated: &TopicStatements, definitions: &Definitions) -> TopicChoice {
    let taxonomy = &definitions.taxonomy;
    let texts = definitions.topic_texts.get(topic).cloned().unwrap_or_default();
    let known = taxonomy.topics.get(topic);
    let channels = known.into_iter().flat_map(|known| &known.channels).filter_map(|id| taxonomy.channels.get(id));
    let kinds: BTreeSet<_> = channels.map(|channel| channel.kind).collect();
    let all_kinds: BTreeSet<_> = taxonomy.channels.values().map(|channel| channel.kind).collect();
    let on = |kind: &ChannelKind| {
        let id = taxonomy.topic_on(topic, *kind)?;
        let subscribed = is_subscribed(&id, stated, Some(Subscription::Subscribed));
        ((kinds.len() > 1 && kinds.contains(kind)) || !subscribed).then_some(ChannelChoice {
            id,
            kind: *kind,
            subscribed,
        })
    };
    TopicChoice {
        id: topic.clone(),
        name: texts.name.unwrap_or_else(|| default_topic_name(topic)),
        description: texts.description.unwrap_or_default(),
        subscribed: is_subscribed(topic, stated, known.map(|known| known.default)),
        since: stated.get(topic).filter(|stated| stated.value == Subscription::Subscribed).map(|stated| stated.at),
        languages: texts.languages,
        channels: all_kinds.iter().filter_map(on).collect(),
    }
}

/// Returns a topic's default, or `None` if a form may not set the topic to `wanted`. A topic may have been hidden since
/// the form was shown, so unsubscribing from it must still work.
pub(super) fn default_of(id: &TopicId, wanted: bool, definitions: &Definitions) -> Option<Subscription> {
    if definitions.taxonomy.is_topic_on_channel(id.as_str()) {
        return Some(Subscription::Subscribed);
    }
    definitions.taxonomy.topics.get(id).filter(|_| !(wanted && is_hidden(id, definitions))).map(|topic| topic.default)
}

/// Whether the customer is subscribed, explicitly or by default. A topic that is no longer published has no default.
pub(super) fn is_subscribed(topic: &TopicId, stated: &TopicStatements, default: Option<Subscription>) -> bool {
    stated.get(topic).map(|known| known.value).or(default) == Some(Subscription::Subscribed)
}

pub(super) fn recipient(address: Option<&CanonicalAddress>, traits: &Fields, is_blocked: bool) -> LinkRecipient {
    let language =
        ["language", "locale"].into_iter().find_map(|name| Language::from_locale(traits.get(name)?.as_str()?));
    LinkRecipient { masked_address: address.and_then(masked), language, is_blocked }
}

fn masked(CanonicalAddress { kind, text }: &CanonicalAddress) -> Option<String> {
    match kind {
        ChannelKind::Email => Some(format!("{}•••@{}", text.chars().next()?, text.rsplit_once('@')?.1)),
        ChannelKind::Sms | ChannelKind::Whatsapp => Some(format!("•••{}", text.get(text.len().checked_sub(2)?..)?)),
        _ => None,
    }
}

fn is_hidden(topic: &TopicId, definitions: &Definitions) -> bool {
    definitions.topic_texts.get(topic).is_some_and(|texts| texts.hidden)
}

/// Derives a display name from a topic's id: `cart_reminders` becomes `Cart reminders`.
fn default_topic_name(topic: &TopicId) -> String {
    let words = topic.as_str().replace(['_', '-'], " ");
    let mut letters = words.trim().chars();
    letters.next().map_or(words.clone(), |first| first.to_uppercase().chain(letters).collect())
}
