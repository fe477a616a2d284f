//! A message step: what it asks governance for, and what becomes of the enrolment.

use std::collections::BTreeMap;

pub use baton_governance::ChannelStrategy;
use baton_governance::Devices;
use baton_model::confirmation::Confirmation;
use baton_model::money::Money;
use baton_model::span::CalendarSpan;
use baton_model::survey::SurveyQuestion;
use baton_model::text_id::{ChannelId, TemplateId, TopicId};
use baton_rules::Rule;

use crate::binding::Binding;
use crate::step::Target;

/// Asks for one message, or for one on each of several channels.
#[derive(Debug, Clone)]
pub struct Message {
    /// The channels, in the order of preference; never empty.
    pub channels: Vec<ChannelId>,
    /// Which of the channels.
    pub strategy: ChannelStrategy,
    /// Which devices get it on a push channel.
    pub devices: Devices,
    /// The recipient's address, if that is not the customer.
    pub to: Option<Binding>,
    /// How long it stays in an inbox.
    pub expires_after: Option<CalendarSpan>,
    /// What it is rendered from.
    pub template: TemplateId,
    /// The template's variables; computed when a sender is permitted to send.
    pub vars: BTreeMap<String, Binding>,
    /// Such as `urgent`; a channel may refuse it.
    pub role: Option<String>,
    /// The step's topic, else the journey's.
    pub topic: Option<TopicId>,
    /// Tested when it would be rendered; false → it is not sent.
    pub guard: Option<Rule>,
    /// It goes out at the hour, within this time, at which the customer reacts most often.
    pub send_within: Option<CalendarSpan>,
    /// Whom to ask for delivery; those of the channel if there is none.
    pub providers: Vec<String>,
    /// What it costs beyond the price of its channels.
    pub cost: Money,
    /// The survey question that it asks.
    pub ask: Option<SurveyQuestion>,
    /// The consent that it asks the customer to confirm.
    pub confirm: Option<Confirmation>,
    /// When the enrolment goes on.
    pub advance: Advance,
    /// When a cap, spacing, quiet hours or a message of higher priority refuses.
    pub on_capped: OnRefusal,
    /// When a suppression policy refuses.
    pub on_suppressed: OnRefusal,
    /// When no channel reaches the customer.
    pub on_unreachable: OnRefusal,
    /// When it failed, could not be rendered, expired, or was dropped by an operator.
    pub on_failed: OnRefusal,
}

/// When an enrolment goes on from a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Advance {
    /// When it was decided.
    OnDecision,
    /// When a provider took it.
    OnAccepted,
    /// When it arrived.
    OnDelivered {
        /// The longest wait for it, from its acceptance; then the enrolment goes on all the same.
        timeout: CalendarSpan,
    },
}

/// What a "no" means to the message and its enrolment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OnRefusal {
    /// It waits until it may go.
    Defer,
    /// It is not sent; the enrolment goes on.
    Drop,
    /// The next channel is tried; after the last it is dropped.
    Alternate,
    /// It is not sent; the enrolment exits with the refusal as its reason.
    Exit,
    /// It is not sent; the enrolment goes there.
    Goto(Target),
}
