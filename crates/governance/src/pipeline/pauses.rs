//! Pipeline stage 1: defers a message during a kill switch or a pause of its customer, journey or channel. It also
//! waits after a [`shortage`], for a segment that is not computed yet, and for a merge of two customers.

use baton_model::decision::CheckRecord;
use baton_model::profile::SendingPause;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage};
use jiff::Timestamp;

use super::{SendCandidate, StageRefusal, passed, rebuilding, refused, shortage};
use crate::context::PolicyContext;
use crate::message::RefusalAction;

/// The name of this check in decision records.
const NAME: &str = "holds";

/// Refuses the candidate while any of these conditions applies. With several pauses, it waits until the last one ends.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let SendCandidate { send, context, .. } = candidate;
    let pauses = [
        ("cluster", ReasonCode::KillSwitch, context.pauses.cluster),
        ("customer", ReasonCode::Paused, context.profile.pause.as_ref().filter(|_| !send.kind.is_reply())),
        (
            "customer",
            ReasonCode::Paused,
            context.pauses.conversation.filter(|_| send.kind.category != Category::Transactional),
        ),
        ("journey", ReasonCode::Paused, context.pauses.journeys.get(&send.kind.journey)),
        ("channel", ReasonCode::Paused, context.pauses.channels.get(&send.kind.channel)),
    ];
    let mut refusal = None;
    for (target, code, active_pause) in pauses {
        let Some(active_pause) = active_pause.filter(|active_pause| is_in_effect(active_pause, candidate)) else {
            continue;
        };
        // A `Paused` message never expires, but an agent's reply must not be sent after the channel's reply window. It
        // therefore gets the code `KillSwitch`, under which it can expire.
        let code = if send.kind.is_reply() { ReasonCode::KillSwitch } else { code };
        let detail = format!("{target} paused by {}: {}", active_pause.by, active_pause.reason);
        checks.push(refused(NAME, &detail));
        // Resuming a customer is one of their own inputs, so only a kill switch needs a timer.
        let wake = if target == "customer" { active_pause.until } else { Some(active_pause.next_check(context.at)) };
        let paused = StageRefusal { reason: Reason::new(code, detail), action: RefusalAction::Defer, wake };
        StageRefusal::accumulate(&mut refusal, paused);
    }
    if refusal.is_none() {
        refusal = shortage::refusal(send, context)
            .or_else(|| rebuilding::refusal(candidate))
            .or_else(|| merge_refusal(send, context).filter(|_| !send.state.may_be_in_flight()));
        checks.push(
            refusal.as_ref().map_or_else(|| passed(NAME, ""), |it| refused(it.reason.code.as_str(), &it.reason.detail)),
        );
    }
    refusal
}

/// Defers non-transactional messages during a merge, because until it is complete, neither customer id has all of the
/// person's opt-outs and earlier messages.
///
/// For a message that may be in flight, callers apply this only before the next attempt, when the previous one is known
/// to have ended.
pub(crate) fn merge_refusal(send: &OutboundMessage, context: &PolicyContext<'_>) -> Option<StageRefusal> {
    let until = context.pauses.merging_until.filter(|until| context.at < *until)?;
    let waits = send.kind.category != Category::Transactional;
    waits.then(|| StageRefusal {
        reason: Reason::new(ReasonCode::Merging, ""),
        action: RefusalAction::Defer,
        wake: (until < Timestamp::MAX).then_some(until),
    })
}

fn is_in_effect(active_pause: &SendingPause, candidate: &SendCandidate<'_>) -> bool {
    active_pause.applies_to(candidate.send.kind.category) && active_pause.is_active(candidate.context.at)
}
