//! Pipeline stage 3: the recipient must have an address on the channel, and the channel must allow the message's role
//! (a label such as `urgent`) and topic.

use baton_model::conversation::AGENT_REPLY_ID;
use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::SendAttributes;
use baton_model::text_id::{ChannelId, TopicId};
use baton_model::value::Value;

use super::{SendCandidate, StageRefusal, affinity, passed, permission, refused};
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::message::{ChannelStrategy, MessageSpec};
use crate::policy::{Policy, applicable_policies, channel_role};
use crate::{Provenance, SendIntent};

const NAME: &str = "reachability";

/// The trait that names the channel which the customer prefers.
const PREFERRED_CHANNEL_TRAIT: &str = "preferred_channel";

/// Refuses the candidate if its channel cannot carry it. The refusal has no wake time, because only an input can change
/// that.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let SendCandidate { send, message, ledger, context } = candidate;
    let provenance = context.provenance_for(send, ledger);
    let result = check_channel(
        &send.kind.channel,
        send.kind.role.as_deref(),
        send.kind.topic.as_ref(),
        message,
        &provenance,
        context,
    );
    let Err((policy, reason)) = result else {
        checks.push(passed(NAME, send.kind.channel.as_str()));
        return None;
    };
    let name = policy.map_or_else(|| NAME.to_owned(), |policy| format!("channel_role {}", policy.id));
    checks.push(refused(name, &reason.detail));
    Some(StageRefusal { reason, action: message.on_unreachable, wake: None })
}

/// Returns the channels that could carry the requested message, in the order in which they would be tried.
pub fn reachable_channels(intent: &SendIntent, ledger: &SendLedger, context: &PolicyContext<'_>) -> Vec<ChannelId> {
    let Some(message) = context.messages.message(intent.version, &intent.journey, &intent.step) else {
        return Vec::new();
    };
    ranked_channels(&message, &(context.provenance)(intent.enrolment), ledger, context).into_iter().cloned().collect()
}

/// Returns the message's channels that can carry it, ordered by its strategy.
pub(crate) fn ranked_channels<'m>(
    message: &'m MessageSpec<'_>,
    provenance: &Provenance,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
) -> Vec<&'m ChannelId> {
    let is_reachable = |channel: &&ChannelId| {
        check_channel(channel, message.role, message.topic, message, provenance, context).is_ok()
    };
    let mut channels: Vec<&ChannelId> = message.channels.iter().filter(is_reachable).collect();
    match message.strategy {
        ChannelStrategy::FirstReachable | ChannelStrategy::All => {}
        ChannelStrategy::Preferred => {
            let preferred = context.profile.traits.get(PREFERRED_CHANNEL_TRAIT).and_then(Value::as_str);
            channels.sort_by_key(|channel| Some(channel.as_str()) != preferred);
        }
        // Highest chance of an interaction first. Ties keep the order of the step's list.
        ChannelStrategy::Affinity => {
            let chance = affinity::chances(ledger, context);
            channels.sort_by(|one, other| chance(other).total_cmp(&chance(one)));
        }
    }
    // Channels that the customer does not permit come last. They stay in the list to provide the reason for not
    // sending.
    channels.sort_by_cached_key(|channel| !permission::permits(message, channel, provenance, context));
    channels
}

/// Checks that the channel can carry a message with this role and topic. The error has the reason, and the policy if a
/// `channel_role` check refused it.
fn check_channel<'w>(
    channel: &ChannelId,
    role: Option<&str>,
    topic: Option<&TopicId>,
    message: &MessageSpec<'w>,
    provenance: &Provenance,
    context: &PolicyContext<'w>,
) -> Result<(), (Option<&'w Policy>, Reason)> {
    let refuse = |code, detail| Err((None, Reason::new(code, detail)));
    let Some(known) = context.taxonomy.channels.get(channel) else {
        return refuse(ReasonCode::Unreachable, format!("channel `{channel}` is no longer published"));
    };
    // A support agent replies on the channel that the customer wrote on, whichever roles it is reserved for.
    let is_reply = message.template.as_str() == AGENT_REPLY_ID;
    let allows_role =
        is_reply || known.roles.is_empty() || role.is_some_and(|role| known.roles.iter().any(|known| known == role));
    if !allows_role {
        let role = role.map_or("without a role".to_owned(), |role| format!("with role `{role}`"));
        return refuse(ReasonCode::ChannelRole, format!("`{channel}` does not allow messages {role}"));
    }
    if let Some(policy) =
        channel_role::forbidding_policy(applicable_policies(context, message), channel, role).filter(|_| !is_reply)
    {
        let role = role.map_or("without a role".to_owned(), |role| format!("with role `{role}`"));
        let detail = format!("policy `{}` does not allow messages {role} on `{channel}`", policy.id);
        return Err((Some(policy), Reason::new(ReasonCode::ChannelRole, detail)));
    }
    let topic = topic.and_then(|topic| context.taxonomy.topics.get(topic));
    if let Some(topic) = topic.filter(|topic| !topic.channels.is_empty() && !topic.channels.contains(channel)) {
        return refuse(ReasonCode::ChannelRole, format!("topic `{}` is not allowed on `{channel}`", topic.id));
    }
    // The address of a recipient other than the customer is computed just before the attempt.
    if role != Some(SendAttributes::OTHER_RECIPIENT) && provenance.address(known, context.profile).is_none() {
        return refuse(ReasonCode::Unreachable, format!("no address for `{channel}`"));
    }
    Ok(())
}
