//! Ingests an event: validates it, updates the profile and the history, and lets journeys react.
//!
//! Duplicates and rejected events write nothing. A *historical* event is stored for rules to read, but triggers no
//! journey. If it is historical only because it is *late*, it still ends older enrolments. An *unsigned* event came
//! from a browser, and anyone could have sent it. A *turn* is the decision in progress.

mod timing;
mod warnings;

use std::sync::Arc;

use baton_governance::{EventTrust, Provenance};
use baton_journey::journey::{EntryTrigger, JOURNEY_PROPERTY, JOURNEY_STARTED};
use baton_model::decision::DecisionCause;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::format::DataFormat;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::inbox;
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::tags::{TAGS_TRAIT, TagChanges};
use baton_model::text_id::JourneyId;
use baton_model::text_id::is_spelt_alike;

use crate::phases::{conversions, entries, exits, fire_timers, measures, pass};
use crate::profile::{self, EventTimes};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::unsigned::{self, is_unsigned};
use crate::{CommandResponse, EventArrival, EventRejection, HistoryInput, IngestVerdict, merge, provenance};
pub(crate) use timing::{EventTiming, resolve_timing};

/// Ingests an event from a client.
pub(super) fn run(turn: &mut Turn<'_>, mut event: Event) -> Result<CommandResponse, AbortReason> {
    check_new(turn, &event)?;
    let timing = resolve_timing(&event, turn.at, turn.environment.settings).map_err(AbortReason::Rejected)?;
    let started = check_started(turn, &event)?;
    fire_timers::fire_due(turn);
    let earlier_records = turn.output.records.len();
    let sensitive = turn.current.index.extract_sensitive(&mut event);
    let provenance = Provenance { sensitive, ..provenance::for_incoming_event(turn, &event) };
    update_profile(turn, &mut event, timing, &provenance)?;
    let mut warning = warnings::no_effect(turn, &event, &provenance);
    provenance::track_guest(turn, &event, &provenance);
    let is_trusted = provenance.trust == EventTrust::Customer;
    turn.note_provenance(provenance);
    let merge = merge::claim::requested_by(turn, &event);
    turn.starts_merge = matches!(merge, Some((_, None)));
    let is_marked_historical = event.historical;
    let stored = store(turn, event, timing);
    // An unverified message is marked as historical only so that no journey reacts to it.
    let is_backfill = is_marked_historical && baton_model::conversation::unverified_sender(&stored).is_none();
    if !is_backfill && (!timing.historical || !stored.is_unsigned()) {
        crate::conversation::receive(turn, &stored);
    }
    turn.changed_facts.events.extend(turn.current.taxonomy.aliases.names(&stored.name).cloned());
    if timing.historical {
        pass::react_to_historical(turn);
        measures::observe(turn, &stored);
        if !stored.is_unsigned() {
            conversions::observe(turn, &stored);
        }
        if timing.arrival == EventArrival::Late {
            if is_trusted {
                exits::check_late(turn, &stored);
                warning = warning.or_else(|| warnings::too_late_for_wait(turn, &stored));
            }
            entries::react_late(turn, &stored, is_trusted);
        }
    } else {
        pass::react(turn, Stimulus::Event(Arc::clone(&stored)));
        warning = warning.or_else(|| warnings::end_without_key(turn, &stored));
    }
    if let Some((visitor, refusal)) = merge {
        merge::claim::open_or_refuse(turn, visitor, refusal, !timing.historical);
    }
    let mut warnings = warnings::refusals(turn, &turn.output.records[earlier_records..], started.as_ref());
    warnings
        .extend(started.filter(|_| timing.historical && warnings.is_empty()).as_ref().map(warnings::historical_start));
    warnings.extend(warning);
    Ok(CommandResponse::Ingest(if warnings.is_empty() {
        IngestVerdict::Accepted
    } else {
        IngestVerdict::Warned(warnings)
    }))
}

/// Fails if the event would be a duplicate or be rejected. The caller must discard the turn.
pub(super) fn screen(turn: &mut Turn<'_>, mut event: Event) -> Result<(), AbortReason> {
    check_new(turn, &event)?;
    let timing = resolve_timing(&event, turn.at, turn.environment.settings).map_err(AbortReason::Rejected)?;
    check_started(turn, &event)?;
    let provenance = provenance::for_incoming_event(turn, &event);
    update_profile(turn, &mut event, timing, &provenance)
}

