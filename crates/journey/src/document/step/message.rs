//! The document syntax of the `message` step of a journey.

use std::collections::BTreeMap;

use baton_governance::Devices;
use baton_model::confirmation::Confirmation;
use baton_model::money::Money;
use baton_model::span::CalendarSpan;
use baton_model::survey::SurveyQuestion;
use baton_model::text_id::{ChannelId, StepId, TemplateId, TopicId};
use baton_rules::RuleDocument;

use crate::document::WORD_BYTES_MAX;
use crate::document::binding::BindingDocument;
use crate::schema::allow_shorthand;

/// The most channels of one message, because each may become a send of its own.
pub(crate) const CHANNELS_MAX: usize = 8;
/// By default, a message that a policy blocks waits.
pub(crate) const ON_BLOCKED_DEFAULT: OnRefusalDocument = OnRefusalDocument::Defer;
/// By default, a message that cannot be delivered is dropped.
pub(crate) const ON_UNDELIVERABLE_DEFAULT: OnRefusalDocument = OnRefusalDocument::Drop;

/// Sends a message, subject to the customer's consent and subscriptions and to the policies. Set exactly one of
/// `channel` and `channels`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "MessageStep")]
pub struct MessageDocument {
    /// The channel to send on.
    #[serde(default)]
    pub channel: Option<ChannelId>,
    /// Several channels, in order of preference.
    #[serde(default)]
    #[schemars(length(min = 1, max = CHANNELS_MAX))]
    pub channels: Option<Vec<ChannelId>>,
    /// How to choose among `channels`. Required if there is more than one.
    #[serde(default)]
    pub strategy: Option<StrategyDocument>,
    /// Which of the customer's devices get the message on a push channel.
    #[serde(default)]
    #[schemars(extend("default" = Devices::default()))]
    pub devices: Option<Devices>,
    /// The address of a recipient other than the customer, such as `customer.traits.manager_email` or
    /// `{value: "#sales"}`. The customer's consent, subscriptions, quiet hours and caps do not apply, and the
    /// suppression list applies to this address.
    #[serde(default)]
    pub to: Option<BindingDocument>,
    /// How long the message stays in an inbox.
    #[serde(default)]
    pub expires_after: Option<CalendarSpan>,
    /// The id of the template to render, or the fields of a template that only this step uses. Its `id` then defaults
    /// to the ids of the journey and the step, as in `welcome-send`.
    #[schemars(schema_with = "crate::schema::id_or_template")]
    pub template: TemplateId,
    /// The values of the template's variables, by name. Every variable without a default needs one.
    #[serde(default)]
    pub vars: BTreeMap<String, BindingDocument>,
    /// A label, such as `urgent`, that channels can require and policies can exempt.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub role: Option<String>,
    /// The subscription topic of this message. Defaults to the journey's topic.
    #[serde(default)]
    pub topic: Option<TopicId>,
    /// A rule that is evaluated right before each delivery attempt. If it is false, the message is not sent. It can
    /// read `vars`, with their catalog items.
    #[serde(default)]
    pub guard: Option<RuleDocument>,
    /// When to send the message.
    #[serde(default)]
    #[schemars(extend("default" = SendTimeDocument::default()))]
    pub send_time: Option<SendTimeDocument>,
    /// The providers to try, in order. Defaults to the channel's providers.
    #[serde(default)]
    pub providers: Vec<String>,
    /// What the message costs in addition to the price of its channel, such as the expected cost of a voucher. It
    /// counts once, even if the message goes to several channels or devices.
    #[serde(default)]
    pub cost: Option<Money>,
    /// A survey question that the message asks.
    #[serde(default)]
    pub ask: Option<SurveyQuestion>,
    /// A consent that the message asks the customer to confirm (double opt-in).
    #[serde(default)]
    pub confirm: Option<Confirmation>,
    /// When the enrolment continues at the next step.
    #[serde(default)]
    #[schemars(extend("default" = AdvanceDocument::default()))]
    pub advance: Option<AdvanceDocument>,
    /// What happens if a frequency cap or a message with a higher priority blocks this one. `exit` and `goto` also
    /// apply if `min_gap`, `spacing` or `quiet_hours` drops it.
    #[serde(default)]
    #[schemars(extend("default" = ON_BLOCKED_DEFAULT))]
    pub on_capped: Option<OnRefusalDocument>,
    /// What happens if `suppress_while` or `require_before` blocks the message. If that check has its own `action`, it
    /// decides whether the message waits.
    #[serde(default)]
    #[schemars(extend("default" = ON_BLOCKED_DEFAULT))]
    pub on_suppressed: Option<OnRefusalDocument>,
    /// What happens if the customer cannot be reached on any of the channels.
    #[serde(default)]
    #[schemars(extend("default" = ON_UNDELIVERABLE_DEFAULT))]
    pub on_unreachable: Option<OnRefusalDocument>,
    /// What happens if the message fails permanently, cannot be rendered or expires. `defer` is not allowed here.
    #[serde(default)]
    #[schemars(extend("default" = ON_UNDELIVERABLE_DEFAULT))]
    pub on_failed: Option<OnRefusalDocument>,
}

/// How a message step chooses among several channels.
#[derive(Debug, Clone, Copy, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "ChannelStrategy")]
pub enum StrategyDocument {
    /// The first channel on which the customer can be reached.
    FirstReachable,
    /// The channel in the customer's trait `preferred_channel`, or else the first reachable one.
    Preferred,
    /// The reachable channel on which the customer engages most often.
    Affinity,
    /// Every channel, each as a separate message.
    All,
}

/// When a message is sent.
#[derive(Debug, Clone, Copy, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "SendTime")]
pub enum SendTimeDocument {
    /// As soon as the policies allow.
    #[default]
    Now,
    /// At the hour at which the customer engages most often, and no later than `within` from now. Only for marketing
    /// journeys.
    Optimise {
        /// The longest time to wait for that hour.
        within: CalendarSpan,
    },
}

/// When an enrolment continues after a message step.
#[derive(Debug, Clone, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Advance")]
pub enum AdvanceDocument {
    /// As soon as Baton has decided about the message, without waiting for a provider.
    OnDecision,
    /// When a provider has accepted the message.
    #[default]
    OnAccepted,
    /// When the provider reports the delivery, or at the latest `timeout` after it accepted the message.
    OnDelivered {
        /// The longest time to wait for the delivery report.
        timeout: CalendarSpan,
    },
}

/// What a message step does when its message cannot be sent.
#[derive(Debug, Clone, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "OnNotSent", transform = allow_shorthand)]
pub enum OnRefusalDocument {
    /// Waits until the message can be sent, for at most the journey's `max_defer`.
    Defer,
    /// Drops the message and continues at the next step.
    Drop,
    /// Tries the next of the step's `channels`, and drops the message after the last one.
    Alternate,
    /// Drops the message and ends the enrolment.
    Exit,
    /// Drops the message and continues at the given step.
    Goto(StepId),
}
