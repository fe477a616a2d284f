//! Erases a customer, and allows their id again.
//!
//! The suppression list is changed before the shard, because afterwards nothing knows the customer's addresses. If the
//! call fails in between, the caller repeats it.

mod inventory;
mod list;
mod same_address;

use std::collections::BTreeSet;
use std::time::Duration;

use baton_control::suppression::StatingCustomer;
use baton_customer::{CustomerCommand, MergeCause, MergeStep};
use baton_jobs::rebuilds::copy_tombstone;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::{HashedAddress, RetentionExpiry, Tombstone};
use baton_model::ids::DefinitionsVersion;
use baton_model::permission::CustomerRecipient;
use baton_model::profile::ALL_TOPICS;
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::{CustomerId, Owner};
use baton_model::time::{saturating_add, to_millis};
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::record_store::Records;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::request::{invalid_field, validate_reason};
use baton_rpc::status::RpcError;
use baton_storage::records::suppression_list::is_copied;
use baton_storage::records::{HolderFilter, backlog, backlog_events, erasures, identity_of, is_known_customer};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use jiff::{SignedDuration, Timestamp};
use tokio::time::sleep;
use tonic::{Code, Request};

use self::inventory::ErasureInventory;
use super::CustomerService;
use super::addresses::INTERNAL_CALL_MAX;
use super::copied_opt_outs::add_opt_outs;

/// How often, and how many times, a call checks whether the opt-outs of an older data format have been copied to the
/// suppression list.
const COPIED_CHECK_EVERY: Duration = Duration::from_millis(100);
const COPIED_CHECKS_MAX: u32 = 50;

