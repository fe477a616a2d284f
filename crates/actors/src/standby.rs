//! A warm standby. While another node leads a shard, the *preferred successor* (the replica next in line to lead)
//! caches the rows of its active customers. After a takeover it then need not read thousands of customers while their
//! events wait.
//!
//! A customer is admitted to the cache when an event of theirs is applied, and their other rows are read from the store
//! on a low-priority thread. Bulk work, such as an import or a broadcast, admits nobody. If this node has just
//! transferred leadership away, its customers in memory *hand off* their rows instead.

mod cache;
mod read_queue;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baton_customer::Customer;
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::record_store::Records;
use baton_ports::replica::{ApplyListener, read_rows_ahead};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::kinds::RowKind;
use baton_storage::records::{self, CustomerRows, ReadRowError};

use crate::config::ActorsConfig;
use crate::memory::CustomerMemory;
use crate::ports::ShardPorts;
use cache::{RowsSource, StandbyCache};
use read_queue::ReadQueue;

/// The number of customers read in one job. All shards share the reading thread.
const READ_AT_ONCE: usize = 64;
/// A replica that is the shard's preferred leader gets more of that thread.
const PREFERRED_LEADER_READ_AT_ONCE: usize = 8 * READ_AT_ONCE;

/// How long the cache is kept while the replica is neither leader nor preferred successor, as during an election.
const KEPT_WITHOUT_ROLE: Duration = Duration::from_secs(10);

/// The warm standby of one shard on this node.
pub(crate) struct WarmStandby(Mutex<State>);

struct State {
    cache: StandbyCache,
    to_read: ReadQueue,
    /// The number of customers read in one job.
    read_at_once: usize,
    /// Whether a task is working through `to_read`.
    reading: bool,
    /// When this replica last led or was the preferred successor.
    needed_at: MachineTime,
}

/// The number and size of the customers in a warm standby.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct StandbySize {
    pub(crate) cached: usize,
    /// The number of admitted customers whose rows have not arrived yet.
    pub(crate) to_read: usize,
    /// The estimated size of the cached customers.
    pub(crate) bytes: usize,
}

