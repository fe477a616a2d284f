//! Lists a customer's unsubscribes and withdrawn consents [under their ids](super::ids), and for their addresses, where
//! they apply to every id.
//!
//! The entries derive from the profile, and keep the time of each statement. Events, steps, merges, new addresses and
//! erasures therefore all use the same comparison, and repeating it changes nothing.

use std::collections::BTreeMap;

use baton_governance::destination;
use baton_model::permission::StatementBasis;
use baton_model::suppression::{
    CanonicalAddress, OptOutAuthor, SuppressionAction, SuppressionCause, SuppressionRecord, SuppressionStatement,
};
use baton_model::taxonomy::Channel;
use baton_model::text_id::CustomerId;
use baton_storage::records::suppression_list as rows;
use futures::future::try_join;
use jiff::Timestamp;

use super::stating_customer::{AddressRecord, SHARED_KINDS};
use super::{StatingCustomer, SuppressionError, SuppressionList};

impl SuppressionList {
    /// Makes an unsubscribe the own opt-out of a customer, and returns any other action unchanged.
    pub fn by_customer(&self, action: SuppressionAction, customer: &CustomerId) -> SuppressionAction {
        match action {
            SuppressionAction::Suppress(SuppressionCause::Unsubscribe, scope) if self.has_authors() => {
                SuppressionAction::OptOut(scope, OptOutAuthor::new(customer, StatementBasis::Live))
            }
            action => action,
        }
    }

    /// Lists the customers' opt-outs for their ids and addresses.
    pub async fn list_opt_outs(&self, customers: Vec<StatingCustomer>) -> Result<(), SuppressionError> {
        let for_ids = self.list_under_ids(customers.clone(), SuppressionRecord::unlisted_opt_outs);
        let (strangers, known) = customers.into_iter().partition(|customer| customer.is_known_by_id_only);
        let for_addresses = async { self.write_statements(self.compare(known, StatingCustomer::missing).await?).await };
        try_join(for_ids, for_addresses).await?;
        self.write_for_strangers(self.compare(strangers, StatingCustomer::missing).await?).await
    }

    /// Like [`Self::list_opt_outs`] for a customer who is being erased, so that no address becomes readable.
    pub async fn list_concealed_opt_outs(&self, customer: StatingCustomer) -> Result<(), SuppressionError> {
        self.list_under_ids(vec![customer.clone()], SuppressionRecord::unlisted_opt_outs).await?;
        self.write_concealed_statements(self.compare(vec![customer], StatingCustomer::missing).await?).await
    }

    /// Makes a profile and the records of its ids and addresses agree after a step, a report, a merge or a change of
    /// address.
    pub async fn follow_profile(&self, mut customer: StatingCustomer) -> Result<(), SuppressionError> {
        self.write_concealed_statements(self.compare(vec![customer.clone()], StatingCustomer::inherited).await?)
            .await?;
        self.list_opt_outs(vec![customer.clone()]).await?;
        self.list_under_ids(vec![customer.clone()], SuppressionRecord::unlisted_reversals).await?;
        // An opt-in says nothing about the addresses that the customer no longer has.
        customer.former_addresses.clear();
        customer.opted_out_at = None;
        let lifts = self.compare(vec![customer.clone()], StatingCustomer::reversed).await?;
        self.audit_lifts(&lifts, None).await?;
        self.write_statements(lifts).await?;
        self.clear_lifted_notes(customer.recipient()).await
    }

    /// Names the authors of the entries that were listed before data format 11.
    pub async fn attribute_opt_outs(&self, customers: Vec<StatingCustomer>) -> Result<(), SuppressionError> {
        self.write_concealed_statements(self.compare(customers, StatingCustomer::unattributed).await?).await
    }

    /// Returns the statements that `differences` finds between each customer and the record of each of their addresses.
    async fn compare(
        &self,
        customers: Vec<StatingCustomer>,
        differences: fn(&StatingCustomer, &AddressRecord) -> Vec<SuppressionStatement>,
    ) -> Result<Vec<SuppressionStatement>, SuppressionError> {
        if customers.is_empty() || !self.has_authors() {
            return Ok(Vec::new());
        }
        let customers: Vec<_> =
            customers.into_iter().map(|customer| (self.listed_addresses(&customer), customer)).collect();
        // A stale copy could still show an entry that an opt-in has lifted.
        self.catch_up().await?;
        let statements = self.read(move |records, hasher| {
            let mut statements = Vec::new();
            for (addresses, customer) in customers {
                for (address, until) in addresses {
                    let record =
                        rows::record(records, hasher.address(address.kind, &address.text))?.unwrap_or_default();
                    statements.extend(differences(&customer, &AddressRecord { address, until, record }));
                }
            }
            Ok(statements)
        });
        statements.await
    }

    /// Returns the addresses that get a customer's opt-outs, each with the time of the latest that it gets.
    fn listed_addresses(&self, customer: &StatingCustomer) -> BTreeMap<CanonicalAddress, Timestamp> {
        let mut addresses = BTreeMap::new();
        // The address of an alias counts as former until a time in the future, but may be a guest's.
        let meanwhile = customer.opted_out_at.unwrap_or(Timestamp::MAX)..=self.clock.now();
        for kind in SHARED_KINDS {
            let former = destination::from_former_addresses(kind, &customer.profile, self.default_country.as_deref());
            let given_up = former.into_iter().filter(|(_, until)| meanwhile.contains(until));
            let own =
                self.destination_of(&Channel::placeholder(kind), &customer.profile).map(|own| (own, Timestamp::MAX));
            addresses.extend(given_up.chain(own).map(|(destination, until)| (destination.address, until)));
        }
        addresses.extend(customer.former_addresses.iter().map(|address| (address.clone(), Timestamp::MAX)));
        addresses
    }
}
