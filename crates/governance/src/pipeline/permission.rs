//! Pipeline stage 4: the recipient must permit the message. A refusal is final for its channel, so the message is never
//! deferred.

use baton_model::decision::CheckRecord;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, RecipientSuppressions, may_contact};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, SendAttributes};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::ChannelId;

use super::{SendCandidate, StageRefusal, passed, refused};
use crate::devices::has_lost_device;
use crate::{MessageSpec, PolicyContext, Provenance, RefusalAction};

/// Refuses a message to an erased customer or a removed device, and one that [`may_contact`] refuses because of a
/// bounce, consent or subscription in the customer's profile.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let reason = check_recipient(candidate, checks).err()?;
    Some(StageRefusal { reason, action: RefusalAction::Drop, wake: None })
}

/// Returns whether the customer's profile permits the message on `channel`. The profile does not restrict messages to
/// other recipients.
pub(crate) fn permits(
    message: &MessageSpec<'_>,
    channel: &ChannelId,
    provenance: &Provenance,
    context: &PolicyContext<'_>,
) -> bool {
    let contact =
        ContactIntent { category: message.category, purpose: message.purpose.cloned(), topic: message.topic.cloned() };
    message.role == Some(SendAttributes::OTHER_RECIPIENT)
        || check_channel(&contact, channel, provenance, context, &mut Vec::new()).is_ok()
}

fn check_recipient(
    &SendCandidate { send, ledger, context, .. }: &SendCandidate<'_>,
    checks: &mut Vec<CheckRecord>,
) -> Result<(), Reason> {
    if context.erased {
        checks.push(refused("erased", ""));
        return Err(Reason::new(ReasonCode::Erased, ""));
    }
    checks.push(passed("erased", ""));
    if send.kind.is_to_customer() {
        check_channel(
            &send.kind.contact_intent(),
            &send.kind.channel,
            &context.provenance_for(send, ledger),
            context,
            checks,
        )?;
    }
    if has_lost_device(send, ledger, context) {
        let detail = "the device was removed";
        checks.push(refused("device", detail));
        return Err(Reason::new(ReasonCode::Unreachable, detail));
    }
    Ok(())
}

fn check_channel(
    contact: &ContactIntent,
    id: &ChannelId,
    provenance: &Provenance,
    context: &PolicyContext<'_>,
    checks: &mut Vec<CheckRecord>,
) -> Result<(), Reason> {
    // A channel that is no longer published gets a stand-in of a type that needs no address.
    let stand_in = Channel::new(id.clone(), ChannelKind::Webhook);
    let channel = context.taxonomy.channels.get(id).unwrap_or(&stand_in);
    // Ignore the profile for a transactional message to an address from the triggering event. A bounce in the profile
    // concerns the profile's own address, and nothing else there blocks such a message.
    let is_exempt =
        contact.category == Category::Transactional && provenance.overrides_address(channel, context.profile);
    let person = (!is_exempt).then_some(CustomerRecipient { id: context.customer, profile: context.profile });
    // A decision must be replayable, so it cannot read the cluster-wide suppression list (`UNREAD`). That list is
    // checked just before the delivery attempt.
    may_contact(
        contact,
        ContactTarget { channel, person, suppressions: &RecipientSuppressions::UNREAD },
        context.taxonomy,
        checks,
    )
    .map_err(|reason| reason.in_format(context.format))
}
