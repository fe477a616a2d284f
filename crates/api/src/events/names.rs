//! Counts the names in accepted events. A node collects them in memory, and regularly adds them to a shard that it
//! leads.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_model::event::{Event, EventKind};
use baton_model::event_names::{EventNames, NAMES_MAX};
use baton_model::ids::ShardId;
use baton_model::text_id::EventName;
use baton_model::value::EncodedFields;
use baton_ports::errors::QueryError;
use baton_storage::records::event_names;
use baton_worker::customers::LocalCustomers;
use futures::future::try_join_all;
use jiff::Timestamp;

/// How often counts are stored. The row is written whole, so each of its bytes adds to the wait: about a minute at the
/// limit.
const WAIT_PER_BYTE: Duration = Duration::from_micros(300);
const STORE_EVERY: Duration = Duration::from_secs(5);

/// What is counted of an event: its name, properties and traits.
pub(super) type CountedFields = (EventName, EncodedFields, EncodedFields);

/// The counts of a node that are not stored yet.
#[derive(Default)]
pub struct NameCounter {
    pending: Mutex<PendingCounts>,
    /// Held while counts move into a shard, so that a reader sees them exactly once.
    storing: tokio::sync::RwLock<()>,
}

#[derive(Default)]
struct PendingCounts {
    names: EventNames,
    /// The number of names that were added since they were last trimmed.
    added: usize,
    /// The lowest shard that accepted one of the events. It gets the counts, so that backups can skip idle shards.
    shard: Option<ShardId>,
}

pub(super) fn names_of(event: &Event) -> CountedFields {
    // The traits of a `group` call describe the group.
    let traits =
        if event.kind == EventKind::Group { EncodedFields::default() } else { EncodedFields::from(&event.traits) };
    (event.name.clone(), event.properties.clone(), traits)
}

impl NameCounter {
    pub(super) fn count(&self, shard: ShardId, accepted: impl Iterator<Item = CountedFields>, now: Timestamp) {
        let pending = &mut *self.pending();
        for (name, properties, traits) in accepted {
            pending.shard = Some(pending.shard.unwrap_or(shard).min(shard));
            pending.added += pending.names.count(name.as_str(), &properties, &traits, now);
            if pending.added > NAMES_MAX {
                pending.names.trim(Timestamp::MIN);
                pending.added = 0;
            }
        }
    }

    /// The counts in memory and in the shards that this node leads.
    pub async fn local(&self, customers: &LocalCustomers) -> Result<EventNames, QueryError> {
        let _reading = self.storing.read().await;
        let led = customers.led();
        let mut names = self.pending().names.clone();
        for stored in try_join_all(led.iter().map(|served| served.read(event_names::read))).await? {
            names.merge(stored);
        }
        names.trim(retention_cutoff(customers));
        Ok(names)
    }

    /// Runs until the node stops.
    pub async fn store_regularly(self: Arc<Self>, customers: Arc<LocalCustomers>) {
        let mut row_bytes = 0;
        loop {
            tokio::time::sleep(STORE_EVERY + WAIT_PER_BYTE * row_bytes).await;
            row_bytes = self.flush(&customers).await.unwrap_or(row_bytes);
        }
    }

    /// Stores the pending counts, and returns the size of the row if it was written.
    pub async fn flush(&self, customers: &LocalCustomers) -> Option<u32> {
        let _storing = self.storing.write().await;
        let is_idle = self.pending().names.usage.is_empty();
        if is_idle || customers.readiness.disk_is_low() {
            return None;
        }
        let PendingCounts { names, shard, .. } = std::mem::take(&mut *self.pending());
        let stored = store(customers, shard, names.clone()).await;
        if stored.is_none() {
            self.pending().names.merge(names);
        } else {
            let counts = names.usage.values().filter_map(|fields| Some(fields.get("")?.count));
            tracing::debug!(count = counts.sum::<u64>(), "stored the counts of event names");
        }
        stored
    }

    fn pending(&self) -> MutexGuard<'_, PendingCounts> {
        self.pending.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the size of the row.
async fn store(customers: &LocalCustomers, preferred: Option<ShardId>, mut names: EventNames) -> Option<u32> {
    let served = customers.led().into_iter().min_by_key(|served| Some(served.shard) != preferred)?;
    let epoch = served.group.gate().epoch;
    names.merge(served.read(event_names::read).await.ok()?);
    names.trim(retention_cutoff(customers));
    let row = event_names::write(&names);
    let bytes = u32::try_from(row.value.as_ref()?.len()).ok()?;
    served.handle.write(epoch, vec![row]).await.then_some(bytes)
}

/// Names are kept for as long as events.
fn retention_cutoff(customers: &LocalCustomers) -> Timestamp {
    customers.clock.now().saturating_sub(customers.settings().history_retention).unwrap_or(Timestamp::MIN)
}
