//! Whose a draft is.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::{AddressKind, LookupAddress};
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use crate::line::Draft;
use crate::opt_outs::is_opt_out;

/// So many of the customers who share an address are named.
const NAMED_MAX: usize = 3;

/// One way to a customer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CustomerLookup {
    /// The id itself.
    Id(CustomerId),
    /// Whoever has this address. If nobody does, the next way is tried.
    Address(LookupAddress),
}

impl Draft {
    /// The addresses to look up for it.
    pub fn addresses(&self) -> impl Iterator<Item = &LookupAddress> {
        self.lookups.iter().filter_map(|way| match way {
            CustomerLookup::Address(address) => Some(address),
            CustomerLookup::Id(_) => None,
        })
    }
}

/// Who has the addresses that some drafts ask for: as the index said, and as the drafts before have stated since. So a draft finds the
/// same customer whether those came with it or earlier.
#[derive(Debug, Default)]
pub struct Customers {
    holders: BTreeMap<LookupAddress, BTreeSet<CustomerId>>,
    /// Each customer's address of a kind, and when a draft stated it.
    held: BTreeMap<(CustomerId, AddressKind), (Option<LookupAddress>, Timestamp)>,
}

impl FromIterator<(LookupAddress, Vec<CustomerId>)> for Customers {
    fn from_iter<I: IntoIterator<Item = (LookupAddress, Vec<CustomerId>)>>(found: I) -> Self {
        let mut customers = Self::default();
        for (address, holders) in found {
            let held =
                |holder: &CustomerId| ((holder.clone(), address.kind()), (Some(address.clone()), Timestamp::MIN));
            customers.held.extend(holders.iter().map(held));
            customers.holders.insert(address, holders.into_iter().collect());
        }
        customers
    }
}

impl Customers {
    /// The customer of a draft, or why it is set aside. Among several holders of an address, the later lookups choose.
    pub fn whose(&self, draft: &Draft) -> Result<CustomerId, String> {
        let Some((address, holders)) = self.first_held(draft) else {
            if let Some(CustomerLookup::Id(id)) = draft.lookups.last() {
                return Ok(id.clone());
            }
            let addresses = draft.addresses().map(named).collect::<Vec<_>>().join(" or ");
            return Err(format!("{}.customer: no customer has {addresses}", draft.origin));
        };
        let mut holders: Vec<&CustomerId> = holders.iter().collect();
        for way in &draft.lookups {
            if holders.iter().any(|holder| self.leads_to(way, holder)) {
                holders.retain(|holder| self.leads_to(way, holder));
            }
        }
        if let [one] = holders[..] {
            return Ok(one.clone());
        }
        let names = holders.iter().take(NAMED_MAX).map(|id| id.as_str()).collect::<Vec<_>>().join("`, `");
        Err(format!("{}.customer: several customers have {}, including `{names}`", draft.origin, named(address)))
    }

    /// The customers of an opt-out whose address several have. It applies to all of them, since any of them could be sent messages there.
    pub fn sharing_opt_out(&self, draft: &Draft) -> Option<&BTreeSet<CustomerId>> {
        let (_, holders) = self.first_held(draft)?;
        (holders.len() > 1 && is_opt_out(&draft.event)).then_some(holders)
    }

    /// A draft is that customer's: the addresses that it states replace theirs, unless an earlier draft has a later time.
    pub fn note(&mut self, customer: &CustomerId, draft: &Draft) {
        let traits = &draft.event.traits;
        let at = draft.event.timestamp.unwrap_or(Timestamp::MAX);
        for kind in AddressKind::ALL.into_iter().filter(|kind| traits.contains_key(kind.name())) {
            let (held, since) = self.held.entry((customer.clone(), kind)).or_insert((None, Timestamp::MIN));
            if at < *since {
                continue;
            }
            if let Some(holders) = held.as_ref().and_then(|old| self.holders.get_mut(old)) {
                holders.remove(customer);
            }
            *held = LookupAddress::from_traits(kind, traits);
            *since = at;
            if let Some(holders) = held.as_ref().and_then(|new| self.holders.get_mut(new)) {
                holders.insert(customer.clone());
            }
        }
    }

    /// The first address of a draft that somebody has, with its holders.
    fn first_held<'a>(&self, draft: &'a Draft) -> Option<(&'a LookupAddress, &BTreeSet<CustomerId>)> {
        let mut known = draft.addresses().filter_map(|address| Some((address, self.holders.get(address)?)));
        known.find(|(_, holders)| !holders.is_empty())
    }

    fn leads_to(&self, way: &CustomerLookup, customer: &CustomerId) -> bool {
        match way {
            CustomerLookup::Id(id) => id == customer,
            CustomerLookup::Address(address) => {
                self.holders.get(address).is_some_and(|holders| holders.contains(customer))
            }
        }
    }
}

fn named(address: &LookupAddress) -> String {
    format!("the {} `{}`", address.kind().name(), address.as_str())
}
