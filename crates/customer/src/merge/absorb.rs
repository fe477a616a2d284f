//! The absorb step of a merge: the surviving customer (the *primary*) takes the events of the other (the *secondary*)
//! in batches, and its state with the last batch.

use std::sync::Arc;

use baton_journey::segment::Segment;
use baton_model::decision::DecisionCause;
use baton_model::history::{HistorySource, StoredEvent};
use baton_model::identity::{merged_from, with_merged_from};
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, SendState};
use baton_model::text_id::{CustomerId, SegmentId};
use baton_model::value::Fields;

use super::{MergeBatch, MergeStep, claim, enrolments, profile, seal};
use crate::commands::ingest;
use crate::phases::pass::InternalInput;
use crate::phases::{fire_timers, migration, pass, segments, withdrawal};
use crate::profile::addresses::address_hash;
use crate::steps::emit;
use crate::stimulus::Stimulus;
use crate::turn::evaluate::EvaluationView;
use crate::turn::{AbortReason, Turn};
use crate::{
    CommandResponse, HistoryInput, MergeCause, MergeClaim, MergeHandover, OutboxChange, SegmentMemberChange, invariants,
};

pub(super) fn run(turn: &mut Turn<'_>, batch: MergeBatch) -> Result<CommandResponse, AbortReason> {
    let MergeBatch { secondary, is_first, events, state, .. } = batch;
    let claim = turn.state.identity.claim_on(&secondary).cloned().ok_or(AbortReason::Unknown)?;
    if state.as_ref().is_some_and(|state| state.version > turn.current.version) {
        return Err(AbortReason::Respond(CommandResponse::Later));
    }
    fire_timers::fire_due(turn);
    let mut dropped = 0;
    for (event, traits) in events {
        // Absorbed events count as the newest, so in a full history the next events would displace the primary's own.
        if is_first || !turn.log.is_nearly_full() {
            append(turn, &secondary, &event, traits);
        } else {
            dropped += 1;
        }
    }
    let recorded = MergeBatch {
        secondary,
        is_first,
        events: Vec::new(),
        rendered: Vec::new(),
        state: state.as_ref().map(seal::without_sensitive),
    };
    claim::record_step(turn, MergeStep::Absorb(recorded));
    if dropped > 0 {
        let detail = format!("the history is too long, so older events of {} were dropped: {dropped}", claim.secondary);
        turn.record_limit_reached(Reason::new(ReasonCode::CustomerTooLarge, detail));
    }
    turn.changed_facts.all = true;
    match state {
        Some(state) => complete(turn, claim, &state),
        None => pass::react_to_historical(turn),
    }
    Ok(CommandResponse::Done)
}

/// Adds an event to the history without acting on it. Events of a repeated batch are skipped.
fn append(turn: &mut Turn<'_>, secondary: &CustomerId, event: &StoredEvent, traits: Fields) {
    let has_expired = turn.at.duration_since(event.received_at) > turn.environment.settings.history_retention;
    if has_expired || turn.log.has_same(event) {
        return;
    }
    let has_origin = merged_from(&event.context).is_some();
    let context = if has_origin { event.context.clone() } else { with_merged_from(&event.context, secondary) };
    let number = turn.state.head.next_input;
    let mut event = StoredEvent { number, received_at: turn.at, context, ..event.clone() };
    // The clock of the other shard may be ahead, and no rule looks into the future.
    event.occurred_at = event.occurred_at.min(turn.at);
    turn.log.share_name(&mut event.name);
    let event = Arc::new(event);
    turn.open_input(
        DecisionCause::Event(event.message_id.clone()),
        HistoryInput::Absorbed { event: Arc::clone(&event), traits },
    );
    turn.log.insert(event);
}

