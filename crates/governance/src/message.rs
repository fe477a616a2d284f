//! The settings of a journey's message step that governance needs, and the trait through which it looks them up.
//!
//! A send (one message to one customer on one channel) stores only the fields that frequency caps and rules read. Other
//! settings, such as how to handle a refusal, are looked up in the version of the documents that created it.

use baton_model::budget::Budget;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::{Category, SendAttributes};
use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, JourneyId, PolicyId, PurposeId, StepId, TemplateId, TopicId};
use baton_rules::Rule;
use jiff::tz::TimeZone;

/// Looks up message steps in the versions of the documents that are in use.
pub trait MessageLookup {
    /// Returns the settings of a message step. If this is `None`, the step does not exist and nothing is sent.
    fn message(&self, version: DefinitionsVersion, journey: &JourneyId, step: &StepId) -> Option<MessageSpec<'_>>;

    /// Returns the current spending budget that a send is charged to, if any.
    fn budget(&self, _send: &SendAttributes) -> Option<Budget> {
        None
    }
}

/// The settings of a message step, including those that it inherits from its journey.
#[derive(Debug, Clone, Copy)]
pub struct MessageSpec<'a> {
    /// The channels, in the order of preference.
    pub channels: &'a [ChannelId],
    /// How to choose among `channels`.
    pub strategy: ChannelStrategy,
    /// Which devices get the message on a push channel.
    pub devices: Devices,
    /// The providers that the step names. If empty, the channel's providers are used.
    pub providers: &'a [String],
    /// The template that the message is rendered from.
    pub template: &'a TemplateId,
    /// Transactional, service or marketing, which determines the checks that apply.
    pub category: Category,
    /// From 0 to 100. The higher priority wins when a frequency cap is full.
    pub priority: u8,
    /// The topic that the customer must be subscribed to.
    pub topic: Option<&'a TopicId>,
    /// The purpose that the customer must have consented to.
    pub purpose: Option<&'a PurposeId>,
    /// A label such as `urgent`, which channels can require and policies can exempt.
    pub role: Option<&'a str>,
    /// The policies that the journey lists. Policies with `applies_to: all` apply as well.
    pub policies: &'a [PolicyId],
    /// A rule that is evaluated before each attempt. If it is false, the message is not sent.
    pub guard: Option<&'a Rule>,
    /// The time zone to assume if the customer's is unknown.
    pub fallback_zone: Option<&'a TimeZone>,
    /// How long the message may wait before it expires.
    pub max_defer: &'a CalendarSpan,
    /// If set, the message waits up to this long for the hour at which the customer is most likely to interact.
    pub send_within: Option<&'a CalendarSpan>,
    /// The action when a frequency cap is full, or a higher priority displaces the message.
    pub on_capped: RefusalAction,
    /// The action when a suppression rule without its own `action` blocks the message.
    pub on_suppressed: RefusalAction,
    /// The action when no channel reaches the customer.
    pub on_unreachable: RefusalAction,
    /// The action when the message fails, cannot be rendered or expires. [`RefusalAction::Defer`] acts as a drop here.
    pub on_failed: RefusalAction,
}

/// Which channels of a message are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChannelStrategy {
    /// The first channel that reaches the customer.
    FirstReachable,
    /// The channel in the customer's trait `preferred_channel`, or else the first that reaches them.
    Preferred,
    /// The reachable channel on which the customer is most likely to interact.
    Affinity,
    /// Every channel, each as a separate send.
    All,
}

/// Which of a customer's devices get a push message. Only devices that one of the message's providers can reach are
/// considered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "PushDevices")]
pub enum Devices {
    /// The most recently seen device.
    #[default]
    Latest,
    /// Every device. Frequency caps and gaps count this as one message.
    All,
}

/// What happens to a message that a check blocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "SuppressionAction")]
pub enum RefusalAction {
    /// The message waits until it is allowed, for at most its journey's `max_defer`.
    Defer,
    /// The next reachable channel of the message step is tried. After the last one, the message is dropped.
    Alternate,
    /// The message is not sent.
    Drop,
}
