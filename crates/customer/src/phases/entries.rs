//! Enrols the customer in the journeys that an input triggers. Each entry and each refusal gets a decision record,
//! unless the event is [`ignored`].
//!
//! A *hold-out* is a share of customers who are kept out of a journey for comparison. A customer's *side* says whether
//! they are in it.

mod explain;
pub(crate) mod ignored;
mod refusal;
pub(crate) mod segment_event;

use std::sync::Arc;

use baton_governance::Provenance;
use baton_journey::journey::{EntryTrigger, Journey, OnDuplicateKey, journey_started_by};
use baton_model::decision::{CheckRecord, DecisionOutcome};
use baton_model::event::Event;
use baton_model::history::StoredEvent;
use baton_model::ids::{EnrolmentId, Run};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::small_map::{SmallMap, insert_exact};
use baton_model::text_id::CorrelationKey;

use super::exits::{EnrolmentExit, exit};
use super::participants::{self, ExperimentEntry};
use super::transitions::arrive;
use super::{digest_items, experiments, pass, patterns, places};
use crate::catch_up;
use crate::commands::ingest;
use crate::steps::{self, emit};
use crate::stimulus::SegmentChange;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolment, Enrolments, LastRun, StepPosition, WaitState, provenance};
pub(crate) use explain::{event_independent_refusal, explain_entry};
use refusal::AdmittedEntry;
pub(crate) use refusal::capacity_refusal;

/// Why a late event starts no journey.
pub(crate) const TOO_OLD: &str = "the event is older than `cluster.trigger_max_age_hours`, and so counts as historical";

/// Tries to enter the journeys that the event triggers, highest priority first.
pub(crate) fn react(turn: &mut Turn<'_>, event: &Arc<StoredEvent>) {
    let current = Arc::clone(&turn.current);
    for journey in current.index.triggered_by(event) {
        if !ignored::is_ignored(turn, journey, event) {
            try_enter(turn, std::slice::from_ref(journey), event);
        }
    }
    if let Some(journey) = journey_started_by(&event.name, &event.properties) {
        try_enter(turn, current.entered_by(&EntryTrigger::Started(journey)), event);
    }
}

/// Records a refusal for each journey that the event would have triggered, had it arrived in time. A trusted event
/// still restarts or updates a live enrolment, which would otherwise go on with what is no longer true. It also runs
/// the `list` steps with which a journey begins.
pub(crate) fn react_late(turn: &mut Turn<'_>, event: &Arc<StoredEvent>, is_trusted: bool) {
    let current = Arc::clone(&turn.current);
    let started = journey_started_by(&event.name, &event.properties).map(EntryTrigger::Started);
    let started = started.iter().flat_map(|trigger| current.entered_by(trigger));
    let mut has_entered = false;
    for journey in current.index.triggered_by(event).into_iter().chain(started) {
        if ignored::is_ignored(turn, journey, event) {
            continue;
        }
        if is_trusted
            && (journey.follows_late_events(turn.environment.settings.format) || replaces_live(turn, journey, event))
        {
            try_enter(turn, std::slice::from_ref(journey), event);
            has_entered = true;
        } else {
            refuse(turn, journey, Reason::new(ReasonCode::TooOld, TOO_OLD), Vec::new());
        }
    }
    if has_entered {
        pass::react_to_historical(turn);
    }
}

fn replaces_live(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) -> bool {
    if turn.on_duplicate_key(journey) == OnDuplicateKey::Ignore {
        return false;
    }
    let key = patterns::key_of(turn, journey, event);
    refusal::find_live(turn, journey, key.as_ref()).is_some()
}

/// Tries to enter the journeys that a segment change triggers. The change becomes their entry event.
pub(crate) fn react_to_segment(turn: &mut Turn<'_>, change: &SegmentChange) {
    let current = Arc::clone(&turn.current);
    let trigger = EntryTrigger::Segment { segment: change.segment.clone(), entered: change.entered };
    let journeys = current.entered_by(&trigger);
    if !journeys.is_empty() {
        turn.note_provenance(provenance::for_segment_change(turn));
        let event = segment_event::for_change(turn, change);
        let event = ingest::ingest_emitted(turn, event);
        try_enter(turn, journeys, &event);
    }
}

/// Tries to enter one journey with an event that Baton generated.
pub(super) fn enter_with_generated_event(turn: &mut Turn<'_>, journey: &Arc<Journey>, event: Event) {
    if event.name.as_str() != emit::JOURNEY_SCHEDULED {
        turn.note_provenance(Provenance { acted_at: Some(Provenance::NEVER), ..Provenance::default() });
    }
    let event = ingest::ingest_emitted(turn, event);
    try_enter(turn, std::slice::from_ref(journey), &event);
}

