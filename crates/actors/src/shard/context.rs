//! What a shard and its customers share: time, documents, and the queue of decisions on their way to the log.
//!
//! All of them run on one arbiter, so this is a plain [`Rc`] without locks. One context lives for one epoch: the actors of
//! an older one hold the older context, whose queue nobody reads any more.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::{Arc, PoisonError};

use actix::Addr;
use baton_customer::{DecisionEnvironment, EmptySections};
use baton_journey::library::Library;
use baton_model::format::DataFormat;
use baton_model::ids::{DefinitionsVersion, Epoch, SendId, ShardId};
use baton_model::queue::{QueueId, QueueSet};
use baton_ports::clock::MachineTime;
use baton_stats::Calendar;
use jiff::Timestamp;

use crate::ports::ShardPorts;
use crate::shard::ShardActor;
use crate::shard::conversion::Conversion;
use crate::shard::dead_letter::Undecided;
use crate::shard::decided::Decided;
use crate::shard::delivery::{Admissions, ShardAttempts};
use crate::shard::writer::Flush;

/// The shared part of one epoch of one shard.
pub(crate) struct ShardContext {
    /// Which shard.
    pub(crate) shard: ShardId,
    /// Which activation.
    pub(crate) epoch: Epoch,
    /// The world.
    pub(crate) ports: ShardPorts,
    /// The documents this shard decides under; replaced when it adopts newer ones.
    pub(crate) library: RefCell<Arc<Library>>,
    /// Shared by the customers of this shard.
    pub(crate) empty_sections: EmptySections,
    /// Shard time: never goes back.
    clock: Cell<Timestamp>,
    queue: RefCell<Vec<Decided>>,
    given_back: RefCell<Vec<Undecided>>,
    flush_sent: Cell<bool>,
    /// The attempts of this node at the shard's sends, also of other epochs.
    attempts: ShardAttempts,
    /// The slots that sends hold at providers.
    pub(crate) admissions: Admissions,
    /// A permit needs an admission. Not while the test clock is stepped: there every send of an instant must end.
    pub(crate) admits_first: Cell<bool>,
    /// Which more may begin without waiting in the outbox; `None`: none.
    ahead: RefCell<Option<Ahead>>,
    dead_letters: Cell<u64>,
    /// Decisions keep the index of addresses.
    pub(crate) keeps_index: Cell<bool>,
    /// How far customers have been converted to base rows.
    pub(crate) conversion: Cell<Conversion>,
    /// Decisions are counted in the figures.
    pub(crate) counts: Cell<bool>,
    /// Decisions add entries to the change feed.
    pub(crate) writes_feed: Cell<bool>,
    actor: Addr<ShardActor>,
}

/// Which sends may have their permit with their release.
pub(crate) struct Ahead {
    /// Those of a queue with fewer attempts than this.
    pub(crate) in_flight_max: usize,
    /// But none of these queues: others wait there, and nobody is overtaken.
    pub(crate) except: QueueSet,
}

impl ShardContext {
    /// A context whose time starts at `floor`.
    pub(crate) fn new(
        shard: ShardId,
        epoch: Epoch,
        ports: ShardPorts,
        library: Arc<Library>,
        floor: Timestamp,
        attempts: ShardAttempts,
        actor: Addr<ShardActor>,
    ) -> Rc<Self> {
        let library = RefCell::new(library);
        let queue = RefCell::default();
        let given_back = RefCell::default();
        let flush_sent = Cell::new(false);
        Rc::new(Self {
            shard,
            epoch,
            ports,
            library,
            empty_sections: EmptySections::default(),
            clock: Cell::new(floor),
            queue,
            given_back,
            flush_sent,
            attempts,
            ahead: RefCell::default(),
            admissions: Admissions::default(),
            admits_first: Cell::new(true),
            dead_letters: Cell::new(0),
            keeps_index: Cell::new(false),
            conversion: Cell::new(Conversion::NotStarted),
            counts: Cell::new(false),
            writes_feed: Cell::new(false),
            actor,
        })
    }

