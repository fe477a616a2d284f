//! Whose a draft is.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::{Address, AddressKind};
use baton_model::text_id::CustomerId;
use jiff::Timestamp;

use crate::line::Draft;

/// So many of the customers who share an address are named.
const NAMED_MAX: usize = 3;

/// One way to a customer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Way {
    /// The id itself.
    Id(CustomerId),
    /// Whoever has this address. If nobody does, the next way is tried.
    Address(Address),
}

impl Draft {
    /// The addresses to look up for it.
    pub fn addresses(&self) -> impl Iterator<Item = &Address> {
        self.ways.iter().filter_map(|way| match way {
            Way::Address(address) => Some(address),
            Way::Id(_) => None,
        })
    }
}

/// Who has the addresses that some drafts ask for: as the index said, and as the drafts before have stated since. So a draft finds the
/// same customer whether those came with it or earlier.
#[derive(Debug, Default)]
pub struct Customers {
    holders: BTreeMap<Address, BTreeSet<CustomerId>>,
    /// Each customer's address of a kind, and when a draft stated it.
    held: BTreeMap<(CustomerId, AddressKind), (Option<Address>, Timestamp)>,
}

impl FromIterator<(Address, Vec<CustomerId>)> for Customers {
    fn from_iter<I: IntoIterator<Item = (Address, Vec<CustomerId>)>>(found: I) -> Self {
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
    /// The customer of a draft, or why it is set aside.
    pub fn whose(&self, draft: &Draft) -> Result<CustomerId, String> {
        for way in &draft.ways {
            let address = match way {
                Way::Id(id) => return Ok(id.clone()),
                Way::Address(address) => address,
            };
            let holders: Vec<&CustomerId> = self.holders.get(address).into_iter().flatten().take(NAMED_MAX).collect();
            match holders[..] {
                [] => {}
                [one] => return Ok(one.clone()),
                _ => {
                    let names = holders.iter().map(|id| id.as_str()).collect::<Vec<_>>().join("`, `");
                    let address = named(address);
                    return Err(format!(
                        "{}.customer: several customers have {address}, among them `{names}`",
                        draft.origin
                    ));
                }
            }
        }
        let addresses = draft.addresses().map(named).collect::<Vec<_>>().join(" or ");
        Err(format!("{}.customer: nobody has {addresses}", draft.origin))
    }

    /// A draft is that customer's: the addresses that it states replace theirs, unless an earlier draft has a later time.
    pub fn note(&mut self, customer: &CustomerId, draft: &Draft) {
        let (traits, at) = (&draft.event.traits, draft.event.timestamp.unwrap_or(Timestamp::MAX));
        for kind in AddressKind::ALL.into_iter().filter(|kind| traits.contains_key(kind.name())) {
            let (held, since) = self.held.entry((customer.clone(), kind)).or_insert((None, Timestamp::MIN));
            if at < *since {
                continue;
            }
            if let Some(holders) = held.as_ref().and_then(|old| self.holders.get_mut(old)) {
                holders.remove(customer);
            }
            (*held, *since) = (Address::in_traits(kind, traits), at);
            if let Some(holders) = held.as_ref().and_then(|new| self.holders.get_mut(new)) {
                holders.insert(customer.clone());
            }
        }
    }
}

fn named(address: &Address) -> String {
    format!("the {} `{}`", address.kind().name(), address.as_str())
}
