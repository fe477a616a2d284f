//! The first part of pipeline stage 6: defers a message while one with a higher priority is about to go out. It runs
//! before gaps and caps, so that they neither count nor drop the message until the other one's fate is known.
//!
//! A message waits only for a strictly higher priority, so no two messages can wait for each other.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, Category, OutboundMessage, SendAttributes, SendState};
use baton_model::time::saturating_add;
use baton_rules::DecisionBudget;
use jiff::{SignedDuration, Timestamp};

use super::reachability::ranked_channels;
use super::{PipelineStage, SendCandidate, StageRefusal, first_refusal, passed, policy_check_name, refused};
use crate::context::PolicyContext;
use crate::intent::UpcomingMessage;
use crate::lifecycle::alternate::new_send;
use crate::lifecycle::expiry;
use crate::message::{ChannelStrategy, RefusalAction};
use crate::policy::{LookAhead, applicable_policies};

/// The other message's own timer leads to a new decision. The waiting message's timer is this much later, and matters
/// only if the other timer has disappeared.
const WAKE_MARGIN: SignedDuration = SignedDuration::from_secs(1);

/// The stages whose result for a message that no step has reached yet is known in advance.
const FORESEEABLE: &[PipelineStage] =
    &[PipelineStage::Pauses, PipelineStage::Reachability, PipelineStage::Permission, PipelineStage::QuietHours];

/// A message that the candidate waits for.
struct AwaitedMessage {
    send: OutboundMessage,
    /// When it is due. `None` if it is already queued for its provider.
    due: Option<Timestamp>,
    /// When it stops counting at the latest.
    until: Timestamp,
}

/// Refuses the candidate until the first message that it waits for is due.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let mut refusal = None;
    for policy in applicable_policies(candidate.context, candidate.message) {
        for look_ahead in policy.look_aheads().filter(|check| check.defers(&candidate.send.kind.channel)) {
            let name = policy_check_name("look_ahead", &policy.id);
            let Some(awaited) = first_awaited(candidate, look_ahead) else {
                checks.push(passed(name, ""));
                continue;
            };
            let reason = Reason::new(ReasonCode::LookAhead, awaited.describe());
            checks.push(refused(name, &reason.detail));
            let wake = Some(saturating_add(awaited.until.max(candidate.context.at), WAKE_MARGIN));
            StageRefusal::accumulate(&mut refusal, StageRefusal { reason, action: RefusalAction::Defer, wake });
        }
    }
    refusal
}

impl AwaitedMessage {
    fn due_at(send: OutboundMessage, due: Timestamp) -> Self {
        Self { send, due: Some(due), until: due }
    }

    fn describe(&self) -> String {
        let SendAttributes { journey, step, channel, priority, .. } = &*self.send.kind;
        let when = self.due.map_or_else(|| "being sent".to_owned(), |due| format!("due at {due:.0}"));
        format!("waits for {journey}/{step} by {channel} (priority {priority}), which is {when}")
    }
}

fn first_awaited(candidate: &SendCandidate<'_>, look_ahead: &LookAhead) -> Option<AwaitedMessage> {
    let SendCandidate { send, ledger, context, .. } = candidate;
    let horizon = look_ahead.horizon(context.at);
    let pending = ledger.pending().filter_map(|other| from_pending(other, look_ahead, context.at));
    let upcoming = context.upcoming.iter().flat_map(|upcoming| from_upcoming(candidate, upcoming));
    // A frequent schedule always has a next message, so the candidate would otherwise wait until it expires.
    let last_wait = saturating_add(expiry::deadline(send, candidate.message, context), -WAKE_MARGIN);
    let counts = |AwaitedMessage { send: other, due, until }: &AwaitedMessage| {
        other.kind.priority > send.kind.priority
            && *until < last_wait
            && other.kind.category != Category::Transactional
            && other.kind.is_to_customer()
            && look_ahead.awaits(&other.kind.channel)
            && due.is_none_or(|due| due <= horizon)
    };
    pending.chain(upcoming).filter(counts).min_by_key(|awaited| awaited.due)
}

/// Returns when a pending send is due, if that is known. The next try after a shortage promises nothing. A send that
/// its provider does not take counts only for as long as the check looks ahead.
fn from_pending(other: &OutboundMessage, look_ahead: &LookAhead, at: Timestamp) -> Option<AwaitedMessage> {
    match &other.state {
        SendState::Deferred { wake, reason }
        | SendState::Attempting { hold: Some(AttemptDeferral { wake, reason }), .. } => {
            wake.filter(|_| !reason.code.is_shortage()).map(|wake| AwaitedMessage::due_at(other.clone(), wake))
        }
        SendState::Released { at: since, .. } | SendState::Attempting { since, .. } => {
            let until = look_ahead.horizon(*since);
            (at < until).then(|| AwaitedMessage { send: other.clone(), due: None, until })
        }
        _ => None,
    }
}

/// Returns the sends that a step will make, unless a foreseeable check stops them. Each is due when those checks pass.
fn from_upcoming(candidate: &SendCandidate<'_>, upcoming: &UpcomingMessage) -> Vec<AwaitedMessage> {
    let UpcomingMessage { intent, due } = upcoming;
    let ledger = candidate.ledger;
    let context = &PolicyContext { at: (*due).max(candidate.context.at), ..*candidate.context };
    let Some(message) = &context.messages.message(intent.version, &intent.journey, &intent.step) else {
        return Vec::new();
    };
    let mut channels = ranked_channels(message, &(context.provenance)(intent.enrolment), ledger, context);
    if message.strategy != ChannelStrategy::All {
        channels.truncate(1);
    }
    let foresee = |channel| {
        let send = new_send(intent, channel, message, Reason::new(ReasonCode::LookAhead, ""), context);
        let other = SendCandidate { send: &send, message, ledger, context };
        let due = match first_refusal(FORESEEABLE, &other, &mut DecisionBudget::default(), &mut Vec::new()) {
            None => *due,
            Some((_, refusal)) => refusal.wake.filter(|_| refusal.action == RefusalAction::Defer)?,
        };
        Some(AwaitedMessage::due_at(send, due))
    };
    channels.into_iter().filter_map(foresee).collect()
}
