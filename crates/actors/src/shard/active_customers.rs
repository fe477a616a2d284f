//! The customers of a shard that have an actor: started when a command comes, evicted when they are idle or take too much memory.
//!
//! Invariant: a customer with a command in flight is never evicted or read again, so that its actor's state is never
//! behind what it has decided.

use std::cell::Cell;
use std::collections::{BTreeSet, HashMap};
use std::mem;
use std::rc::Rc;
use std::sync::Arc;

use actix::Addr;
use baton_customer::{Customer, Watch};
use baton_journey::library::Library;
use baton_model::ids::Epoch;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::erasure::ErasureIds;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, ReadError, erasures};
use tokio::sync::oneshot;

use crate::config::ActorsConfig;
use crate::customer::{CustomerActor, Evict, Loaded};
use crate::memory::{CustomerMemory, Footprint, Share};
use crate::shard::context::ShardContext;
use crate::shard::decided::Busy;
use crate::standby::WarmStandby;

/// Actors of an epoch that is over which end in one go. That takes some 10 µs each, and as much again if a customer with 100 events is
/// handed off; other shards need the same thread.
const END_AT_ONCE: usize = 8;

/// The active customers of one shard.
pub(crate) struct ActiveCustomers {
    by_id: HashMap<CustomerId, ActiveCustomer>,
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
    /// Who was active in an epoch that is over, with the id if the standby awaits them.
    ending: Vec<(ActiveCustomer, Option<CustomerId>)>,
    /// Customers whose records must be read before their actors can decide.
    to_load: Vec<(CustomerId, oneshot::Sender<Loaded>)>,
}

/// One customer with an actor.
pub(crate) struct ActiveCustomer {
    pub(crate) address: Addr<CustomerActor>,
    pub(crate) busy: Busy,
    memory: Rc<Footprint>,
    touched: MachineTime,
    /// Its place in `by_age`.
    placed: MachineTime,
    faulted: bool,
}

impl ActiveCustomer {
    /// Whether its actor decides no more and cannot be replaced yet.
    pub(crate) fn is_faulted(&self) -> bool {
        self.faulted
    }

    /// Ends its actor, and says whether that one heard of it. Else it ends all the same, without an address, once its mailbox is empty.
    fn end(self, hand_off_to: Option<Arc<WarmStandby>>) -> bool {
        self.address.try_send(Evict { hand_off_to }).is_ok()
    }
}

impl ActiveCustomers {
    /// Nobody is active.
    pub(crate) fn new(memory: Arc<CustomerMemory>, standby: Arc<WarmStandby>) -> Self {
        let (by_id, by_age, bytes) = (HashMap::new(), BTreeSet::new(), Rc::default());
        let (share, ending, to_load) = (Share::new(memory), Vec::new(), Vec::new());
        Self { by_id, by_age, bytes, share, crowded: false, standby, hands_off: false, ending, to_load }
    }

    /// What this replica caches while it is the preferred successor.
    pub(crate) fn standby(&self) -> &Arc<WarmStandby> {
        &self.standby
    }

    /// The customer's actor; a new one if there is none. Call [`ActiveCustomers::start_loads`] after the last of a round.
    pub(crate) fn get_or_start(
        &mut self,
        id: &CustomerId,
        context: &Rc<ShardContext>,
        config: &ActorsConfig,
    ) -> &ActiveCustomer {
        let now = context.machine_now();
        let replace = self.by_id.get(id).is_some_and(|active| active.faulted && active.busy.get() == 0);
        if replace {
            self.evict(id);
        }
        if self.hands_off && self.by_id.contains_key(id) {
            self.standby.invalidate(id);
        }
        let Self { standby, to_load, by_age, bytes, .. } = self;
        let active = self.by_id.entry(id.clone()).or_insert_with(|| {
            let (loaded, load) = oneshot::channel();
            match standby.take(id) {
                // Its actor is about to start.
                Some(customer) => drop(loaded.send(Ok(Some(Box::new(customer))))),
                None => to_load.push((id.clone(), loaded)),
            }
            by_age.insert((now, id.clone()));
            let (memory, queue_max) = (Rc::new(Footprint::new(Rc::clone(bytes))), config.customer_queue_max);
            let address =
                CustomerActor::start_with(id.clone(), Rc::clone(context), load, Rc::clone(&memory), queue_max);
            ActiveCustomer { address, busy: Busy::default(), memory, touched: now, placed: now, faulted: false }
        });
        active.touched = now;
        active
    }

