//! The last checks before a request to a provider: kill switches, the suppression list, and whose device it is.

use baton_model::kill_switch::{KillSwitch, KillSwitchScope};
use baton_model::permission::CustomerRecipient;
use baton_model::permission::RecipientSuppressions;
use baton_model::permission::{ContactIntent, ContactTarget, may_contact};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::suppression::SuppressionRecord;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::value::Fields;
use baton_ports::channel::{Delivery, Rendered};
use baton_ports::courier::Screening;
use baton_storage::records::suppression_list as rows;
use jiff::Timestamp;

use super::freshness::Freshness;
use super::{Addresses, ListError, SuppressionList};

/// Why a request is not made.
#[derive(Debug)]
pub enum Refusal {
    /// Not now, for that reason.
    Later(String),
    /// The message must not go there.
    Never(Reason),
}

impl From<ListError> for Refusal {
    fn from(error: ListError) -> Self {
        Self::Later(error.to_string())
    }
}

impl SuppressionList {
    /// Whether a request may be made at this moment. Copies to suppressed addresses are removed.
    pub async fn screen(
        &self,
        delivery: &mut Delivery,
        screening: Screening,
        taxonomy: &Taxonomy,
    ) -> Result<(), Refusal> {
        let Screening { journey, destination, contact, profile } = screening;
        // Taken first and judged last: all that is read in between is at least as new.
        let freshness = *self.freshness.borrow();
        let topology = self.system.topology();
        let now = self.clock.now();
        let holds = |KillSwitch { scope, hold }: &&KillSwitch| {
            let applies = match scope {
                KillSwitchScope::Everything => true,
                KillSwitchScope::Journey(held) => journey.as_ref() == Some(held),
                KillSwitchScope::Channel(held) => *held == delivery.channel,
            };
            applies
                && hold.applies_to(contact.category)
                && journey.is_some()
                && hold.until.is_none_or(|until| now < until)
        };
        if let Some(switch) = topology.kill_switches.on.iter().find(holds) {
            return Err(Refusal::Later(format!("the kill switch for {} is on", switch.scope)));
        }
        let unpublished = Channel::placeholder(destination.as_ref().map_or(ChannelKind::Email, |it| it.address.kind));
        let channel = taxonomy.channels.get(&delivery.channel).unwrap_or(&unpublished);
        let mut permission = Ok(());
        if destination.is_some() {
            let listed =
                self.look_up_listed(self.addresses(channel.kind, destination, profile.as_deref()), freshness).await?;
            let person = profile.as_deref().map(|profile| CustomerRecipient { id: &delivery.customer_id, profile });
            permission = may_contact(
                &contact,
                ContactTarget { channel, person, suppressions: &listed },
                taxonomy,
                &mut Vec::new(),
            );
        }
        if let Rendered::Email(email) = &mut delivery.message {
            for copies in [&mut email.extras.cc, &mut email.extras.bcc] {
                for copy in std::mem::take(copies) {
                    let listed = self.look_up_listed(self.addresses_of_copy(&copy), freshness).await?;
                    if may_contact(
                        &contact,
                        ContactTarget { channel, person: None, suppressions: &listed },
                        taxonomy,
                        &mut Vec::new(),
                    )
                    .is_ok()
                    {
                        copies.push(copy);
                    } else {
                        tracing::warn!(send = %delivery.send_id, "a copy is left out, because its address is suppressed");
                    }
                }
            }
        }
        let is_taken = freshness.reads_list && self.is_another_customers(delivery).await?;
        if !freshness.allows(contact.category) {
            return Err(Refusal::Later(self.why_not_current().to_owned()));
        }
        if is_taken {
            return Err(Refusal::Never(Reason::new(
                ReasonCode::SuppressionList,
                "another customer has since registered the device",
            )));
        }
        permission.map_err(Refusal::Never)
    }

    /// Those of an email's copies that the list permitted at a time.
    pub async fn permitted_copies(
        &self,
        copies: Vec<String>,
        contact: &ContactIntent,
        at: Timestamp,
        taxonomy: &Taxonomy,
    ) -> Result<Vec<String>, ListError> {
        let all = self.listed(copies.iter().map(|copy| self.addresses_of_copy(copy)).collect()).await?;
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

    fn addresses_of_copy(&self, copy: &str) -> Addresses {
        self.addresses(ChannelKind::Email, self.destination(ChannelKind::Email, copy, &Fields::new()), None)
    }

    async fn look_up_listed(
        &self,
        addresses: Addresses,
        freshness: Freshness,
    ) -> Result<RecipientSuppressions, ListError> {
        let of_system = match &addresses.own {
            Some(own) if freshness.reads_system => self.record_of_system(own).await?,
            _ => SuppressionRecord::default(),
        };
        let mut listed = RecipientSuppressions::default();
        if freshness.reads_list {
            listed = self.look_up(move |records, hasher| hasher.listed(records, &addresses)).await?;
        }
        // A START in the list may be newer.
        match listed.own.first_mut() {
            Some(first) => first.merge(of_system),
            None => listed.own.push(of_system),
        }
        Ok(listed)
    }

    async fn is_another_customers(&self, delivery: &Delivery) -> Result<bool, ListError> {
        let Some(device) = &delivery.device else { return Ok(false) };
        let token = delivery.message.to().to_owned();
        let owner = self.look_up(move |records, hasher| rows::token_owner(records, hasher.token(&token))).await?;
        Ok(owner.is_some_and(|owner| owner.customer != delivery.customer_id && owner.at >= device.seen_at))
    }
}
