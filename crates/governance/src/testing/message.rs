//! Parses the message steps of test scenarios, such as `message promo priority=50 channels=email,push on_capped=drop`.

use baton_model::send::Category;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{ChannelId, PolicyId, PurposeId, TemplateId, TopicId};
use baton_rules::{Rule, RuleDocument, RuleNames, RuleSite};
use jiff::tz::TimeZone;

use crate::message::{ChannelStrategy, Devices, MessageSpec, RefusalAction};

/// The settings of a message step: an owned form of [`MessageSpec`].
#[derive(Debug, Clone)]
pub(crate) struct TestMessage {
    pub channels: Vec<ChannelId>,
    pub strategy: ChannelStrategy,
    pub devices: Devices,
    pub template: TemplateId,
    pub category: Category,
    pub priority: u8,
    pub topic: Option<TopicId>,
    pub purpose: Option<PurposeId>,
    pub role: Option<String>,
    pub policies: Vec<PolicyId>,
    pub guard: Option<Rule>,
    pub fallback_zone: Option<TimeZone>,
    pub max_defer: CalendarSpan,
    pub send_within: Option<CalendarSpan>,
    pub on_capped: RefusalAction,
    pub on_suppressed: RefusalAction,
    pub on_unreachable: RefusalAction,
    pub on_failed: RefusalAction,
}

impl Default for TestMessage {
    fn default() -> Self {
        Self {
            channels: vec![ChannelId::new("email").unwrap()],
            strategy: ChannelStrategy::FirstReachable,
            devices: Devices::Latest,
            template: TemplateId::new("hello").unwrap(),
            category: Category::Marketing,
            priority: 50,
            topic: Some(TopicId::new("offers").unwrap()),
            purpose: Some(PurposeId::new("marketing").unwrap()),
            role: None,
            policies: Vec::new(),
            guard: None,
            fallback_zone: None,
            max_defer: "48h".parse().unwrap(),
            send_within: None,
            on_capped: RefusalAction::Defer,
            on_suppressed: RefusalAction::Defer,
            on_unreachable: RefusalAction::Drop,
            on_failed: RefusalAction::Drop,
        }
    }
}

impl TestMessage {
    /// Applies `name=value` options. `names` has the documents that a `guard` rule may refer to.
    pub fn with_options(self, words: &[&str], names: &RuleNames<'_>) -> Self {
        let mut message = self;
        for word in words {
            let (name, value) =
                word.split_once('=').unwrap_or_else(|| panic!("`{word}` is not of the form name=value"));
            message.set(name, value, names);
        }
        message
    }

    fn set(&mut self, name: &str, value: &str, names: &RuleNames<'_>) {
        match name {
            "channels" => self.channels = value.split(',').map(|id| ChannelId::new(id).unwrap()).collect(),
            "strategy" => {
                self.strategy = match value {
                    "all" => ChannelStrategy::All,
                    "preferred" => ChannelStrategy::Preferred,
                    "affinity" => ChannelStrategy::Affinity,
                    _ => ChannelStrategy::FirstReachable,
                };
            }
            "devices" => self.devices = serde_json::from_value(value.into()).unwrap(),
            "category" => self.category = serde_json::from_value(value.into()).unwrap(),
            "priority" => self.priority = value.parse().unwrap(),
            "topic" => self.topic = Some(TopicId::new(value).unwrap()),
            "role" => self.role = Some(value.to_owned()),
            "policies" => self.policies = value.split(',').map(|id| PolicyId::new(id).unwrap()).collect(),
            "guard" => {
                let document = RuleDocument::Expr(value.to_owned());
                self.guard = Some(Rule::compile(&document, RuleSite::STEP, names).unwrap());
            }
            "zone" => self.fallback_zone = baton_model::time::zone(value),
            "max_defer" => self.max_defer = value.parse().unwrap(),
            "send_within" => self.send_within = Some(value.parse().unwrap()),
            "on_capped" => self.on_capped = serde_json::from_value(value.into()).unwrap(),
            "on_suppressed" => self.on_suppressed = serde_json::from_value(value.into()).unwrap(),
            "on_unreachable" => self.on_unreachable = serde_json::from_value(value.into()).unwrap(),
            "on_failed" => self.on_failed = serde_json::from_value(value.into()).unwrap(),
            _ => panic!("unknown message option `{name}`"),
        }
    }

    pub fn as_spec(&self) -> MessageSpec<'_> {
        MessageSpec {
            channels: &self.channels,
            strategy: self.strategy,
            devices: self.devices,
            providers: &[],
            template: &self.template,
            category: self.category,
            priority: self.priority,
            topic: self.topic.as_ref(),
            purpose: self.purpose.as_ref(),
            role: self.role.as_deref(),
            policies: &self.policies,
            guard: self.guard.as_ref(),
            fallback_zone: self.fallback_zone.as_ref(),
            max_defer: &self.max_defer,
            send_within: self.send_within.as_ref(),
            on_capped: self.on_capped,
            on_suppressed: self.on_suppressed,
            on_unreachable: self.on_unreachable,
            on_failed: self.on_failed,
        }
    }
}
