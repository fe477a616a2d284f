//! The structure of a `kind: Source` document.

use std::fmt;
use std::marker::PhantomData;

use baton_model::address::AddressKind;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{Owner, SourceId};
use baton_model::value::Value;
use baton_rules::OneOrMany;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::mapping::DEPTH_MAX;
use crate::signature::{HashFunction, OVER_DEFAULT, SignatureEncoding, TOLERANCE};
use crate::source::{BodyFormat, StartPosition};

/// The limit of event mappings in one source, each of which is evaluated for every item.
pub(crate) const MAPPINGS_MAX: usize = 200;

/// Turns the payloads of a webhook, a Kafka topic or a NATS stream into events. Set exactly one of `webhook`, `kafka`
/// and `nats`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Source")]
pub struct SourceDocument {
    /// The source's id, unique among sources. It can contain letters, digits, `-` and `_`.
    pub id: SourceId,
    /// The person or team responsible for the source.
    pub owner: Option<Owner>,
    /// Receives payloads as POST requests to `/in/` followed by the source's id.
    pub(crate) webhook: Option<WebhookDocument>,
    /// Reads payloads from a Kafka topic.
    pub(crate) kafka: Option<KafkaDocument>,
    /// Reads payloads from a NATS stream.
    pub(crate) nats: Option<NatsDocument>,
    /// If `true`, the source stops reading from its broker, or asks webhook senders to retry later.
    #[serde(default)]
    pub(crate) paused: bool,
    /// The format of the payloads.
    #[serde(default)]
    pub(crate) format: BodyFormat,
    /// A CEL expression for a list of items in the payload, such as `body.events`, or several for nested lists,
    /// outermost first. By default the whole body is one item.
    #[serde(default)]
    #[schemars(extend("maxItems" = DEPTH_MAX))]
    pub(crate) each: OneOrMany<String>,
    /// The mappings from items to events. Every mapping whose `when` is true produces an event. Required unless the
    /// format is `cloudevents`.
    #[schemars(length(min = 1, max = MAPPINGS_MAX))]
    pub(crate) events: Option<Vec<EventMappingDocument>>,
}

/// How the requests of a webhook are authenticated. Set both `verify` and `secret` to require a signature, or write
/// `{}` to require an API key with the role `ingest`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Webhook")]
pub(crate) struct WebhookDocument {
    /// The signature scheme: `stripe`, `shopify`, `zendesk`, `intercom`, `meta`, `svix`, `standard_webhooks`, or a
    /// custom scheme.
    pub verify: Option<StringOrMap<SchemeDocument>>,
    /// The name of an entry in `sources.secrets` in the node configuration. Do not write the secret itself here.
    pub secret: Option<String>,
}

/// A custom HMAC signature scheme.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SignatureScheme")]
pub struct SchemeDocument {
    /// The hash function.
    pub(crate) hmac: HashFunction,
    /// The request header that contains the signature.
    pub(crate) header: String,
    /// The content that is signed, with the placeholders `{body}`, `{timestamp}`, `{url}` and `{headers.NAME}`.
    #[schemars(extend("default" = OVER_DEFAULT))]
    pub(crate) over: Option<String>,
    /// The string that precedes the signature in the header, such as `sha256=`.
    #[serde(default)]
    pub(crate) prefix: String,
    /// The encoding of the signature.
    #[serde(default)]
    pub(crate) encoding: SignatureEncoding,
    /// The request header that contains the signed timestamp. By default it is read from `t=` or `ts=` in the signature
    /// header.
    pub(crate) timestamp: Option<String>,
    /// How far the signed timestamp may be from the current time. Requires `{timestamp}` in `over`.
    #[schemars(extend("default" = format!("{TOLERANCE:#}")))]
    pub(crate) tolerance: Option<CalendarSpan>,
}

