//! The seal step of a merge: the *secondary* freezes its state as a *handover* for the surviving customer (the
//! *primary*), and from then on is only an alias.
//!
//! Its history stays where it is, and expires together with its decision records.

use std::sync::Arc;

use baton_governance::{Provenance, SendLedger};
use baton_model::history::StoredEvent;
use baton_model::ids::SendId;
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::{CustomerId, SegmentId};
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use super::{MergeStep, claim};
use crate::phases::fire_timers;
use crate::state::CustomerState;
use crate::turn::{AbortReason, Turn};
use crate::{
    AliasSeal, CommandResponse, CustomerCommand, CustomerIdentity, Enrolment, Enrolments, EventRejection,
    IngestVerdict, MergeClaim, MergeHandover, OutboxChange, PermitResponse, SegmentMemberChange,
};

/// The most declined claims (merge requests) that a customer remembers.
const DECLINED_MAX: usize = 100;

/// How long a secondary defers its messages after the primary's last try to seal it. It outlasts a restart of the
/// primary's node.
const CLAIM_LEASE: SignedDuration = SignedDuration::from_hours(1);

/// Seals the customer. Due timers do not fire, because the primary may have an event that cancels them.
pub(super) fn run(
    turn: &mut Turn<'_>,
    into: CustomerId,
    claim: MergeClaim,
    is_forced: bool,
) -> Result<CommandResponse, AbortReason> {
    if !is_forced {
        if decline(turn, &into, &claim) {
            return Ok(CommandResponse::NotMerged(ReasonCode::Busy));
        }
        if turn.is_parked() || turn.state.ledger.pending().any(|send| may_be_in_flight(turn, send)) {
            return note_waiting(turn, into);
        }
    }
    claim::record_step(turn, MergeStep::Seal { into: into.clone(), claim: claim.clone(), is_forced });
    let old = &turn.state;
    let output = &mut turn.output;
    output.outbox.extend(old.ledger.pending().map(|send| OutboxChange::Withdraw(send.id)));
    let left = |segment: &SegmentId| SegmentMemberChange { segment: segment.clone(), entered: false };
    output.memberships.extend(old.segments.members.keys().map(left));
    // The person has not left, so the primary counts what the merge changes.
    output.counted.extend(old.segments.members.keys().map(|segment| left(segment).counted(turn.at, -1)));
    let state = Arc::new(handover(old, turn.at));
    let state = Some(if is_forced { without_sensitive(&state) } else { state });
    let seal = AliasSeal { into, confirmed_at: is_forced.then_some(turn.at), claim, state };
    // If the id is erased and returns, its send ids must not repeat.
    let runs_floor = old.enrolments.highest_run();
    turn.state = CustomerState {
        head: old.head,
        marks: Arc::clone(&old.marks),
        timers: Arc::clone(&old.timers),
        enrolments: Arc::new(Enrolments { runs_floor, ..Enrolments::default() }),
        identity: Arc::new(CustomerIdentity { seal: Some(seal), ..CustomerIdentity::default() }),
        ..CustomerState::default()
    };
    Ok(CommandResponse::Done)
}

/// Records that a primary is waiting, unless another one still is. Most of its retries write nothing.
fn note_waiting(turn: &mut Turn<'_>, into: CustomerId) -> Result<CommandResponse, AbortReason> {
    let claimed_by = turn.state.identity.claimed_by.as_ref();
    let margin = |primary: &CustomerId| if *primary == into { CLAIM_LEASE / 2 } else { SignedDuration::ZERO };
    if claimed_by.is_some_and(|(primary, until)| until.duration_since(turn.at) > margin(primary)) {
        return Err(AbortReason::Respond(CommandResponse::Later));
    }
    Arc::make_mut(&mut turn.state.identity).claimed_by = Some((into, saturating_add(turn.at, CLAIM_LEASE)));
    Ok(CommandResponse::Later)
}

