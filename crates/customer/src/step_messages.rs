//! Looks up the settings of message steps in the published documents, for governance (the consent and policy checks).

use std::sync::LazyLock;

use baton_governance::{ChannelStrategy, Devices, MessageLookup, MessageSpec, RefusalAction};
use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::StepKind;
use baton_journey::step::call::CallStep;
use baton_journey::step::message::OnNotSent;
use baton_model::budget::Budget;
use baton_model::conversation::AGENT_REPLY_ID;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::{Category, SendAttributes};
use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, StepId, TemplateId};

static REPLY_TEMPLATE: LazyLock<TemplateId> =
    LazyLock::new(|| AGENT_REPLY_ID.parse().expect("the constant is a valid id"));

/// How long an agent's reply may be deferred. It equals `WhatsApp`'s reply window, so that a reply there can expire
/// with it.
static REPLY_WAIT_MAX: LazyLock<CalendarSpan> = LazyLock::new(|| "24h".parse().expect("`24h` is a valid duration"));

/// The message steps of the versions in use.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StepMessages<'a>(pub &'a DefinitionsLibrary);

impl MessageLookup for StepMessages<'_> {
    fn budget(&self, send: &SendAttributes) -> Option<Budget> {
        self.0.budget(send)
    }

    fn message(&self, version: DefinitionsVersion, journey: &JourneyId, step: &StepId) -> Option<MessageSpec<'_>> {
        if journey.as_str() == AGENT_REPLY_ID {
            return Some(unconditional(&REPLY_TEMPLATE, &REPLY_WAIT_MAX));
        }
        let journey = self.0.version(version)?.journeys.get(journey)?;
        let (_, step) = journey.find(step)?;
        let message = match &step.kind {
            StepKind::Message(message) => message,
            StepKind::Call(call) => return Some(for_call(journey, call)),
            _ => return None,
        };
        Some(MessageSpec {
            channels: &message.channels,
            strategy: message.strategy,
            devices: message.devices,
            providers: &message.providers,
            template: &message.template,
            category: if message.to.is_some() { Category::Transactional } else { journey.category },
            priority: journey.priority,
            topic: message.topic.as_ref(),
            purpose: journey.purpose.as_ref().filter(|_| message.to.is_none()),
            role: message.role.as_deref(),
            policies: &journey.policies,
            guard: message.guard.as_ref(),
            fallback_zone: journey.timezone.as_ref(),
            max_defer: &journey.max_defer,
            send_within: message.send_within.as_ref(),
            on_capped: refusal(message.on_capped),
            on_suppressed: refusal(message.on_suppressed),
            on_unreachable: refusal(message.on_unreachable),
            on_failed: refusal(message.on_failed),
        })
    }
}

/// Returns the settings of a `call` step. Customers do not notice calls, so no policy applies to them.
fn for_call<'a>(journey: &'a Journey, call: &'a CallStep) -> MessageSpec<'a> {
    MessageSpec {
        channels: &call.channels,
        priority: journey.priority,
        ..unconditional(&call.template, &journey.max_defer)
    }
}

/// A transactional message without policies, a guard or a choice of channels.
fn unconditional<'a>(template: &'a TemplateId, max_defer: &'a CalendarSpan) -> MessageSpec<'a> {
    MessageSpec {
        channels: &[],
        strategy: ChannelStrategy::FirstReachable,
        devices: Devices::Latest,
        providers: &[],
        template,
        category: Category::Transactional,
        priority: 100,
        topic: None,
        purpose: None,
        role: None,
        policies: &[],
        guard: None,
        fallback_zone: None,
        max_defer,
        send_within: None,
        on_capped: RefusalAction::Defer,
        on_suppressed: RefusalAction::Defer,
        on_unreachable: RefusalAction::Drop,
        on_failed: RefusalAction::Drop,
    }
}

/// Maps a step's handling of a refusal to its effect on the send. The step itself decides where the enrolment goes
/// after a drop.
fn refusal(refusal: OnNotSent) -> RefusalAction {
    match refusal {
        OnNotSent::Defer => RefusalAction::Defer,
        OnNotSent::Alternate => RefusalAction::Alternate,
        OnNotSent::Drop | OnNotSent::Exit | OnNotSent::Goto(_) => RefusalAction::Drop,
    }
}