pub(super) fn try_enter(turn: &mut Turn<'_>, journeys: &[Arc<Journey>], event: &Arc<StoredEvent>) {
    // An unconfirmed sign-up has only a temporary id, and enters only the journey of its form.
    if turn.id.is_sign_up() && journey_started_by(&event.name, &event.properties).is_none() {
        return;
    }
    for journey in journeys {
        let mut checks = Vec::new();
        if journey.category != Category::Transactional && turn.provenance_of(event).is_guest() {
            refuse(
                turn,
                journey,
                Reason::new(ReasonCode::Consent, "the event is a guest's, who has another address than the customer"),
                checks,
            );
            continue;
        }
        let is_returning = has_holdout_side(turn, journey);
        match refusal::admit(turn, journey, event, &mut checks) {
            Ok(admitted) => {
                let key = admitted.key.clone();
                let is_new = admitted.live.is_none();
                let enrolment = enter(turn, journey, event, admitted, checks).filter(|_| is_new);
                if is_new || is_returning {
                    let entry = ExperimentEntry { journey, key: key.as_ref(), context: &event.properties, enrolment };
                    participants::join_holdout(
                        turn,
                        entry,
                        !is_new && refusal::is_held_out(turn, journey),
                        is_returning,
                    );
                }
            }
            Err(reason) => {
                let held_out = reason.code == ReasonCode::Holdout;
                let has_entered = matches!(
                    reason.code,
                    ReasonCode::ReentryNever | ReasonCode::MinInterval | ReasonCode::MaxConcurrent
                );
                if held_out || (has_entered && is_returning) {
                    let key = patterns::key_of(turn, journey, event);
                    if held_out {
                        experiments::record_holdout_side(turn, journey, event, key.as_ref(), true);
                    }
                    let entry =
                        ExperimentEntry { journey, key: key.as_ref(), context: &event.properties, enrolment: None };
                    participants::join_holdout(turn, entry, refusal::is_held_out(turn, journey), is_returning);
                }
                if reason.code == ReasonCode::ExitHolds {
                    end_replaced(turn, journey, event);
                }
                refuse(turn, journey, reason, checks);
            }
        }
    }
}

/// Ends the enrolment that a trigger would have restarted, had an exit rule not already applied to the new one.
fn end_replaced(turn: &mut Turn<'_>, journey: &Journey, event: &StoredEvent) {
    if turn.provenance_of(event).is_guest() {
        return;
    }
    let key = patterns::key_of(turn, journey, event);
    if turn.on_duplicate_key(journey) == OnDuplicateKey::Restart {
        digest_items::withdraw(turn, journey, key.as_ref());
        if let Some(live) = refusal::find_live(turn, journey, key.as_ref()) {
            exit(turn, live, EnrolmentExit::from_code(ReasonCode::Restarted, ""));
        }
    }
}

fn has_holdout_side(turn: &Turn<'_>, journey: &Journey) -> bool {
    let sides = &turn.state.enrolments.experiments.holdouts;
    journey.holdout.share > 0.0 && sides.contains_key(&(journey.id.clone(), journey.holdout.seed.clone()))
}

fn refuse(turn: &mut Turn<'_>, journey: &Journey, reason: Reason, checks: Vec<CheckRecord>) {
    turn.record(DecisionOutcome::EntryRefused { journey: journey.id.clone(), reason }, checks, None);
}

/// Starts an enrolment and returns its id. If one with the same key is live, `on_duplicate_key` applies, and the result
/// may be `None`.
fn enter(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &Arc<StoredEvent>,
    admitted: AdmittedEntry,
    checks: Vec<CheckRecord>,
) -> Option<EnrolmentId> {
    let mut provenance = turn.provenance_of(event);
    provenance.sensitive.retain_used_by(&event.properties);
    if journey.category != Category::Transactional {
        provenance.traits.clear();
    }
    // A guest (another person in the customer's browser) and the customer neither replace nor block each other's
    // enrolment.
    let is_same_person = |other: &&Enrolment| {
        let theirs = other.provenance();
        other.journey == journey.id
            && other.key == admitted.key
            && theirs.is_guest() == provenance.is_guest()
            && (!theirs.is_guest() || theirs.traits == provenance.traits)
    };
    if turn.on_duplicate_key(journey) != OnDuplicateKey::Ignore && !provenance.is_guest() {
        digest_items::withdraw(turn, journey, admitted.key.as_ref());
    }
    let live = admitted.live.and_then(|_| turn.state.enrolments.live.values().find(is_same_person)).map(|live| live.id);
    if live.is_none()
        && admitted.live.is_some()
        && let Err(reason) = places::check_entry(turn, journey, event)
    {
        refuse(turn, journey, reason, checks);
        return None;
    }
    if let Some(live) =
        live.filter(|_| provenance.traits.is_empty() && turn.on_duplicate_key(journey) == OnDuplicateKey::Update)
    {
        provenance.traits = turn.provenance(live).traits;
    }
    let event = &provenance.attach(event);
    if let Some(live) = live {
        match admitted.on_duplicate_key {
            OnDuplicateKey::Ignore => {
                let reason = Reason::new(ReasonCode::AlreadyLive, live.to_string());
                refuse(turn, journey, reason, checks);
                return None;
            }
            OnDuplicateKey::Update => {
                update(turn, journey, event, live, checks);
                return None;
            }
            OnDuplicateKey::Restart => exit(turn, live, EnrolmentExit::from_code(ReasonCode::Restarted, "")),
        }
    }
    if admitted.live.is_none() {
        experiments::record_holdout_side(turn, journey, event, admitted.key.as_ref(), false);
    }
    Some(begin(turn, journey, event, admitted, checks))
}

