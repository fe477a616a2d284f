//! The last checks before a message goes to a provider: kill switches, the suppression list, and the ownership of a
//! push token.

use std::borrow::Cow;

use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::permission::CustomerRecipient;
use baton_model::permission::RecipientSuppressions;
use baton_model::permission::{ContactIntent, ContactTarget, may_contact};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::suppression::SuppressionRecord;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{ChannelId, CustomerId};
use baton_model::value::Fields;
use baton_ports::channel::{DeliveryAttempt, RenderedMessage};
use baton_ports::courier::ScreeningInput;
use baton_storage::records::suppression_list as rows;
use jiff::Timestamp;

use super::freshness::ListFreshness;
use super::{RecipientAddresses, SuppressionError, SuppressionList};

/// Why a message must not be handed to its provider.
#[derive(Debug)]
pub enum ScreeningRefusal {
    /// The message must wait, for this reason.
    Later(String),
    /// The message must not be sent to this address at all.
    Never(Reason),
}

impl From<SuppressionError> for ScreeningRefusal {
    fn from(error: SuppressionError) -> Self {
        Self::Later(error.to_string())
    }
}

/// Returns the published channel, or else a placeholder of the type of the address.
fn screened_channel<'t>(id: &ChannelId, screening: &ScreeningInput, taxonomy: &'t Taxonomy) -> Cow<'t, Channel> {
    let kind = screening.destination.as_ref().map_or(ChannelKind::Email, |it| it.address.kind);
    taxonomy.channels.get(id).map_or_else(|| Cow::Owned(Channel::placeholder(kind)), Cow::Borrowed)
}

impl SuppressionList {
    /// Checks that a message may be sent now. Removes suppressed addresses from an email's CC and BCC.
    pub async fn screen(
        &self,
        delivery: &mut DeliveryAttempt,
        screening: ScreeningInput,
        taxonomy: &Taxonomy,
    ) -> Result<(), ScreeningRefusal> {
        let ScreeningInput { journey, contact, .. } = &screening;
        // Capture how current the local data is first, and check it last. Everything read in between is at least as
        // new.
        let mut freshness = *self.freshness.borrow();
        let topology = self.system.topology();
        // A restore starts its shards before the next confirmation.
        freshness.is_incomplete |= topology.has_unlisted_opt_outs;
        let now = self.clock.now();
        let blocks = |KillSwitch { scope, hold }: &&KillSwitch| {
            let applies = match scope {
                KillSwitchScope::Everything => true,
                KillSwitchScope::Journey(paused) => journey.as_ref() == Some(paused),
                KillSwitchScope::Channel(paused) => *paused == delivery.channel,
                // The message has been admitted as a probe, or by another provider.
                KillSwitchScope::Delivery { .. } => false,
            };
            applies && hold.applies_to(contact.category) && journey.is_some() && hold.is_active(now)
        };
        if let Some(switch) = topology.kill_switches.on.iter().find(blocks) {
            return Err(ScreeningRefusal::Later(format!("the kill switch for {} is on", switch.scope)));
        }
        let channel = &*screened_channel(&delivery.channel, &screening, taxonomy);
        let permission = self.permission(&delivery.customer_id, channel, &screening, taxonomy, freshness).await?;
        if let RenderedMessage::Email(email) = &mut delivery.message {
            for copies in [&mut email.extras.cc, &mut email.extras.bcc] {
                for copy in std::mem::take(copies) {
                    let listed = self.look_up_listed(self.cc_addresses(&copy), freshness).await?;
                    if may_contact(
                        contact,
                        ContactTarget { channel, person: None, suppressions: &listed },
                        taxonomy,
                        &mut Vec::new(),
                    )
                    .is_ok()
                    {
                        copies.push(copy);
                    } else {
                        tracing::warn!(
                            send = %delivery.send_id,
                            "a copy is left out, because its address is suppressed"
                        );
                    }
                }
            }
        }
        let is_reassigned = self.group().is_some() && self.is_device_reassigned(delivery).await?;
        if !freshness.allows(contact.category) || topology.holds_messages() || self.system.is_removed() {
            return Err(ScreeningRefusal::Later(self.staleness_reason().to_owned()));
        }
        if is_reassigned {
            return Err(ScreeningRefusal::Never(Reason::new(
                ReasonCode::SuppressionList,
                "another customer has since registered the device",
            )));
        }
        permission.map_err(ScreeningRefusal::Never)
    }

