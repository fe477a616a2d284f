//! The customers of a shard that are in memory. A customer is loaded when a command arrives, and evicted when idle or
//! under memory pressure. All are dropped when the epoch (this leader's activation) ends. After a leadership transfer
//! they are first *handed off* to the warm standby, the cache that this node keeps as a follower.
//!
//! Invariant: a customer with a command in flight is never evicted or reloaded, so their state never lags behind their
//! own decisions.

use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::mem;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use baton_customer::CustomerCommand;
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_telemetry::trace::Trace;
use tokio::sync::oneshot;

use crate::config::ActorsConfig;
use crate::customer::{ActiveCustomer, DecideCommand, DecisionTerms};
use crate::memory::{CustomerFootprint, CustomerMemory, MemoryShare};
use crate::shard::context::ShardContext;
use crate::shard::in_flight::CommandNumber;
use crate::shard::run_queue::RunQueue;
use crate::standby::WarmStandby;

/// How many customers of an ended epoch are dropped at a time. Each takes about 10 µs, or twice that with a hand-off of
/// 100 events, and other shards need the same thread.
const DROPPED_AT_ONCE: usize = 8;

/// How long a customer stays after bulk work, such as an import or a broadcast, which does not make another event
/// likely. It is long enough for the decisions about one message.
const BULK_IDLE_MAX: Duration = Duration::from_secs(1);

/// In a shard with no more customers in memory than this, bulk work keeps them as long as other commands do.
const FEW_CUSTOMERS: usize = 256;

/// The active customers of one shard.
pub(crate) struct ActiveCustomers {
    by_id: HashMap<CustomerId, Entry>,
    /// The eviction order, earliest expiry first. A customer's key is updated lazily, when it reaches the front.
    by_expiry: BTreeSet<(MachineTime, CustomerId)>,
    /// The estimated size of all these customers.
    bytes: Rc<Cell<usize>>,
    /// The usage that was reported to the node at the last housekeeping tick.
    share: MemoryShare,
    memory_pressure: bool,
    /// Provides the customers that this replica cached as a follower, and receives the active ones after a leadership
    /// transfer.
    standby: Arc<WarmStandby>,
    /// Whether the standby expects a hand-off of the active customers.
    is_handing_off: bool,
    /// Customers of ended epochs that are not dropped yet, each with whether to hand them off.
    retired: Vec<(Rc<ActiveCustomer>, bool)>,
    queue: Rc<RunQueue>,
}

/// The shard's bookkeeping for one active customer.
struct Entry {
    customer: Rc<ActiveCustomer>,
    last_command_at: MachineTime,
    /// When the customer is evicted, unless another command arrives.
    expires_at: MachineTime,
    /// The customer's key in `by_expiry`.
    indexed_at: MachineTime,
    faulted: bool,
}

impl ActiveCustomers {
    /// Creates an empty set.
    pub(crate) fn new(memory: Arc<CustomerMemory>, standby: Arc<WarmStandby>) -> Self {
        let by_id = HashMap::new();
        let by_expiry = BTreeSet::new();
        let bytes = Rc::default();
        let share = MemoryShare::new(memory);
        let retired = Vec::new();
        let queue = Rc::default();
        Self { by_id, by_expiry, bytes, share, memory_pressure: false, standby, is_handing_off: false, retired, queue }
    }

    /// Returns the shard's warm standby.
    pub(crate) fn standby(&self) -> &Arc<WarmStandby> {
        &self.standby
    }

    /// Returns the customer, and starts to load them if necessary. Returns `None` while a faulted customer has commands
    /// in flight, because a further command would delay the reload.
    pub(crate) fn get_or_load(
        &mut self,
        id: &CustomerId,
        command: &CustomerCommand,
        context: &Rc<ShardContext>,
        config: &ActorsConfig,
    ) -> Option<Rc<ActiveCustomer>> {
        let now = context.machine_now();
        let is_brief = self.by_id.len() > FEW_CUSTOMERS && is_bulk_work(command);
        let idle_max = if is_brief { config.idle_max.min(BULK_IDLE_MAX) } else { config.idle_max };
        let expires_at = MachineTime(now.0.saturating_add(idle_max));
        if let Some(active) = self.by_id.get_mut(id) {
            if self.is_handing_off {
                self.standby.invalidate(id);
            }
            if !active.faulted || active.customer.in_flight() > 0 {
                active.last_command_at = now;
                active.expires_at = active.expires_at.max(expires_at);
                return (!active.faulted).then(|| Rc::clone(&active.customer));
            }
            self.evict(id);
        }
        let (loaded, load) = oneshot::channel();
        match self.standby.take(id) {
            Some(customer) => drop(loaded.send(Ok(Some(Box::new(customer))))),
            None => self.queue.load(id.clone(), loaded),
        }
        let customer =
            ActiveCustomer::new(id.clone(), Rc::clone(context), load, CustomerFootprint::new(Rc::clone(&self.bytes)));
        self.by_expiry.insert((expires_at, id.clone()));
        self.by_id.insert(
            id.clone(),
            Entry {
                customer: Rc::clone(&customer),
                last_command_at: now,
                expires_at,
                indexed_at: expires_at,
                faulted: false,
            },
        );
        Some(customer)
    }

