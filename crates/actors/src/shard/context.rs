//! The state that a shard shares with its customers: time, the published documents (the *definitions* of journeys,
//! segments and so on), and the queue of decisions to replicate.
//!
//! All of them run on one thread, so this is a plain [`Rc`] without locks. Each epoch (one activation of the shard by a
//! leader) has its own context. Customers of an ended epoch keep the old context, whose queue is never read again.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, PoisonError};

use actix::Addr;
use baton_customer::{DecisionEnvironment, EmptySections};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::{DefinitionsVersion, Epoch, SendId, ShardId};
use baton_model::queue::{QueueId, QueueSet};
use baton_ports::clock::MachineTime;
use baton_stats::StatsCalendar;
use jiff::Timestamp;

use crate::ports::ShardPorts;
use crate::shard::ShardActor;
use crate::shard::dead_letter::UndecidedCommand;
use crate::shard::delivery::{Admissions, ShardAttempts};
use crate::shard::in_flight::PendingDecision;
use crate::shard::writer::FlushDecisions;

/// The shared state of one epoch of one shard.
pub(crate) struct ShardContext {
    pub(crate) shard: ShardId,
    pub(crate) epoch: Epoch,
    /// The node's services.
    pub(crate) ports: ShardPorts,
    /// The documents this shard decides under; replaced when it adopts newer ones.
    pub(crate) library: RefCell<Arc<DefinitionsLibrary>>,
    /// Empty parts of a customer's state, which all customers share to save memory.
    pub(crate) empty_sections: EmptySections,
    /// Shard time: the time of decisions, which never goes back.
    clock: Cell<Timestamp>,
    queue: RefCell<Vec<PendingDecision>>,
    undecided: RefCell<Vec<UndecidedCommand>>,
    flush_sent: Cell<bool>,
    /// This node's delivery attempts for the shard, including those of earlier epochs.
    attempts: ShardAttempts,
    /// The provider slots (capacity for one request each) that are reserved for sends (outbound messages).
    pub(crate) admissions: Admissions,
    /// Whether a send needs a provider slot before its permit. It does not while the test clock is stepped, because
    /// every send of an instant must then finish.
    pub(crate) requires_admission: Cell<bool>,
    /// Which sends may get an early permit; `None` if none may.
    early_permits: RefCell<Option<EarlyPermits>>,
    dead_letters: Cell<u64>,
    /// Whether the shard may have customers without a base row, and their conversion has not begun in this epoch.
    pub(crate) needs_conversion: Cell<bool>,
    /// Whether decisions add entries to the change feed.
    pub(crate) writes_feed: Cell<bool>,
    actor: Addr<ShardActor>,
}

/// Which sends may get their *permit*, the decision that allows a delivery attempt, in the batch that releases them.
/// Such a send does not wait in the outbox.
pub(crate) struct EarlyPermits {
    /// The send's queue must have fewer attempts in flight than this.
    pub(crate) in_flight_max: usize,
    /// Queues that are excluded, because the sends waiting in them must not be overtaken.
    pub(crate) except: QueueSet,
}

impl ShardContext {
    /// Creates a context whose time starts at `floor`.
    pub(crate) fn new(
        shard: ShardId,
        epoch: Epoch,
        ports: ShardPorts,
        library: Arc<DefinitionsLibrary>,
        floor: Timestamp,
        attempts: ShardAttempts,
        actor: Addr<ShardActor>,
    ) -> Rc<Self> {
        let library = RefCell::new(library);
        let queue = RefCell::default();
        let undecided = RefCell::default();
        let flush_sent = Cell::new(false);
        Rc::new(Self {
            shard,
            epoch,
            ports,
            library,
            empty_sections: EmptySections::default(),
            clock: Cell::new(floor),
            queue,
            undecided,
            flush_sent,
            attempts,
            early_permits: RefCell::default(),
            admissions: Admissions::default(),
            requires_admission: Cell::new(true),
            dead_letters: Cell::new(0),
            needs_conversion: Cell::new(false),
            writes_feed: Cell::new(false),
            actor,
        })
    }