/// A Kafka topic to read. Requires a binary that was built with the feature `kafka`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Kafka")]
pub(crate) struct KafkaDocument {
    /// The name of a connection in the node configuration.
    pub connection: String,
    /// The name of the Kafka topic.
    pub topic: String,
    /// Where to start if the source has never read the topic.
    #[serde(default)]
    pub start: StartPosition,
}

/// A NATS stream to read.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Nats")]
pub(crate) struct NatsDocument {
    /// The name of a connection in the node configuration.
    pub connection: String,
    /// The name of the stream.
    pub stream: String,
    /// Where to start if the source has never read the stream.
    #[serde(default)]
    pub start: StartPosition,
}

/// Maps an item of a payload to an event. Its CEL expressions can read `body`, `item`, `parent`, `grandparent`,
/// `headers` and `key`. With `format: cloudevents`, the customer, name, timestamp and properties default to the
/// `subject`, `type`, `time` and `data` of the payload.
#[derive(Debug, Clone, Default, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "EventMapping")]
pub(crate) struct EventMappingDocument {
    /// A CEL expression that selects the items to map. By default every item is mapped.
    pub when: Option<String>,
    /// A CEL expression for the customer id, a lookup by address, or a list of these to try in order. Required unless
    /// the format is `cloudevents`.
    pub customer: Option<LookupsDocument>,
    /// The name of the event, as a literal string or a computed name. Omit it to only update `traits`.
    pub event: Option<StringOrMap<NameDocument>>,
    /// A CEL expression for the sender's id of the item, which Baton uses to recognise duplicates.
    pub id: Option<String>,
    /// A CEL expression for the time of the event, as an RFC 3339 string or a Unix time. Defaults to the time of the
    /// record or request.
    pub timestamp: Option<String>,
    /// If `true`, the event is stored but starts no journey.
    #[serde(default)]
    pub historical: bool,
    /// The traits to set: a map of CEL expressions, or one expression that returns a map. Write `{value: web}` for a
    /// literal string.
    pub traits: Option<Value>,
    /// The properties of the event, written in the same way as `traits`.
    pub properties: Option<Value>,
    /// The context of the event, written in the same way as `traits`.
    pub context: Option<Value>,
}

/// An event name that is computed from the payload.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ComputedName")]
pub(crate) struct NameDocument {
    /// A CEL expression for the name, such as `item.type`.
    pub expr: String,
}

/// Finds a customer by email address or phone number.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CustomerLookup")]
pub(crate) struct LookupDocument {
    /// The trait to search.
    pub r#trait: AddressKind,
    /// A CEL expression for the address, such as `item.email`.
    pub is: String,
}

/// A string or a map.
#[derive(Debug, Clone, schemars::JsonSchema)]
#[schemars(inline, untagged)]
pub(crate) enum StringOrMap<T> {
    Text(String),
    Map(T),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for StringOrMap<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(StringOrMapVisitor(PhantomData))
    }
}

struct StringOrMapVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for StringOrMapVisitor<T> {
    type Value = StringOrMap<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a map")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(StringOrMap::Text(text.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(StringOrMap::Map)
    }
}

/// The ways to find a customer, in the order in which they are tried. A single one can be written without the list.
#[derive(Debug, Clone, schemars::JsonSchema)]
#[schemars(inline, with = "OneOrMany<StringOrMap<LookupDocument>>")]
pub(crate) struct LookupsDocument(pub Vec<StringOrMap<LookupDocument>>);

impl<'de> Deserialize<'de> for LookupsDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LookupsVisitor)
    }
}

struct LookupsVisitor;

impl<'de> Visitor<'de> for LookupsVisitor {
    type Value = LookupsDocument;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an expression, `{trait: email, is: ...}`, or a list of these")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<LookupsDocument, E> {
        Ok(LookupsDocument(vec![StringOrMap::Text(text.to_owned())]))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<LookupsDocument, A::Error> {
        StringOrMapVisitor(PhantomData).visit_map(map).map(|lookup| LookupsDocument(vec![lookup]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, lookups: A) -> Result<LookupsDocument, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(lookups)).map(LookupsDocument)
    }
}
