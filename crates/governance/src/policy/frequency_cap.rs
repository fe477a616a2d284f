//! The `frequency_cap` policy check. The limit is exact, because one actor counts all of a customer's messages, and a
//! message counts as soon as it is queued for delivery.

use baton_model::send::{Category, OutboundMessage};
use baton_model::span::CalendarSpan;
use serde::Deserialize;

use super::scope::{MessageScope, is_category_counted};
use super::window::CapWindow;

/// Limits the number of marketing messages that a customer receives in a period. A step's `on_capped` determines what
/// happens to a message over the limit.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FrequencyCap {
    /// Which messages are counted together.
    pub(crate) scope: MessageScope,
    /// The maximum number of messages within the window.
    pub(crate) limit: u32,
    /// The period in which messages are counted.
    pub(crate) window: CapWindow,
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
    pub(crate) is_from_charter: bool,
}

impl FrequencyCap {
    /// Creates the cap for a charter's `max_per_week`: `limit` messages in any seven days.
    pub(crate) fn weekly(limit: u32) -> Self {
        let window = CapWindow::Rolling("7d".parse().expect("`7d` is a valid duration"));
        Self {
            scope: MessageScope::default(),
            limit,
            window,
            look_ahead: None,
            count: Vec::new(),
            is_from_charter: true,
        }
    }

    /// Returns the check's name in decision records.
    pub(crate) fn name(&self) -> &'static str {
        if self.is_from_charter { "charter" } else { "frequency_cap" }
    }

    /// Returns whether `other` counts towards the same limit as `send`. The cap must apply to `send`.
    pub(crate) fn counts_against(&self, send: &OutboundMessage, other: &OutboundMessage) -> bool {
        other.id != send.id
            && is_category_counted(other.kind.category, &self.count)
            && self.scope.groups_together(send, other)
    }

    /// Returns whether the cap's categories and scope include `other`.
    pub(crate) fn can_count(&self, other: &OutboundMessage) -> bool {
        is_category_counted(other.kind.category, &self.count) && self.scope.applies_to(other)
    }
}
