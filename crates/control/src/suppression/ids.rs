//! Lists a customer's opt-outs and their reversals under the hashes of their ids.
//!
//! There they apply on every channel, and outlast the restore of an older profile. An alias gets those since its
//! merge, because such a restore may undo the merge. A link to the primary would instead tie the ids together for good.

use baton_model::profile::Profile;
use baton_model::suppression::{OwnStatement, SuppressionRecord};
use baton_model::text_id::CustomerId;
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange};

use super::{ListHasher, StatingCustomer, SuppressionError, SuppressionList};

impl ListHasher {
    /// Returns the key of a customer id.
    pub fn customer(&self, customer: &CustomerId) -> ListKey {
        self.hash(&["customer", customer.as_str()])
    }
}

impl SuppressionList {
    /// Reads the records of those ids that have one, from the local copy.
    pub async fn records_of_ids(
        &self,
        ids: Vec<CustomerId>,
    ) -> Result<Vec<(CustomerId, SuppressionRecord)>, SuppressionError> {
        let listed = self.read(move |records, hasher| {
            let read = |id| Ok(rows::own_record(records, hasher.customer(&id))?.map(|record| (id, record)));
            ids.into_iter().map(read).filter_map(Result::transpose).collect()
        });
        listed.await
    }

    /// Writes the statements that `differences` finds between each profile and the record of each of its ids.
    pub(super) async fn list_under_ids(
        &self,
        customers: Vec<StatingCustomer>,
        differences: fn(&SuppressionRecord, &Profile) -> Vec<OwnStatement>,
    ) -> Result<(), SuppressionError> {
        if customers.is_empty() || !self.has_authors() {
            return Ok(());
        }
        // A stale copy will do. It can only repeat an opt-out, or miss a reversal that the profile also has.
        let changes = self.read(move |records, hasher| {
            let mut changes = Vec::new();
            for customer in &customers {
                for (id, since) in customer.known_ids() {
                    let key = hasher.customer(id);
                    let mut statements =
                        differences(&rows::own_record(records, key)?.unwrap_or_default(), &customer.profile);
                    statements.retain(|statement| statement.opt_out.is_none() || statement.at >= since);
                    changes.extend(statements.into_iter().map(|statement| SuppressionChange::Own(key, statement)));
                }
            }
            Ok(changes)
        });
        self.write(changes.await?).await.map(drop)
    }
}