    /// Returns why this node's copy of the list refuses a message, if it does.
    pub async fn refusal(
        &self,
        customer: &CustomerId,
        channel: &ChannelId,
        screening: &ScreeningInput,
        taxonomy: &Taxonomy,
    ) -> Option<Reason> {
        let freshness = *self.freshness.borrow();
        let channel = screened_channel(channel, screening, taxonomy);
        self.permission(customer, &channel, screening, taxonomy, freshness).await.ok()?.err()
    }

    async fn permission(
        &self,
        customer: &CustomerId,
        channel: &Channel,
        ScreeningInput { destination, contact, profile, .. }: &ScreeningInput,
        taxonomy: &Taxonomy,
        freshness: ListFreshness,
    ) -> Result<Result<(), Reason>, SuppressionError> {
        let person = profile.as_deref().map(|profile| CustomerRecipient { id: customer, profile });
        if destination.is_none() && (person.is_none() || !contact.is_optional()) {
            return Ok(Ok(()));
        }
        let listed = self.look_up_listed(self.addresses(channel.kind, destination.clone(), person), freshness).await?;
        let recipient = ContactTarget { channel, person, suppressions: &listed };
        let permission = may_contact(contact, recipient, taxonomy, &mut Vec::new());
        Ok(permission.map_err(|reason| reason.in_format(self.system.format())))
    }

    /// Returns those CC or BCC addresses in `copies` that the list permitted at time `at`.
    pub async fn permitted_copies(
        &self,
        copies: Vec<String>,
        contact: &ContactIntent,
        at: Timestamp,
        taxonomy: &Taxonomy,
    ) -> Result<Vec<String>, SuppressionError> {
        let all = self.listed(copies.iter().map(|copy| self.cc_addresses(copy)).collect()).await?;
        let channel = &Channel::placeholder(ChannelKind::Email);
        let permitted = |(copy, mut listed): (String, RecipientSuppressions)| {
            listed.own = listed.own.into_iter().map(|record| record.as_of(at)).collect();
            may_contact(
                contact,
                ContactTarget { channel, person: None, suppressions: &listed },
                taxonomy,
                &mut Vec::new(),
            )
            .ok()
            .map(|()| copy)
        };
        Ok(copies.into_iter().zip(all).filter_map(permitted).collect())
    }

    fn cc_addresses(&self, copy: &str) -> RecipientAddresses {
        self.addresses(ChannelKind::Email, self.destination(ChannelKind::Email, copy, &Fields::new()), None)
    }

    async fn look_up_listed(
        &self,
        addresses: RecipientAddresses,
        freshness: ListFreshness,
    ) -> Result<RecipientSuppressions, SuppressionError> {
        let legacy = match &addresses.own {
            Some(own) if freshness.reads_system => self.legacy_record(own).await?,
            _ => SuppressionRecord::default(),
        };
        let mut listed = RecipientSuppressions::default();
        // The list may be newer than the last confirmation, and already have entries.
        if self.group().is_some() {
            listed = self.look_up(move |records, hasher| hasher.listed(records, &addresses)).await?;
        }
        // Merge, because a START reply in the list may override a STOP that is still stored in the system group.
        match listed.own.first_mut() {
            Some(first) => first.merge(legacy),
            None => listed.own.push(legacy),
        }
        Ok(listed)
    }

    async fn is_device_reassigned(&self, delivery: &DeliveryAttempt) -> Result<bool, SuppressionError> {
        let Some(device) = &delivery.device else { return Ok(false) };
        let token = delivery.message.to().to_owned();
        let owner = self.look_up(move |records, hasher| rows::token_owner(records, hasher.token(&token))).await?;
        Ok(owner.is_some_and(|owner| owner.customer != delivery.customer_id && owner.at >= device.seen_at))
    }
}
