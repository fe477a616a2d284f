//! A compiled `message` step: the message to send, and how the enrolment continues after each outcome.

use std::collections::BTreeMap;

pub use baton_governance::ChannelStrategy;
use baton_governance::Devices;
use baton_model::confirmation::Confirmation;
use baton_model::money::Money;
use baton_model::span::CalendarSpan;
use baton_model::survey::SurveyQuestion;
use baton_model::text_id::{ChannelId, TemplateId, TopicId};
use baton_rules::Rule;

use crate::binding::ValueBinding;
use crate::step::StepTarget;

/// Requests one message, or one on each of several channels.
#[derive(Debug, Clone)]
pub struct MessageStep {
    /// The channels, in the order of preference; never empty.
    pub channels: Vec<ChannelId>,
    /// How to choose among the channels.
    pub strategy: ChannelStrategy,
    /// Which devices get it on a push channel.
    pub devices: Devices,
    /// The recipient's address, if that is not the customer.
    pub to: Option<ValueBinding>,
    /// How long it stays in an inbox.
    pub expires_after: Option<CalendarSpan>,
    /// The template to render.
    pub template: TemplateId,
    /// The template's variables. They are evaluated when a delivery attempt is permitted.
    pub vars: BTreeMap<String, ValueBinding>,
    /// A label such as `urgent`, which channels can require.
    pub role: Option<String>,
    /// The step's topic, else the journey's.
    pub topic: Option<TopicId>,
    /// A rule that is evaluated just before rendering. If it is false, the message is not sent.
    pub guard: Option<Rule>,
    /// If set, the message waits up to this long for the hour at which the customer engages most often.
    pub send_within: Option<CalendarSpan>,
    /// The providers to try. If empty, the channel's providers are used.
    pub providers: Vec<String>,
    /// What it costs beyond the price of its channels.
    pub cost: Money,
    /// The survey question that it asks.
    pub question: Option<SurveyQuestion>,
    /// The consent that it asks the customer to confirm.
    pub confirm: Option<Confirmation>,
    /// When the enrolment continues.
    pub advance: MessageAdvance,
    /// Applies if a frequency cap, spacing, quiet hours or a message of higher priority blocks the message.
    pub on_capped: OnNotSent,
    /// Applies if a suppression policy blocks the message.
    pub on_suppressed: OnNotSent,
    /// Applies if no channel reaches the customer.
    pub on_unreachable: OnNotSent,
    /// Applies if the message fails, cannot be rendered, expires, or is dropped by an operator.
    pub on_failed: OnNotSent,
}

/// When an enrolment continues after a message step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageAdvance {
    /// As soon as Baton has decided about the message.
    OnDecision,
    /// When a provider has accepted the message.
    OnAccepted,
    /// When the provider reports the delivery.
    OnDelivered {
        /// How long after acceptance the enrolment continues even without a report.
        timeout: CalendarSpan,
    },
}

/// What happens to a message that cannot be sent, and to its enrolment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnNotSent {
    /// The message waits until it can be sent.
    Defer,
    /// The message is dropped, and the enrolment continues.
    Drop,
    /// The next channel is tried. After the last one, the message is dropped.
    Alternate,
    /// The message is dropped, and the enrolment ends with the cause as its exit reason.
    Exit,
    /// The message is dropped, and the enrolment continues at this target.
    Goto(StepTarget),
}
