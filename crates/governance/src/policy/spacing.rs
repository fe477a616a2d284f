//! Row 6 of the pipeline: messages keep a distance, by scope (`min_gap`) or from channel to channel (`spacing`).

use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::ChannelId;
use serde::Deserialize;

use super::DeferOrDrop;
use super::gap::Gap;
use super::min_gap::MinGapDocument;
use super::scope::{Scope, counts};

/// Keeps a marketing message on one channel a minimum time after messages on certain channels.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Spacing")]
pub struct SpacingDocument {
    /// The channel whose messages must keep the gap.
    pub(crate) channel: ChannelId,
    /// The channels whose messages start the gap.
    pub(crate) after: Vec<ChannelId>,
    /// The minimum time between the messages.
    pub(crate) gap: Gap,
    /// Set to `[service]` to let service messages start a gap too. Marketing messages always do, and transactional ones
    /// never do.
    #[serde(default)]
    #[schemars(extend("items" = {"const": Category::Service}))]
    pub(crate) count: Vec<Category>,
    /// What happens to a message that comes too early.
    #[serde(default)]
    pub(crate) action: DeferOrDrop,
    /// If `true`, a message with `strategy: all` is sent on all its channels at once. Otherwise they keep the gap too.
    #[serde(default)]
    #[schemars(extend("default" = bool::default()))]
    pub(crate) together: Option<bool>,
}

/// A distance that messages keep.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Spacing {
    between: Between,
    pub gap: Gap,
    count: Vec<Category>,
    pub action: DeferOrDrop,
    /// The sends of one visit are one message, and keep none among themselves.
    together: bool,
}

/// Which messages keep it.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Between {
    /// Those of a scope.
    Scope(Scope),
    /// One on a channel from those on other channels.
    Channels { channel: ChannelId, after: Vec<ChannelId> },
}

impl Spacing {
    /// Its name in a check.
    pub fn name(&self) -> &'static str {
        match self.between {
            Between::Scope(_) => "min_gap",
            Between::Channels { .. } => "spacing",
        }
    }

    /// Whether a message keeps it at all.
    pub fn concerns(&self, send: &OutboundMessage) -> bool {
        match &self.between {
            Between::Scope(scope) => scope.concerns(send),
            Between::Channels { channel, .. } => send.kind.channel == *channel,
        }
    }

    /// Whether `send`, which is concerned, keeps it from `other`.
    pub fn joins(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        let one_visit =
            (send.enrolment, &send.kind.step, send.visit) == (other.enrolment, &other.kind.step, other.visit);
        if (one_visit && self.together) || !counts(other.kind.category, &self.count) {
            return false;
        }
        match &self.between {
            Between::Scope(scope) => scope.joins(send, other),
            Between::Channels { after, .. } => after.contains(&other.kind.channel),
        }
    }

    /// Whether a message can have to keep it from `other`.
    pub fn counts(&self, other: &OutboundMessage) -> bool {
        let joins = match &self.between {
            Between::Scope(scope) => scope.concerns(other),
            Between::Channels { after, .. } => after.contains(&other.kind.channel),
        };
        joins && counts(other.kind.category, &self.count)
    }
}

impl From<MinGapDocument> for Spacing {
    fn from(document: MinGapDocument) -> Self {
        let MinGapDocument { gap, scope, count, action, together } = document;
        Self { between: Between::Scope(scope), gap, count, action, together: together.unwrap_or_default() }
    }
}

impl From<SpacingDocument> for Spacing {
    fn from(document: SpacingDocument) -> Self {
        let SpacingDocument { channel, after, gap, count, action, together } = document;
        let between = Between::Channels { channel, after };
        Self { between, gap, count, action, together: together.unwrap_or_default() }
    }
}