    /// Reads the records of the customers that were started since the last call, in one go, off this thread.
    pub(crate) fn start_loads(&mut self, context: &ShardContext) {
        if self.to_load.is_empty() {
            return;
        }
        let loads = mem::take(&mut self.to_load);
        context.ports.observer.read(loads.len());
        let library = Arc::clone(&context.library.borrow());
        let erasure_ids = Arc::clone(&context.ports.erasure_ids);
        let read = read_rows(Arc::clone(&context.ports.replica), move |rows| {
            for (id, loaded) in loads {
                let customer = load(rows, &id, &*erasure_ids).map(|customer| customer.map(Box::new));
                if let Ok(Some(customer)) = &customer {
                    load_versions(customer, &library);
                }
                // The actor is gone if its epoch ended meanwhile.
                let _ = loaded.send(customer.map_err(|error| error.to_string()));
            }
        });
        context.ports.runtime.spawn(async move {
            if let Err(error) = read.await {
                tracing::error!(%error, "customers could not be read");
            }
        });
    }

    /// Gives the customer a new actor once nothing is in flight in the old one.
    pub(crate) fn replace_when_quiet(&mut self, id: &CustomerId) {
        if let Some(active) = self.by_id.get_mut(id) {
            active.faulted = true;
        }
    }

    /// Whether the customer's next command finds an actor whose state is to be trusted.
    pub(crate) fn can_decide(&self, id: &CustomerId) -> bool {
        self.by_id.get(id).is_none_or(|active| !active.faulted || active.busy.get() == 0)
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
            } else if active.busy.get() > 0 {
                busy.push((placed, id));
            } else {
                to_free = to_free.saturating_sub(active.memory.bytes());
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

    /// Nobody is active any more: the epoch they decided in has ended. Their actors end with [`ActiveCustomers::end_some`].
    pub(crate) fn clear(&mut self) {
        self.to_load.clear();
        self.by_age.clear();
        let hands_off = mem::take(&mut self.hands_off);
        let ending = mem::take(&mut self.by_id).into_iter();
        self.ending.extend(ending.map(|(id, active)| (active, hands_off.then_some(id))));
    }

    /// Ends some of the actors of epochs that are over, and has them hand off. Says whether there are more.
    pub(crate) fn end_some(&mut self) -> bool {
        let remaining = self.ending.len().saturating_sub(END_AT_ONCE);
        for (active, awaited) in self.ending.drain(remaining..) {
            let hand_off_to = awaited.as_ref().map(|_| Arc::clone(&self.standby));
            if !active.end(hand_off_to)
                && let Some(id) = awaited
            {
                self.standby.invalidate(&id);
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
            active.end(None);
        }
    }
}

/// Reads a customer. Only for an id without one does it look for a tombstone.
fn load(rows: &dyn Records, id: &CustomerId, erasure_ids: &dyn ErasureIds) -> Result<Option<Customer>, ReadError> {
    if let Some(customer) = records::load_customer_at_rest(rows, id)? {
        return Ok(Some(customer));
    }
    let Some(erasure) = erasure_ids.erasure_id(id) else { return Ok(None) };
    Ok(erasures::tombstone(rows, erasure)?.map(|tombstone| Customer::erased(id.clone(), tombstone)))
}

/// Loads the versions of the documents that a customer's next decision needs, so that the arbiter does not have to.
fn load_versions(customer: &Customer, library: &Library) {
    let sections = customer.sections();
    let live = sections.enrolments.live.values().map(|enrolment| enrolment.version);
    let goals = sections.enrolments.open_goals.iter().map(|goal| goal.version);
    let trials = sections.enrolments.experiments.trials().map(|(_, trial)| trial);
    let trials = trials.filter(|trial| matches!(trial.watch, Watch::Goal { .. })).map(|trial| trial.version);
    for version in live.chain(goals).chain(trials).chain([sections.head.version]) {
        // The decision reports a version that cannot be loaded.
        let _ = library.load(version);
    }
}
