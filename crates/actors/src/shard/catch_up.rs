//! A restored or rebuilt shard that catches up: it stores events until the operator finishes, then applies them in time
//! order with overdue timers.
//!
//! Invariant: until a row says that the shard has caught up, no attempt begins and no customer's time moves except by
//! [`CustomerCommand::CatchUp`]. Progress is not stored: the next leader goes through the customers again, and finds
//! nothing to do for those who are done. A customer's stored events are deleted together after the last step, so a
//! repeated event is a duplicate. What cannot be applied here, such as the events of a parked customer, remains an
//! ordinary backlog.

mod page;

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::rc::Rc;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::catch_up::{STEPS_MAX, addresses, earliest, is_behind, sort_by_occurrence};
use baton_customer::{CommandResponse, CustomerCommand, EventRejection, IngestVerdict};
use baton_model::catch_up::CatchUpPhase;
use baton_model::event::Event;
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records;
use jiff::Timestamp;

use crate::shard::ShardActor;
use crate::shard::backlog::Backlogs;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};
use page::Page;

/// More customers are read while fewer than so many take steps. Each step waits for a commit, so many customers have to share one.
const CUSTOMERS_AT_ONCE: usize = 256;

/// The same for the events that they hold in memory.
const EVENTS_AT_ONCE: u64 = 10_000;

/// The most stored events that are remembered, in 16 MB. A repeat of any other is answered `accepted`, and is still applied only once.
const REMEMBERED_MAX: usize = 1_000_000;

/// How often one step is tried for a customer who is busy or cannot be read, and the wait in between. Then the customer is skipped.
const TRIES_MAX: u32 = 50;
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// How far a shard has caught up in this epoch.
#[derive(Default)]
pub(super) struct CatchingUp {
    /// When its last catch-up ended.
    done_at: Option<Timestamp>,
    /// Hashes of the customers and ids of the events that were stored in this epoch.
    remembered: HashSet<u64>,
    hasher: RandomState,
    reading: Reading,
    /// The customers who take steps, and their events.
    customers: usize,
    events: u64,
}

enum Reading {
    /// The customers after this one are next.
    After(Option<CustomerId>),
    /// A page is being read, or the row that ends the catch-up is being written.
    Busy,
    /// All customers are read.
    AtEnd,
}

impl Default for Reading {
    fn default() -> Self {
        Self::After(None)
    }
}

/// One customer who takes steps.
struct Job {
    customer: CustomerId,
    /// Those that are left, in time order.
    events: VecDeque<Event>,
    /// How many were read.
    stored: u64,
    /// Steps since the last event, and tries of this step.
    steps: u32,
    tries: u32,
}

impl CatchingUp {
    pub(super) fn new(done_at: Option<Timestamp>) -> Self {
        Self { done_at, ..Self::default() }
    }

    /// Remembers a stored event, and returns whether it was known.
    fn remember(&mut self, hash: u64) -> bool {
        if self.remembered.len() < REMEMBERED_MAX {
            !self.remembered.insert(hash)
        } else {
            self.remembered.contains(&hash)
        }
    }
}

impl ShardActor {
    /// The catch-up, until this shard has completed it.
    pub(super) fn catch_up(&self) -> Option<CatchUpPhase> {
        let catch_up = self.ports.settings.read().unwrap_or_else(PoisonError::into_inner).catch_up;
        catch_up.filter(|catch_up| catch_up.finish.is_none() || self.catching_up.done_at < Some(catch_up.since))
    }

    pub(super) fn is_catching_up(&self) -> bool {
        self.catch_up().is_some()
    }

