//! Ingest: takes an event.
//!
//! Repeats and events that cannot be taken are answered before anything else happens, and write nothing.

mod placing;

use std::sync::Arc;

use baton_governance::{Provenance, Trust};
use baton_journey::journey::{JOURNEY_STARTED, STARTED_JOURNEY, Trigger};
use baton_model::decision::{DecisionCause, DecisionOutcome, DecisionRecord};
use baton_model::event::{Event, EventWarning};
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::inbox;
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::JourneyId;

use crate::phases::{fire, goals, measures, pass};
use crate::profile::{self, Moment};
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::unsigned::{self, is_unsigned, was_unsigned};
use crate::{Answer, IngestAnswer, Input, Rejection, merge, provenance};
pub(crate) use placing::{Placed, place};

/// Takes an event.
pub(super) fn run(turn: &mut Turn<'_>, mut event: Event) -> Result<Answer, GivenUp> {
    if is_repeat(turn, &event) {
        return Err(GivenUp::Repeat);
    }
    let placed = place(&event, turn.at, turn.environment.settings).map_err(GivenUp::Rejected)?;
    let started = check_started(turn, &event)?;
    fire::due(turn);
    let earlier_records = turn.output.records.len();
    let sensitive = turn.current.index.conceal(&mut event);
    let provenance = Provenance { sensitive, ..provenance::of_incoming(turn, &event) };
    learn(turn, &mut event, placed, &provenance)?;
    let warning = ineffective(turn, &event, &provenance);
    provenance::follow_guest(turn, &event, &provenance);
    turn.note_provenance(provenance);
    let merge = merge::claim::asked_by(turn, &event);
    turn.is_claiming = matches!(merge, Some((_, None)));
    let is_marked_historical = event.historical;
    let stored = store(turn, event, placed);
    if !is_marked_historical && (!placed.historical || !was_unsigned(&stored)) {
        crate::conversation::receive(turn, &stored);
    }
    turn.touched.events.push(stored.name.clone());
    if placed.historical {
        pass::absorb(turn);
        measures::observe(turn, &stored);
        if !was_unsigned(&stored) {
            goals::reach_late(turn, &stored);
        }
    } else {
        pass::react(turn, Stimulus::Event(stored));
    }
    if let Some(merge) = merge {
        merge::claim::by_event(turn, merge, !placed.historical);
    }
    let warning =
        started.and_then(|journey| not_started(&journey, &turn.output.records[earlier_records..], placed)).or(warning);
    Ok(Answer::Ingest(warning.map_or(IngestAnswer::Accepted, IngestAnswer::Warned)))
}

/// Fails if the event would be a duplicate or be rejected. The caller gives the turn up.
pub(super) fn screen(turn: &mut Turn<'_>, mut event: Event) -> Result<(), GivenUp> {
    if is_repeat(turn, &event) {
        return Err(GivenUp::Repeat);
    }
    let placed = place(&event, turn.at, turn.environment.settings).map_err(GivenUp::Rejected)?;
    check_started(turn, &event)?;
    let provenance = provenance::of_incoming(turn, &event);
    learn(turn, &mut event, placed, &provenance)
}

/// Takes an event that a step had happen: an input of its own, which happens when the step was due.
pub(crate) fn emitted(turn: &mut Turn<'_>, mut event: Event) -> Arc<StoredEvent> {
    let placed = Placed { occurred_at: turn.due, from_the_future: false, historical: false };
    // A statement was recorded by its step, which knows its authority.
    if !profile::is_statement(&event)
        && let Err(GivenUp::Rejected(rejection)) = learn(turn, &mut event, placed, &Provenance::default())
    {
        // Checked by its step; what came in between has filled the profile.
        turn.record_bound(Reason::new(rejection.reason, rejection.detail));
    }
    turn.log.share_name(&mut event.name);
    let stored = Arc::new(stored(event, placed, turn.state.head.next_input, turn.at));
    turn.open_input(DecisionCause::Event(stored.message_id.clone()), |_| Input::Emitted { event: Arc::clone(&stored) });
    turn.log.insert(Arc::clone(&stored));
    turn.touched.events.push(stored.name.clone());
    stored
}

/// Whether the event was taken before.
pub(super) fn is_repeat(turn: &Turn<'_>, event: &Event) -> bool {
    turn.log.is_repeat(event, turn.at, turn.environment.settings)
}

/// The journey that the event is to start, if any. Refuses the event if that journey has no API entry.
fn check_started(turn: &Turn<'_>, event: &Event) -> Result<Option<JourneyId>, GivenUp> {
    if event.name.as_str() != JOURNEY_STARTED {
        return Ok(None);
    }
    let journey = baton_journey::journey::started(&event.name, &event.properties);
    let known = journey.as_ref().is_some_and(|id| !turn.current.entered_by(&Trigger::Started(id.clone())).is_empty());
    if known {
        return Ok(journey);
    }
    let detail = match journey {
        Some(id) => format!("there is no published journey `{id}` with `entry: {{api: true}}`"),
        None => "missing or not a string: expected a journey id".to_owned(),
    };
    let field = format!("properties.{STARTED_JOURNEY}");
    Err(GivenUp::Rejected(Rejection { reason: ReasonCode::InvalidEvent, field, detail }))
}

