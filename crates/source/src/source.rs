//! A compiled source.

use baton_model::text_id::SourceId;
use baton_rules::Formula;

use crate::event_mapping::EventMapping;
use crate::signature::SignatureScheme;

/// An event source: where its payloads come from, and how they map to events.
#[derive(Debug, Clone)]
pub struct Source {
    /// Its id.
    pub id: SourceId,
    /// Where payloads come from.
    pub origin: SourceOrigin,
    /// Whether the source currently accepts no payloads.
    pub is_paused: bool,
    pub(crate) format: BodyFormat,
    /// Expressions for the nested lists of items, outermost first.
    pub(crate) each: Vec<Formula>,
    pub(crate) mappings: Vec<EventMapping>,
    /// The number that each mapping has in message ids. Empty if the numbers equal the positions.
    pub(crate) numbers: Vec<usize>,
}

/// Where payloads come from.
#[derive(Debug, Clone)]
pub enum SourceOrigin {
    /// POST requests, authenticated by this signature or else by an API key.
    Webhook(Option<WebhookSignature>),
    /// Records read from a broker.
    Topic(BrokerTopic),
}

/// How requests are signed.
#[derive(Debug, Clone)]
pub struct WebhookSignature {
    /// The signature scheme.
    pub scheme: SignatureScheme,
    /// The name of the secret in the node configuration.
    pub secret: String,
}

/// A topic of Kafka or a stream of NATS.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct BrokerTopic {
    /// The type of broker.
    pub kind: BrokerKind,
    /// The name of the connection in the node configuration.
    pub connection: String,
    /// The name of the topic or stream at the broker.
    pub name: String,
    /// Where to start in a partition that has never been read.
    pub start: StartPosition,
}

impl BrokerTopic {
    /// Returns the key under which offsets are stored, such as `shop/orders`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.connection, self.name)
    }
}

/// A supported type of message broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BrokerKind {
    /// Kafka.
    Kafka,
    /// NATS `JetStream`.
    Nats,
}

impl BrokerKind {
    /// Returns the name used in documents and in the configuration.
    pub fn name(self) -> &'static str {
        match self {
            Self::Kafka => "kafka",
            Self::Nats => "nats",
        }
    }
}

/// Where a source starts reading a topic or stream for the first time.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    serde::Deserialize,
    serde::Serialize,
    schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "StartPosition")]
pub enum StartPosition {
    /// At the oldest record.
    #[default]
    Earliest,
    /// After the newest record.
    Latest,
}

/// The format of a source's payloads.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "PayloadFormat")]
pub(crate) enum BodyFormat {
    /// JSON, newline-delimited JSON or a URL-encoded form.
    #[default]
    Json,
    /// `CloudEvents` 1.0 in binary, structured or batched mode.
    CloudEvents,
}
