//! Events that a journey ignores: they fail the part of `entry.where` that reads only the event, or the journey is past
//! `valid.until`.
//!
//! Most events are of this kind for most journeys, so the refusal is not stored. It follows from the event and the
//! document, and is derived on request.

use baton_journey::journey::Journey;
use baton_model::decision::{DecisionCause, DecisionOutcome, DecisionRecord};
use baton_model::history::StoredEvent;
use baton_model::reason::{Reason, ReasonCode};

use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::{HistoryInput, HistoryRow};

/// Whether the journey ignores an event that has the name of its trigger.
pub(super) fn is_ignored(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> bool {
    let has_ended = journey.valid.until.is_some() && journey.valid.has_ended(turn.at, &turn.zone_for(journey));
    let filter = journey.entry.event_filter.as_ref();
    has_ended || filter.is_some_and(|filter| !turn.evaluate(filter, view(journey, event)).value)
}

/// The event of an input, if it was offered to journeys.
pub(crate) fn event_of(row: &HistoryRow) -> Option<&StoredEvent> {
    match &row.input {
        HistoryInput::Event { event, .. } | HistoryInput::Emitted { event } if !event.historical => Some(event),
        _ => None,
    }
}

/// The refusal that was not stored, if the journey ignored that input. Its number is 0, which no stored record has.
pub(crate) fn refusal(turn: &mut Turn<'_>, journey: &Journey, row: &HistoryRow) -> Option<DecisionRecord> {
    let event = event_of(row).filter(|event| journey.entry.events.contains(&event.name))?;
    let (reason, checks) = if journey.valid.has_ended(row.at, &turn.zone_for(journey)) {
        (Reason::new(ReasonCode::NotValid, ""), Vec::new())
    } else {
        let check = turn.check_rule("entry.where", journey.entry.event_filter.as_ref()?, view(journey, event));
        if check.passed {
            return None;
        }
        (Reason::new(ReasonCode::EntryWhere, "entry.where"), vec![check])
    };
    Some(DecisionRecord {
        number: 0,
        at: row.at,
        input: row.number,
        cause: DecisionCause::Event(event.message_id.clone()),
        definitions_version: row.version,
        tzdb_version: baton_model::time::tzdb_version().to_owned(),
        verdict: DecisionOutcome::EntryRefused { journey: journey.id.clone(), reason },
        checks,
        next: None,
    })
}

fn view<'v>(journey: &'v Journey, event: &'v StoredEvent) -> EvaluationView<'v> {
    EvaluationView { journey: Some(journey), event: Some(event), ..EvaluationView::default() }
}
