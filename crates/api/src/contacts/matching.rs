//! Finds the customer of each contact: by id, or else by address. A second customer with the same address would get
//! every message again, so one is created only to absorb a provisional customer.

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::text_id::CustomerId;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::status::RpcError;
use baton_storage::records::HolderFilter;
use baton_wire::pb::v1::{self as pb, ContactChange};
use futures::{StreamExt as _, TryStreamExt as _, stream};

use super::request::{ParsedContact, traits_of};
use super::{CALLS_AT_ONCE, ContactService, skipped};
use crate::customers::addresses::AddressHolders;
use crate::customers::subscribers::{Holder, other_holders};

/// A valid contact of a request.
pub(super) struct ContactMatch {
    /// Its index in the request.
    pub(super) index: usize,
    pub(super) contact: pb::Contact,
    pub(super) parsed: ParsedContact,
    pub(super) holders: AddressHolders,
    /// The provisional customer who has the address, and is to be merged into the contact's id.
    pub(super) subscriber: Option<CustomerId>,
    /// Whether that customer has subscribed or consented, and has not only written to us.
    pub(super) has_opted_in: bool,
    pub(super) result: pb::ContactResult,
}

impl ContactService {
    /// Gives each contact the id of its customer, or a result that says why it has none.
    pub(super) async fn match_customers(
        &self,
        matches: &mut [ContactMatch],
        request: &pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<(), RpcError> {
        self.prefer_former_ids(matches, request, deadline).await?;
        self.find_holders(matches, deadline).await?;
        let choices: Vec<_> = matches.iter_mut().map(|one| self.choose_customer(one)).collect();
        stream::iter(choices).buffer_unordered(CALLS_AT_ONCE).try_collect().await
    }

    /// Applies each contact to its customer, and returns the number of new entries of the suppression list.
    ///
    /// A new id that absorbs a subscriber only proves the address. Its row updates the subscriber, so that it is
    /// compared with the traits and the consent that the merged customer will have.
    pub(super) async fn update_customers(
        &self,
        matches: &mut [ContactMatch],
        request: &pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<u32, RpcError> {
        let mut open: Vec<_> = matches.iter_mut().filter(|one| one.result.problem.is_empty()).collect();
        let absorbing: Vec<_> = open.iter_mut().filter(|one| one.subscriber.is_some()).collect();
        let claim = |one: &ContactMatch| pb::Contact {
            update_only: false,
            traits_json: serde_json::json!({"email_verified": true}).to_string(),
            // That permits the address of an erased person.
            create_only: one.has_opted_in,
            matched_by_address: false,
            ..address_only(&one.contact, &one.contact.customer_id)
        };
        let claims = absorbing.iter().map(|one| claim(one)).collect();
        let (claimed, _) = self.update_everywhere(claims, request.clone(), deadline).await?;
        for (one, result) in absorbing.into_iter().zip(claimed) {
            one.subscriber.take_if(|_| result.change() != ContactChange::Created);
            one.result = result;
        }
        let target = |one: &ContactMatch| match &one.subscriber {
            Some(id) => pb::Contact { customer_id: id.to_string(), matched_by_address: true, ..one.contact.clone() },
            None => one.contact.clone(),
        };
        let contacts = open.iter().map(|one| target(one)).collect();
        let (results, suppressed) = self.update_everywhere(contacts, request.clone(), deadline).await?;
        for (one, result) in open.into_iter().zip(results) {
            let has_claimed = matches!(one.result.change(), ContactChange::Created | ContactChange::Updated);
            one.result = result;
            if one.subscriber.is_some() {
                one.result.customer_id.clone_from(&one.contact.customer_id);
            }
            if has_claimed && one.result.change() == ContactChange::Unchanged {
                one.result.set_change(ContactChange::Updated);
            }
        }
        Ok(suppressed)
    }

    /// Applies each "no" to the other customers who have the address, and then merges the provisional ones. Returns the
    /// number of new entries of the suppression list.
    pub(super) async fn update_other_holders(
        &self,
        matches: &mut [ContactMatch],
        request: &pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<u32, RpcError> {
        let mut declines = Vec::new();
        let mut links = Vec::new();
        for ContactMatch { contact, holders, result, .. } in matches {
            let others = || holders.identified().filter(|id| id.as_str() != result.customer_id);
            declines.extend(
                others()
                    .filter(|_| contact.declined)
                    .map(|id| pb::Contact { declined: true, ..address_only(contact, id.as_str()) }),
            );
            let Ok(id) = CustomerId::new(&result.customer_id) else { continue };
            let holders = std::slice::from_ref(&*holders);
            let Some(other) = other_holders(&id, holders).pop() else { continue };
            if result.change() == ContactChange::NotFound {
                let merging = ". Unless merging is paused, a row whose `email_verified` is true absorbs a subscriber";
                let advice = if other.may_be_provisional() { merging } else { "" };
                result.problem = format!(
                    "customer `{other}` has this address: merge them into the row's id first, or remove the id{advice}"
                );
            } else if result.problem.is_empty() && !contact.matched_by_address && !request.dry_run {
                links.push(async move { self.0.absorb_subscribers(&id, holders).await });
            }
        }
        let (_, suppressed) = self.update_everywhere(declines, request.clone(), deadline).await?;
        stream::iter(links).buffer_unordered(CALLS_AT_ONCE).try_collect::<()>().await?;
        Ok(suppressed)
    }

    async fn prefer_former_ids(
        &self,
        matches: &mut [ContactMatch],
        request: &pb::ImportContactsRequest,
        deadline: CallDeadline,
    ) -> Result<(), RpcError> {
        let contacts = matches.iter_mut().map(|one| &mut one.contact);
        let contacts: Vec<_> =
            contacts.filter(|contact| CustomerId::new(&contact.former_customer_id).is_ok()).collect();
        let probes = contacts.iter().map(|contact| address_only(contact, &contact.former_customer_id)).collect();
        let (results, _) = self
            .update_everywhere(probes, pb::ImportContactsRequest { dry_run: true, ..request.clone() }, deadline)
            .await?;
        for (contact, result) in contacts.into_iter().zip(results) {
            if result.change() != ContactChange::NotFound {
                contact.customer_id = result.customer_id;
            }
        }
        Ok(())
    }

    /// For a contact without an id, those who had the address are the next best match.
    async fn find_holders(&self, matches: &mut [ContactMatch], deadline: CallDeadline) -> Result<(), RpcError> {
        let mut filter = HolderFilter { include_former: true, skip_unverified: true };
        let mut open: Vec<_> = matches.iter_mut().collect();
        while !open.is_empty() {
            let addresses: Vec<LookupAddress> = open.iter().map(|one| one.parsed.address.clone()).collect();
            for (one, holders) in open.iter_mut().zip(self.0.holders(&addresses, filter, deadline).await?) {
                if holders.identified().next().is_some() || !one.contact.customer_id.is_empty() {
                    one.holders = holders;
                }
            }
            open.retain(|one| match &one.holders.0[..] {
                [] => false,
                [only] if ["", only.as_str()].contains(&one.contact.customer_id.as_str()) => false,
                _ => filter.include_former,
            });
            filter.include_former = false;
        }
        Ok(())
    }

    async fn choose_customer(&self, one: &mut ContactMatch) -> Result<(), RpcError> {
        let ContactMatch { contact, parsed, holders, subscriber, has_opted_in, result, .. } = one;
        contact.matched_by_address = contact.customer_id.is_empty();
        if contact.matched_by_address {
            match Box::pin(self.0.resolve(holders)).await? {
                None => contact.customer_id.clone_from(&parsed.text),
                Some(owner) if !owner.is_shared || contact.create_only => contact.customer_id = owner.id.to_string(),
                Some(owner) => {
                    *result = skipped(format!(
                        "`{}` and other customers share this address: merge them, or give the row an id",
                        owner.id
                    ));
                    return Ok(());
                }
            }
        } else {
            let others: Vec<_> =
                holders.identified().filter(|id| id.as_str() != contact.customer_id).cloned().collect();
            let may_absorb = self.0.merges_subscribers()
                && parsed.address.kind() == AddressKind::Email
                && others.iter().all(CustomerId::may_be_provisional);
            let first = others.first().cloned();
            let mut is_free = others.is_empty();
            if !is_free && may_absorb && baton_customer::is_verified(&traits_of(contact).unwrap_or_default()) {
                let others = Box::pin(self.0.describe(others)).await?;
                is_free = others.iter().all(Holder::is_provisional);
                *has_opted_in = others.iter().any(Holder::has_opted_in);
            }
            contact.update_only |= !is_free;
            *subscriber = first.filter(|_| !contact.update_only && !contact.create_only);
        }
        if let Err(error) = CustomerId::new(&contact.customer_id) {
            *result = skipped(error.to_string());
        }
        Ok(())
    }
}

/// The contact under another id, without anything that would change that customer's profile.
fn address_only(contact: &pb::Contact, id: &str) -> pb::Contact {
    let phone =
        traits_of(contact).ok().filter(|_| contact.email.is_empty()).and_then(|mut traits| traits.remove("phone"));
    pb::Contact {
        email: contact.email.clone(),
        traits_json: serde_json::json!({"phone": phone}).to_string(),
        customer_id: id.to_owned(),
        update_only: true,
        matched_by_address: true,
        ..Default::default()
    }
}