/// Forgets a primary that has stopped retrying. A restore can make a primary lose its claim. Erasing that primary would
/// then not remove its id from this customer.
pub(crate) fn expire_claim(turn: &mut Turn<'_>) {
    if turn.state.identity.claimed_by.as_ref().is_some_and(|(_, until)| *until < turn.at) {
        Arc::make_mut(&mut turn.state.identity).claimed_by = None;
    }
}

/// Returns the state for the primary. Sends in the outbox are deferred, because they must pass the primary's checks.
pub(crate) fn handover(state: &CustomerState, at: Timestamp) -> MergeHandover {
    let mut ledger = SendLedger::clone(&state.ledger);
    defer_released(&mut ledger, at, is_undelivered);
    MergeHandover {
        version: state.head.version,
        profile: Profile::clone(&state.profile),
        segments: state.segments.members.clone(),
        enrolments: Enrolments::clone(&state.enrolments),
        ledger,
        aliases: state.identity.aliases.clone(),
    }
}

/// Returns the handover without sensitive values, for keeping after the merge.
pub(super) fn without_sensitive(state: &Arc<MergeHandover>) -> Arc<MergeHandover> {
    let mut stripped = Arc::clone(state);
    let strip = |event: &Arc<StoredEvent>| {
        let provenance = Provenance::from_event(event);
        (!provenance.sensitive.0.is_empty()).then(|| provenance.without_sensitive().attach(event))
    };
    for (id, enrolment) in &state.enrolments.live {
        if let Some(event) = strip(&enrolment.event) {
            Arc::make_mut(&mut stripped).enrolments.live.insert(*id, Enrolment { event, ..enrolment.clone() });
        }
    }
    for (send, resend) in state.ledger.detached() {
        if let Some(event) = resend.enrolment_data.as_ref().and_then(|data| strip(&data.event))
            && let Some(enrolment_data) = Arc::make_mut(&mut stripped).ledger.enrolment_data_mut(*send)
        {
            enrolment_data.event = event;
        }
    }
    stripped
}

/// Makes the selected sends of the outbox pass their checks again, and returns their ids.
pub(super) fn defer_released(
    ledger: &mut SendLedger,
    at: Timestamp,
    is_selected: impl Fn(&OutboundMessage) -> bool,
) -> Vec<SendId> {
    let released = ledger.pending().filter(|send| is_selected(send));
    let released: Vec<OutboundMessage> = released.cloned().collect();
    for send in &released {
        let state = SendState::Deferred { wake: Some(at), reason: Reason::new(ReasonCode::Merged, "") };
        ledger.put(OutboundMessage { state, ..send.clone() });
    }
    released.iter().map(|send| send.id).collect()
}

/// Handles a command for a sealed customer.
pub(crate) fn run_as_alias(turn: &mut Turn<'_>, command: &CustomerCommand) -> Result<CommandResponse, AbortReason> {
    let seal = turn.state.identity.seal.clone().ok_or(AbortReason::Unknown)?;
    let response = match command {
        CustomerCommand::Wake if fire_timers::fire_due(turn) => return Ok(CommandResponse::Done),
        CustomerCommand::Merge(step) => match &**step {
            MergeStep::Confirm if seal.confirmed_at.is_none() => {
                Arc::make_mut(&mut turn.state.identity).seal = Some(AliasSeal {
                    confirmed_at: Some(turn.at),
                    state: seal.state.as_ref().map(without_sensitive),
                    ..seal
                });
                return Ok(CommandResponse::Done);
            }
            MergeStep::Seal { into, .. } if *into != seal.into => CommandResponse::NotMerged(ReasonCode::AlreadyMerged),
            MergeStep::Claim { .. } => CommandResponse::Moved(seal.into),
            _ => CommandResponse::Unknown,
        },
        CustomerCommand::Wake | CustomerCommand::Adopt | CustomerCommand::Unhold => CommandResponse::Done,
        CustomerCommand::Permit { .. } => CommandResponse::Permit(PermitResponse::Gone),
        CustomerCommand::Settle { .. }
        | CustomerCommand::NoteOutcome { .. }
        | CustomerCommand::Overdue { .. }
        | CustomerCommand::CatchUp { .. }
        | CustomerCommand::SetAside { .. } => CommandResponse::Unknown,
        // The primary would not yet recognise a repeated event, or know the send that a report is about.
        _ if seal.confirmed_at.is_none() => CommandResponse::Later,
        CustomerCommand::Ingest(_) | CustomerCommand::Screen(_) => {
            let reason = ReasonCode::Merged;
            let detail = seal.into.to_string();
            CommandResponse::Ingest(IngestVerdict::Rejected(EventRejection { reason, field: String::new(), detail }))
        }
        _ => CommandResponse::Moved(seal.into),
    };
    Err(AbortReason::Respond(response))
}