impl WarmStandby {
    /// Creates an empty standby.
    pub(crate) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self(Mutex::new(State {
            cache: StandbyCache::new(memory),
            to_read: ReadQueue::default(),
            read_at_once: READ_AT_ONCE,
            reading: false,
            needed_at: MachineTime::default(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn size(&self) -> StandbySize {
        self.state().cache.size()
    }

    /// Removes a customer from the cache, for this node to use as leader. Returns `None` if they must be read from the
    /// store.
    pub(crate) fn take(&self, id: &CustomerId) -> Option<Customer> {
        // A separate statement frees the lock before decoding, so that rows can be applied meanwhile.
        let rows = self.state().cache.remove(id.as_str())?;
        // If decoding fails, the caller reads the store and reports the error.
        rows.into_customer(id.clone()).ok()
    }

    /// Removes a customer, and cancels their hand-off.
    pub(crate) fn invalidate(&self, id: &CustomerId) {
        self.state().cache.remove(id.as_str());
    }

    /// Expects these customers, each with the time of their last command, to be [handed off](Self::accept_hand_off)
    /// once leadership has moved. All their decisions in `epoch`, this leader's activation, must be applied.
    pub(crate) fn await_hand_off<'a>(
        &self,
        customers: impl Iterator<Item = (&'a CustomerId, MachineTime)>,
        epoch: Epoch,
    ) {
        let mut state = self.state();
        for (id, touched_at) in customers {
            state.cache.await_hand_off(id.as_str(), touched_at, epoch);
        }
    }

    /// Accepts a customer's rows as of the end of `epoch`, if that hand-off is expected. `rows` is `None` if the
    /// customer has no usable state.
    pub(crate) fn accept_hand_off(&self, id: &CustomerId, epoch: Epoch, rows: Option<CustomerRows>) {
        self.state().cache.fill(id.as_str(), RowsSource::HandOff(epoch), rows);
    }

    /// Cancels all expected hand-offs, because leadership will not return or the cache may have missed rows.
    pub(crate) fn cancel_hand_off(&self) {
        self.state().cache.cancel_hand_off();
    }

    /// Evicts customers, admits new ones if this replica is the preferred successor, and starts to read them. The shard
    /// calls it periodically.
    pub(crate) fn housekeeping_tick(self: &Arc<Self>, ports: &ShardPorts, leads: bool, config: &ActorsConfig) {
        let now = ports.clock.machine_now();
        let is_successor = !leads && ports.replica.is_in_succession();
        let mut state = self.state();
        state.read_at_once =
            if ports.replica.is_preferred_leader() { PREFERRED_LEADER_READ_AT_ONCE } else { READ_AT_ONCE };
        if is_successor || leads {
            state.needed_at = now;
        } else if now.since(state.needed_at) > KEPT_WITHOUT_ROLE {
            state.clear();
        }
        state.cache.evict(now, config.idle_max);
        // Without room, a customer would be read only to be evicted.
        let has_room = state.cache.has_room();
        state.cache.admit_up_to(if is_successor && has_room { config.active_customers_max } else { 0 });
        if leads || !has_room {
            state.cancel_reads();
        }
        let starts = !state.to_read.is_empty() && !std::mem::replace(&mut state.reading, true);
        let outdated = state.cache.take_outdated();
        drop(state);
        drop(outdated);
        if starts {
            ports.runtime.spawn(Arc::clone(self).read(ports.clone()));
        }
    }

    /// Reads customers from the store until the queue is empty.
    async fn read(self: Arc<Self>, ports: ShardPorts) {
        while let Some(ids) = self.next_to_read() {
            let read = |rows: &dyn Records| {
                let read = |id| (CustomerRows::read(rows, &id), id);
                ids.into_iter().map(read).collect::<Vec<_>>()
            };
            let read = read_rows_ahead(Arc::clone(&ports.replica), read).await;
            let mut state = self.state();
            match read {
                Ok(read) => state.finish_read(read),
                Err(error) => {
                    tracing::debug!(%error, "the warm standby could not read customers");
                    state.clear();
                }
            }
        }
    }

    fn next_to_read(&self) -> Option<Vec<CustomerId>> {
        let mut state = self.state();
        let mut ids = Vec::new();
        while ids.len() < state.read_at_once
            && let Some(id) = state.to_read.pop()
        {
            if state.cache.begin_read(id.as_str()) {
                ids.push(id);
            }
        }
        state.reading = !ids.is_empty();
        state.reading.then_some(ids)
    }
}

impl ApplyListener for WarmStandby {
    fn applied(&self, rows: &[RowWrite]) {
        let mut state = self.state();
        if state.cache.is_closed() {
            return;
        }
        // A restore or a split copies rows in the order of their keys, so a customer may be incomplete until a later
        // batch.
        if rows.iter().any(|row| matches!(RowKind::from_key(&row.key), Some(RowKind::Restored | RowKind::CopyProgress)))
        {
            return state.clear();
        }
        for row in rows {
            let Some((customer, part)) = records::customer_row(&row.key) else { continue };
            let value = row.value.as_deref();
            state.cache.write(customer, part, value);
            if value.is_some_and(|value| state.cache.can_admit(customer) && records::is_live_event(part, value))
                && let Ok(id) = CustomerId::new(customer)
            {
                state.admit(id);
            }
        }
    }

    fn replaced(&self) {
        self.state().clear();
    }
}

impl State {
    fn admit(&mut self, id: CustomerId) {
        self.cache.admit(&id);
        self.to_read.push(id);
    }

    fn finish_read(&mut self, read: Vec<(Result<CustomerRows, ReadRowError>, CustomerId)>) {
        for (rows, id) in read {
            // A read error is reported when the leader loads this customer.
            self.cache.fill(id.as_str(), RowsSource::Store, rows.ok());
        }
    }

    /// Drops the pending reads. Those customers are loaded on demand instead.
    fn cancel_reads(&mut self) {
        if !self.to_read.is_empty() {
            self.to_read.clear();
            self.cache.cancel_reads();
        }
    }

    fn clear(&mut self) {
        self.to_read.clear();
        self.cache.clear();
    }
}

#[cfg(test)]
mod tests;
