//! A compiled source.

use baton_model::text_id::SourceId;
use baton_rules::Formula;

use crate::line::Line;
use crate::signature::Scheme;

/// Where payloads come from, and what becomes of them.
#[derive(Debug, Clone)]
pub struct Source {
    /// Its id.
    pub id: SourceId,
    /// Where.
    pub origin: Origin,
    /// It takes nothing.
    pub is_paused: bool,
    pub(crate) format: BodyFormat,
    /// The lists to go through, outermost first.
    pub(crate) each: Vec<Formula>,
    pub(crate) lines: Vec<Line>,
    /// Their numbers in message ids. Empty if those are their positions.
    pub(crate) numbers: Vec<usize>,
}

/// Where payloads come from.
#[derive(Debug, Clone)]
pub enum Origin {
    /// They are posted: signed so, or else with a key.
    Webhook(Option<Signature>),
    /// They are read.
    Topic(Topic),
}

/// How requests are signed.
#[derive(Debug, Clone)]
pub struct Signature {
    /// How.
    pub scheme: Scheme,
    /// With what, as the nodes' configuration names it.
    pub secret: String,
}

/// A topic of Kafka or a stream of NATS.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Topic {
    /// Which of the two.
    pub kind: BrokerKind,
    /// As the nodes' configuration names it.
    pub connection: String,
    /// As the broker names it.
    pub name: String,
    /// Where a partition is begun that was never read.
    pub start: Start,
}

impl Topic {
    /// What offsets are kept under: `shop/orders`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.connection, self.name)
    }
}

/// What a broker speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, serde::Serialize)]
#[serde(rename_all = "snake_case")]
pub enum BrokerKind {
    /// Kafka.
    Kafka,
    /// NATS `JetStream`.
    Nats,
}

impl BrokerKind {
    /// Its word in documents and in the configuration.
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
pub enum Start {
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
