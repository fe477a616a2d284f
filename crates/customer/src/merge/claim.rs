//! The primary begins a merge, or records why it does not happen.

use std::sync::Arc;

use baton_model::decision::DecisionCause;
use baton_model::event::{Event, EventKind};
use baton_model::history::InputNumber;
use baton_model::identity::{ANONYMOUS_ID, MergeMode, is_from_visitor};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};

use super::{MergeStep, Request, Task};
use crate::phases::{fire, pass};
use crate::stimulus::Stimulus;
use crate::turn::{GivenUp, Turn};
use crate::unsigned::is_unsigned;
use crate::{Answer, Claim, Identity, Input, MergeCause, Refused, Settings};

/// The most visitors that events merge into one customer within a day. A person does not use more browsers than that.
const MERGES_PER_DAY_MAX: usize = 20;
const DAY: SignedDuration = SignedDuration::from_hours(24);

/// The refusals that a customer remembers. Pages send `identify` on every load, and a refused merge is not tried again for a day.
const REFUSED_MAX: usize = 20;

/// The visitor that the event merges into its customer if merging is on.
pub(crate) fn named_by(event: &Event) -> Option<CustomerId> {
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

/// The visitor of an event, and why they cannot be merged, if so. `None` if that merge was already made or refused.
pub(crate) fn asked_by(turn: &Turn<'_>, event: &Event) -> Option<(CustomerId, Option<ReasonCode>)> {
    let visitor = (turn.environment.settings.merge.mode == MergeMode::On).then(|| named_by(event))??;
    let identity = &turn.state.identity;
    let at = turn.at;
    let is_recent = |then: Timestamp| at.duration_since(then) < DAY;
    let was_refused = identity.refused.iter().any(|refused| refused.secondary == visitor && is_recent(refused.at));
    if was_refused || visitor == *turn.id || is_claimed(identity, &visitor) {
        return None;
    }
    let today = identity.aliases.iter().chain(&identity.claims).filter(|merge| is_recent(merge.at)).count();
    let too_many = (today >= MERGES_PER_DAY_MAX).then_some(ReasonCode::TooManyIds);
    let refusal = refusal(turn.id, identity, &visitor, &[], turn.environment.settings).or(too_many);
    Some((visitor, refusal))
}

/// Begins or refuses the merge that an event has [asked for](asked_by).
pub(crate) fn by_event(turn: &mut Turn<'_>, (visitor, refusal): (CustomerId, Option<ReasonCode>), is_live: bool) {
    match refusal {
        Some(reason) => refuse(turn, visitor, None, reason),
        None => open(turn, visitor, MergeCause::Event { is_live }),
    }
}

/// Why the primary cannot absorb a secondary that has those aliases of its own.
pub(crate) fn refusal(
    primary: &CustomerId,
    identity: &Identity,
    secondary: &CustomerId,
    its_aliases: &[Claim],
    settings: &Settings,
) -> Option<ReasonCode> {
    if primary.is_visitor() || settings.merge.is_blocked(primary) || settings.merge.is_blocked(secondary) {
        return Some(ReasonCode::IllegalId);
    }
    let merges = identity.aliases.iter().chain(&identity.claims).chain(its_aliases);
    let ids = merges.map(|merge| &merge.secondary).chain([secondary]);
    let known = ids.clone().filter(|id| !id.is_visitor()).count();
    (ids.count() > Identity::ALIASES_MAX || known > Identity::KNOWN_ALIASES_MAX).then_some(ReasonCode::TooManyIds)
}

pub(super) fn run(turn: &mut Turn<'_>, secondary: CustomerId, cause: MergeCause) -> Result<Answer, GivenUp> {
    if is_claimed(&turn.state.identity, &secondary) {
        return Err(GivenUp::Nothing);
    }
    open(turn, secondary, cause);
    Ok(Answer::Done)
}

/// Ends a claim that the secondary has refused.
pub(super) fn close(
    turn: &mut Turn<'_>,
    secondary: CustomerId,
    claim: Option<InputNumber>,
    reason: ReasonCode,
) -> Result<Answer, GivenUp> {
    if turn.state.identity.claim_on(&secondary).map(|open| open.number) != claim {
        return Err(GivenUp::Nothing);
    }
    fire::due(turn);
    refuse(turn, secondary, claim, reason);
    // Messages may have waited for the merge.
    pass::react(turn, Stimulus::Fact);
    Ok(Answer::Done)
}

/// The requests for the claims that a decision has made.
pub(crate) fn requests(customer: &CustomerId, before: &Identity, after: &Identity) -> Vec<Request> {
    let request = |claim: &Claim| Request {
        customer: customer.clone(),
        other: claim.secondary.clone(),
        task: Task::Merge(claim.clone()),
    };
    after.claims.iter().filter(|claim| !before.claims.contains(claim)).map(request).collect()
}

/// Adds a step to the history.
pub(super) fn note(turn: &mut Turn<'_>, step: MergeStep) {
    turn.open_input(DecisionCause::Operator("merge".to_owned()), |_| Input::Merge(Arc::new(step)));
}

fn is_claimed(identity: &Identity, id: &CustomerId) -> bool {
    identity.has_alias(id) || identity.claim_on(id).is_some()
}

fn open(turn: &mut Turn<'_>, secondary: CustomerId, cause: MergeCause) {
    note(turn, MergeStep::Claim { secondary: secondary.clone(), cause: cause.clone() });
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.refused.retain(|refused| refused.secondary != secondary);
    identity.claims.push(Claim { secondary, number: turn.input, at: turn.at, cause });
}

fn refuse(turn: &mut Turn<'_>, secondary: CustomerId, claim: Option<InputNumber>, reason: ReasonCode) {
    note(turn, MergeStep::Refuse { secondary: secondary.clone(), claim, reason });
    let identity = Arc::make_mut(&mut turn.state.identity);
    identity.claims.retain(|open| open.secondary != secondary);
    identity.refused.retain(|refused| refused.secondary != secondary);
    if identity.refused.len() >= REFUSED_MAX {
        identity.refused.remove(0);
    }
    identity.refused.push(Refused { secondary, at: turn.at, reason });
}
