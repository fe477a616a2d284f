//! The `min_gap` policy check as its author writes it.

use baton_model::send::Category;
use serde::Deserialize;

use super::DeferOrDrop;
use super::gap::MessageGap;
use super::scope::MessageScope;

/// Keeps a marketing message a minimum time after the customer's other messages.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MinGap")]
pub struct MinGapDocument {
    /// The minimum time between two messages.
    pub(crate) gap: MessageGap,
    /// Which messages must keep the gap from each other.
    #[serde(default)]
    pub(crate) scope: MessageScope,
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
