//! Merges the enrolments, entry counts and experiments of two customers. `ours` belongs to the surviving customer (the
//! *primary*), and `theirs` to the one who is merged in (the *secondary*).

use std::collections::BTreeSet;
use std::mem;
use std::sync::Arc;

use baton_governance::{EventTrust, Provenance};
use baton_journey::journey::{OnDuplicateKey, ReentryPolicy};
use baton_model::format::DataFormat;
use baton_model::history::StoredEvent;
use baton_model::identity::merged_from;
use baton_model::ids::EnrolmentId;
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::text_id::{CorrelationKey, CustomerId};
use baton_stats::StatsScope;
use jiff::Timestamp;

use crate::digest::ItemOrigin;
use crate::phases::enrolments::in_priority_order;
use crate::phases::exits::{self, EnrolmentExit};
use crate::phases::{conversions, digest_items, entries, goals, measures, missed_events};
use crate::state::participant::ParticipantKind;
use crate::turn::Turn;
use crate::{Enrolment, Enrolments, ExperimentState, ExposureKey, LastRun, MergeHandover, RunCounts, provenance};

/// Merges the secondary's enrolments into the primary. Its events and sends must already have been added.
pub(super) fn absorb(turn: &mut Turn<'_>, secondary: &CustomerId, state: &MergeHandover) {
    let mut theirs = Arc::new(state.enrolments.clone());
    if secondary.is_visitor() {
        restrict_trust(turn, Arc::make_mut(&mut theirs), secondary, &state.profile);
    }

    let ids: BTreeSet<&str> =
        state.aliases.iter().map(|alias| alias.secondary.as_str()).chain([secondary.as_str()]).collect();
    let theirs = share_events(turn, theirs, |event| merged_from(&event.context).is_some_and(|id| ids.contains(id)));
    let our_runs = turn.state.enrolments.runs.clone();
    merge_counts(Arc::make_mut(&mut turn.state.enrolments), &theirs);
    measures::absorb(turn, &theirs.analytics);
    merge_experiments(Arc::make_mut(&mut turn.state.enrolments), &theirs, secondary, turn.id);
    conversions::count_changes(turn);
    for id in in_priority_order(turn) {
        let Some(ours) = turn.enrolment(id).filter(|ours| !has_duplicate(ours, &theirs)) else { continue };
        if let Some(reason) = reentry_refusal(turn, ours, &theirs.runs) {
            end_key(turn, RedundantKey { enrolment: id, key: ours.key.clone(), reason });
        }
    }
    let mut moving: Vec<&Enrolment> = theirs.live.values().collect();
    moving.sort_by_key(|enrolment| (enrolment.entered_at, enrolment.id));
    for enrolment in moving {
        add(turn, enrolment, &our_runs);
    }
}

/// Joins the logs of conversions, and shows each side the events of the other. Returns the secondary's enrolments.
fn share_events(
    turn: &mut Turn<'_>,
    theirs: Arc<Enrolments>,
    is_theirs: impl Fn(&StoredEvent) -> bool,
) -> Arc<Enrolments> {
    let is_watched = goals::is_watching(&theirs) || goals::is_watching(&turn.state.enrolments);
    let events = if is_watched { turn.log.trusted_events() } else { Vec::new() };
    let (their_events, our_events): (Vec<_>, Vec<_>) = events.into_iter().partition(|event| is_theirs(event));
    // The secondary's enrolments are swapped in while they are worked on, and the joined log moves along.
    let ours = replace(turn, theirs);
    conversions::recall(turn, &is_theirs);
    let theirs = replace(turn, ours);
    conversions::recall(turn, |event| !is_theirs(event));
    conversions::log_mut(turn).absorb(&theirs.analytics.conversions);
    let ours_before = Arc::clone(&turn.state.enrolments);
    missed_events::apply(turn, &their_events, &theirs);
    let ours = replace(turn, theirs);
    conversions::log_mut(turn).clone_from(&ours.analytics.conversions);
    missed_events::apply(turn, &our_events, &ours_before);
    let theirs = replace(turn, ours);
    conversions::log_mut(turn).clone_from(&theirs.analytics.conversions);
    theirs
}

/// Prevents an anonymous visitor's enrolments from gaining the trust of the customer who signs in. If the visitor gave
/// another address, their transactional messages still go there.
fn restrict_trust(turn: &Turn<'_>, theirs: &mut Enrolments, visitor: &CustomerId, profile: &Profile) {
    let guest = super::profile::is_stranger(turn, profile)
        .then(|| provenance::for_guest(turn, visitor.clone(), &profile.trusted().traits));
    for (_, enrolment) in theirs.live.iter_mut() {
        let mut provenance = Provenance { trust: EventTrust::Browser, ..enrolment.provenance() };
        if let Some(mut guest) = guest.clone().filter(|_| is_transactional(turn, enrolment)) {
            guest.traits.extend(provenance.traits);
            provenance = Provenance { traits: guest.traits, trust: guest.trust, ..provenance };
        }
        enrolment.event = provenance.attach(&enrolment.event);
    }
}

