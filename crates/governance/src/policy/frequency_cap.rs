//! `frequency_cap`: at most so many messages within a window. Exact: one customer's actor counts them, and a message that
//! is in the outbox holds its place from its decision on.

use baton_model::send::{Category, OutboundMessage};
use baton_model::span::CalendarSpan;
use serde::Deserialize;

use super::scope::{Scope, counts};
use super::window::Window;

/// Limits the number of marketing messages that a customer receives in a period. A step's `on_capped` determines what
/// happens to a message over the limit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrequencyCap {
    /// Which messages are counted together.
    pub(crate) scope: Scope,
    /// The maximum number of messages within the window.
    pub(crate) limit: u32,
    /// The period in which messages are counted.
    pub(crate) window: Window,
    /// Reserves room under the cap for messages with a higher priority that are due within this time. By default
    /// nothing is reserved.
    #[serde(default)]
    pub(crate) look_ahead: Option<CalendarSpan>,
    /// Set to `[service]` to count service messages too. Marketing messages always count, and transactional ones never
    /// do.
    #[serde(default)]
    #[schemars(extend("items" = {"const": Category::Service}))]
    pub(crate) count: Vec<Category>,
    /// Whether the cap is the `max_per_week` of a charter.
    #[serde(skip)]
    pub(crate) is_promise: bool,
}

impl FrequencyCap {
    /// So many messages in any seven days, as a charter promises.
    pub(crate) fn weekly(limit: u32) -> Self {
        let window = Window::Rolling("7d".parse().expect("it is a span"));
        Self { scope: Scope::default(), limit, window, look_ahead: None, count: Vec::new(), is_promise: true }
    }

    /// Its name in a check.
    pub(crate) fn name(&self) -> &'static str {
        if self.is_promise { "charter" } else { "frequency_cap" }
    }

    /// Whether `other` takes a place that `send`, which is concerned, could need.
    pub(crate) fn joins(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        other.id != send.id && counts(other.kind.category, &self.count) && self.scope.joins(send, other)
    }

    /// Whether `other` can take a place at all.
    pub(crate) fn counts(&self, other: &OutboundMessage) -> bool {
        counts(other.kind.category, &self.count) && self.scope.concerns(other)
    }
}