/// Replaces a live enrolment's event and context, and keeps its position. Its rules are marked as due, so the next pass
/// evaluates them again.
fn update(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &Arc<StoredEvent>,
    live: EnrolmentId,
    checks: Vec<CheckRecord>,
) {
    let due = turn.due;
    if let Some(enrolment) = turn.enrolment_mut(live) {
        enrolment.event = Arc::clone(event);
        enrolment.context = None;
        enrolment.exit_flip = Some(due);
        if let WaitState::Conditions { flip, .. } = &mut enrolment.position.waiting {
            *flip = Some(due);
        }
    }
    turn.changed_facts.context = true;
    let detail = format!("enrolment {live} was updated with the new context");
    refuse(turn, journey, Reason::new(ReasonCode::AlreadyLive, detail), checks);
}

fn begin(
    turn: &mut Turn<'_>,
    journey: &Journey,
    event: &Arc<StoredEvent>,
    admitted: AdmittedEntry,
    mut checks: Vec<CheckRecord>,
) -> EnrolmentId {
    let at = turn.at;
    let is_queued = places::must_queue(turn, journey, event);
    checks.extend(is_queued.then(|| check("place", false, "the enrolment waits until the customer has a free place")));
    let run = count_run(turn, journey, admitted.key.as_ref());
    let id = EnrolmentId::derive(turn.id, &journey.id, admitted.key.as_ref(), run);
    let failure = catch_up::failure_before_entry(event, admitted.key.as_ref(), turn.environment.settings);
    let id = failure.map_or(id, |failed_at| id.after_failure(failed_at));
    let first = &journey.steps[usize::from(Journey::FIRST_STEP.0)];
    let enrolment = Enrolment {
        id,
        journey: journey.id.clone(),
        version: turn.current.version,
        key: admitted.key,
        run,
        entered_at: at,
        expires_at: journey.limits.max_age.map(|age| age.after(at, &turn.zone_for(journey))),
        event: Arc::clone(event),
        context: None,
        position: StepPosition {
            step: first.id.clone(),
            visit: baton_model::ids::Visit(0),
            entered_at: at,
            base: at,
            tries: 0,
            waiting: WaitState::Arriving,
        },
        visits: SmallMap::with_capacity(1),
        exit_flip: admitted.exit_flip,
        goal_reached: false,
        paused_departure: None,
    };
    let enrolled = enrolment.enrolled();
    insert_exact(&mut Arc::make_mut(&mut turn.state.enrolments).live, id, enrolment);
    turn.state.refresh_live_journeys();
    experiments::note_cohort(turn, id, journey);
    turn.changed_facts.journeys.insert(journey.id.clone());
    turn.record(DecisionOutcome::Entered(enrolled), checks, None);
    super::conversions::observe_overtaking(turn, event, journey);
    arrive(turn, id, journey, first.id.clone(), at);
    if is_queued {
        steps::wait(turn, id, WaitState::Queued, None);
    }
    id
}

/// Counts the entry, and returns its run number. The count outlives the enrolment.
fn count_run(turn: &mut Turn<'_>, journey: &Journey, key: Option<&CorrelationKey>) -> Run {
    let at = turn.at;
    let enrolments = Arc::make_mut(&mut turn.state.enrolments);
    let last = enrolments.runs.get(&journey.id, key).map_or(enrolments.runs_floor.0, |runs| runs.last.0);
    let run = Run(last.saturating_add(1));
    enrolments.runs.insert(&journey.id, key, LastRun { last: run, last_entry: at });
    if enrolments.runs.len() > Enrolments::RUNS_MAX {
        forget_oldest_run(enrolments);
    }
    run
}

fn forget_oldest_run(enrolments: &mut Enrolments) {
    let live = enrolments.live.values().map(|live| (&live.journey, live.key.as_ref().map(CorrelationKey::as_str)));
    let live: Vec<_> = live.collect();
    let ended = enrolments.runs.iter().filter(|(journey, key, _)| !live.contains(&(*journey, *key)));
    // Counts with a correlation key are evicted first, so that thousands of receipts do not displace the count of a
    // broadcast or a welcome.
    let oldest = ended.min_by_key(|(_, key, runs)| (key.is_none(), runs.last_entry));
    if let Some((journey, key, runs)) =
        oldest.map(|(journey, key, runs)| (journey.clone(), key.map(str::to_owned), runs))
    {
        enrolments.runs.remove(&journey, key.as_deref());
        enrolments.runs_floor = enrolments.runs_floor.max(runs.last);
    }
}
