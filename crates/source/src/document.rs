//! `kind: Source`, as its author writes it.

use std::fmt;
use std::marker::PhantomData;

use baton_model::address::AddressKind;
use baton_model::span::Span;
use baton_model::text_id::{Owner, SourceId};
use baton_model::value::Value;
use baton_rules::OneOrMany;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use crate::signature::{Encoding, Hash};
use crate::source::{BodyFormat, Start};

/// A source of the right form. [`SourceDocument::compile`] checks the rest.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SourceDocument {
    /// Its id.
    pub id: SourceId,
    /// Who answers for it.
    pub owner: Option<Owner>,
    pub(crate) webhook: Option<WebhookDocument>,
    pub(crate) kafka: Option<KafkaDocument>,
    pub(crate) nats: Option<NatsDocument>,
    #[serde(default)]
    pub(crate) paused: bool,
    #[serde(default)]
    pub(crate) format: BodyFormat,
    #[serde(default)]
    pub(crate) each: OneOrMany<String>,
    pub(crate) events: Option<Vec<LineDocument>>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WebhookDocument {
    pub verify: Option<TextOr<SchemeDocument>>,
    pub secret: Option<String>,
}

/// How a sender signs, as its author writes it.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SchemeDocument {
    pub(crate) hmac: Hash,
    pub(crate) header: String,
    pub(crate) over: Option<String>,
    #[serde(default)]
    pub(crate) prefix: String,
    #[serde(default)]
    pub(crate) encoding: Encoding,
    /// The header that has it.
    pub(crate) timestamp: Option<String>,
    pub(crate) tolerance: Option<Span>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct KafkaDocument {
    pub connection: String,
    pub topic: String,
    #[serde(default)]
    pub start: Start,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NatsDocument {
    pub connection: String,
    pub stream: String,
    #[serde(default)]
    pub start: Start,
}

/// One of `events`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LineDocument {
    pub when: Option<String>,
    pub customer: Option<Lookups>,
    pub event: Option<TextOr<NameDocument>>,
    pub id: Option<String>,
    pub timestamp: Option<String>,
    #[serde(default)]
    pub historical: bool,
    pub traits: Option<Value>,
    pub properties: Option<Value>,
    pub context: Option<Value>,
}

/// `{expr: ..}`: a name that is computed.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NameDocument {
    pub expr: String,
}

/// `{trait: email, is: ..}`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LookupDocument {
    pub r#trait: AddressKind,
    pub is: String,
}

/// A text, or a map that says more.
#[derive(Debug, Clone)]
pub(crate) enum TextOr<T> {
    Text(String),
    Map(T),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for TextOr<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(TextOrVisitor(PhantomData))
    }
}

struct TextOrVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for TextOrVisitor<T> {
    type Value = TextOr<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or a map")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(TextOr::Text(text.to_owned()))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(TextOr::Map)
    }
}

/// The lookups to a customer, in the order in which they are tried. One alone may be written without the list.
#[derive(Debug, Clone)]
pub(crate) struct Lookups(pub Vec<TextOr<LookupDocument>>);

impl<'de> Deserialize<'de> for Lookups {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LookupsVisitor)
    }
}

struct LookupsVisitor;

impl<'de> Visitor<'de> for LookupsVisitor {
    type Value = Lookups;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an expression, `{trait: email, is: ...}`, or a list of these")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Lookups, E> {
        Ok(Lookups(vec![TextOr::Text(text.to_owned())]))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Lookups, A::Error> {
        TextOrVisitor(PhantomData).visit_map(map).map(|way| Lookups(vec![way]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, lookups: A) -> Result<Lookups, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(lookups)).map(Lookups)
    }
}
