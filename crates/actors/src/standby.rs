//! A warm standby: while another node leads a shard, the preferred successor caches the rows of its customers as they are applied. So
//! whoever takes leadership over need not read thousands of customers while their events wait.
//!
//! ```text
//!  rows as they are applied ──────┐
//!  older rows, from the store ────┼──▶ cache ──take──▶ customers' actors, once this node leads
//!  or by hand-off from an actor ──┘
//! ```
//!
//! A customer is admitted with the first row that is applied while this replica is the preferred successor. The older rows are read from
//! the store, on a thread that gives way to everybody else; or the actor who decided here until leadership was transferred hands them off.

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
use baton_storage::records::kinds::Kind;
use baton_storage::records::{self, CustomerRows, ReadError};

use crate::config::ActorsConfig;
use crate::memory::CustomerMemory;
use crate::ports::ShardPorts;
use cache::{Cache, Source};
use read_queue::ReadQueue;

/// Customers that are read in one go. Other shards wait for the same thread, and those whose preferred leader reads get most of it.
const READ_AT_ONCE: usize = 64;
const READ_AT_ONCE_AWAITED: usize = 8 * READ_AT_ONCE;

/// For so long the cache outlives the replica's role: during an election there is no preferred successor.
const KEPT_WITHOUT_ROLE: Duration = Duration::from_secs(10);

/// The warm standby of one shard on this node.
pub(crate) struct WarmStandby(Mutex<State>);

struct State {
    cache: Cache,
    to_read: ReadQueue,
    /// Customers that are read in one go.
    read_at_once: usize,
    /// A task reads them.
    reading: bool,
    /// When this replica last led or was the preferred successor.
    needed_at: MachineTime,
}

/// How many customers there are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) cached: usize,
    /// Their rows are not here yet.
    pub(crate) to_read: usize,
    /// What the cached ones take in memory, roughly.
    pub(crate) bytes: usize,
}

impl WarmStandby {
    /// One that has cached nobody.
    pub(crate) fn new(memory: Arc<CustomerMemory>) -> Self {
        Self(Mutex::new(State {
            cache: Cache::new(memory),
            to_read: ReadQueue::default(),
            read_at_once: READ_AT_ONCE,
            reading: false,
            needed_at: MachineTime::default(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// How many there are.
    pub(crate) fn size(&self) -> Size {
        self.state().cache.size()
    }

    /// Takes a customer out for whoever decides about them from now on. `None` if they must be read.
    pub(crate) fn take(&self, id: &CustomerId) -> Option<Customer> {
        // A statement of its own, so that the lock is free while the customer is made: rows are applied meanwhile.
        let rows = self.state().cache.remove(id.as_str())?;
        // Whoever reads them from the store says what is wrong.
        rows.into_customer(id.clone()).ok()
    }

    /// Forgets a customer: somebody decides about them again.
    pub(crate) fn invalidate(&self, id: &CustomerId) {
        self.state().cache.remove(id.as_str());
    }

    /// Awaits the rows of customers whose actors decided in that epoch. All that these decided is applied, and they
    /// [hand off](Self::take_hand_off) once leadership has gone.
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

    /// Takes the rows of a customer from the actor who decided in that epoch; `None` if it does not know them. Nothing happens unless the
    /// hand-off is awaited.
    pub(crate) fn take_hand_off(&self, id: &CustomerId, epoch: Epoch, rows: Option<CustomerRows>) {
        self.state().cache.fill(id.as_str(), Source::HandOff(epoch), rows);
    }

    /// Awaits no hand-off any more: leadership does not come back, or rows may have been applied unheard.
    pub(crate) fn cancel_hand_off(&self) {
        self.state().cache.cancel_hand_off();
    }

    /// The part of the shard's housekeeping tick that is for the standby: evicts customers, admits others if this replica is the preferred
    /// successor, and has them read.
    pub(crate) fn housekeeping_tick(self: &Arc<Self>, ports: &ShardPorts, leads: bool, config: &ActorsConfig) {
        let now = ports.clock.machine_now();
        let is_successor = !leads && ports.replica.is_in_succession();
        let mut state = self.state();
        state.read_at_once = if ports.replica.is_preferred_leader() { READ_AT_ONCE_AWAITED } else { READ_AT_ONCE };
        if is_successor || leads {
            state.needed_at = now;
        } else if now.since(state.needed_at) > KEPT_WITHOUT_ROLE {
            state.clear();
        }
        state.cache.evict(now, config.idle_max);
        // Without room somebody would be read only to be evicted.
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

    /// Reads customers from the store until none is to be read.
    async fn read(self: Arc<Self>, ports: ShardPorts) {
        while let Some(ids) = self.next_to_read() {
            let read = |rows: &dyn Records| {
                let read = |id| (CustomerRows::read(rows, &id), id);
                ids.into_iter().map(read).collect::<Vec<_>>()
            };
            let read = read_rows_ahead(Arc::clone(&ports.replica), read).await;
            let mut state = self.state();
            match read {
                Ok(read) => state.take_read(read),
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
        // A restore or a split copies rows in the order of their keys, so a customer may be incomplete until a later batch.
        if rows.iter().any(|row| matches!(Kind::of(&row.key), Some(Kind::Restored | Kind::CopyProgress))) {
            return state.clear();
        }
        for row in rows {
            if let Some((customer, part)) = records::customer_row(&row.key)
                && let Some(admitted) = state.cache.write(customer, part, row.value.as_deref())
            {
                state.to_read.push(admitted);
            }
        }
    }

    fn replaced(&self) {
        self.state().clear();
    }
}

impl State {
    fn take_read(&mut self, read: Vec<(Result<CustomerRows, ReadError>, CustomerId)>) {
        for (rows, id) in read {
            // Whoever reads them again says what is wrong.
            self.cache.fill(id.as_str(), Source::Store, rows.ok());
        }
    }

    /// Whoever is still to be read is so when events come for them.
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
