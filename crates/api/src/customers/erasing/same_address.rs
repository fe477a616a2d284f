//! Extends an erasure to what else is stored under the customer's addresses: provisional customers and pending
//! sign-ups. This happens first, because nothing knows those addresses afterwards.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::address::{AddressKind, LookupAddress, is_email};
use baton_model::erasure::{RetainedState, RetentionExpiry, Tombstone};
use baton_model::profile::Profile;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::CustomerId;
use baton_model::time::CLOCK_SKEW_MAX;
use baton_model::time::{saturating_add, to_millis};
use baton_model::value::Fields;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::validate_reason;
use baton_rpc::status::RpcError;
use baton_storage::records::merges::MergeCall;
use baton_storage::records::profile_of;
use baton_storage::records::suppression_list::SuppressionChange;
use baton_wire::pb::v1 as pb;
use tonic::Request;

use crate::customers::CustomerService;
use crate::customers::subscribers::{narrow_to_subscriber, other_holders};

impl CustomerService {
    /// Returns the fields of the response about other customers and sign-ups.
    pub(super) async fn erase_same_address(
        &self,
        request: &pb::EraseCustomerRequest,
        customer: &CustomerId,
        by: &AuditActor,
    ) -> Result<pb::EraseCustomerResponse, RpcError> {
        let mut response = pb::EraseCustomerResponse::default();
        let id = customer.clone();
        // A customer with unreadable rows must still be erasable.
        let profile =
            self.customers.read(customer, move |records| Ok(profile_of(records, &id).unwrap_or_default())).await?;
        let mut emails = self.emails_of(&profile);
        if emails.is_empty() && is_email(customer.as_str()) {
            emails.extend(self.canonical_email(customer.as_str()));
        }
        let phone = self.list.destination_of(&Channel::placeholder(ChannelKind::Sms), &profile);
        let phone = phone.and_then(|phone| LookupAddress::new(AddressKind::Phone, &phone.address.text));
        let addresses: Vec<_> = emails.iter().cloned().chain(phone).collect();
        let found = self.find_all(addresses.clone()).await.map_err(ClusterError::unavailable)?;
        let holders: Vec<_> =
            addresses.iter().zip(found).map(|(address, all)| narrow_to_subscriber(address, all)).collect();
        let ids = other_holders(customer, &holders);
        let remaining = ids.iter().cloned().chain(self.known_only_by(&emails).await?).filter(|id| id != customer);
        response.remaining_customers = remaining.map(|id| id.to_string()).collect();

        let tombstone = self.tombstone_for_others(request, customer, by)?;
        if !request.dry_run && !self.list.has_authors() {
            self.forward_opt_outs(customer, self.subscribers_of(customer, &holders).await?).await?;
        }
        if !ids.is_empty()
            && let Some(erased) = self.describe(vec![customer.clone()]).await?.pop()
        {
            let others = self.describe(ids).await?;
            let is_shared =
                others.iter().any(|it| !it.is_provisional() && it.email == erased.email && it.id != erased.id);
            for other in &others {
                if erased.claims(other) && !is_shared {
                    response.remaining_customers.retain(|id| id != other.id.as_str());
                    response.erased_subscribers.push(other.id.to_string());
                    if !request.dry_run {
                        self.forget(&other.id, customer, tombstone.clone()).await?;
                    }
                }
            }
        }
        let sign_ups = self.sign_ups(&emails).await?;
        response.sign_ups = sign_ups.len() as u64;
        if !request.dry_run {
            self.erase_sign_ups(sign_ups, customer, tombstone).await?;
        }
        Ok(response)
    }

    /// Keeps an import from bringing the person back, under any email address that they have had.
    pub(super) async fn mark_emails_as_erased(&self, profile: &Profile) -> Result<(), ClusterError> {
        let hasher = self.list.hasher()?;
        let mark =
            |email: &LookupAddress| SuppressionChange::MarkErased(hasher.address(ChannelKind::Email, email.as_str()));
        let changes: Vec<_> = self.emails_of(profile).iter().map(mark).collect();
        if !changes.is_empty() {
            self.list.write(changes).await?;
        }
        Ok(())
    }

    /// Returns the customers who have one of these addresses as their id and none as a trait, so that no index has it.
    async fn known_only_by(&self, emails: &[LookupAddress]) -> Result<Vec<CustomerId>, RpcError> {
        let ids = emails.iter().filter_map(|email| CustomerId::new(email.as_str()).ok()).collect();
        let customers = Box::pin(self.describe(ids)).await?;
        Ok(customers.into_iter().filter(|it| it.email.is_none()).map(|it| it.id).collect())
    }

    /// The current and the former email addresses, in their canonical form.
    fn emails_of(&self, profile: &Profile) -> Vec<LookupAddress> {
        let written =
            LookupAddress::from_traits(AddressKind::Email, &profile.traits).into_iter().chain(profile.former_emails());
        written.filter_map(|email| self.canonical_email(email.as_str())).collect()
    }

    pub(in crate::customers) fn canonical_email(&self, written: &str) -> Option<LookupAddress> {
        let destination = self.list.destination(ChannelKind::Email, written, &Fields::new())?;
        LookupAddress::new(AddressKind::Email, &destination.address.text)
    }

    pub(in crate::customers) async fn sign_ups(
        &self,
        emails: &[LookupAddress],
    ) -> Result<BTreeSet<CustomerId>, RpcError> {
        let mut ids = BTreeSet::new();
        for email in emails {
            let list = self.list.hasher().map_err(ClusterError::from)?.sign_up_list(email.as_str());
            let request = pb::ListMembersRequest { list, page_size: 1_000, ..Default::default() };
            let members = self.for_new_call().members(Request::new(request)).await?.members;
            ids.extend(members.iter().filter_map(|it| it.customer_id.parse().ok()).filter(CustomerId::is_sign_up));
        }
        Ok(ids)
    }

    /// The sign-ups expire at once, which leaves their ids free for a new sign-up on the same day.
    async fn erase_sign_ups(
        &self,
        sign_ups: BTreeSet<CustomerId>,
        customer: &CustomerId,
        mut tombstone: Tombstone,
    ) -> Result<(), RpcError> {
        tombstone.erased_at = saturating_add(tombstone.erased_at, CLOCK_SKEW_MAX);
        tombstone.expiry = Some(RetentionExpiry { cutoff: tombstone.erased_at, is_first: true });
        tombstone.suppressed_at = None;
        for id in sign_ups {
            self.forget(&id, customer, tombstone.clone()).await?;
        }
        Ok(())
    }

    async fn forget(&self, id: &CustomerId, primary: &CustomerId, tombstone: Tombstone) -> Result<(), RpcError> {
        let call = MergeCall::Forget { tombstone: Arc::new(tombstone), expected_primary: Some(primary.clone()) };
        Box::pin(self.call(id, &call)).await.map(drop)
    }

    fn tombstone_for_others(
        &self,
        request: &pb::EraseCustomerRequest,
        customer: &CustomerId,
        by: &AuditActor,
    ) -> Result<Tombstone, RpcError> {
        let now = to_millis(self.clock.now());
        Ok(Tombstone {
            id: self.erasure_view()?.hasher.erasure_id(customer),
            erased_at: now,
            by: by.owner()?,
            reason: validate_reason(request.reason.clone())?,
            allowed: None,
            suppressed_at: request.suppress.then_some(now),
            kept: RetainedState::default(),
            addresses: Vec::new(),
            tokens: Vec::new(),
            expiry: None,
        })
    }
}
