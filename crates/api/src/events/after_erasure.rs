//! Lists the opt-outs of an erased customer for their last addresses. A shop that closes an account often sends them
//! just after the erasure, and they must also apply if the person returns under another id. The same holds after the id
//! was allowed again, for as long as it has no address of that type.

use baton_control::suppression::StatingCustomer;
use baton_customer::{is_statement, opt_outs, opt_outs_in};
use baton_model::address::{AddressKind, LookupAddress, is_email};
use baton_model::erasure::{HashedAddress, RetainedOptOut, RetainedState};
use baton_model::profile::{FormerAddress, Profile};
use baton_model::reason::ReasonCode;
use baton_model::suppression::{SuppressionCause, SuppressionScope};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_rpc::status::RpcError;
use baton_storage::records::{erasures, profile_of};
use baton_worker::shards::ServedShard;

use super::{LocalEvents, NO_LEADER};

/// What one event of a batch opts out of.
pub(super) struct StatedOptOut {
    index: usize,
    customer: CustomerId,
    opt_outs: RetainedState,
}

impl LocalEvents {
    pub(super) fn stated_opt_outs(&self, events: &[IngestEvent]) -> Vec<StatedOptOut> {
        let now = self.customers.clock.now();
        let stated = |(index, one): (usize, &IngestEvent)| {
            let opt_outs = is_statement(&one.event).then(|| opt_outs_in([(&one.event, now)]))?;
            (opt_outs != RetainedState::default()).then(|| StatedOptOut {
                index,
                customer: one.customer.clone(),
                opt_outs,
            })
        };
        events.iter().enumerate().filter_map(stated).collect()
    }

    /// Lists the opt-outs of events whose customer was erased. If that fails, the sender must try again.
    pub(super) async fn list_opt_outs_of_erased(
        &self,
        served: &ServedShard,
        stated: Vec<StatedOptOut>,
        outcomes: &mut [EventOutcome],
    ) {
        for StatedOptOut { index, customer, opt_outs } in stated {
            let outcome = &mut outcomes[index];
            let is_rejected = match outcome {
                EventOutcome::Rejected { reason, .. } if reason.code == ReasonCode::Erased => true,
                EventOutcome::Accepted(_) | EventOutcome::Duplicate(_) if self.list.has_authors() => false,
                _ => continue,
            };
            if Box::pin(self.add_to_list(served, &customer, opt_outs, is_rejected)).await.is_err() {
                *outcome = NO_LEADER;
            }
        }
    }

    async fn add_to_list(
        &self,
        served: &ServedShard,
        customer: &CustomerId,
        mut stated: RetainedState,
        is_rejected: bool,
    ) -> Result<(), RpcError> {
        let id = self.list.hasher().map_err(ClusterError::from)?.erasure_id(customer);
        let Some(mut tombstone) = served.read(move |records| erasures::tombstone(records, id)).await? else {
            return Ok(());
        };
        // A refusal from a browser, or from an id that has returned, is most likely a box that was never ticked.
        if customer.is_visitor() || !is_rejected {
            stated.denied.clear();
        }
        if !is_rejected {
            let id = customer.clone();
            let profile = served.read(move |records| profile_of(records, &id)).await?;
            // An address that the id has had since its return takes the place of the last one of that type.
            let has_email = has_had(&profile, AddressKind::Email);
            let has_phone = has_had(&profile, AddressKind::Phone);
            tombstone.addresses.retain(|last| if last.national.is_some() { !has_phone } else { !has_email });
            if tombstone.last_addresses().next().is_none() {
                return Ok(());
            }
            // The profile knows whether each unsubscribe still holds, and since when if the event is a repeated one.
            let holding = opt_outs(&profile).unsubscribed.into_iter();
            stated.unsubscribed = holding.filter(|(topic, _)| stated.unsubscribed.contains_key(topic)).collect();
        } else if tombstone.last_addresses().next().is_none() {
            tombstone.addresses.extend(self.address_in_id(customer).await?);
        }
        if stated == RetainedState::default() {
            return Ok(());
        }
        if self.list.has_authors() {
            let listed = self.list.list_opt_outs_of_erased(customer, &tombstone, &stated).await;
            return Ok(listed.map_err(ClusterError::from)?);
        }
        // Data format 10 knows no purposes, and an erased customer has no other consent.
        let denied = stated.denied.into_values().map(|at| (SuppressionScope::Marketing, at));
        let unsubscribed = stated.unsubscribed.into_iter().map(|(topic, at)| (SuppressionScope::of_topic(&topic), at));
        let opt_out = |(scope, at)| RetainedOptOut { cause: SuppressionCause::Unsubscribe, scope, at };
        let opt_outs: Vec<_> = denied.chain(unsubscribed).map(opt_out).collect();
        Ok(self.list.add_after_erasure(tombstone, &opt_outs).await.map_err(ClusterError::from)?)
    }

    /// Returns the keys of the address that an id is, if it is one. An opt-out under that id is about the address.
    async fn address_in_id(&self, customer: &CustomerId) -> Result<Vec<HashedAddress>, ClusterError> {
        let kind = |name| if name == "email" { ChannelKind::Email } else { ChannelKind::Sms };
        let kind = StatingCustomer::address_in_id(customer).map(kind);
        let Some(address) = kind.and_then(|kind| self.list.destination(kind, customer.as_str(), &Fields::new())) else {
            return Ok(Vec::new());
        };
        Ok(self.list.read(move |records, hasher| hasher.hashed_addresses(records, &address, true)).await?)
    }
}

fn has_had(profile: &Profile, kind: AddressKind) -> bool {
    let is_of_kind = |former: &FormerAddress| is_email(&former.address) == (kind == AddressKind::Email);
    LookupAddress::from_traits(kind, &profile.traits).is_some() || profile.former_addresses.iter().any(is_of_kind)
}
