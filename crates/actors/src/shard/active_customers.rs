//! The customers of a shard that are in memory: loaded when a command comes, evicted when they are idle or take too much memory.
//!
//! Invariant: a customer with a command in flight is never evicted or read again, so that its state is never
//! behind what it has decided.

use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::mem;
use std::rc::Rc;
use std::sync::Arc;

use baton_customer::CustomerCommand;
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;
use tokio::sync::oneshot;

use crate::config::ActorsConfig;
use crate::customer::{ActiveCustomer, Decide};
use crate::memory::{CustomerMemory, Footprint, Share};
use crate::shard::context::ShardContext;
use crate::shard::decided::CommandNumber;
use crate::shard::run_queue::RunQueue;
use crate::standby::WarmStandby;

/// Customers of an ended epoch that are dropped in one go. That takes some 10 µs each, and as much again if a customer with 100 events is
/// handed off; other shards need the same thread.
const END_AT_ONCE: usize = 8;

/// The active customers of one shard.
pub(crate) struct ActiveCustomers {
    by_id: HashMap<CustomerId, Entry>,
    /// The same by their last command, the longest idle first. A customer's place is brought up to date only when it comes to the front.
    by_age: BTreeSet<(MachineTime, CustomerId)>,
    /// What they take.
    bytes: Rc<Cell<usize>>,
    /// What of the node's memory that was at the last housekeeping tick, and whether it was too much.
    share: Share,
    crowded: bool,
    /// Has the customers that this replica cached as the preferred successor, and takes these when leadership is transferred.
    standby: Arc<WarmStandby>,
    /// The standby awaits the hand-off of everybody.
    hands_off: bool,
    /// The customers of ended epochs, and whether the standby awaits them.
    ending: Vec<(Rc<ActiveCustomer>, bool)>,
    queue: Rc<RunQueue>,
}

/// What the shard knows of an active customer.
struct Entry {
    customer: Rc<ActiveCustomer>,
    touched: MachineTime,
    /// Its place in `by_age`.
    placed: MachineTime,
    faulted: bool,
}

impl ActiveCustomers {
    /// Nobody is active.
    pub(crate) fn new(memory: Arc<CustomerMemory>, standby: Arc<WarmStandby>) -> Self {
        let by_id = HashMap::new();
        let by_age = BTreeSet::new();
        let bytes = Rc::default();
        let share = Share::new(memory);
        let ending = Vec::new();
        let queue = Rc::default();
        Self { by_id, by_age, bytes, share, crowded: false, standby, hands_off: false, ending, queue }
    }

    /// What this replica caches while it is the preferred successor.
    pub(crate) fn standby(&self) -> &Arc<WarmStandby> {
        &self.standby
    }

    /// The customer, who is loaded if necessary. `None` while a faulted customer's decisions are in flight: a further command would delay
    /// loading them again.
    pub(crate) fn get_or_load(&mut self, id: &CustomerId, context: &Rc<ShardContext>) -> Option<Rc<ActiveCustomer>> {
        let now = context.machine_now();
        if let Some(active) = self.by_id.get_mut(id) {
            if self.hands_off {
                self.standby.invalidate(id);
            }
            if !active.faulted || active.customer.in_flight() > 0 {
                active.touched = now;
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
            ActiveCustomer::new(id.clone(), Rc::clone(context), load, Footprint::new(Rc::clone(&self.bytes)));
        self.by_age.insert((now, id.clone()));
        self.by_id
            .insert(id.clone(), Entry { customer: Rc::clone(&customer), touched: now, placed: now, faulted: false });
        Some(customer)
    }

    /// Has a customer decide a command that they have admitted.
    pub(crate) fn run(
        &self,
        customer: Rc<ActiveCustomer>,
        number: CommandNumber,
        command: CustomerCommand,
        at: Option<Timestamp>,
    ) {
        let alone = customer.in_flight() == 1;
        self.queue.push(customer, Decide { number, command, at, alone, trace: Trace::current() });
    }

    /// Has the customer loaded again once nothing of theirs is in flight.
    pub(crate) fn replace_when_quiet(&mut self, id: &CustomerId) {
        if let Some(active) = self.by_id.get_mut(id) {
            active.faulted = true;
        }
    }

    /// Whether the customer's next command finds a state that is to be trusted.
    pub(crate) fn can_decide(&self, id: &CustomerId) -> bool {
        self.by_id.get(id).is_none_or(|active| !active.faulted || active.customer.in_flight() == 0)
    }

    /// Evicts customers who were idle for too long, and those idle for longest while there are too many or all take too much memory.
    pub(crate) fn evict_idle(&mut self, now: MachineTime, config: &ActorsConfig) {
        let mut to_free = self.share.note(self.bytes.get());
        self.crowded = to_free > 0;
        let mut busy = Vec::new();
        while let Some((placed, id)) = self.by_age.pop_first() {
            let too_many = self.by_id.len() > config.active_customers_max;
            let Some(active) = self.by_id.get_mut(&id) else { continue };
            if now.since(placed) < config.idle_max && !too_many && to_free == 0 {
                self.by_age.insert((placed, id));
                break;
            }
            if active.touched > placed {
                active.placed = active.touched;
                self.by_age.insert((active.touched, id));
            } else if active.customer.in_flight() > 0 {
                busy.push((placed, id));
            } else {
                to_free = to_free.saturating_sub(active.customer.memory.bytes());
                self.evict(&id);
            }
        }
        self.by_age.extend(busy);
    }

    /// Leadership is about to be transferred, and nothing is in flight: the standby is to have everybody should it come back.
    pub(crate) fn prepare_hand_off(&mut self, epoch: Epoch) {
        self.standby.await_hand_off(self.by_id.iter().map(|(id, active)| (id, active.touched)), epoch);
        self.hands_off = true;
    }

    /// Leadership does not come back, or somebody else has it already.
    pub(crate) fn cancel_hand_off(&mut self) {
        if mem::take(&mut self.hands_off) {
            self.standby.cancel_hand_off();
        }
    }

    /// Nobody is active any more: the epoch they decided in has ended. [`ActiveCustomers::end_some`] drops them.
    pub(crate) fn clear(&mut self) {
        self.queue.clear();
        self.by_age.clear();
        let hands_off = mem::take(&mut self.hands_off);
        let ending = mem::take(&mut self.by_id).into_values();
        self.ending.extend(ending.map(|active| (active.customer, hands_off)));
    }

    /// Hands off and drops some customers of ended epochs. Returns whether there are more.
    pub(crate) fn end_some(&mut self) -> bool {
        let remaining = self.ending.len().saturating_sub(END_AT_ONCE);
        for (customer, is_awaited) in self.ending.drain(remaining..) {
            if is_awaited {
                customer.hand_off(&self.standby);
            }
        }
        !self.ending.is_empty()
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether some were evicted at the last housekeeping tick because all took too much memory.
    pub(crate) fn are_crowded(&self) -> bool {
        self.crowded
    }

    /// What they take in memory, roughly.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    fn evict(&mut self, id: &CustomerId) {
        if let Some(active) = self.by_id.remove(id) {
            if self.hands_off {
                self.standby.invalidate(id);
            }
            self.by_age.remove(&(active.placed, id.clone()));
        }
    }
}
