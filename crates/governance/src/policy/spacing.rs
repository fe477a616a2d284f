//! The `spacing` policy check, and the compiled form that it shares with `min_gap`. Both keep a minimum time between
//! messages.

use baton_model::send::{Category, OutboundMessage};
use baton_model::text_id::ChannelId;
use serde::Deserialize;

use super::DeferOrDrop;
use super::gap::MessageGap;
use super::min_gap::MinGapDocument;
use super::scope::{MessageScope, is_category_counted};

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
    pub(crate) gap: MessageGap,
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

/// A compiled `min_gap` or `spacing` check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Spacing {
    between: SpacingScope,
    pub gap: MessageGap,
    count: Vec<Category>,
    pub action: DeferOrDrop,
    /// Whether one message may go out on several channels without a gap between them.
    together: bool,
}

/// The messages that a gap separates.
#[derive(Debug, Clone, PartialEq, Eq)]
enum SpacingScope {
    /// `min_gap`: any two messages that the scope groups together.
    Scope(MessageScope),
    /// `spacing`: a message on `channel` from earlier messages on the channels in `after`.
    Channels { channel: ChannelId, after: Vec<ChannelId> },
}

impl Spacing {
    /// Returns the check's name in decision records.
    pub fn name(&self) -> &'static str {
        match self.between {
            SpacingScope::Scope(_) => "min_gap",
            SpacingScope::Channels { .. } => "spacing",
        }
    }

    /// Returns whether the check can block `send`.
    pub fn applies_to(&self, send: &OutboundMessage) -> bool {
        match &self.between {
            SpacingScope::Scope(scope) => scope.applies_to(send),
            SpacingScope::Channels { channel, .. } => send.kind.channel == *channel,
        }
    }

    /// Returns whether `send` must keep the gap after `other`. The check must apply to `send`.
    pub fn counts_against(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        let same_visit =
            (send.enrolment, &send.kind.step, send.visit) == (other.enrolment, &other.kind.step, other.visit);
        if (same_visit && self.together) || !is_category_counted(other.kind.category, &self.count) {
            return false;
        }
        match &self.between {
            SpacingScope::Scope(scope) => scope.groups_together(send, other),
            SpacingScope::Channels { after, .. } => after.contains(&other.kind.channel),
        }
    }

    /// Returns whether `other` can start a gap for any later message.
    pub fn can_count(&self, other: &OutboundMessage) -> bool {
        let is_in_scope = match &self.between {
            SpacingScope::Scope(scope) => scope.applies_to(other),
            SpacingScope::Channels { after, .. } => after.contains(&other.kind.channel),
        };
        is_in_scope && is_category_counted(other.kind.category, &self.count)
    }
}

impl From<MinGapDocument> for Spacing {
    fn from(document: MinGapDocument) -> Self {
        let MinGapDocument { gap, scope, count, action, together } = document;
        Self { between: SpacingScope::Scope(scope), gap, count, action, together: together.unwrap_or_default() }
    }
}

impl From<SpacingDocument> for Spacing {
    fn from(document: SpacingDocument) -> Self {
        let SpacingDocument { channel, after, gap, count, action, together } = document;
        let between = SpacingScope::Channels { channel, after };
        Self { between, gap, count, action, together: together.unwrap_or_default() }
    }
}
