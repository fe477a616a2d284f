//! The `channel_role` policy check. A *role* is a label on a message step, such as `urgent`.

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

/// Returns the first policy that does not allow messages with `role` on `channel`.
pub(crate) fn forbidding_policy<'p>(
    mut policies: impl Iterator<Item = &'p Policy>,
    channel: &ChannelId,
    role: Option<&str>,
) -> Option<&'p Policy> {
    let allows_role =
        |policy: &ChannelRole| role.is_some_and(|role| policy.roles.iter().any(|allowed| allowed == role));
    let refuses = |check: &PolicyCheck| match check {
        PolicyCheck::ChannelRole(policy) => policy.channel == *channel && !allows_role(policy),
        _ => false,
    };
    policies.find(|policy| policy.checks.iter().any(refuses))
}
