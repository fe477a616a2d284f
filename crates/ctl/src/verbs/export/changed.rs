//! Learns from the change feed which customers an export pass must read. The history positions of the others are only
//! copied.
//!
//! The positions alone decide which rows are exported. So if the feed cannot help, a pass reads all customers, and
//! nothing is lost.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use baton_model::ids::{Slot, WorkspaceId};
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use super::checkpoint::FeedProgress;
use crate::{CliError, ClusterConnection};

/// With more changed customers and addresses than this, a pass reads all customers instead of keeping the set in
/// memory.
const CHANGED_MAX: usize = 1_000_000;

/// The customers who have changed since the previous pass began.
#[derive(Default)]
pub(super) struct ChangedCustomers {
    /// The shard and id of each customer.
    customers: BTreeSet<(u32, String)>,
    erased_slots: BTreeSet<u32>,
    address_tags: BTreeSet<u32>,
}

/// Reads the feed to its end. Returns that position, and the changed customers (`None` if all must be read).
pub(super) async fn read(
    connection: &ClusterConnection,
    before: Option<&FeedProgress>,
    shard_count: u32,
) -> Result<(FeedProgress, Option<ChangedCustomers>), CliError> {
    let mut changed = ChangedCustomers::default();
    let mut request =
        pb::ListChangedRequest { workspace: 0, cursor: before.map_or_default(|before| before.cursor.clone()) };
    loop {
        let call = async |node: baton_client::Node, request| node.feed().list_changed(request).await;
        let page = connection.client().ask(request.clone(), call).await?;
        changed.customers.extend(
            page.customer_ids.into_iter().filter_map(|id| Some((slot_of(&id)?.initial_shard(shard_count).0, id))),
        );
        changed.erased_slots.extend(page.erased_slots);
        changed.address_tags.extend(page.address_tags);
        let is_complete = !page.restarted && before.is_some_and(|before| before.rules_digest == page.rules_digest);
        if page.caught_up {
            return Ok((
                FeedProgress { cursor: page.cursor, incarnation: page.incarnation, rules_digest: page.rules_digest },
                is_complete.then_some(changed),
            ));
        }
        let is_useful = is_complete && changed.customers.len() + changed.address_tags.len() <= CHANGED_MAX;
        request.cursor = if is_useful { page.cursor } else { String::new() };
    }
}

impl ChangedCustomers {
    pub(super) fn is_empty(&self) -> bool {
        self.customers.is_empty() && self.erased_slots.is_empty() && self.address_tags.is_empty()
    }

    /// Divides the customers of a page. The request keeps those who have changed, and gains the new ones. Returns the
    /// positions of the others, and where the next page starts.
    pub(super) fn narrow(
        &self,
        request: &mut pb::ReadHistoriesRequest,
    ) -> (Vec<pb::HistoryPosition>, Option<pb::HistoryPosition>) {
        let shard = request.shard;
        let after = request.start.as_ref().map_or_default(|start| start.customer_id.clone());
        let named =
            self.customers.range((Bound::Excluded((shard, after)), Bound::Excluded((shard + 1, String::new()))));
        let unread = named
            .take(PAGE_SIZE_MAX)
            .map(|(_, id)| pb::HistoryPosition { customer_id: id.clone(), ..Default::default() });
        let mut all = BTreeMap::new();
        for position in unread.chain(request.start.take()).chain(request.known.drain(..)) {
            all.insert(position.customer_id.clone(), position);
        }
        let mut all = all.into_values();
        let unchanged;
        (request.known, unchanged) =
            all.by_ref().take(PAGE_SIZE_MAX - 1).partition(|position| self.includes(shard, position));
        request.only_known = true;
        (unchanged, all.next())
    }

    fn includes(&self, shard: u32, position: &pb::HistoryPosition) -> bool {
        self.customers.contains(&(shard, position.customer_id.clone()))
            || position.address_tags.iter().any(|tag| self.address_tags.contains(tag))
            || slot_of(&position.customer_id).is_none_or(|slot| self.erased_slots.contains(&slot.0.into()))
    }
}

pub(super) fn slot_of(id: &str) -> Option<Slot> {
    Some(Slot::for_customer(WorkspaceId(0), &id.parse().ok()?))
}
