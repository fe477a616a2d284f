//! Builds the data to preview a template for a customer. Nothing is stored.

use std::sync::Arc;

use baton_journey::journey::{EntryTrigger, JOURNEY_STARTED, Journey};
use baton_journey::step::StepKind;
use baton_journey::step::message::MessageStep;
use baton_model::history::{HistorySource as _, StoredEvent};
use baton_model::text_id::{ChannelId, EventName, JourneyId, StepId, TemplateId};
use baton_model::value::{EncodedFields, Fields};
use jiff::Timestamp;

use super::Customer;
use crate::commands::permit::addresses::other_recipient;
use crate::commands::permit::own_items::add_own_items;
use crate::commands::permit::{defaults, event_fields, variables};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{DecisionEnvironment, Enrolment};

/// Selects the message step for a preview, and overrides its data.
#[derive(Debug, Clone, Default)]
pub struct SampleOptions {
    /// Only steps of this journey.
    pub journey: Option<JourneyId>,
    /// Only this step.
    pub step: Option<StepId>,
    /// The entry event to use.
    pub event: Option<StoredEvent>,
    /// Overrides for fields of the context.
    pub context: Fields,
    /// Overrides for the step's variables.
    pub vars: Fields,
}

/// The data that a template would be rendered with, apart from the customer's profile.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TemplateSample {
    /// The step that would send it; none if no journey sends it.
    pub step: Option<(JourneyId, StepId)>,
    /// Its channels.
    pub channels: Vec<ChannelId>,
    /// Its recipient, if that is not the customer.
    pub to: Option<String>,
    /// The event that started the enrolment.
    pub event: Fields,
    /// The context of the enrolment.
    pub context: Fields,
    /// The `vars` of the step.
    pub vars: Fields,
}

/// A step that sends the template.
type SendingStep<'j> = (&'j Arc<Journey>, &'j StepId, &'j MessageStep);

impl Customer {
    /// Returns the data to preview a published template. All events must be in memory.
    ///
    /// It uses a step that sends the template, preferably in a journey in which the customer is enrolled. The event is
    /// that enrolment's entry event, or else the latest one that could have triggered the journey.
    pub fn sample(
        &mut self,
        template: &TemplateId,
        options: SampleOptions,
        environment: &DecisionEnvironment<'_>,
    ) -> TemplateSample {
        let mut turn = self.dry_run_turn(environment);
        let current = Arc::clone(&turn.current);
        let steps = current.journeys.values().flat_map(|journey| journey.steps.iter().map(move |step| (journey, step)));
        let senders = steps.filter_map(|(journey, step)| match &step.kind {
            StepKind::Message(message) if message.template == *template => Some((journey, &step.id, &**message)),
            _ => None,
        });
        let is_selected = |(journey, step, _): &SendingStep<'_>| {
            options.journey.as_ref().is_none_or(|id| *id == journey.id)
                && options.step.as_ref().is_none_or(|id| id == *step)
        };
        let senders: Vec<SendingStep<'_>> = senders.filter(is_selected).collect();
        let entered =
            |(journey, ..): &&SendingStep<'_>| enrolment(&turn, journey).map(|enrolment| enrolment.entered_at);
        // Reversed, so that the first step wins a tie.
        let sender = senders.iter().rev().max_by_key(entered).copied();
        let enrolment = sender.and_then(|(journey, ..)| enrolment(&turn, journey));
        let event = options.event.map(Arc::new);
        let is_given = event.is_some();
        let event = event.or_else(|| enrolment.map(|enrolment| Arc::clone(&enrolment.event)));
        let event = event.or_else(|| sender.and_then(|(journey, ..)| newest_event(&turn, journey)));
        let context = enrolment.filter(|_| !is_given).map(Enrolment::context);
        let context = context.or_else(|| event.as_ref().map(|event| &event.properties));
        let mut context = context.map_or_default(EncodedFields::to_fields);
        context.extend(options.context);
        let mut vars = current.templates.get(template).map_or_default(defaults);
        let mut to = None;
        if let Some((journey, _, message)) = sender {
            let encoded = EncodedFields::from(&context);
            let view = EvaluationView { journey: Some(journey), context: Some(&encoded), ..EvaluationView::default() };
            vars.extend(variables(&mut turn, message, view));
            to = other_recipient(&mut turn, message, view);
        }
        vars.extend(options.vars);
        if let Some(template) = current.templates.get(template) {
            add_own_items(&turn, &current, template, &mut vars);
        }
        TemplateSample {
            step: sender.map(|(journey, step, _)| (journey.id.clone(), step.clone())),
            channels: sender.map_or_default(|(.., message)| message.channels.clone()),
            to,
            event: event.map_or_default(|event| event_fields(&event)),
            context,
            vars,
        }
    }
}

/// The customer's newest enrolment in a journey.
fn enrolment<'t>(turn: &'t Turn<'_>, journey: &Journey) -> Option<&'t Enrolment> {
    let live = turn.state.enrolments.live.values().filter(|enrolment| enrolment.journey == journey.id);
    live.max_by_key(|enrolment| enrolment.entered_at)
}

/// The last event that could have let the customer into a journey.
fn newest_event(turn: &Turn<'_>, journey: &Journey) -> Option<Arc<StoredEvent>> {
    let events = turn.log.events();
    match &journey.entry.on {
        EntryTrigger::Event(_) => {
            let newest = |name| events.named_within(name, None, Timestamp::MAX).next_back();
            journey.entry.events.iter().filter_map(newest).max_by_key(|event| event.occurred_at).cloned()
        }
        EntryTrigger::Started(id) => {
            let name: EventName = JOURNEY_STARTED.parse().ok()?;
            let starts = |event: &&Arc<StoredEvent>| {
                baton_journey::journey::journey_started_by(&event.name, &event.properties).as_ref() == Some(id)
            };
            events.named_within(&name, None, Timestamp::MAX).rev().find(starts).cloned()
        }
        EntryTrigger::Scheduled | EntryTrigger::Segment { .. } => None,
    }
}
