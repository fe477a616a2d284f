//! The first step of a merge: the surviving customer (the *primary*) records a *claim* on the other (the *secondary*),
//! or why the merge is refused. A *visitor* is a customer with only an anonymous id.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::event::{Event, EventKind};
use baton_model::history::InputNumber;
use baton_model::identity::{ANONYMOUS_ID, MergeMode, is_from_visitor};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};

use super::{CrossCustomerRequest, CrossCustomerTask, MergeStep};
use crate::phases::{fire_timers, pass};
use crate::stimulus::Stimulus;
use crate::turn::{AbortReason, Turn};
use crate::unsigned::is_unsigned;
use crate::{CommandResponse, CustomerIdentity, DecisionSettings, HistoryInput, MergeCause, MergeClaim, RefusedMerge};

/// The most visitors that events merge into one customer within a day. A person does not use more browsers than that.
const MERGES_PER_DAY_MAX: usize = 20;
const DAY: SignedDuration = SignedDuration::from_hours(24);

/// The most refusals that a customer remembers. Pages send `identify` on every load, and a refused merge is not tried
/// again for a day.
const REFUSED_MAX: usize = 20;

/// The visitor that the event merges into its customer unless merging is paused.
pub(crate) fn visitor_in(event: &Event) -> Option<CustomerId> {
    let is_merging = matches!(event.kind, EventKind::Identify | EventKind::Alias);
    if !is_merging || is_unsigned(event) || is_from_visitor(&event.context) {
        return None;
    }
    let previous = event.properties.get("previous_id").filter(|_| event.kind == EventKind::Alias);
    match previous.or_else(|| event.context.get(ANONYMOUS_ID))? {
        Value::String(id) => CustomerId::of_visitor(id.trim()).ok(),
        Value::Int(id) => CustomerId::of_visitor(&id.to_string()).ok(),
        _ => None,
    }
}

/// Returns the visitor that an event asks to merge, with the reason if that must be refused. Returns `None` if there is
/// none, or the merge was already claimed or recently refused.
pub(crate) fn requested_by(turn: &Turn<'_>, event: &Event) -> Option<(CustomerId, Option<ReasonCode>)> {
    let visitor = (turn.environment.settings.merge.mode == MergeMode::On).then(|| visitor_in(event))??;
    let identity = &turn.state.identity;
    let at = turn.at;
    let is_recent = |then: Timestamp| at.duration_since(then) < DAY;
    let was_refused = identity.refused.iter().any(|refused| refused.secondary == visitor && is_recent(refused.at));
    if was_refused || visitor == *turn.id || is_claimed(identity, &visitor) {
        return None;
    }
    let recent_merges = identity.aliases.iter().chain(&identity.claims).filter(|merge| is_recent(merge.at)).count();
    let too_many = (recent_merges >= MERGES_PER_DAY_MAX).then_some(ReasonCode::TooManyIds);
    let refusal = refusal(turn.id, identity, &visitor, &[], turn.environment.settings).or(too_many);
    Some((visitor, refusal))
}

/// Begins or refuses the merge that [`requested_by`] has found. `is_live` means that the event is not historical.
pub(crate) fn open_or_refuse(turn: &mut Turn<'_>, visitor: CustomerId, refusal: Option<ReasonCode>, is_live: bool) {
    match refusal {
        Some(reason) => refuse(turn, visitor, None, reason),
        None => open(turn, visitor, MergeCause::Event { is_live }),
    }
}

/// Why the primary cannot absorb a secondary that has those aliases of its own.
pub(crate) fn refusal(
    primary: &CustomerId,
    identity: &CustomerIdentity,
    secondary: &CustomerId,
    its_aliases: &[MergeClaim],
    settings: &DecisionSettings,
) -> Option<ReasonCode> {
    if primary.is_visitor() || settings.merge.is_blocked(primary) || settings.merge.is_blocked(secondary) {
        return Some(ReasonCode::IllegalId);
    }
    let merges = identity.aliases.iter().chain(&identity.claims).chain(its_aliases);
    let ids = merges.map(|merge| &merge.secondary).chain([secondary]);
    let identified_count = ids.clone().filter(|id| !id.is_visitor()).count();
    (ids.count() > CustomerIdentity::ALIASES_MAX || identified_count > CustomerIdentity::KNOWN_ALIASES_MAX)
        .then_some(ReasonCode::TooManyIds)
}

pub(super) fn run(
    turn: &mut Turn<'_>,
    secondary: CustomerId,
    cause: MergeCause,
) -> Result<CommandResponse, AbortReason> {
    if is_claimed(&turn.state.identity, &secondary) {
        return Err(AbortReason::NoChange);
    }
    open(turn, secondary, cause);
    Ok(CommandResponse::Done)
}

/// Ends a claim that the secondary has refused.
pub(super) fn close(
    turn: &mut Turn<'_>,
    secondary: CustomerId,
    claim: Option<InputNumber>,
    reason: ReasonCode,
) -> Result<CommandResponse, AbortReason> {
    if turn.state.identity.claim_on(&secondary).map(|open| open.number) != claim {
        return Err(AbortReason::NoChange);
    }
    fire_timers::fire_due(turn);
    refuse(turn, secondary, claim, reason);
    // Messages may have waited for the merge.
    pass::react(turn, Stimulus::FactsChanged);
    Ok(CommandResponse::Done)
}

/// The requests for the claims that a decision has made.
pub(crate) fn requests(
    customer: &CustomerId,
    before: &CustomerIdentity,
    after: &CustomerIdentity,
) -> Vec<CrossCustomerRequest> {
    let request = |claim: &MergeClaim| CrossCustomerRequest {
        customer: customer.clone(),
        other: claim.secondary.clone(),
        task: CrossCustomerTask::Merge(claim.clone()),
    };
    after.claims.iter().filter(|claim| !before.claims.contains(claim)).map(request).collect()
}

/// Adds a step to the history.
pub(super) fn record_step(turn: &mut Turn<'_>, step: MergeStep) {
    turn.open_input(DecisionCause::Operator("merge".to_owned()), HistoryInput::Merge(Arc::new(step)));
}

fn is_claimed(identity: &CustomerIdentity, id: &CustomerId) -> bool {
    identity.has_alias(id) || identity.claim_on(id).is_some()
}

fn open(turn: &mut Turn<'_>, secondary: CustomerId, cause: MergeCause) {
    record_step(turn, MergeStep::Claim { secondary: secondary.clone(), cause: cause.clone() });
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.refused.retain(|refused| refused.secondary != secondary);
    identity.claims.push(MergeClaim { secondary, number: turn.input, at: turn.at, cause });
}

fn refuse(turn: &mut Turn<'_>, secondary: CustomerId, claim: Option<InputNumber>, reason: ReasonCode) {
    record_step(turn, MergeStep::Refuse { secondary: secondary.clone(), claim, reason });
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.claims.retain(|open| open.secondary != secondary);
    identity.refused.retain(|refused| refused.secondary != secondary);
    if identity.refused.len() >= REFUSED_MAX {
        identity.refused.remove(0);
    }
    identity.refused.push(RefusedMerge { secondary, at: turn.at, reason });
}