fn is_transactional(turn: &Turn<'_>, enrolment: &Enrolment) -> bool {
    turn.journey_of(enrolment).is_some_and(|journey| journey.category == Category::Transactional)
}

fn replace(turn: &mut Turn<'_>, enrolments: Arc<Enrolments>) -> Arc<Enrolments> {
    let before = mem::replace(&mut turn.state.enrolments, enrolments);
    turn.state.refresh_live_journeys();
    before
}

/// An enrolment, or an item of its digest, that the merge makes redundant.
struct RedundantKey {
    enrolment: EnrolmentId,
    key: Option<CorrelationKey>,
    reason: Reason,
}

/// Adds an enrolment of the secondary, and ends what that makes redundant.
fn add(turn: &mut Turn<'_>, enrolment: &Enrolment, our_runs: &RunCounts) {
    let origins = digest_items::origins(turn, enrolment);
    let mut redundant: Vec<_> = origins.iter().filter_map(|origin| find_loser(turn, enrolment, origin)).collect();
    if redundant.is_empty()
        && let Some(reason) = reentry_refusal(turn, enrolment, our_runs)
    {
        redundant.push(RedundantKey { enrolment: enrolment.id, key: enrolment.key.clone(), reason });
    }
    let refusal = if redundant.is_empty() { refusal(turn, enrolment) } else { None };
    Arc::make_mut(&mut turn.state.enrolments).live.insert(enrolment.id, enrolment.clone());
    turn.state.refresh_live_journeys();
    for loser in redundant {
        end_key(turn, loser);
    }
    if let Some(reason) = refusal {
        end_duplicate(turn, enrolment.id, &reason);
    }
}

/// Of two enrolments or digest items with the same journey and key, the one that has sent more stays, or else the one
/// whose event would have replaced the other, or else the primary's.
fn find_loser(turn: &Turn<'_>, theirs: &Enrolment, their_origin: &ItemOrigin) -> Option<RedundantKey> {
    let is_for_one_event = turn.journey_of(theirs).is_some_and(|journey| turn.runs_for_each_event(&journey));
    if is_for_one_event && their_origin.key.is_none() && turn.supports(DataFormat::NO_IGNORED_EVENTS) {
        return None;
    }
    let with_key = |ours: &Enrolment| {
        let origin = digest_items::origins(turn, ours).into_iter().find(|origin| origin.key == their_origin.key)?;
        Some((ours.id, origin))
    };
    let mut in_journey = turn.state.enrolments.live.values().filter(|ours| ours.journey == theirs.journey);
    let (ours, our_origin) = in_journey.find_map(with_key)?;
    let sent = |id| turn.state.ledger.sends().for_enrolment(id).filter(|send| send.counted_at().is_some()).count();
    let replaces = turn.journey_of(theirs).is_some_and(|it| turn.on_duplicate_key(&it) != OnDuplicateKey::Ignore);
    let is_newer = replaces && our_origin.time.at < their_origin.time.at;
    let enrolment = if (sent(theirs.id), is_newer) > (sent(ours), false) { ours } else { theirs.id };
    Some(RedundantKey { enrolment, key: our_origin.key, reason: Reason::new(ReasonCode::AlreadyLive, "") })
}

/// Why the primary cannot have this enrolment, whatever its key.
fn refusal(turn: &mut Turn<'_>, enrolment: &Enrolment) -> Option<Reason> {
    let is_held_out = turn.current.journeys.get(&enrolment.journey).is_some_and(|journey| {
        let side = turn.state.enrolments.experiments.holdouts.get(&(journey.id.clone(), journey.holdout.seed.clone()));
        journey.holdout.share > 0.0 && side.is_some_and(|side| side.held_out)
    });
    entries::capacity_refusal(turn, enrolment).or_else(|| is_held_out.then(|| Reason::new(ReasonCode::Holdout, "")))
}

fn has_duplicate(enrolment: &Enrolment, others: &Enrolments) -> bool {
    others.live.values().any(|other| other.journey == enrolment.journey && other.key == enrolment.key)
}

/// Why the journey would not have been entered, had the other side's entries been known.
fn reentry_refusal(turn: &Turn<'_>, enrolment: &Enrolment, other_runs: &RunCounts) -> Option<Reason> {
    let journey = turn.journey_of(enrolment)?;
    let other = other_runs.get(&enrolment.journey, enrolment.key.as_ref())?;
    if journey.reentry.policy == ReentryPolicy::Never {
        return Some(Reason::new(ReasonCode::ReentryNever, ""));
    }
    let first = other.last_entry.min(enrolment.entered_at);
    let second = other.last_entry.max(enrolment.entered_at);
    let allowed_from = journey.reentry.min_interval.as_ref()?.after(first, &turn.zone_for(&journey));
    (second < allowed_from).then(|| Reason::new(ReasonCode::MinInterval, ""))
}

/// Removes the key's item from a digest that has others, or else ends the enrolment.
fn end_key(turn: &mut Turn<'_>, RedundantKey { enrolment: id, key, reason }: RedundantKey) {
    let Some(enrolment) = turn.enrolment(id) else { return };
    let journey = turn.journey_of(enrolment).filter(|journey| journey.category != Category::Transactional);
    if journey.and_then(|journey| digest_items::remove_key(turn, &journey, id, key.as_ref())) != Some(false) {
        end_duplicate(turn, id, &reason);
    }
}

