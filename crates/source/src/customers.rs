//! Whose a draft is.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::address::Address;
use baton_model::text_id::CustomerId;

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
pub struct Customers(BTreeMap<Address, BTreeSet<CustomerId>>);

impl FromIterator<(Address, Vec<CustomerId>)> for Customers {
    fn from_iter<I: IntoIterator<Item = (Address, Vec<CustomerId>)>>(found: I) -> Self {
        Self(found.into_iter().map(|(address, holders)| (address, holders.into_iter().collect())).collect())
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
            let holders: Vec<&CustomerId> = self.0.get(address).into_iter().flatten().take(NAMED_MAX).collect();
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

    /// A draft is that customer's: from here on they have the addresses that it states.
    pub fn note(&mut self, customer: &CustomerId, draft: &Draft) {
        for address in Address::all_in(&draft.event.traits) {
            if let Some(holders) = self.0.get_mut(&address) {
                holders.insert(customer.clone());
            }
        }
    }
}

fn named(address: &Address) -> String {
    format!("the {} `{}`", address.kind().name(), address.as_str())
}