/// Ingests an event that Baton generated, for example in an `emit` step. It is a separate input, and occurs when its
/// step was due.
pub(crate) fn ingest_emitted(turn: &mut Turn<'_>, mut event: Event) -> Arc<StoredEvent> {
    let timing = EventTiming { occurred_at: turn.due, arrival: EventArrival::Normal, historical: false };
    // The step has already recorded a consent or subscription change, because only the step knows whether it may
    // reverse an opt-out.
    if !profile::is_statement(&event)
        && let Err(AbortReason::Rejected(rejection)) = update_profile(turn, &mut event, timing, &Provenance::default())
    {
        // The step validated the event, but the profile has reached its size limit since.
        turn.record_limit_reached(Reason::new(rejection.reason, rejection.detail));
    }
    event.origin = turn.supports(DataFormat::ORIGINS).then_some(EventOrigin::Baton);
    turn.log.share_name(&mut event.name);
    let stored = Arc::new(to_stored_event(event, timing, turn.state.head.next_input, turn.at));
    turn.open_input(
        DecisionCause::Event(stored.message_id.clone()),
        HistoryInput::Emitted { event: Arc::clone(&stored) },
    );
    turn.log.insert(Arc::clone(&stored));
    turn.changed_facts.events.extend(turn.current.taxonomy.aliases.names(&stored.name).cloned());
    stored
}

pub(super) fn is_duplicate(turn: &Turn<'_>, event: &Event) -> bool {
    turn.log.is_duplicate(event, turn.at, turn.environment.settings)
}

/// Fails if the event is a duplicate, or has the id of another event.
pub(super) fn check_new(turn: &Turn<'_>, event: &Event) -> Result<(), AbortReason> {
    if !is_duplicate(turn, event) {
        return Ok(());
    }
    // After a merge, two events can have the same id.
    let is_retry = || turn.log.with_id(&event.message_id).any(|known| is_same_occurrence(turn, known, event));
    let other =
        warnings::first_with_id(turn, event).filter(|_| turn.supports(DataFormat::NO_LOST_OPT_OUTS) && !is_retry());
    let Some(StoredEvent { name, .. }) = other else {
        return Err(AbortReason::Duplicate(warnings::reused_id(turn, event)));
    };
    Err(AbortReason::Rejected(EventRejection {
        reason: ReasonCode::IdReused,
        field: "message_id".to_owned(),
        detail: format!("the id was already used for `{name}`: give each event its own id"),
    }))
}

/// Whether two events with the same id may be one. An opt-out is never a repetition of another statement.
fn is_same_occurrence(turn: &Turn<'_>, known: &StoredEvent, event: &Event) -> bool {
    let is_same =
        |name| is_spelt_alike(known.properties.text(name).unwrap_or(""), event.properties.text(name).unwrap_or(""));
    is_spelt_alike(turn.current.taxonomy.aliases.resolve(known.name.as_str()), event.name.as_str())
        && (!profile::is_statement(event) || ["status", "topic", "purpose"].into_iter().all(is_same))
}

/// The journey that the event is to start, if any. Refuses the event if that journey has no API entry.
fn check_started(turn: &Turn<'_>, event: &Event) -> Result<Option<JourneyId>, AbortReason> {
    if event.name.as_str() != JOURNEY_STARTED {
        return Ok(None);
    }
    let journey = baton_journey::journey::journey_started_by(&event.name, &event.properties);
    let has_api_entry =
        journey.as_ref().is_some_and(|id| !turn.current.entered_by(&EntryTrigger::Started(id.clone())).is_empty());
    if has_api_entry {
        return Ok(journey);
    }
    let detail = match journey {
        Some(id) => format!("there is no published journey `{id}` with `entry: {{api: true}}`"),
        None => "missing or not a string: expected a journey id".to_owned(),
    };
    let field = format!("properties.{JOURNEY_PROPERTY}");
    Err(AbortReason::Rejected(EventRejection { reason: ReasonCode::InvalidEvent, field, detail }))
}

/// Removes a message from the inbox, if the event dismisses one.
fn dismiss(turn: &mut Turn<'_>, event: &Event) {
    if !turn.state.ledger.contents().inbox.is_empty()
        && event.name.as_str() == inbox::DISMISSED
        && let Some(send) = event.properties.text(inbox::DISMISSED_ID).and_then(|id| id.parse().ok())
    {
        Arc::make_mut(&mut turn.state.ledger).dismiss(send);
    }
}

