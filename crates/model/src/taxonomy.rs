//! The published topics, purposes and channels that journeys can refer to.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::aliases::EventAliases;
use crate::money::Money;
use crate::profile::{ALL_TOPICS, Profile, Subscription};
use crate::text_id::{ChannelId, PurposeId, TopicId};
use crate::value::Value;

/// The topics, purposes, channels and aliases of one version of the published documents.
///
/// The change feed uses the `Debug` output as a fingerprint, so renaming a type or field in it looks like an edit.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Taxonomy {
    /// Subscription topics.
    pub topics: BTreeMap<TopicId, Topic>,
    /// Consent purposes.
    pub purposes: BTreeMap<PurposeId, Purpose>,
    /// Channels.
    pub channels: BTreeMap<ChannelId, Channel>,
    /// The new names of renamed events.
    pub aliases: EventAliases,
}

/// A subject that customers subscribe to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    /// Its id.
    pub id: TopicId,
    /// The subscription of a customer who has made no choice.
    pub default: Subscription,
    /// The channels on which it is sent; empty means all.
    pub channels: Vec<ChannelId>,
}

/// A purpose that customers consent to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purpose {
    /// Its id.
    pub id: PurposeId,
    /// The legal basis, as its author wrote it.
    pub legal_basis: String,
}

/// A means of reaching customers, such as email or SMS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Channel {
    /// Its id, such as `email`.
    pub id: ChannelId,
    /// The channel's type, which determines the address that it needs.
    pub kind: ChannelKind,
    /// The trait that has the address of a chat.
    pub chat_trait: Option<String>,
    /// The message roles, such as `urgent`, that may use the channel; empty means all.
    pub roles: Vec<String>,
    /// The providers to try, in order, as the nodes' configuration names them.
    pub providers: Vec<String>,
    /// Whether a delivery attempt is recorded before it is made, and never repeated. With `None`, the providers'
    /// [`Capabilities`](crate::capabilities::Capabilities) decide.
    pub at_most_once: Option<bool>,
    /// The price of one message.
    pub cost: Money,
    /// Whether the document says that the cost is that of each part of an SMS, or of each message.
    pub is_cost_per_part: Option<bool>,
}

/// The type of a channel, which determines the address that a customer needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ChannelType")]
pub enum ChannelKind {
    /// Sends to the trait `email`.
    Email,
    /// Sends to the trait `phone`.
    Sms,
    /// Sends to the trait `phone`.
    Whatsapp,
    /// Sends to the customer's devices, as the step's `devices` says.
    Push,
    /// Sends to the trait that the channel names, unless an unsigned event set that trait.
    Chat,
    /// Stores the message in the customer's in-app inbox. Needs no address.
    Inbox,
    /// Sends to a service that identifies the customer by id. Needs no address.
    Webhook,
    /// Calls the trait `phone`, and speaks the text.
    Voice,
}

impl Taxonomy {
    /// Returns one channel for each trait that has an address. Those for email and SMS need not be published.
    pub fn address_channels(&self) -> impl Iterator<Item = &Channel> {
        static BUILT_IN: LazyLock<[Channel; 2]> =
            LazyLock::new(|| [ChannelKind::Email, ChannelKind::Sms].map(Channel::placeholder));
        BUILT_IN.iter().chain(self.channels.values().filter(|channel| channel.kind == ChannelKind::Chat))
    }

    /// Returns the id for a subscription to a topic on one type of channel, such as `offers/sms`. `None` if that id is
    /// too long, or is itself a topic.
    pub fn topic_on(&self, topic: &TopicId, kind: ChannelKind) -> Option<TopicId> {
        TopicId::new(&format!("{topic}/{}", kind.name())).ok().filter(|id| !self.topics.contains_key(id))
    }

    /// Returns whether `id` [combines](Self::topic_on) a published topic with the type of a published channel.
    pub fn is_topic_on_channel(&self, id: &str) -> bool {
        let Some((topic, kind)) = id.rsplit_once('/').filter(|_| !self.topics.contains_key(id)) else { return false };
        self.topics.contains_key(topic) && self.channels.values().any(|channel| channel.kind.name() == kind)
    }
}

impl ChannelKind {
    /// Returns its name in documents.
    pub fn name(self) -> &'static str {
        match self {
            Self::Email => "email",
            Self::Sms => "sms",
            Self::Whatsapp => "whatsapp",
            Self::Push => "push",
            Self::Chat => "chat",
            Self::Inbox => "inbox",
            Self::Webhook => "webhook",
            Self::Voice => "voice",
        }
    }

    /// Returns the id for a subscription to all topics on this type of channel, such as `*/email`.
    pub fn all_topics(self) -> TopicId {
        TopicId::new(&format!("{ALL_TOPICS}/{}", self.suppression_kind().name()))
            .expect("the name of a channel type is short and printable")
    }

    /// Returns the type under which the suppression list has its addresses. Voice calls share the entries of SMS, so
    /// that a number's opt-outs also apply to a voice channel that is added later.
    #[must_use]
    pub fn suppression_kind(self) -> Self {
        match self {
            Self::Voice => Self::Sms,
            other => other,
        }
    }
}

impl Channel {
    /// Whether each part of a long SMS has the channel's cost.
    pub fn charges_for_parts(&self) -> bool {
        self.kind == ChannelKind::Sms && self.cost > Money::ZERO && self.is_cost_per_part != Some(false)
    }

    /// Creates a channel with default settings.
    pub fn new(id: ChannelId, kind: ChannelKind) -> Self {
        Self {
            id,
            kind,
            chat_trait: None,
            roles: Vec::new(),
            providers: Vec::new(),
            at_most_once: None,
            cost: Money::ZERO,
            is_cost_per_part: None,
        }
    }

    /// Returns a stand-in for any channel of that type. No published channel has its id.
    pub fn placeholder(kind: ChannelKind) -> Self {
        Self::new(ChannelId::new("*").expect("`*` is a valid channel id"), kind)
    }

    /// Returns the name of the trait that contains a customer's address on this channel, if any.
    pub fn address_trait(&self) -> Option<&str> {
        match self.kind {
            ChannelKind::Email => Some("email"),
            ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => Some("phone"),
            ChannelKind::Chat => self.chat_trait.as_deref(),
            ChannelKind::Push | ChannelKind::Inbox | ChannelKind::Webhook => None,
        }
    }

    /// Returns the customer's address on this channel, or `None` if they are unreachable. It is empty for channels that
    /// need no address.
    pub fn address<'p>(&self, profile: &'p Profile) -> Option<Cow<'p, str>> {
        let text = match self.kind {
            ChannelKind::Email => profile.text_trait("email")?,
            ChannelKind::Sms | ChannelKind::Whatsapp | ChannelKind::Voice => {
                return text_or_number(profile.traits.get("phone")?);
            }
            ChannelKind::Push => profile.newest_device()?.0,
            ChannelKind::Chat => return text_or_number(profile.trusted_trait(self.chat_trait.as_deref()?)?),
            ChannelKind::Inbox | ChannelKind::Webhook => return Some("".into()),
        };
        (!text.trim().is_empty()).then_some(text.into())
    }
}

/// Returns a non-blank string or an integer as a string. Addresses such as phone numbers can be either.
pub fn text_or_number(address: &Value) -> Option<Cow<'_, str>> {
    match address {
        Value::Int(number) => Some(number.to_string().into()),
        other => other.as_str().filter(|text| !text.trim().is_empty()).map(Cow::from),
    }
}