    /// Shard time now. While the test clock is stepped, the shard's own walk moves it instead.
    pub(crate) fn now(&self) -> Timestamp {
        self.advance_to(self.ports.clock.now());
        self.clock.get()
    }

    /// Moves shard time on, never back.
    pub(crate) fn advance_to(&self, instant: Timestamp) {
        self.clock.set(self.clock.get().max(instant));
    }

    /// The documents this shard decides under.
    pub(crate) fn version(&self) -> DefinitionsVersion {
        self.library.borrow().current().version
    }

    /// What all nodes read.
    pub(crate) fn format(&self) -> DataFormat {
        self.ports.settings.read().unwrap_or_else(PoisonError::into_inner).format
    }

    /// Shard time, in the cluster's zone.
    pub(crate) fn calendar(&self) -> Calendar {
        let zone = self.ports.settings.read().unwrap_or_else(PoisonError::into_inner).fallback_zone.clone();
        Calendar { zone, now: self.now() }
    }

    /// Machine time now.
    pub(crate) fn machine_now(&self) -> MachineTime {
        self.ports.clock.machine_now()
    }

    /// Asks the core, in the world of this shard, at that instant or now.
    pub(crate) fn decide<T>(&self, at: Option<Timestamp>, ask: impl FnOnce(&DecisionEnvironment<'_>) -> T) -> T {
        let library = Arc::clone(&self.library.borrow());
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        ask(&DecisionEnvironment {
            library: &library,
            cluster: self.ports.cluster,
            settings: &settings,
            epoch: self.epoch,
            at: at.unwrap_or_else(|| self.now()),
        })
    }

    /// Says which attempts may begin without waiting for others.
    pub(crate) fn permit_ahead(&self, ahead: Ahead) {
        self.ahead.replace(Some(ahead));
    }

    /// Every attempt begins in the outbox from now on.
    pub(crate) fn permit_none_ahead(&self) {
        self.ahead.replace(None);
    }

    /// Begins an attempt at a send whose release is not applied yet, if its queue has one free and the send has none.
    pub(crate) fn begin_attempt(&self, send: SendId, queue: QueueId) -> bool {
        let mut attempts = self.attempts.borrow_mut();
        let is_free = |ahead: &Ahead| !ahead.except.contains(&queue) && attempts.count(&queue) < ahead.in_flight_max;
        self.ahead.borrow().as_ref().is_some_and(is_free) && attempts.begin(send, queue)
    }

    /// There is no permit for an attempt that was begun ahead.
    pub(crate) fn give_up_attempt(&self, send: SendId) {
        self.attempts.borrow_mut().give_up(send);
        self.admissions.forget(send);
    }

    /// The number of the next dead letter of this epoch.
    pub(crate) fn next_dead_letter(&self) -> u64 {
        self.dead_letters.set(self.dead_letters.get() + 1);
        self.dead_letters.get()
    }

    /// Hands a decision to the writer, which is told once for all that come before it looks.
    pub(crate) fn enqueue(&self, decided: Decided) {
        self.queue.borrow_mut().push(decided);
        self.tell_shard();
    }

    /// Hands a command back that was not decided.
    pub(crate) fn give_back(&self, undecided: Undecided) {
        self.given_back.borrow_mut().push(undecided);
        self.tell_shard();
    }

    fn tell_shard(&self) {
        if !self.flush_sent.replace(true) {
            // A full mailbox is no loss: the shard also looks after each of the calls that fill it.
            let sent = self.actor.try_send(Flush);
            self.flush_sent.set(sent.is_ok());
        }
    }

    /// Takes what was decided since the last call.
    pub(crate) fn take_queue(&self) -> Vec<Decided> {
        self.flush_sent.set(false);
        std::mem::take(&mut *self.queue.borrow_mut())
    }

    /// Takes what was given back since the last call.
    pub(crate) fn take_given_back(&self) -> Vec<Undecided> {
        std::mem::take(&mut *self.given_back.borrow_mut())
    }
}