/// Gives an event that adds or removes tags the resulting list as a trait, so that the history shows that list.
fn resolve_tag_changes(turn: &Turn<'_>, event: &mut Event) {
    if event.kind == EventKind::Identify
        && let Some(changes) = TagChanges::from_context(&event.context)
    {
        event.traits.insert(TAGS_TRAIT.to_owned(), changes.apply(&turn.state.profile.traits));
    }
}

/// Applies the event to the profile, as far as its sender is trusted.
fn update_profile(
    turn: &mut Turn<'_>,
    event: &mut Event,
    timing: EventTiming,
    provenance: &Provenance,
) -> Result<(), AbortReason> {
    let times = EventTimes { received_at: turn.at, occurred_at: timing.occurred_at };
    let after = if is_unsigned(event) {
        unsigned::profile_after(turn, event, times)
    } else if provenance.is_guest() {
        if profile::is_statement(event) {
            return record_opt_out(turn, event, timing).map(drop);
        }
        let mut event = event.clone();
        event.traits.retain(|name, _| !turn.state.profile.traits.contains_key(name));
        merge::profile::after_visitor_event(turn, event, times)
    } else if provenance.trust == EventTrust::Browser {
        merge::profile::after_visitor_event(turn, event.clone(), times)
    } else {
        dismiss(turn, event);
        resolve_tag_changes(turn, event);
        profile::after_event(&turn.state.profile, &profile::stated::effective(turn, event), times, turn.log)
    };
    let mut after = after.map_err(AbortReason::Rejected)?;
    if profile::lists::is_change(event, turn.environment.settings.format)
        && !is_unsigned(event)
        && !provenance.is_guest()
    {
        let profile = after.get_or_insert_with(|| Profile::clone(&turn.state.profile));
        profile::lists::apply_event(profile, event, timing.occurred_at).map_err(AbortReason::Rejected)?;
    }
    let Some(mut profile) = after else {
        return Ok(());
    };
    if turn.supports(DataFormat::EXACT_LISTS) && event.client_timestamp.is_none() && !is_unsigned(event) {
        profile::lists::note_undated_trait(&mut profile, event, timing.occurred_at);
    }
    // A full profile must not prevent an opt-out, so such an event is accepted without its traits.
    if !profile::fits(&turn.state.profile, &profile) {
        if record_opt_out(turn, event, timing)? {
            event.traits.clear();
            return Ok(());
        }
        return Err(AbortReason::Rejected(EventRejection {
            reason: ReasonCode::CustomerTooLarge,
            field: "traits".to_owned(),
            detail: format!("the profile would exceed {} bytes: remove traits first", Profile::WEIGHT_MAX),
        }));
    }
    profile::replace(turn, profile);
    Ok(())
}

/// Records an event's opt-out and nothing else. Returns whether it did.
fn record_opt_out(turn: &mut Turn<'_>, event: &Event, timing: EventTiming) -> Result<bool, AbortReason> {
    let statement = profile::statement_of(event, timing.occurred_at).map_err(AbortReason::Rejected)?;
    Ok(statement.is_some_and(|statement| statement.value.is_opt_out() && profile::record(turn, statement)))
}

/// Adds the event to the history and opens it as an input.
pub(super) fn store(turn: &mut Turn<'_>, mut event: Event, timing: EventTiming) -> Arc<StoredEvent> {
    let traits = std::mem::take(&mut event.traits);
    turn.log.share_name(&mut event.name);
    let stored = Arc::new(to_stored_event(event, timing, turn.state.head.next_input, turn.at));
    merge::subscribers::observe(turn, &stored, &traits);
    turn.open_input(
        DecisionCause::Event(stored.message_id.clone()),
        HistoryInput::Event { event: Arc::clone(&stored), traits, arrival: timing.arrival },
    );
    turn.log.insert(Arc::clone(&stored));
    stored
}

/// Converts an event to its stored form, as input `number` received at `at`.
pub(crate) fn to_stored_event(
    event: Event,
    timing: EventTiming,
    number: InputNumber,
    at: jiff::Timestamp,
) -> StoredEvent {
    StoredEvent {
        number,
        message_id: event.message_id,
        client_timestamp: event.client_timestamp,
        kind: event.kind,
        name: event.name,
        occurred_at: timing.occurred_at,
        received_at: at,
        historical: timing.historical,
        origin: event.origin,
        properties: event.properties,
        context: event.context,
    }
}

/// Returns the timing of an event whose decision failed: it occurred on receipt, and triggers nothing.
pub(super) fn failed_event_timing(at: jiff::Timestamp) -> EventTiming {
    EventTiming { occurred_at: at, arrival: EventArrival::Normal, historical: true }
}
