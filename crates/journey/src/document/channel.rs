//! The fields of a `Channel` document, as its author writes them.

use baton_model::money::Money;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::ChannelId;

/// A way to reach customers, such as email or SMS. Providers deliver its messages.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Channel")]
pub struct ChannelDocument {
    /// The channel's id, such as `email`, unique among channels.
    pub id: ChannelId,
    /// The type of the channel, which determines the address that a customer needs.
    #[serde(rename = "type")]
    pub address: ChannelKind,
    /// The trait that contains the customer's id in a chat service, such as `telegram_id`. Required with `type: chat`,
    /// and not allowed with other types.
    #[serde(rename = "trait")]
    pub chat_trait: Option<String>,
    /// Restricts the channel to messages with one of these roles. By default it carries all messages.
    #[serde(default)]
    pub roles: Vec<String>,
    /// The providers to try, in order, by their names in the node configuration. Defaults to the providers that the
    /// configuration assigns to the channel.
    #[serde(default)]
    pub providers: Vec<String>,
    /// If `true`, a message whose outcome is unknown is not retried, so it may be lost. If `false`, it is retried, so
    /// it may arrive twice. By default it is retried, unless it is marketing and a provider's recipe has no
    /// idempotency key.
    pub at_most_once: Option<bool>,
    /// The price of one message or one part of an SMS, such as `0.07`. All costs, budgets and goal values of a cluster
    /// share one currency.
    #[serde(default)]
    pub cost: Option<Money>,
    /// What `cost` is the price of. Defaults to `part`.
    #[serde(default)]
    pub cost_per: Option<CostPer>,
    /// It has no effect, but stored documents can have it.
    #[serde(default)]
    #[schemars(skip)]
    pub ignore_machines: Option<bool>,
}

/// What a channel charges for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum CostPer {
    /// Each message, however long it is.
    Message,
    /// Each part of an SMS, as most providers do. A message on another type of channel has one part.
    Part,
}
