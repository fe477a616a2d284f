//! What the preference page shows and offers.

use std::collections::BTreeSet;

use baton_journey::definitions::Definitions;
use baton_model::language::Language;
use baton_model::profile::Subscription;
use baton_model::suppression::CanonicalAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::TopicId;
use baton_model::value::Fields;
use baton_ports::preferences::{ChannelChoice, LinkRecipient, TopicChoice, TopicPreferences};

use super::Statements;

pub(super) fn choices(of_link: &TopicId, stated: &Statements, definitions: &Definitions) -> TopicPreferences {
    let listed = definitions.taxonomy.topics.keys().filter(|topic| !is_hidden(topic, definitions));
    let mut topics: Vec<_> = listed.map(|topic| choice(topic, stated, definitions)).collect();
    topics.sort_by_cached_key(|topic| topic.name.to_lowercase());
    TopicPreferences {
        topic: choice(of_link, stated, definitions),
        topics,
        recipient: LinkRecipient::default(),
        why: None,
    }
}

pub(super) fn choice(topic: &TopicId, stated: &Statements, definitions: &Definitions) -> TopicChoice {
    let taxonomy = &definitions.taxonomy;
    let texts = definitions.topic_texts.get(topic).cloned().unwrap_or_default();
    let known = taxonomy.topics.get(topic);
    let channels = known.into_iter().flat_map(|known| &known.channels).filter_map(|id| taxonomy.channels.get(id));
    let kinds: BTreeSet<_> = channels.map(|channel| channel.kind).collect();
    let all_kinds: BTreeSet<_> = taxonomy.channels.values().map(|channel| channel.kind).collect();
    let on = |kind: &ChannelKind| {
        let id = taxonomy.topic_on(topic, *kind)?;
        let subscribed = gets(&id, stated, Some(Subscription::Subscribed));
        ((kinds.len() > 1 && kinds.contains(kind)) || !subscribed).then_some(ChannelChoice {
            id,
            kind: *kind,
            subscribed,
        })
    };
    TopicChoice {
        id: topic.clone(),
        name: texts.name.unwrap_or_else(|| readable(topic)),
        description: texts.description.unwrap_or_default(),
        subscribed: gets(topic, stated, known.map(|known| known.default)),
        since: stated.get(topic).filter(|stated| stated.value == Subscription::Subscribed).map(|stated| stated.at),
        languages: texts.languages,
        channels: all_kinds.iter().filter_map(on).collect(),
    }
}

/// The default of something that a form can turn on or off; `None` if the form cannot. A topic may have been hidden since the form was
/// shown, so leaving it must still work.
pub(super) fn default_of(id: &TopicId, wanted: bool, definitions: &Definitions) -> Option<Subscription> {
    if definitions.taxonomy.is_topic_on_channel(id.as_str()) {
        return Some(Subscription::Subscribed);
    }
    definitions.taxonomy.topics.get(id).filter(|_| !(wanted && is_hidden(id, definitions))).map(|topic| topic.default)
}

/// Whether the customer gets a topic: as stated, or by its default. One that is no longer published has none.
pub(super) fn gets(topic: &TopicId, stated: &Statements, default: Option<Subscription>) -> bool {
    stated.get(topic).map(|known| known.value).or(default) == Some(Subscription::Subscribed)
}

pub(super) fn recipient(address: Option<&CanonicalAddress>, traits: &Fields) -> LinkRecipient {
    let language =
        ["language", "locale"].into_iter().find_map(|name| Language::from_locale(traits.get(name)?.as_str()?));
    LinkRecipient { masked_address: address.and_then(masked), language }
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

/// The name of a topic for which nobody wrote one: `cart_reminders` is `Cart reminders`.
fn readable(topic: &TopicId) -> String {
    let words = topic.as_str().replace(['_', '-'], " ");
    let mut letters = words.trim().chars();
    letters.next().map_or(words.clone(), |first| first.to_uppercase().chain(letters).collect())
}