fn complete(turn: &mut Turn<'_>, claim: MergeClaim, state: &MergeHandover) {
    let secondary = claim.secondary.clone();
    let is_live = claim.cause == MergeCause::Event { is_live: true };
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.claims.retain(|open| open.secondary != secondary);
    identity.aliases.extend(state.aliases.iter().cloned().chain([MergeClaim { at: turn.at, ..claim }]));

    profile::absorb(turn, &state.profile, secondary.is_visitor());
    invariants::opt_outs_survive(&state.profile, &turn.state.profile);
    absorb_sends(turn, state);
    if let Some(theirs) = state.enrolments.conversation.clone() {
        crate::conversation::absorb(turn, *theirs);
    }
    // Segments are evaluated before the enrolments are merged, and must see the expired events of both.
    Arc::make_mut(&mut turn.log.expired_matches).absorb(&state.enrolments.expired_matches);
    let inherited = inherit_segments(turn, state);
    let queued_before = turn.internal_inputs.len();
    segments::update(turn);
    // Only a merge that a current event began lets the segment changes trigger journeys.
    if !is_live {
        turn.internal_inputs.truncate(queued_before);
    } else if secondary.is_visitor() {
        ignore_unsigned_memberships(turn, &inherited, &state.profile);
    }
    enrolments::absorb(turn, &secondary, state);
    turn.log.expired_matches = Arc::clone(&turn.state.enrolments.expired_matches);
    if state.version < turn.current.version {
        // Documents were published while these enrolments were in transit, so they have not adopted them.
        let withdrawn = withdrawal::withdraw_entries(turn);
        migration::migrate_enrolments(turn, state.version, &withdrawn);
    }
    let event = ingest::ingest_emitted(turn, emit::merged(&secondary, turn.state.head.next_input));
    if is_live { pass::react(turn, Stimulus::Event(event)) } else { pass::react_to_historical(turn) }
}

fn absorb_sends(turn: &mut Turn<'_>, state: &MergeHandover) {
    if state.ledger == baton_governance::SendLedger::default() {
        return;
    }
    // A late bounce is about the address that the message went to.
    let mut ledger = state.ledger.clone();
    for channel in turn.current.taxonomy.channels.values() {
        if let Some(address) = address_hash(channel, &state.profile) {
            ledger.backfill_address(&channel.id, address);
        }
    }
    // The primary's released marketing messages must pass the frequency caps again, which now include the secondary's
    // messages.
    let own = Arc::make_mut(&mut turn.state.ledger);
    let released = seal::defer_released(own, turn.at, |send| {
        matches!(send.state, SendState::Released { .. }) && send.kind.category == Category::Marketing
    });
    turn.output.outbox.extend(released.into_iter().map(OutboxChange::Withdraw));
    own.absorb(&ledger);
}

/// Copies the secondary's memberships. The person has already entered these segments, so no journey is triggered.
/// Returns those that the primary lacked.
fn inherit_segments(turn: &mut Turn<'_>, state: &MergeHandover) -> Vec<SegmentId> {
    let mut inherited = Vec::new();
    for (segment, since) in &state.segments {
        if turn.current.segments.iter().all(|known| known.id != *segment) {
            continue;
        }
        let is_new = !turn.state.segments.members.contains_key(segment);
        let change = SegmentMemberChange { segment: segment.clone(), entered: is_new };
        // Nobody has joined. If both ids were members, the segment has one fewer.
        turn.output.counted.push(change.counted(turn.at, if is_new { -1 } else { 1 }));
        if is_new {
            Arc::make_mut(&mut turn.state.segments).members.insert(segment.clone(), *since);
            turn.output.memberships.push(change);
            inherited.push(segment.clone());
        }
    }
    inherited
}

/// A visitor's membership ends with the merge if it rested on unsigned data. The customer never had it, so leaving it
/// triggers no journey.
fn ignore_unsigned_memberships(turn: &mut Turn<'_>, inherited: &[SegmentId], visitor: &Profile) {
    let current = Arc::clone(&turn.current);
    let has_ended = |id: &SegmentId| inherited.contains(id) && !turn.state.segments.members.contains_key(id);
    let ended: Vec<_> = current.segments.iter().filter(|segment| has_ended(&segment.id)).collect();
    for segment in ended {
        let reads = segment.rule.reads();
        let reads_anything = reads.all_events || !reads.segments.is_empty();
        let is_read = |event: &Arc<StoredEvent>| {
            let sets_zone = reads.zone && event.context.contains("timezone");
            event.is_unsigned() && (reads_anything || sets_zone || reads.events.contains(&event.name))
        };
        let may_read_unsigned_traits = !visitor.unsigned.is_empty() && (reads.traits || reads.zone);
        if turn.log.events().all().any(is_read)
            || (may_read_unsigned_traits && !matches(turn, segment, visitor.trusted().traits))
        {
            turn.internal_inputs
                .retain(|input| !matches!(input, InternalInput::Segment(change) if change.segment == segment.id));
        }
    }
}

/// Whether the segment's rule would hold if the customer had these traits.
fn matches(turn: &mut Turn<'_>, segment: &Segment, traits: Fields) -> bool {
    let own = Profile::clone(&turn.state.profile);
    turn.state.set_profile(Profile { traits, ..own.clone() });
    let outcome = turn.evaluate(&segment.rule, EvaluationView::for_segment(&segment.id));
    turn.state.set_profile(own);
    outcome.value
}