/// The warning about a start that did not lead to an entry. It omits the details of the reason, because nodes count equal warnings.
fn not_started(journey: &JourneyId, records: &[DecisionRecord], placed: Placed) -> Option<EventWarning> {
    let refusal = records.iter().find_map(|record| match &record.verdict {
        DecisionOutcome::Entered(enrolled) if enrolled.journey == *journey => Some(None),
        DecisionOutcome::EntryRefused { journey: refused, reason } if refused == journey => Some(Some(reason)),
        _ => None,
    });
    let why = match refusal.flatten() {
        _ if placed.historical => "historical: the event is marked as historical, or is too old to trigger journeys",
        Some(reason) if reason.code == ReasonCode::AlreadyLive => {
            "already_live: the customer is still enrolled; each start needs its own value of `entry.key`"
        }
        reason => reason?.name(),
    };
    let message = format!("the customer did not enter `{journey}`: {why}");
    Some(EventWarning::new("not_started", &format!("properties.{STARTED_JOURNEY}"), message))
}

/// The warning about a guest's event, or about an opt-in that an opt-out overrules.
fn ineffective(turn: &Turn<'_>, event: &Event, provenance: &Provenance) -> Option<EventWarning> {
    if provenance.is_guest() {
        let message = "the address is not that of the customer who signed in under this anonymous id, so it is used only for the guest's transactional messages: reset the anonymous id at sign-out";
        return Some(EventWarning::new("guest", "traits", message.to_owned()));
    }
    let preference = profile::statement(event, turn.at).ok()??.value;
    (!preference.is_opt_out() && turn.state.profile.has_opted_out(&preference)).then(EventWarning::opt_out_kept)
}

/// Takes the message out of the inbox that the event dismisses, if it does.
fn dismiss(turn: &mut Turn<'_>, event: &Event) {
    if !turn.state.ledger.contents().inbox.is_empty()
        && event.name.as_str() == inbox::DISMISSED
        && let Some(send) = event.properties.text(inbox::DISMISSED_ID).and_then(|id| id.parse().ok())
    {
        Arc::make_mut(&mut turn.state.ledger).dismiss(send);
    }
}

/// Takes over what the event says of the customer.
fn learn(turn: &mut Turn<'_>, event: &mut Event, placed: Placed, provenance: &Provenance) -> Result<(), GivenUp> {
    let moment = Moment { at: turn.at, occurred_at: placed.occurred_at };
    let after = if is_unsigned(event) {
        unsigned::profile_after(turn, event, moment)
    } else if provenance.is_guest() {
        if profile::is_statement(event) {
            return record_opt_out(turn, event, placed).map(drop);
        }
        let mut event = event.clone();
        event.traits.retain(|name, _| !turn.state.profile.traits.contains_key(name));
        merge::profile::after_visitor_event(turn, event, moment)
    } else if provenance.trust == Trust::Browser {
        merge::profile::after_visitor_event(turn, event.clone(), moment)
    } else {
        dismiss(turn, event);
        profile::after(&turn.state.profile, event, moment, turn.log)
    };
    let Some(profile) = after.map_err(GivenUp::Rejected)? else {
        return Ok(());
    };
    if !profile::fits(&turn.state.profile, &profile) {
        if record_opt_out(turn, event, placed)? {
            event.traits.clear();
            return Ok(());
        }
        return Err(GivenUp::Rejected(Rejection {
            reason: ReasonCode::CustomerTooLarge,
            field: "traits".to_owned(),
            detail: format!("the profile would exceed {} bytes: remove traits first", Profile::WEIGHT_MAX),
        }));
    }
    profile::take(turn, profile);
    Ok(())
}

/// Records an event's opt-out and nothing else. Returns whether it did.
fn record_opt_out(turn: &mut Turn<'_>, event: &Event, placed: Placed) -> Result<bool, GivenUp> {
    let statement = profile::statement(event, placed.occurred_at).map_err(GivenUp::Rejected)?;
    Ok(statement.is_some_and(|statement| statement.value.is_opt_out() && profile::record(turn, statement)))
}

/// Adds the event to the history and opens it as an input.
pub(super) fn store(turn: &mut Turn<'_>, mut event: Event, placed: Placed) -> Arc<StoredEvent> {
    let traits = std::mem::take(&mut event.traits);
    turn.log.share_name(&mut event.name);
    let stored = Arc::new(stored(event, placed, turn.state.head.next_input, turn.at));
    turn.open_input(DecisionCause::Event(stored.message_id.clone()), |_| Input::Event {
        event: Arc::clone(&stored),
        traits,
        from_the_future: placed.from_the_future,
    });
    turn.log.insert(Arc::clone(&stored));
    stored
}

/// An event with its place in time and among the inputs.
pub(crate) fn stored(event: Event, placed: Placed, number: InputNumber, at: jiff::Timestamp) -> StoredEvent {
    StoredEvent {
        number,
        message_id: event.message_id,
        client_timestamp: event.client_timestamp,
        kind: event.kind,
        name: event.name,
        occurred_at: placed.occurred_at,
        received_at: at,
        historical: placed.historical,
        properties: event.properties,
        context: event.context,
    }
}

/// The place in time of an event whose decision failed: as it came.
pub(super) fn place_unseen(at: jiff::Timestamp) -> Placed {
    Placed { occurred_at: at, from_the_future: false, historical: true }
}
