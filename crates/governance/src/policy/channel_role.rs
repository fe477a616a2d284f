//! `channel_role`: a channel carries only messages of some roles, whatever the channel itself says.

use baton_model::text_id::ChannelId;
use serde::Deserialize;

use super::{Policy, PolicyCheck};

/// Reserves a channel for messages with certain roles, in addition to the channel's own `roles`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ChannelRole {
    /// The channel to restrict.
    pub(crate) channel: ChannelId,
    /// The roles that are allowed on the channel.
    #[schemars(length(min = 1))]
    pub(crate) roles: Vec<String>,
}

/// The policy that keeps messages of that role off a channel.
pub(crate) fn forbids<'p>(
    mut policies: impl Iterator<Item = &'p Policy>,
    channel: &ChannelId,
    role: Option<&str>,
) -> Option<&'p Policy> {
    let carries = |policy: &ChannelRole| role.is_some_and(|role| policy.roles.iter().any(|known| known == role));
    let refuses = |check: &PolicyCheck| match check {
        PolicyCheck::ChannelRole(policy) => policy.channel == *channel && !carries(policy),
        _ => false,
    };
    policies.find(|policy| policy.checks.iter().any(refuses))
}