    /// While the shard catches up, the time as of which other commands are decided, unless their customer is further.
    pub(super) fn catch_up_time(&self) -> Option<Timestamp> {
        let catch_up = self.catch_up()?;
        Some(earliest(&catch_up, &self.ports.settings.read().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Stores an event, unless its customer knows it already or rejects it.
    pub(super) fn collect(
        &mut self,
        context: &Rc<ShardContext>,
        (customer, event): (&CustomerId, Event),
        reply: Reply,
        ctx: &mut Context<Self>,
    ) {
        let hash = self.catching_up.hasher.hash_one((customer.as_str(), event.message_id.as_str()));
        let stored: Reply = Box::new(move |actor, ctx, mut fate| {
            if let Fate::Applied(CommandResponse::Ingest(answer @ IngestVerdict::Accepted), _) = &mut fate
                && actor.catching_up.remember(hash)
            {
                *answer = IngestVerdict::Duplicate;
            }
            reply(actor, ctx, fate);
        });
        let screened_in = Rc::clone(context);
        let id = customer.clone();
        let kept = event.clone();
        let screened: Reply = Box::new(move |actor, ctx, fate| match fate {
            Fate::Retry(RetryReason::CustomerParked) if actor.leads_with(&screened_in) => {
                let rows: Vec<_> =
                    addresses(&kept).map(|address| records::stored_address_write(&id, &address)).collect();
                if !rows.is_empty() {
                    actor.push_rows(rows, Box::new(|_, _, _| {}));
                }
                actor.defer(&screened_in, (&id, kept), stored, ctx);
            }
            Fate::Retry(RetryReason::CustomerParked) => stored(actor, ctx, Fate::Retry(RetryReason::NoLeader)),
            fate => stored(actor, ctx, fate),
        });
        self.send_at(context, customer, (CustomerCommand::Screen(Box::new(event)), Some(context.now())), screened, ctx);
    }

    /// Once the operator has finished: reads more customers if there is room, and ends the catch-up after the last one.
    pub(super) fn continue_catch_up(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(finish) = self.catch_up().and_then(|catch_up| catch_up.finish) else { return };
        let CatchingUp { reading, customers, events, .. } = &mut self.catching_up;
        match std::mem::replace(reading, Reading::Busy) {
            Reading::After(after) if *customers < CUSTOMERS_AT_ONCE && *events < EVENTS_AT_ONCE => {
                self.read_page(context, after, finish.at, ctx);
            }
            Reading::AtEnd if *customers == 0 => self.end_catch_up(context, ctx),
            other => *reading = other,
        }
    }

    fn read_page(
        &mut self,
        context: &Rc<ShardContext>,
        after: Option<CustomerId>,
        until: Timestamp,
        ctx: &mut Context<Self>,
    ) {
        let mut events = 0;
        let stored = self.backlogs.after(after.as_ref()).take(CUSTOMERS_AT_ONCE).take_while(|(_, numbers)| {
            let before = events;
            events += numbers.end - numbers.start;
            before < EVENTS_AT_ONCE
        });
        let stored: Vec<_> = stored.collect();
        let last = stored.last().map(|(last, _)| last.clone());
        let limit = last.filter(|last| self.backlogs.after(Some(last)).next().is_some());
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        let read = read_rows(Arc::clone(&self.ports.replica), move |rows| {
            Page::read(rows, (after, limit), stored, &|customer| is_behind(customer, until, &settings))
        });
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |page, actor, ctx| {
            match page.map_err(|error| error.to_string()).and_then(|page| page.map_err(|error| error.to_string())) {
                _ if !actor.leads_with(&context) => {}
                Ok(page) => actor.begin_page(&context, page, ctx),
                Err(error) => actor.end_epoch(&format!("stored events could not be read: {error}"), ctx),
            }
        }));
    }

    fn begin_page(&mut self, context: &Rc<ShardContext>, page: Page, ctx: &mut Context<Self>) {
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        for (customer, stored) in page.customers {
            let events =
                sort_by_occurrence(stored.into_iter().map(|stored| (stored.event, stored.received_at)), &settings);
            let stored = events.len() as u64;
            self.catching_up.customers += 1;
            self.catching_up.events += stored;
            self.take_step(context, Job { customer, events: events.into(), stored, steps: 0, tries: 0 }, ctx);
        }
        self.catching_up.reading = page.last.map_or(Reading::AtEnd, |last| Reading::After(Some(last)));
        self.make_progress(context, ctx);
    }

    fn take_step(&mut self, context: &Rc<ShardContext>, job: Job, ctx: &mut Context<Self>) {
        if self.transfers.is_in_progress() {
            return Self::step_later(context, job, ctx);
        }
        let customer = job.customer.clone();
        let next = job.events.front().cloned().map(Box::new);
        let sent_in = Rc::clone(context);
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if actor.leads_with(&sent_in) {
                actor.stepped(&sent_in, job, fate, ctx);
            }
        });
        self.send_at(context, &customer, (CustomerCommand::CatchUp { next }, Some(context.now())), reply, ctx);
    }

    fn stepped(&mut self, context: &Rc<ShardContext>, mut job: Job, fate: Fate, ctx: &mut Context<Self>) {
        match fate {
            Fate::Applied(CommandResponse::Ingest(answer), _) => {
                let event = job.events.pop_front();
                if let IngestVerdict::Rejected(rejection @ EventRejection { reason, field, .. }) = &answer {
                    if let Some(notice) = event.and_then(|event| rejection.to_history_event(&event)) {
                        job.events.push_front(notice);
                    }
                    let customer = job.customer.pseudonym();
                    let reason = reason.as_str();
                    tracing::warn!(%customer, reason, field, "an event that was stored during the catch-up was rejected");
                }
                job.steps = 0;
                job.tries = 0;
            }
            Fate::Applied(CommandResponse::Unknown, _) | Fate::Retry(RetryReason::CustomerParked) => {
                return self.end_job(&job);
            }
            Fate::Applied(..) if job.steps < STEPS_MAX => (job.steps, job.tries) = (job.steps + 1, 0),
            Fate::Failed(_) | Fate::Retry(_) | Fate::Unknown(_) if job.tries < TRIES_MAX => {
                job.tries += 1;
                return Self::step_later(context, job, ctx);
            }
            _ => {
                tracing::error!(customer = %job.customer.pseudonym(), "the catch-up skipped a customer because it made no progress");
                return self.end_job(&job);
            }
        }
        self.take_step(context, job, ctx);
    }

    fn step_later(context: &Rc<ShardContext>, job: Job, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        ctx.run_later(TRY_AGAIN_AFTER, move |actor, ctx| {
            if actor.leads_with(&context) {
                actor.take_step(&context, job, ctx);
            }
        });
    }

    fn end_job(&mut self, job: &Job) {
        self.catching_up.customers -= 1;
        self.catching_up.events -= job.stored;
        if job.stored > 0 && job.events.is_empty() {
            let applied = self.backlogs.remove(&job.customer, job.stored);
            let rows = applied.map(|number| records::deferred_write(&job.customer, number, None)).collect();
            self.push_rows(rows, Box::new(|_, _, _| {}));
        }
    }

    fn end_catch_up(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let ended_in = Rc::clone(context);
        let done_at = self.catch_up().map_or(Timestamp::MIN, |catch_up| catch_up.since).max(context.now());
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if matches!(fate, Fate::Applied(..)) && actor.leads_with(&ended_in) {
                tracing::info!(shard = %actor.shard, "the shard has caught up");
                actor.catching_up = CatchingUp::new(Some(done_at));
                // Each customer whose events arrived meanwhile is queued once.
                actor.backlogs = Backlogs::of(actor.backlogs.after(None).collect());
                actor.let_everybody_look(&ended_in, ctx);
                actor.publish_status();
            }
        });
        self.push_rows(vec![records::caught_up_write(done_at)], reply);
        self.propose_batches(context, ctx);
    }
}
