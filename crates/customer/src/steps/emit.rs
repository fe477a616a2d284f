//! The `emit` step, and other events that Baton generates. An emitted event is ingested for the same customer after the
//! current input, in the same decision.

use baton_governance::Provenance;
use baton_journey::journey::{JOURNEY_PROPERTY, JOURNEY_STARTED};
use baton_journey::step::emit::EmitStep;
use baton_model::event::{Event, EventKind};
use baton_model::history::InputNumber;
use baton_model::profile::StatedFact;
use baton_model::text_id::{EventName, JourneyId, MessageId};
use baton_model::value::{EncodedFields, Fields, Value};

use super::{StepOutcome, StepVisit};
use crate::Enrolment;
use crate::phases::pass::InternalInput;
use crate::phases::transitions::Transition;
use crate::profile::{self, EventTimes};
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// The names of the events that Baton adds to a history by itself.
pub(crate) const SEGMENT_ENTERED: &str = "Segment Entered";
pub(crate) const SEGMENT_LEFT: &str = "Segment Left";
pub(crate) const JOURNEY_SCHEDULED: &str = "Journey Scheduled";

/// Queues the event.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, emit: &EmitStep) -> StepOutcome {
    match event(turn, step_visit, emit) {
        Ok(event) => {
            if let Ok(Some(StatedFact { value, source, .. })) = profile::statement_of(&event, turn.due)
                && let Err(why) = super::preferences::record(turn, step_visit, value, source)
            {
                return StepOutcome::Error(why);
            }
            let provenance = provenance(turn, step_visit, emit);
            turn.internal_inputs.push_back(InternalInput::Emitted(Box::new(event), provenance));
            // The time that another journey has to react counts from now, even if this step ran late.
            let starts = emit.event.as_str() == JOURNEY_STARTED;
            let base = if starts { turn.at } else { step_visit.position.base };
            StepOutcome::Advance(Transition::to(step_visit.step.next, "emitted", base))
        }
        Err(why) => StepOutcome::Error(why),
    }
}

/// Returns the addresses and trust that the event inherits from this enrolment, and passes on to the journeys that it
/// starts.
fn provenance(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, emit: &EmitStep) -> Provenance {
    let mut provenance = turn.provenance(step_visit.id);
    provenance.acted_at = turn.enrolment(step_visit.id).map(Enrolment::acted_at).filter(|at| *at < turn.due);
    provenance.unsigned.clear();
    for (name, binding) in &emit.properties {
        if !provenance.is_guest()
            && turn.is_unsigned(EvaluationView::for_enrolment(step_visit.journey, step_visit.id), |turn, view| {
                turn.binding_value(binding, view)
            })
        {
            provenance.unsigned.push(name.clone());
        }
    }
    provenance
}

fn event(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, emit: &EmitStep) -> Result<Event, String> {
    let mut properties = Fields::new();
    for (name, binding) in &emit.properties {
        let value = turn.binding_value(binding, EvaluationView::for_enrolment(step_visit.journey, step_visit.id));
        let value = value.ok_or_else(|| format!("the expression for property `{name}` has no value"))?;
        properties.insert(name.clone(), value);
    }
    // The id is unique to this visit of the step.
    let id = format!("{}/{}/{}", step_visit.id, step_visit.position.visit, step_visit.step.id);
    let message_id = MessageId::new(&id).map_err(|error| error.to_string())?;
    let event = track(message_id, emit.event.clone(), properties.into());
    if event.weight() > Event::WEIGHT_MAX {
        return Err(format!("the event would exceed {} bytes", Event::WEIGHT_MAX));
    }
    let times = EventTimes { received_at: turn.at, occurred_at: turn.at };
    profile::after_event(&turn.state.profile, &event, times, turn.log)
        .map_err(|rejection| format!("the event is not valid: {}: {}", rejection.field, rejection.detail))?;
    Ok(event)
}

/// Creates the entry event for a segment trigger: `Segment Entered` or `Segment Left`.
pub(crate) fn segment_changed(entered: bool, properties: Fields, number: InputNumber) -> Event {
    let name = if entered { SEGMENT_ENTERED } else { SEGMENT_LEFT };
    let id = format!("segment/{}", number.0);
    let message_id = MessageId::new(&id).expect("generated names and ids are valid");
    track(message_id, EventName::new(name).expect("generated names and ids are valid"), properties.into())
}

/// Creates the entry event for a schedule: `Journey Scheduled`, with the property `journey`.
pub(crate) fn scheduled(journey: &JourneyId, number: InputNumber) -> Event {
    let id = format!("schedule/{}", number.0);
    let properties = EncodedFields::from_iter([(JOURNEY_PROPERTY.to_owned(), Value::from(journey.as_str()))]);
    let message_id = MessageId::new(&id).expect("generated names and ids are valid");
    track(message_id, EventName::new(JOURNEY_SCHEDULED).expect("generated names and ids are valid"), properties)
}

/// Creates the event `Customer Merged`, with the absorbed id as the property `merged_id`.
pub(crate) fn merged(secondary: &baton_model::text_id::CustomerId, number: InputNumber) -> Event {
    let message_id = MessageId::new(&format!("merge/{}", number.0)).expect("generated names and ids are valid");
    let name = EventName::new(baton_model::identity::CUSTOMER_MERGED).expect("generated names and ids are valid");
    track(message_id, name, EncodedFields::from_iter([("merged_id".to_owned(), Value::from(secondary.as_str()))]))
}

fn track(message_id: MessageId, name: EventName, properties: EncodedFields) -> Event {
    Event {
        message_id,
        former_message_id: None,
        origin: None,
        kind: EventKind::Track,
        name,
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties,
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}
