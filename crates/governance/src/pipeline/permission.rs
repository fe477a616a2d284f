//! Row 4: the recipient permits the message. A refusal is final for its channel, so the message is never deferred.

use baton_model::decision::CheckRecord;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, RecipientSuppressions, may_contact};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, SendAttributes};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::ChannelId;

use super::{Refusal, Subject, passed, refused};
use crate::devices::has_lost_device;
use crate::{Message, OnRefusal, Provenance, World};

/// Refuses an erased customer, what [`may_contact`] refuses, and a removed device.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Option<Refusal> {
    let reason = verdict(subject, checks).err()?;
    Some(Refusal { reason, action: OnRefusal::Drop, wake: None })
}

/// Whether the profile permits a message on one of its channels.
pub(crate) fn permits(message: &Message<'_>, channel: &ChannelId, provenance: &Provenance, world: &World<'_>) -> bool {
    let contact =
        ContactIntent { category: message.category, purpose: message.purpose.cloned(), topic: message.topic.cloned() };
    message.role == Some(SendAttributes::OTHER_RECIPIENT)
        || on_channel(&contact, channel, provenance, world, &mut Vec::new()).is_ok()
}

fn verdict(&Subject { send, ledger, world, .. }: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Result<(), Reason> {
    if world.erased {
        checks.push(refused("erased", ""));
        return Err(Reason::new(ReasonCode::Erased, ""));
    }
    checks.push(passed("erased", ""));
    if send.kind.is_to_customer() {
        on_channel(&send.kind.contact_intent(), &send.kind.channel, &world.provenance_of(send, ledger), world, checks)?;
    }
    if has_lost_device(send, ledger, world) {
        let detail = "the device was removed";
        checks.push(refused("device", detail));
        return Err(Reason::new(ReasonCode::Unreachable, detail));
    }
    Ok(())
}

fn on_channel(
    contact: &ContactIntent,
    id: &ChannelId,
    provenance: &Provenance,
    world: &World<'_>,
    checks: &mut Vec<CheckRecord>,
) -> Result<(), Reason> {
    let deleted = Channel::new(id.clone(), ChannelKind::Webhook);
    let channel = world.taxonomy.channels.get(id).unwrap_or(&deleted);
    // A bounce in the profile is about the profile's address, and nothing else there stops a transactional message.
    let is_exempt = contact.category == Category::Transactional && provenance.goes_elsewhere(channel, world.profile);
    let person = (!is_exempt).then_some(CustomerRecipient { id: world.customer, profile: world.profile });
    may_contact(
        contact,
        ContactTarget { channel, person, suppressions: &RecipientSuppressions::UNREAD },
        world.taxonomy,
        checks,
    )
}
