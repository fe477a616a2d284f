//! Row 3: the channel reaches the customer and carries messages of this role and topic.

use baton_model::conversation::AGENT_REPLY_ID;
use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::SendAttributes;
use baton_model::text_id::{ChannelId, TopicId};
use baton_model::value::Value;

use super::{Refusal, Subject, affinity, passed, permission, refused};
use crate::ledger::Ledger;
use crate::message::{Message, Strategy};
use crate::policy::{Policy, applicable, channel_role};
use crate::world::World;
use crate::{Intent, Provenance};

const NAME: &str = "reachability";

/// The trait that names the channel which the customer prefers.
const PREFERRED: &str = "preferred_channel";

/// Refuses a channel that cannot take the message. Only an input can change that.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Option<Refusal> {
    let Subject { send, message, ledger, world } = subject;
    let provenance = world.provenance_of(send, ledger);
    let reached =
        reaches(&send.kind.channel, send.kind.role.as_deref(), send.kind.topic.as_ref(), message, &provenance, world);
    let Err((policy, reason)) = reached else {
        checks.push(passed(NAME, send.kind.channel.as_str()));
        return None;
    };
    let name = policy.map_or_else(|| NAME.to_owned(), |policy| format!("channel_role {}", policy.id));
    checks.push(refused(name, &reason.detail));
    Some(Refusal { reason, action: message.on_unreachable, wake: None })
}

/// The channels that could take the message of an intent, in the order in which they would be tried.
pub fn reachable_channels(intent: &Intent, ledger: &Ledger, world: &World<'_>) -> Vec<ChannelId> {
    let Some(message) = world.messages.message(intent.version, &intent.journey, &intent.step) else {
        return Vec::new();
    };
    reachable(&message, &(world.provenance)(intent.enrolment), ledger, world).into_iter().cloned().collect()
}

/// The channels of a message that can take it, in the order of preference.
pub(crate) fn reachable<'m>(
    message: &'m Message<'_>,
    provenance: &Provenance,
    ledger: &Ledger,
    world: &World<'_>,
) -> Vec<&'m ChannelId> {
    let reaches =
        |channel: &&ChannelId| reaches(channel, message.role, message.topic, message, provenance, world).is_ok();
    let mut channels: Vec<&ChannelId> = message.channels.iter().filter(reaches).collect();
    match message.strategy {
        Strategy::FirstReachable | Strategy::All => {}
        Strategy::Preferred => {
            let preferred = world.profile.traits.get(PREFERRED).and_then(Value::as_str);
            channels.sort_by_key(|channel| Some(channel.as_str()) != preferred);
        }
        // Most first; where they are alike the list decides.
        Strategy::Affinity => {
            let chance = affinity::chances(ledger, world);
            channels.sort_by(|one, other| chance(other).total_cmp(&chance(one)));
        }
    }
    // A refused channel comes last, where it gives the reason for not sending.
    channels.sort_by_cached_key(|channel| !permission::permits(message, channel, provenance, world));
    channels
}

/// Why the channel cannot take a message of that role and topic, if it cannot, and the policy that says so.
fn reaches<'w>(
    channel: &ChannelId,
    role: Option<&str>,
    topic: Option<&TopicId>,
    message: &Message<'w>,
    provenance: &Provenance,
    world: &World<'w>,
) -> Result<(), (Option<&'w Policy>, Reason)> {
    let no = |code, detail| Err((None, Reason::new(code, detail)));
    let Some(known) = world.taxonomy.channels.get(channel) else {
        return no(ReasonCode::Unreachable, format!("channel `{channel}` is no longer published"));
    };
    // An agent replies where the customer has written, whatever journeys may send there.
    let is_reply = message.template.as_str() == AGENT_REPLY_ID;
    let carried =
        is_reply || known.roles.is_empty() || role.is_some_and(|role| known.roles.iter().any(|known| known == role));
    if !carried {
        let role = role.map_or("without a role".to_owned(), |role| format!("with role `{role}`"));
        return no(ReasonCode::ChannelRole, format!("`{channel}` does not allow messages {role}"));
    }
    if let Some(policy) = channel_role::forbids(applicable(world, message), channel, role).filter(|_| !is_reply) {
        let role = role.map_or("without a role".to_owned(), |role| format!("with role `{role}`"));
        let detail = format!("policy `{}` does not allow messages {role} on `{channel}`", policy.id);
        return Err((Some(policy), Reason::new(ReasonCode::ChannelRole, detail)));
    }
    let topic = topic.and_then(|topic| world.taxonomy.topics.get(topic));
    if let Some(topic) = topic.filter(|topic| !topic.channels.is_empty() && !topic.channels.contains(channel)) {
        return no(ReasonCode::ChannelRole, format!("topic `{}` is not allowed on `{channel}`", topic.id));
    }
    // Another recipient's address is computed for the permit.
    if role != Some(SendAttributes::OTHER_RECIPIENT) && provenance.address(known, world.profile).is_none() {
        return no(ReasonCode::Unreachable, format!("no address for `{channel}`"));
    }
    Ok(())
}