impl CustomerService {
    pub(super) async fn erase_here(
        &self,
        request: pb::EraseCustomerRequest,
        customer: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::EraseCustomerResponse, RpcError> {
        self.refer_to_primary(&customer).await?;
        let is_preview = request.dry_run;
        if !is_preview {
            Box::pin(self.refuse_address(&customer)).await?;
            Box::pin(self.claim_stored_visitors(&customer)).await?;
        }
        let pb::EraseCustomerResponse { erased_subscribers, remaining_customers, sign_ups, .. } =
            Box::pin(self.erase_same_address(&request, &customer, by)).await?;
        let response = self.erase_id(request, by.owner()?, &customer, None, None, None).await?;
        if !is_preview && !self.wait_for_requests(&customer, None).await? {
            return Err(ClusterError::unavailable(
                "the customer is erased, but their other ids are still being erased",
            )
            .into());
        }
        Ok(pb::EraseCustomerResponse { erased_subscribers, remaining_customers, sign_ups, ..response })
    }

    /// An alias, or an id that waits to become one, refers to its primary, whose erasure or export covers all ids of
    /// the person.
    pub(super) async fn refer_to_primary(&self, customer: &CustomerId) -> Result<(), RpcError> {
        let id = customer.clone();
        let identity = self.customers.read(customer, move |records| identity_of(records, &id)).await?;
        if let Some((into, _)) = identity.claimed_by
            && Box::pin(self.is_merging(&into, customer)).await?
        {
            return Err(QueryError::Merged { into }.into());
        }
        Ok(())
    }

    /// Begins the merges of the sign-ins that a catch-up has only stored, so that the erasure covers those visitors.
    async fn claim_stored_visitors(&self, customer: &CustomerId) -> Result<(), QueryError> {
        // A parked customer, whose decisions are suspended, cannot accept a merge claim.
        if !self.customers.served_for(customer)?.handle.status().catching_up
            || self
                .customers
                .customer(customer)
                .await
                .is_ok_and(|known| known.parked(self.definitions.version()).is_some())
        {
            return Ok(());
        }
        let id = customer.clone();
        let stored =
            self.customers.read(customer, move |records| backlog_events(records, &id, backlog(records, &id)?)).await?;
        let settings = self.customers.settings();
        let visitors: BTreeSet<_> = stored
            .iter()
            .filter_map(|stored| baton_customer::catch_up::visitor(customer, &stored.event, &settings))
            .collect();
        for secondary in visitors {
            let step = MergeStep::Claim { secondary, cause: MergeCause::Event { is_live: false } };
            self.customers.command(customer.clone(), CustomerCommand::Merge(Box::new(step))).await?;
        }
        Ok(())
    }

    /// Rejects an id that is really another customer's current or former address. Erasing it would give a receipt while
    /// that customer remains.
    async fn refuse_address(&self, customer: &CustomerId) -> Result<(), RpcError> {
        let address = match customer.as_str() {
            email if email.contains('@') => LookupAddress::new(AddressKind::Email, email),
            phone if phone.starts_with('+') => LookupAddress::new(AddressKind::Phone, phone),
            _ => return Ok(()),
        };
        let id = customer.clone();
        if self.customers.read(customer, move |records| is_known_customer(records, &id)).await?
            || self.find_erasure(customer).await?.is_some()
        {
            return Ok(());
        }
        let filter = HolderFilter { include_former: true, skip_unverified: false };
        let holders = self.holders(&Vec::from_iter(address), filter, CallDeadline::after(INTERNAL_CALL_MAX)).await?;
        let ids: Vec<&str> = holders.iter().flat_map(|holders| &holders.0).map(CustomerId::as_str).collect();
        if ids.is_empty() {
            return Ok(());
        }
        Err(invalid_field("customer_id", format!("is the address of {}: erase them by their ids", ids.join(", ")))
            .into())
    }

    /// Whether the primary has the id, or a claim on it. After a restore it may have neither, and erasing it would
    /// leave the id.
    async fn is_merging(&self, primary: &CustomerId, id: &CustomerId) -> Result<bool, RpcError> {
        let request = Request::new(pb::GetCustomerRequest { customer_id: primary.to_string(), ..Default::default() });
        let here = |request, id| self.overview(request, id);
        let there = method!(CustomerServiceClient::get);
        match self.forwarder.for_new_call().serve_on_customer_leader(primary.clone(), request, here, there).await {
            Ok(found) => Ok(found.get_ref().aliases.iter().any(|alias| alias.customer_id == id.as_str())),
            Err(status) if status.code() == Code::NotFound => Ok(false),
            Err(status) => Err(PeerError::Remote(Box::new(status)).into()),
        }
    }

    /// Erases another id of the person whose tombstone is `primary`. The id inherits that person's opt-outs.
    pub(super) async fn erase_alias(
        &self,
        alias: CustomerId,
        alias_of: Option<CustomerId>,
        primary: &Tombstone,
    ) -> Result<(), RpcError> {
        let id = self.erasure_view()?.hasher.erasure_id(&alias);
        let known = self.customers.served_for(&alias)?.read(move |records| erasures::tombstone(records, id)).await?;
        // After a restore, the id may have been erased and allowed again already.
        if known.is_some_and(|known| known.allowed.is_some_and(|(at, _)| at > primary.erased_at)) {
            return Ok(());
        }
        if self.list.has_authors() && !alias.is_sign_up() {
            self.list.catch_up().await.map_err(ClusterError::from)?;
            self.list.share_links(primary.id, &alias).await.map_err(ClusterError::from)?;
        }
        let suppress = primary.suppressed_at.is_some();
        let request = pb::EraseCustomerRequest { reason: primary.reason.clone(), suppress, ..Default::default() };
        // If this request is repeated, the id may have returned as another customer.
        let cutoff = primary.expiry.map(|_| primary.erased_at);
        self.erase_id(request, primary.by.clone(), &alias, alias_of, Some(primary), cutoff).await.map(drop)
    }

    /// Erases one id. With a `cutoff`, this is an expiry: it spares a customer who was active since then, and the id is
    /// allowed again at once.
    pub(super) async fn erase_id(
        &self,
        request: pb::EraseCustomerRequest,
        by: Owner,
        customer: &CustomerId,
        alias_of: Option<CustomerId>,
        primary: Option<&Tombstone>,
        cutoff: Option<Timestamp>,
    ) -> Result<pb::EraseCustomerResponse, RpcError> {
        let reason = validate_reason(request.reason)?;
        let hasher = self.erasure_view()?.hasher;
        let id = hasher.erasure_id(customer);
        let name = customer.clone();
        let channels = self.address_channels();
        if !request.dry_run {
            self.wait_for_copied_opt_outs().await?;
        }
        let mut found = self
            .customers
            .served_for(customer)?
            .read(move |records| ErasureInventory::read(records, &name, id, &channels))
            .await?;
        found.add_copies(self.definitions.newest().current());
        if request.dry_run {
            return Ok(pb::EraseCustomerResponse { erasure: self.find_erasure(customer).await?, ..found.response });
        }
        // The customer's actor checks this too, but by then the suppression list has been changed.
        if cutoff.is_some() && (found.is_corrupt || cutoff <= found.last_active) {
            return Ok(found.response);
        }
        let now = to_millis(self.clock.now());
        Box::pin(self.restore_removed_addresses(&mut found)).await?;
        Box::pin(self.list_last_opt_outs(customer, &mut found)).await?;
        // The id of an alias may be an address that the person has given up.
        if let Some(name) = StatingCustomer::address_in_id(customer)
            && alias_of.is_none()
            && found.current.is_empty()
        {
            found.add_current(&self.address_channels(), name, customer.as_str());
        }
        Box::pin(self.link_messages(&found)).await?;
        let mut addresses = self.hashed_addresses(&found).await?;
        let unlisted = Box::pin(self.unlisted_opt_outs(customer, &found.profile, &addresses, now)).await?;
        let has_links = self.list.has_authors();
        let copies = if has_links { &[] } else { &unlisted[..] };
        add_opt_outs(&mut addresses, copies);
        let tokens = found.addresses.iter().filter(|(kind, _)| *kind == ChannelKind::Push);
        let tokens = tokens.map(|(_, token)| hasher.token(token).0).collect();
        let kept = found.opt_outs;
        let expiry = cutoff.map(|cutoff| RetentionExpiry { cutoff, is_first: found.tombstone.is_none() });
        let allowed = expiry.map(|_| (now, by.clone()));
        let new =
            Tombstone { id, erased_at: now, by, reason, allowed, suppressed_at: None, kept, addresses, tokens, expiry };
        let complete = found.tombstone.clone().filter(|_| !found.is_pending && !found.response.found);
        let has_moved = found.has_customer && !(found.current.is_empty() && found.profile.former_addresses.is_empty());
        let mut tombstone = match found.tombstone {
            Some(mut known) if known.allowed.is_none() => {
                // An earlier release has not kept the address that the id is.
                if request.suppress && known.last_addresses().next().is_none() {
                    known.add_last_addresses(&new);
                }
                known
            }
            Some(earlier) => combine_tombstones(earlier, new, has_moved),
            None => new,
        };
        if let Some(primary) = primary {
            tombstone.kept.add(&primary.kept);
        }
        if !has_links {
            // This precedes `suppress`, whose entry would hide an earlier one with the same cause.
            let person = CustomerRecipient { id: customer, profile: &found.profile };
            tombstone.kept.add(&Box::pin(self.copy_listed_opt_outs(person)).await?);
        }
        if found.is_corrupt {
            // The unreadable rows may have had an opt-out.
            tombstone.kept.unsubscribed.insert(ALL_TOPICS.parse().expect("the id is valid"), now);
            self.delete_derived_rows(customer).await?;
        }
        // The list has the other opt-outs already, or has lifted them since an earlier erasure.
        let mut for_list = tombstone.clone();
        for_list.addresses.iter_mut().for_each(|address| address.opt_outs.clear());
        add_opt_outs(&mut for_list.addresses, copies);
        if request.suppress {
            if tombstone.suppressed_at.is_none() {
                tombstone.suppress(now);
            }
            for_list.suppress(now);
        }
        // The erasure of the primary has listed these. They are for what arrives later under the alias.
        if let Some(primary) = primary {
            tombstone.add_last_addresses(primary);
        }
        let shared = self.shared_addresses(customer, &tombstone).await?;
        self.list.erase(vec![for_list.clone()], shared.clone()).await.map_err(ClusterError::from)?;
        // This follows `suppress`, whose entries must be linked too.
        let is_listed =
            has_links && Box::pin(self.link_addresses(customer, &found.profile, &unlisted, &for_list)).await?;
        let has_opted_out =
            is_listed || found.profile.opt_outs().next().is_some() || tombstone.kept.statements("").next().is_some();
        if !customer.is_visitor() && (has_opted_out || cutoff.is_none()) {
            self.mark_emails_as_erased(&found.profile).await?;
        }
        // Repeating a complete erasure would write the id to the log again, and so need another scrub.
        if complete.as_ref() != Some(&tombstone) {
            self.customers.erase(customer.clone(), alias_of.clone(), tombstone.clone()).await?;
        }
        if !shared.is_empty() {
            // The other holders may have been erased at the same time.
            let shared = self.shared_addresses(customer, &tombstone).await?;
            self.list.erase(vec![for_list], shared).await.map_err(ClusterError::from)?;
        }
        if expiry.is_some() {
            if tombstone.is_requested() {
                copy_tombstone(&self.customers, &self.list, customer).await?;
            }
            return Ok(found.response);
        }
        let mut erasure = self.erasure_of(customer).await?;
        if request.suppress && erasure.suppress_time.is_none() {
            // This call has only waited for another one.
            self.customers.erase(customer.clone(), alias_of, tombstone).await?;
            erasure = self.erasure_of(customer).await?;
        }
        copy_tombstone(&self.customers, &self.list, customer).await?;
        Ok(pb::EraseCustomerResponse { erasure: Some(erasure), ..found.response })
    }

    async fn delete_derived_rows(&self, customer: &CustomerId) -> Result<(), QueryError> {
        let served = self.customers.served_for(customer)?;
        let epoch = served.handle.status().epoch;
        let id = customer.clone();
        let rows = served.scan(move |records| erasures::derived_row_deletions(records, &id)).await?;
        if rows.is_empty() || served.handle.write(epoch, rows).await {
            Ok(())
        } else {
            Err(QueryError::unavailable(served.shard, "its leader has changed"))
        }
    }

    pub(super) async fn allow_here(&self, customer: CustomerId, by: &AuditActor) -> Result<pb::Erasure, RpcError> {
        let at = to_millis(self.clock.now());
        let by = by.owner()?;
        self.erasure_of(&customer).await?;
        let id = self.erasure_view()?.hasher.erasure_id(&customer);
        let tombstone = self.customers.read(&customer, move |records| erasures::tombstone(records, id)).await?;
        if let Some(tombstone) = tombstone.filter(|tombstone| tombstone.allowed.is_none()) {
            Box::pin(self.list.link_later_opt_outs(tombstone)).await.map_err(ClusterError::from)?;
        }
        self.customers.command(customer.clone(), CustomerCommand::Allow { at, by }).await?;
        copy_tombstone(&self.customers, &self.list, &customer).await?;
        self.erasure_of(&customer).await
    }

    /// One channel for each place in a profile that can hold an address.
    pub(super) fn address_channels(&self) -> Vec<Channel> {
        let kinds = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp];
        let usual = kinds.into_iter().map(Channel::placeholder);
        let library = self.definitions.newest();
        let chats = library.current().taxonomy.channels.values().filter(|channel| channel.kind == ChannelKind::Chat);
        usual.chain(chats.cloned()).collect()
    }