    /// Queues a command that `customer` has admitted.
    pub(crate) fn run(
        &self,
        customer: Rc<ActiveCustomer>,
        number: CommandNumber,
        command: CustomerCommand,
        terms: DecisionTerms,
    ) {
        let is_only_in_flight = customer.in_flight() == 1;
        self.queue.push(customer, DecideCommand { number, command, terms, is_only_in_flight, trace: Trace::current() });
    }

    /// Marks the customer's state as unusable. They are reloaded once they have no command in flight.
    pub(crate) fn mark_faulted(&mut self, id: &CustomerId) {
        if let Some(active) = self.by_id.get_mut(id) {
            active.faulted = true;
        }
    }

    /// Returns `false` while the customer has faulted and cannot be reloaded yet.
    pub(crate) fn can_decide(&self, id: &CustomerId) -> bool {
        self.by_id.get(id).is_none_or(|active| !active.faulted || active.customer.in_flight() == 0)
    }

    /// Evicts customers who have been idle for too long. Above the limit on customers or on memory, it also evicts
    /// those who would expire next.
    pub(crate) fn evict_idle(&mut self, now: MachineTime, config: &ActorsConfig) {
        let mut to_free = self.share.report_usage(self.bytes.get());
        self.memory_pressure = to_free > 0;
        let mut busy = Vec::new();
        while let Some((indexed_at, id)) = self.by_expiry.pop_first() {
            let too_many = self.by_id.len() > config.active_customers_max;
            let Some(active) = self.by_id.get_mut(&id) else { continue };
            if now < indexed_at && !too_many && to_free == 0 {
                self.by_expiry.insert((indexed_at, id));
                break;
            }
            if active.expires_at > indexed_at {
                active.indexed_at = active.expires_at;
                self.by_expiry.insert((active.expires_at, id));
            } else if active.customer.in_flight() > 0 {
                busy.push((indexed_at, id));
            } else {
                to_free = to_free.saturating_sub(active.customer.memory.bytes());
                self.evict(&id);
            }
        }
        self.by_expiry.extend(busy);
    }

    /// Makes the standby expect all active customers, in case leadership returns. Call it before a transfer, when
    /// nothing is in flight.
    pub(crate) fn prepare_hand_off(&mut self, epoch: Epoch) {
        self.standby.await_hand_off(self.by_id.iter().map(|(id, active)| (id, active.last_command_at)), epoch);
        self.is_handing_off = true;
    }

    /// Cancels the hand-off, because leadership will not return or another leader is already active.
    pub(crate) fn cancel_hand_off(&mut self) {
        if mem::take(&mut self.is_handing_off) {
            self.standby.cancel_hand_off();
        }
    }

    /// Retires all customers at the end of an epoch. [`ActiveCustomers::drop_some_retired`] drops them.
    pub(crate) fn clear(&mut self) {
        self.queue.clear();
        self.by_expiry.clear();
        let is_handing_off = mem::take(&mut self.is_handing_off);
        let retired = mem::take(&mut self.by_id).into_values();
        self.retired.extend(retired.map(|active| (active.customer, is_handing_off)));
    }

    /// Hands off and drops some customers of ended epochs. Returns whether there are more.
    pub(crate) fn drop_some_retired(&mut self) -> bool {
        let remaining = self.retired.len().saturating_sub(DROPPED_AT_ONCE);
        for (customer, is_awaited) in self.retired.drain(remaining..) {
            if is_awaited {
                customer.hand_off(&self.standby);
            }
        }
        !self.retired.is_empty()
    }

    /// Returns the number of active customers.
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Returns whether the memory limit required evictions at the last housekeeping tick.
    pub(crate) fn has_memory_pressure(&self) -> bool {
        self.memory_pressure
    }

    /// Returns the estimated size of the active customers.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    fn evict(&mut self, id: &CustomerId) {
        if let Some(active) = self.by_id.remove(id) {
            if self.is_handing_off {
                self.standby.invalidate(id);
            }
            self.by_expiry.remove(&(active.indexed_at, id.clone()));
        }
    }
}

/// Whether a command is of a kind that reaches many customers without any action of theirs.
fn is_bulk_work(command: &CustomerCommand) -> bool {
    use CustomerCommand::{Adopt, Ingest, Load, Permit, Report, Settle, Unhold, Wake};
    match command {
        Ingest(event) => event.historical,
        command => matches!(command, Adopt | Load | Unhold | Wake | Permit { .. } | Settle { .. } | Report { .. }),
    }
}
