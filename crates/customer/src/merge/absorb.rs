//! The primary takes the secondary's events, and with the last of them its state.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::history::StoredEvent;
use baton_model::identity::{merged_from, with_merged_from};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, SendState};
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;

use super::{MergeStep, Piece, claim, enrolments, profile, seal};
use crate::commands::ingest;
use crate::phases::{fire, pass, running, segments, withdrawal};
use crate::profile::addresses::address;
use crate::steps::emit;
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::{Answer, Claim, Handover, Input, Membership, MergeCause, OutboxChange};

pub(super) fn run(turn: &mut Turn<'_>, piece: Piece) -> Result<Answer, GivenUp> {
    let Piece { secondary, is_first, events, state, .. } = piece;
    let claim = turn.state.identity.claim_on(&secondary).cloned().ok_or(GivenUp::Unknown)?;
    if state.as_ref().is_some_and(|state| state.version > turn.current.version) {
        return Err(GivenUp::Answered(Answer::Later));
    }
    fire::due(turn);
    let mut dropped = 0;
    for (event, traits) in events {
        // Absorbed events count as the newest, so in a full history the next events would displace the primary's own.
        if is_first || !turn.log.is_nearly_full() {
            append(turn, &secondary, &event, traits);
        } else {
            dropped += 1;
        }
    }
    let noted = Piece {
        secondary,
        is_first,
        events: Vec::new(),
        rendered: Vec::new(),
        state: state.as_ref().map(seal::without_sensitive),
    };
    claim::note(turn, MergeStep::Absorb(noted));
    if dropped > 0 {
        let detail = format!("the history is too long, so older events of {} were dropped: {dropped}", claim.secondary);
        turn.record_bound(Reason::new(ReasonCode::CustomerTooLarge, detail));
    }
    turn.touched.all = true;
    match state {
        Some(state) => complete(turn, claim, &state),
        None => pass::absorb(turn),
    }
    Ok(Answer::Done)
}

/// Adds an event to the history without acting on it. A piece that comes again adds nothing.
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
    turn.open_input(DecisionCause::Event(event.message_id.clone()), |_| Input::Absorbed {
        event: Arc::clone(&event),
        traits,
    });
    turn.log.insert(event);
}

fn complete(turn: &mut Turn<'_>, claim: Claim, state: &Handover) {
    let secondary = claim.secondary.clone();
    let is_live = claim.cause == MergeCause::Event { is_live: true };
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.claims.retain(|open| open.secondary != secondary);
    identity.aliases.extend(state.aliases.iter().cloned().chain([Claim { at: turn.at, ..claim }]));

    profile::absorb(turn, &state.profile, secondary.is_visitor());
    absorb_sends(turn, state);
    if let Some(theirs) = state.enrolments.conversation.clone() {
        crate::conversation::absorb(turn, *theirs);
    }
    inherit_segments(turn, state);
    let announced = turn.inner.len();
    segments::update(turn);
    if !is_live {
        turn.inner.truncate(announced);
    }
    enrolments::absorb(turn, &secondary, state);
    if state.version < turn.current.version {
        // A publish has passed both customers, and missed the enrolments that were between them.
        let withdrawn = withdrawal::forget_entries(turn);
        running::follow(turn, state.version, &withdrawn);
    }
    let event = ingest::emitted(turn, emit::merged(&secondary, turn.state.head.next_input));
    if is_live { pass::react(turn, Stimulus::Event(event)) } else { pass::absorb(turn) }
}

fn absorb_sends(turn: &mut Turn<'_>, state: &Handover) {
    if state.ledger == baton_governance::Ledger::default() {
        return;
    }
    // A late bounce is about the address that the message went to.
    let mut ledger = state.ledger.clone();
    for channel in turn.current.taxonomy.channels.values() {
        if let Some(address) = address(channel, &state.profile) {
            ledger.note_address(&channel.id, address);
        }
    }
    // The caps have not counted the secondary's messages for the primary's released ones.
    let own = Arc::make_mut(&mut turn.state.ledger);
    let released = seal::defer_released(own, turn.at, |send| {
        matches!(send.state, SendState::Released { .. }) && send.kind.category == Category::Marketing
    });
    turn.output.outbox.extend(released.into_iter().map(OutboxChange::Withdraw));
    own.absorb(&ledger);
}

/// The person has entered the secondary's segments already, so that does not start a journey again.
fn inherit_segments(turn: &mut Turn<'_>, state: &Handover) {
    for (segment, since) in &state.segments {
        let exists = turn.current.segments.iter().any(|known| known.id == *segment);
        if exists && !turn.state.segments.members.contains_key(segment) {
            Arc::make_mut(&mut turn.state.segments).members.insert(segment.clone(), *since);
            turn.output.memberships.push(Membership { segment: segment.clone(), entered: true });
        }
    }
}
