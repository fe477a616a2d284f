//! The event with which a segment change starts journeys. Its properties say why the membership has changed.

use std::sync::Arc;

use baton_model::event::Event;
use baton_model::history::StoredEvent;
use baton_model::value::{Fields, Value};
use baton_rules::{CAUSE_PROPERTY, SEGMENT_PROPERTY};

use crate::commands::permit::event_fields;
use crate::steps::emit;
use crate::stimulus::SegmentChange;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// Creates `Segment Entered` or `Segment Left` as the customer's next input.
pub(crate) fn for_change(turn: &mut Turn<'_>, change: &SegmentChange) -> Event {
    let mut properties = Fields::from_iter([(SEGMENT_PROPERTY.to_owned(), Value::from(change.segment.as_str()))]);

    let current = Arc::clone(&turn.current);
    let segment = current.segments.iter().find(|segment| segment.id == change.segment);
    for number in segment.map_or_default(|segment| segment.rule.named_numbers()) {
        let explanation = turn.explain(&number.part, EvaluationView::for_segment(&change.segment));
        if let Some(value) = number.value(explanation) {
            properties.insert(number.name, value);
        }
    }
    if let Some(cause) = change.cause.as_deref().and_then(|event| cause(turn, event)) {
        properties.insert(CAUSE_PROPERTY.to_owned(), cause);
    }
    emit::segment_changed(change.entered, properties, turn.state.head.next_input)
}

/// Returns an event as a property, without the properties that were computed from unsigned data. A guest's event is
/// left out, because the customer's messages must not show it. So is one that is too deeply nested, which a chain of
/// segments and emitted events could otherwise make undecodable.
fn cause(turn: &Turn<'_>, event: &StoredEvent) -> Option<Value> {
    let mut fields = event_fields(event);
    fields.retain(|name, _| ["name", "timestamp", "properties"].contains(&name.as_str()));
    let provenance = turn.provenance_of(event);
    if let Some(Value::Map(properties)) = fields.get_mut("properties") {
        properties.retain(|name, _| !provenance.unsigned.contains(name));
    }
    let cause = Value::Map(fields);
    (!provenance.is_guest() && !cause.is_deeper_than(Event::NESTING_MAX)).then_some(cause)
}
