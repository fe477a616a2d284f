//! What governance needs to know of a message step, and where it looks that up.
//!
//! A send keeps what caps and rules ask of it; how its step wants a "no" handled stays with the documents of its version.

use baton_model::budget::Budget;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::{Category, SendAttributes};
use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, JourneyId, PolicyId, PurposeId, StepId, TemplateId, TopicId};
use baton_rules::Rule;
use jiff::tz::TimeZone;

/// The documents of the versions in use.
pub trait Messages {
    /// The message step of that version; `None` if there is none, and then nothing is sent for it.
    fn message(&self, version: DefinitionsVersion, journey: &JourneyId, step: &StepId) -> Option<Message<'_>>;

    /// The budget that a send is charged to, as it is now.
    fn budget(&self, _send: &SendAttributes) -> Option<Budget> {
        None
    }
}

/// A message step with what its journey says about it.
#[derive(Debug, Clone, Copy)]
pub struct Message<'a> {
    /// The channels, in the order of preference.
    pub channels: &'a [ChannelId],
    /// Which of the channels.
    pub strategy: Strategy,
    /// Which devices get it on a push channel.
    pub devices: Devices,
    /// The providers that its step names; none means the channel's.
    pub providers: &'a [String],
    /// What it is rendered from.
    pub template: &'a TemplateId,
    /// Which checks apply.
    pub category: Category,
    /// 0–100; higher wins.
    pub priority: u8,
    /// The topic it belongs to.
    pub topic: Option<&'a TopicId>,
    /// The purpose it serves.
    pub purpose: Option<&'a PurposeId>,
    /// Its role, such as `urgent`.
    pub role: Option<&'a str>,
    /// The policies its journey names. Those that apply to all are added.
    pub policies: &'a [PolicyId],
    /// Tested before each attempt; false → it is not sent.
    pub guard: Option<&'a Rule>,
    /// The zone of a customer whose own is not known.
    pub fallback_zone: Option<&'a TimeZone>,
    /// How long it may wait.
    pub max_defer: &'a CalendarSpan,
    /// It goes out at the hour, within this time, at which the customer reacts most often.
    pub send_within: Option<&'a CalendarSpan>,
    /// When a cap is full or a message of higher priority takes the slot.
    pub on_capped: OnRefusal,
    /// When a suppression policy that does not say itself refuses.
    pub on_suppressed: OnRefusal,
    /// When no channel reaches the customer.
    pub on_unreachable: OnRefusal,
    /// When it failed, could not be rendered, or expired; [`OnRefusal::Defer`] means the same as a drop.
    pub on_failed: OnRefusal,
}

/// Which channels of a message are used.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Strategy {
    /// The first that reaches the customer.
    FirstReachable,
    /// The one that the customer prefers, as the trait `preferred_channel` says, else the first that reaches them.
    Preferred,
    /// The one on which the customer reacts most often, of those that reach them.
    Affinity,
    /// Each of them, as a send of its own.
    All,
}

/// Which of a customer's devices get a push message. Only devices that one of the message's providers can reach are considered.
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
pub enum OnRefusal {
    /// The message waits until it is allowed, for at most its journey's `max_defer`.
    Defer,
    /// The next reachable channel of the message step is tried. After the last one, the message is dropped.
    Alternate,
    /// The message is not sent.
    Drop,
}
