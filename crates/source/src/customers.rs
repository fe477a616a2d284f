//! Finds the customer of a *draft*: a mapped event that may identify its customer only by address.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use crate::event_mapping::DraftEvent;
use crate::opt_outs::is_opt_out;

/// How many of the customers who share an address are listed in an error.
const LISTED_CUSTOMERS_MAX: usize = 3;

/// One method of identifying a customer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CustomerLookup {
    /// By customer id.
    Id(CustomerId),
    /// By address. If no customer has it, the next lookup is tried.
    Address(LookupAddress),
}

impl DraftEvent {
    /// Returns the addresses to look up for this draft.
    pub fn addresses(&self) -> impl Iterator<Item = &LookupAddress> {
        self.lookups.iter().filter_map(|lookup| match lookup {
            CustomerLookup::Address(address) => Some(address),
            CustomerLookup::Id(_) => None,
        })
    }
}

/// Maps addresses to the customers who have them (their *holders*). It starts from the address index and applies the
/// address changes of earlier drafts, so a draft finds the same customer however the drafts are batched.
#[derive(Debug, Default)]
pub struct CustomerResolver {
    holders: BTreeMap<LookupAddress, BTreeSet<CustomerId>>,
    /// Each customer's address of each kind, and the time of the draft that set it.
    addresses: BTreeMap<(CustomerId, AddressKind), (Option<LookupAddress>, Timestamp)>,
}

impl FromIterator<(LookupAddress, Vec<CustomerId>)> for CustomerResolver {
    fn from_iter<I: IntoIterator<Item = (LookupAddress, Vec<CustomerId>)>>(found: I) -> Self {
        let mut customers = Self::default();
        for (address, holders) in found {
            let current_address =
                |holder: &CustomerId| ((holder.clone(), address.kind()), (Some(address.clone()), Timestamp::MIN));
            customers.addresses.extend(holders.iter().map(current_address));
            customers.holders.insert(address, holders.into_iter().collect());
        }
        customers
    }
}

/// Why the addresses of a draft do not identify one customer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnresolvedCustomer {
    /// No customer has any of them.
    #[error(
        "{origin}.customer: no customer has {}",
        addresses.iter().map(describe_address).collect::<Vec<_>>().join(" or ")
    )]
    NoHolder {
        /// The mapping that made the draft.
        origin: String,
        /// The draft's addresses.
        addresses: Vec<LookupAddress>,
    },
    /// Several customers have the first known one.
    #[error(
        "{origin}.customer: several customers have {}, including `{}`",
        describe_address(address),
        examples.iter().map(CustomerId::as_str).collect::<Vec<_>>().join("`, `")
    )]
    SeveralHolders {
        /// The mapping that made the draft.
        origin: String,
        /// The shared address.
        address: LookupAddress,
        /// Some of the customers.
        examples: Vec<CustomerId>,
    },
}

impl CustomerResolver {
    /// Returns the customer of a draft, or the reason for setting the draft aside. Later lookups choose among several
    /// holders of an address.
    pub fn resolve(&self, draft: &DraftEvent) -> Result<CustomerId, UnresolvedCustomer> {
        let Some((address, holders)) = self.first_known_address(draft) else {
            if let Some(CustomerLookup::Id(id)) = draft.lookups.last() {
                return Ok(id.clone());
            }
            let addresses = draft.addresses().cloned().collect();
            return Err(UnresolvedCustomer::NoHolder { origin: draft.origin.clone(), addresses });
        };
        let mut holders: Vec<&CustomerId> = holders.iter().collect();
        for lookup in &draft.lookups {
            if holders.iter().any(|holder| self.lookup_matches(lookup, holder)) {
                holders.retain(|holder| self.lookup_matches(lookup, holder));
            }
        }
        if let [one] = holders[..] {
            return Ok(one.clone());
        }
        let examples = holders.into_iter().take(LISTED_CUSTOMERS_MAX).cloned().collect();
        Err(UnresolvedCustomer::SeveralHolders { origin: draft.origin.clone(), address: address.clone(), examples })
    }

    /// Returns all holders if the draft is an opt-out for a shared address. It applies to all of them, because any of
    /// them could be messaged there.
    pub fn sharing_opt_out(&self, draft: &DraftEvent) -> Option<&BTreeSet<CustomerId>> {
        let (_, holders) = self.first_known_address(draft)?;
        (holders.len() > 1 && is_opt_out(&draft.event)).then_some(holders)
    }

    /// Returns whether the draft is an opt-out that has only addresses, which no customer has.
    pub fn is_opt_out_of_stranger(&self, draft: &DraftEvent) -> bool {
        is_opt_out(&draft.event) && matches!(self.resolve(draft), Err(UnresolvedCustomer::NoHolder { .. }))
    }

    /// Records the addresses that `draft` sets for `customer`, unless an earlier draft has a later timestamp.
    pub fn record_addresses(&mut self, customer: &CustomerId, draft: &DraftEvent) {
        let traits = &draft.event.traits;
        let at = draft.event.timestamp.unwrap_or(Timestamp::MAX);
        for kind in AddressKind::ALL.into_iter().filter(|kind| traits.contains_key(kind.name())) {
            let (current_address, since) =
                self.addresses.entry((customer.clone(), kind)).or_insert((None, Timestamp::MIN));
            if at < *since {
                continue;
            }
            if let Some(holders) = current_address.as_ref().and_then(|old| self.holders.get_mut(old)) {
                holders.remove(customer);
            }
            *current_address = LookupAddress::from_traits(kind, traits);
            *since = at;
            if let Some(holders) = current_address.as_ref().and_then(|new| self.holders.get_mut(new)) {
                holders.insert(customer.clone());
            }
        }
    }

    /// Returns the draft's first address that has holders, and those holders.
    fn first_known_address<'a>(&self, draft: &'a DraftEvent) -> Option<(&'a LookupAddress, &BTreeSet<CustomerId>)> {
        let mut known = draft.addresses().filter_map(|address| Some((address, self.holders.get(address)?)));
        known.find(|(_, holders)| !holders.is_empty())
    }

    fn lookup_matches(&self, lookup: &CustomerLookup, customer: &CustomerId) -> bool {
        match lookup {
            CustomerLookup::Id(id) => id == customer,
            CustomerLookup::Address(address) => {
                self.holders.get(address).is_some_and(|holders| holders.contains(customer))
            }
        }
    }
}

fn describe_address(address: &LookupAddress) -> String {
    format!("the {} `{}`", address.kind().name(), address.as_str())
}