    async fn erasure_of(&self, customer: &CustomerId) -> Result<pb::Erasure, RpcError> {
        let missing = || QueryError::NotFound { what: "an erasure of customer", id: customer.to_string() };
        Ok(self.find_erasure(customer).await?.ok_or_else(missing)?)
    }

    async fn find_erasure(&self, customer: &CustomerId) -> Result<Option<pb::Erasure>, RpcError> {
        let view = self.erasure_view()?;
        let id = view.hasher.erasure_id(customer);
        let read = move |records: &dyn Records| {
            erasures::tombstone(records, id)?.map(|tombstone| view.to_pb(records, &tombstone)).transpose()
        };
        Ok(self.customers.read(customer, read).await?)
    }

    /// Waits until the opt-outs in profiles have been copied to the suppression list. After an upgrade or a restore, a
    /// profile may have the only copy of a bounce or a complaint.
    async fn wait_for_copied_opt_outs(&self) -> Result<(), ClusterError> {
        for _ in 0..COPIED_CHECKS_MAX {
            if self.definitions.version() == DefinitionsVersion(0)
                || self.list.read(|records, _| is_copied(records, None)).await?
            {
                return Ok(());
            }
            sleep(COPIED_CHECK_EVERY).await;
        }
        Err(ClusterError::unavailable(
            "opt-outs are still being copied to the suppression list after an upgrade or a restore",
        ))
    }
}

/// The tombstone of a further erasure of an id. It includes the earlier one, because a backup from before that may
/// still be restored. The earlier last addresses remain so, unless the id `has_moved` to one since its return.
fn combine_tombstones(earlier: Tombstone, mut new: Tombstone, has_moved: bool) -> Tombstone {
    new.erased_at = new.erased_at.max(saturating_add(earlier.erased_at, SignedDuration::from_millis(1)));
    for old in earlier.addresses {
        if new.addresses.len() < Tombstone::HASHES_MAX && new.addresses.iter().all(|known| known.key != old.key) {
            new.addresses.push(HashedAddress { is_current: old.is_current && !has_moved, ..old });
        }
    }
    new.tokens.extend(earlier.tokens);
    new.tokens.truncate(Tombstone::HASHES_MAX);
    new
}
