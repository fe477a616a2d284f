//! An emit step: an event of the same customer, as if a service had sent it. It is taken after the current input, in the same
//! decision.

use baton_governance::Provenance;
use baton_journey::journey::{JOURNEY_STARTED, STARTED_JOURNEY};
use baton_journey::step::emit::Emit;
use baton_model::event::{Event, EventKind};
use baton_model::history::InputNumber;
use baton_model::profile::StatedFact;
use baton_model::text_id::{EventName, JourneyId, MessageId, SegmentId};
use baton_model::value::{EncodedFields, Fields, Value};

use super::{Outcome, Visiting};
use crate::Enrolment;
use crate::phases::depart::Transition;
use crate::phases::pass::Inner;
use crate::profile::{self, Moment};
use crate::turn::Turn;
use crate::turn::evaluate::View;

/// The names of the events that Baton adds to a history by itself.
pub(crate) const SEGMENT_ENTERED: &str = "Segment Entered";
pub(crate) const SEGMENT_LEFT: &str = "Segment Left";
pub(crate) const JOURNEY_SCHEDULED: &str = "Journey Scheduled";

/// Queues the event.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, emit: &Emit) -> Outcome {
    match event(turn, visiting, emit) {
        Ok(event) => {
            if let Ok(Some(StatedFact { value, source, .. })) = profile::statement(&event, turn.due)
                && let Err(why) = super::statement::record(turn, visiting, value, source)
            {
                return Outcome::Error(why);
            }
            let provenance = provenance(turn, visiting, emit);
            turn.inner.push_back(Inner::Emitted(Box::new(event), provenance));
            // How long another journey may take to hear of it counts from now, however late this is.
            let starts = emit.event.as_str() == JOURNEY_STARTED;
            let base = if starts { turn.at } else { visiting.position.base };
            Outcome::Go(Transition::to(visiting.step.next, "emitted", base))
        }
        Err(why) => Outcome::Error(why),
    }
}

/// The journeys that the event starts inherit that of this enrolment.
fn provenance(turn: &mut Turn<'_>, visiting: Visiting<'_>, emit: &Emit) -> Provenance {
    let mut provenance = turn.provenance(visiting.id);
    provenance.acted_at = turn.enrolment(visiting.id).map(Enrolment::acted_at).filter(|at| *at < turn.due);
    provenance.unsigned.clear();
    for (name, binding) in &emit.properties {
        if !provenance.is_guest()
            && turn.is_unsigned(View::of(visiting.journey, visiting.id), |turn, view| turn.bound_value(binding, view))
        {
            provenance.unsigned.push(name.clone());
        }
    }
    provenance
}

fn event(turn: &mut Turn<'_>, visiting: Visiting<'_>, emit: &Emit) -> Result<Event, String> {
    let mut properties = Fields::new();
    for (name, binding) in &emit.properties {
        let value = turn.bound_value(binding, View::of(visiting.journey, visiting.id));
        let value = value.ok_or_else(|| format!("the expression for property `{name}` has no value"))?;
        properties.insert(name.clone(), value);
    }
    // One for each visit of the step, for ever.
    let id = format!("{}/{}/{}", visiting.id, visiting.position.visit, visiting.step.id);
    let message_id = MessageId::new(&id).map_err(|error| error.to_string())?;
    let event = track(message_id, emit.event.clone(), properties.into());
    if event.weight() > Event::WEIGHT_MAX {
        return Err(format!("the event would exceed {} bytes", Event::WEIGHT_MAX));
    }
    let moment = Moment { at: turn.at, occurred_at: turn.at };
    profile::after(&turn.state.profile, &event, moment, turn.log)
        .map_err(|rejection| format!("the event is not valid: {}: {}", rejection.field, rejection.detail))?;
    Ok(event)
}

/// What `did` and `context` know of a segment that lets the customer into a journey: `Segment Entered` or `Segment Left`, with
/// the id as property `segment`.
pub(crate) fn segment_changed(segment: &SegmentId, entered: bool, number: InputNumber) -> Event {
    let name = if entered { SEGMENT_ENTERED } else { SEGMENT_LEFT };
    let id = format!("segment/{}", number.0);
    let properties = EncodedFields::from_iter([("segment".to_owned(), Value::from(segment.as_str()))]);
    let message_id = MessageId::new(&id).expect("it is short and not empty");
    track(message_id, EventName::new(name).expect("it is short and not empty"), properties)
}

/// The same for a journey that lets the customer in by its schedule: `Journey Scheduled`, with the id as property `journey`.
pub(crate) fn scheduled(journey: &JourneyId, number: InputNumber) -> Event {
    let id = format!("schedule/{}", number.0);
    let properties = EncodedFields::from_iter([(STARTED_JOURNEY.to_owned(), Value::from(journey.as_str()))]);
    let message_id = MessageId::new(&id).expect("it is short and not empty");
    track(message_id, EventName::new(JOURNEY_SCHEDULED).expect("it is short and not empty"), properties)
}

/// The same for a merge: `Customer Merged`, with the id that was absorbed as property `merged_id`.
pub(crate) fn merged(secondary: &baton_model::text_id::CustomerId, number: InputNumber) -> Event {
    let message_id = MessageId::new(&format!("merge/{}", number.0)).expect("it is short and not empty");
    let name = EventName::new(baton_model::identity::CUSTOMER_MERGED).expect("it is short and not empty");
    track(message_id, name, EncodedFields::from_iter([("merged_id".to_owned(), Value::from(secondary.as_str()))]))
}

fn track(message_id: MessageId, name: EventName, properties: EncodedFields) -> Event {
    Event {
        message_id,
        former_message_id: None,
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