    /// Returns the shard time. While the test clock is stepped, that is ahead of the node's clock.
    pub(crate) fn now(&self) -> Timestamp {
        self.advance_to(self.ports.clock.now());
        self.clock.get()
    }

    /// Advances shard time to `instant`, unless it is already later.
    pub(crate) fn advance_to(&self, instant: Timestamp) {
        self.clock.set(self.clock.get().max(instant));
    }

    /// Returns the version of the documents that decisions use.
    pub(crate) fn version(&self) -> DefinitionsVersion {
        self.library.borrow().current().version
    }

    /// Returns the shard time with the cluster's fallback time zone.
    pub(crate) fn calendar(&self) -> StatsCalendar {
        self.ports.settings.read().unwrap_or_else(PoisonError::into_inner).calendar(self.now())
    }

    /// Returns the monotonic time that deadlines and retries use.
    pub(crate) fn machine_now(&self) -> MachineTime {
        self.ports.clock.machine_now()
    }

    /// Calls `run` with the inputs that the pure core needs for a decision as of `at`, or now if that is `None`.
    pub(crate) fn with_environment<T>(
        &self,
        at: Option<Timestamp>,
        run: impl FnOnce(&DecisionEnvironment<'_>) -> T,
    ) -> T {
        let library = Arc::clone(&self.library.borrow());
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        run(&DecisionEnvironment {
            library: &library,
            cluster: self.ports.cluster,
            settings: &settings,
            epoch: self.epoch,
            at: at.unwrap_or_else(|| self.now()),
        })
    }

    /// Sets which sends may get an early permit.
    pub(crate) fn allow_early_permits(&self, early: EarlyPermits) {
        self.early_permits.replace(Some(early));
    }

    /// Makes every send go through the outbox from now on.
    pub(crate) fn forbid_early_permits(&self) {
        self.early_permits.replace(None);
    }

    /// Registers an attempt for a send whose release is not applied yet. Returns `false` if its queue allows no early
    /// permit, or the send already has an attempt.
    pub(crate) fn begin_early_attempt(&self, send: SendId, queue: QueueId) -> bool {
        let mut attempts = self.attempts.borrow_mut();
        let is_free =
            |early: &EarlyPermits| !early.except.contains(&queue) && attempts.count(&queue) < early.in_flight_max;
        self.early_permits.borrow().as_ref().is_some_and(is_free) && attempts.begin(send, queue)
    }

    /// Cancels an early attempt that got no permit, and frees its provider slot.
    pub(crate) fn cancel_early_attempt(&self, send: SendId) {
        self.attempts.borrow_mut().cancel(send);
        self.admissions.forget(send);
    }

    /// Allocates the number of this epoch's next dead letter (a command whose decision failed).
    pub(crate) fn next_dead_letter(&self) -> u64 {
        self.dead_letters.set(self.dead_letters.get() + 1);
        self.dead_letters.get()
    }

    /// Queues a decision for replication. The shard is notified only once until it takes the queue.
    pub(crate) fn enqueue(&self, decided: PendingDecision) {
        self.queue.borrow_mut().push(decided);
        self.notify_shard();
    }

    /// Returns a command to the shard without a decision.
    pub(crate) fn return_undecided(&self, undecided: UndecidedCommand) {
        self.undecided.borrow_mut().push(undecided);
        self.notify_shard();
    }

    fn notify_shard(&self) {
        if !self.flush_sent.replace(true) {
            // A full mailbox is harmless: the shard also checks the queue after each of the calls that fill it.
            let sent = self.actor.try_send(FlushDecisions);
            self.flush_sent.set(sent.is_ok());
        }
    }

    /// Takes the queued decisions.
    pub(crate) fn take_queue(&self) -> Vec<PendingDecision> {
        self.flush_sent.set(false);
        std::mem::take(&mut *self.queue.borrow_mut())
    }

    /// Takes the commands that customers have returned without a decision.
    pub(crate) fn take_undecided(&self) -> Vec<UndecidedCommand> {
        std::mem::take(&mut *self.undecided.borrow_mut())
    }
}