/// When an alias deletes the state that it has handed over.
pub(crate) fn state_expires_at(turn: &Turn<'_>) -> Option<Timestamp> {
    let seal = turn.state.identity.seal.as_ref().filter(|seal| seal.state.is_some())?;
    Some(saturating_add(seal.confirmed_at?, handover_retention(turn)))
}

/// Deletes the handover if it has expired, and returns the ids of its sends.
pub(crate) fn expire_state(turn: &mut Turn<'_>) -> Vec<SendId> {
    if state_expires_at(turn).is_none_or(|at| turn.at < at) {
        return Vec::new();
    }
    let state = Arc::make_mut(&mut turn.state.identity).seal.as_mut().and_then(|seal| seal.state.take());
    state.iter().flat_map(|state| state.ledger.sends().iter()).map(|send| send.id).collect()
}

/// How long the customer keeps inputs. An alias needs its events only as long as its state, because the primary has
/// copies.
pub(crate) fn history_retention(turn: &Turn<'_>) -> SignedDuration {
    let has_handover_expired = turn.state.identity.seal.as_ref().is_some_and(|seal| seal.state.is_none());
    if has_handover_expired { handover_retention(turn) } else { turn.environment.settings.history_retention }
}

fn handover_retention(turn: &Turn<'_>) -> SignedDuration {
    let settings = turn.environment.settings;
    settings.records_retention.min(settings.history_retention)
}

/// Declines the claim if this customer is absorbing another, so that two merges cannot form a cycle. Returns whether it
/// is declined.
fn decline(turn: &mut Turn<'_>, into: &CustomerId, claim: &MergeClaim) -> bool {
    let hash = xxhash_rust::xxh3::xxh3_64(format!("{} {} {into}", claim.number.0, claim.at).as_bytes());
    let identity = &turn.state.identity;
    if identity.declined.contains(&hash) {
        return true;
    }
    let is_busy = !identity.claims.is_empty() || identity.has_alias(into);
    if is_busy {
        let CustomerIdentity { declined, claimed_by, .. } = Arc::make_mut(&mut turn.state.identity);
        claimed_by.take_if(|(primary, _)| primary == into);
        if declined.len() >= DECLINED_MAX {
            declined.remove(0);
        }
        declined.push(hash);
    }
    is_busy
}

/// Whether a send waits for an attempt, and all earlier ones are known to have failed.
fn is_undelivered(send: &OutboundMessage) -> bool {
    match send.state {
        SendState::Released { .. } => true,
        SendState::Attempting { attempts, refused, .. } => attempts == refused,
        _ => false,
    }
}

/// Whether an outcome may still arrive for the send. Attempts belong to one shard, so the send cannot move until then.
fn may_be_in_flight(turn: &Turn<'_>, send: &OutboundMessage) -> bool {
    match send.state {
        SendState::Released { epoch, .. } => epoch != turn.environment.epoch,
        _ => send.state.may_be_in_flight(),
    }
}