/// Ends an enrolment that the merge makes redundant. A transactional one continues if it has a pending message, or its
/// own context or address, because two accounts may have used the same key.
fn end_duplicate(turn: &mut Turn<'_>, id: EnrolmentId, reason: &Reason) {
    let must_continue = |enrolment: &Enrolment| {
        let own = enrolment.provenance();
        // A site may send one order under both the visitor's and the user's id.
        let is_twin = |other: &Enrolment| {
            let theirs = other.provenance();
            other.journey == enrolment.journey
                && other.context() == enrolment.context()
                && theirs.traits == own.traits
                && theirs.trust != own.trust
        };
        let is_specific = !enrolment.context().is_empty() || !own.traits.is_empty();
        turn.state.ledger.has_pending_sends(id) || (is_specific && !turn.state.enrolments.live.values().any(is_twin))
    };
    if turn.enrolment(id).is_some_and(|enrolment| is_transactional(turn, enrolment) && must_continue(enrolment)) {
        return;
    }
    exits::exit(turn, id, EnrolmentExit::from_code(ReasonCode::MergedDuplicate, reason.to_string()));
    // From now on, only the other enrolment may count a conversion.
    goals::close_window(turn, id);
}

fn merge_counts(ours: &mut Enrolments, theirs: &Enrolments) {
    for (journey, key, their_runs) in theirs.runs.iter() {
        let key = key.and_then(|key| CorrelationKey::new(key).ok());
        let known = ours.runs.get(journey, key.as_ref());
        if known.is_some() || ours.runs.len() < Enrolments::RUNS_MAX {
            // The primary's next enrolment id is derived from this number, so it must not decrease.
            let LastRun { last, last_entry } =
                known.unwrap_or(LastRun { last: ours.runs_floor, last_entry: Timestamp::MIN });
            let runs = LastRun { last: last.max(their_runs.last), last_entry: last_entry.max(their_runs.last_entry) };
            ours.runs.insert(journey, key.as_ref(), runs);
        }
    }
    for (key, expiries) in &theirs.throttles {
        if ours.throttles.len() < Enrolments::THROTTLES_MAX || ours.throttles.contains_key(key) {
            ours.throttles.entry(key.clone()).or_default().extend(expiries);
        }
    }
    for (journey, due) in &theirs.scheduled_entries {
        ours.scheduled_entries.entry(journey.clone()).or_insert(*due);
    }
    for (journey, their_time) in &theirs.served {
        let served = ours.served.entry(journey.clone()).or_insert(*their_time);
        *served = (*their_time).max(*served);
    }
    ours.open_goals.extend(theirs.open_goals.iter().cloned());
    goals::limit_windows(&mut ours.open_goals);
    Arc::make_mut(&mut ours.expired_matches).absorb(&theirs.expired_matches);
}

/// Where both have a variant or a side of a hold-out, the primary's decides from now on. The secondary's conversions
/// are still counted: buyers sign in more often than others, so leaving them out would bias the results.
fn merge_experiments(ours: &mut Enrolments, theirs: &Enrolments, secondary: &CustomerId, primary: &CustomerId) {
    for (ExposureKey { experiment, unit }, variant) in &theirs.exposures {
        if ours.exposures.len() < Enrolments::EXPOSURES_MAX {
            let unit = if unit == secondary.as_str() { primary.to_string() } else { unit.clone() };
            ours.exposures
                .entry(ExposureKey { experiment: experiment.clone(), unit })
                .or_insert_with(|| variant.clone());
        }
    }
    ours.analytics.absorb(&theirs.analytics);
    let ExperimentState { holdouts, assignments, absorbed, participants, .. } = &mut ours.experiments;
    for (id, side) in &theirs.experiments.holdouts {
        if holdouts.contains_key(id) || holdouts.len() >= ExperimentState::HOLDOUTS_MAX {
            absorbed.push((StatsScope::Journey(id.0.clone()), side.clone()));
        } else {
            holdouts.insert(id.clone(), side.clone());
        }
    }
    absorbed.extend(
        theirs.experiments.policies.iter().map(|((id, _), side)| (StatsScope::Policy(id.clone()), side.clone())),
    );
    absorbed.extend(theirs.experiments.absorbed.iter().cloned());
    absorbed.retain(|(_, side)| side.trial.watch.until().is_some());
    absorbed.truncate(ExperimentState::HOLDOUTS_MAX);
    let designs: BTreeSet<_> = participants.iter().map(|participant| participant.cohort.design).collect();
    for mut participant in theirs.experiments.participants.iter().cloned() {
        if designs.contains(&participant.cohort.design) {
            participant.kind = ParticipantKind::Enrolment;
        }
        participants.push(participant);
    }
    participants.truncate(ExperimentState::PARTICIPANTS_MAX);
    let room = ExperimentState::ASSIGNMENTS_MAX.saturating_sub(assignments.len());
    assignments.extend(theirs.experiments.assignments.iter().rev().take(room).rev().cloned());
}
