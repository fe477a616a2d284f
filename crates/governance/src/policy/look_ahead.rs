//! The `look_ahead` policy check.

use baton_model::span::CalendarSpan;
use baton_model::text_id::ChannelId;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Deserialize;

/// Defers a marketing message while a message with a higher priority is about to go out.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LookAhead {
    /// How soon the other message must be due.
    pub(crate) within: CalendarSpan,
    /// The channels whose messages wait. Defaults to all channels.
    #[serde(default)]
    pub(crate) channels: Vec<ChannelId>,
    /// The channels whose messages they wait for. Defaults to all channels.
    #[serde(default)]
    pub(crate) before: Vec<ChannelId>,
}

impl LookAhead {
    /// Returns whether messages on `channel` wait.
    pub(crate) fn defers(&self, channel: &ChannelId) -> bool {
        self.channels.is_empty() || self.channels.contains(channel)
    }

    /// Returns whether others wait for messages on `channel`.
    pub(crate) fn awaits(&self, channel: &ChannelId) -> bool {
        self.before.is_empty() || self.before.contains(channel)
    }

    /// Returns how far the check looks from `at`.
    pub(crate) fn horizon(&self, at: Timestamp) -> Timestamp {
        self.within.after(at, &TimeZone::UTC)
    }
}
