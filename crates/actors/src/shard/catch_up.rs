//! The catch-up of a shard after a restore or a rebuild. The shard only stores incoming events until the operator gives
//! the command to finish. It then applies each customer's events and overdue timers in time order, one *step*
//! (decision) at a time.
//!
//! Invariant: until a row records that the shard has caught up, no delivery attempt begins, and only
//! [`CustomerCommand::CatchUp`] advances a customer's time.
//!
//! Progress is not stored: the next leader scans the customers again, and finds nothing to do for those who are done. A
//! customer's stored events are deleted together after the last step, and an event that is applied twice counts as a
//! duplicate. Events that cannot be applied here, such as those of a parked (suspended) customer, remain an ordinary
//! backlog.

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

use crate::shard::backlog::Backlogs;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, flatten_read};
use page::CatchUpPage;

/// Another page is read while fewer customers than this are in progress. Each step waits for a commit, so many
/// customers have to share one.
const CUSTOMERS_AT_ONCE: usize = 256;

/// No page is read while the customers in progress have this many events in memory.
const EVENTS_AT_ONCE: u64 = 10_000;

/// The most event hashes kept to detect duplicates (16 MB). A duplicate of any other event is reported as `accepted`,
/// but still applied only once.
const REMEMBERED_MAX: usize = 1_000_000;

/// How often one step is tried for a customer who is busy or cannot be read, and the wait in between. Then the customer
/// is skipped.
const TRIES_MAX: u32 = 50;
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// The progress of a catch-up since this node activated the shard.
#[derive(Default)]
pub(super) struct CatchUpProgress {
    /// When the shard's last catch-up ended.
    done_at: Option<Timestamp>,
    /// A hash of the customer id and event id of each event that this leader has stored.
    remembered: HashSet<u64>,
    hasher: RandomState,
    scan: ScanState,
    /// The number of customers in progress. `events` counts their stored events.
    customers: usize,
    events: u64,
}

/// The position of the scan over the shard's customers.
enum ScanState {
    /// The next page starts after this customer, or at the beginning if `None`.
    After(Option<CustomerId>),
    /// A page is being read, or the row that ends the catch-up is being written.
    Busy,
    /// All customers are read.
    AtEnd,
}

impl Default for ScanState {
    fn default() -> Self {
        Self::After(None)
    }
}

/// The catch-up of one customer.
struct CustomerJob {
    customer: CustomerId,
    /// The events still to be applied, in time order.
    events: VecDeque<Event>,
    /// The number of events that were read from the backlog.
    stored: u64,
    /// The number of steps since the last event. `tries` counts the retries of the current step.
    steps: u32,
    tries: u32,
}

impl CatchUpProgress {
    pub(super) fn new(done_at: Option<Timestamp>) -> Self {
        Self { done_at, ..Self::default() }
    }

    /// Remembers the hash of a stored event, and returns whether it is a duplicate.
    fn remember(&mut self, hash: u64) -> bool {
        if self.remembered.len() < REMEMBERED_MAX {
            !self.remembered.insert(hash)
        } else {
            self.remembered.contains(&hash)
        }
    }
}

impl ShardActor {
    /// Returns the cluster's catch-up, unless this shard has completed it.
    pub(super) fn catch_up(&self) -> Option<CatchUpPhase> {
        let catch_up = self.ports.settings.read().unwrap_or_else(PoisonError::into_inner).catch_up;
        catch_up.filter(|catch_up| catch_up.finish.is_none() || self.catch_up_progress.done_at < Some(catch_up.since))
    }

    pub(super) fn is_catching_up(&self) -> bool {
        self.catch_up().is_some()
    }

    /// Returns the time as of which ordinary commands are decided during a catch-up, unless their customer's time is
    /// already later.
    pub(super) fn catch_up_time(&self) -> Option<Timestamp> {
        let catch_up = self.catch_up()?;
        Some(earliest(&catch_up, &self.ports.settings.read().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Stores an event, unless its customer finds it to be a duplicate or invalid. [`CustomerCommand::Screen`] makes
    /// that check, and responds `CustomerParked` to mean that the event should be stored.
    pub(super) fn store_during_catch_up(
        &mut self,
        context: &Rc<ShardContext>,
        customer: &CustomerId,
        event: Event,
        reply: ReplyFn,
        ctx: &mut Context<Self>,
    ) {
        let hash = self.catch_up_progress.hasher.hash_one((customer.as_str(), event.message_id.as_str()));
        let stored: ReplyFn = Box::new(move |actor, ctx, mut outcome| {
            if let CommandOutcome::Applied(CommandResponse::Ingest(verdict @ IngestVerdict::Accepted), _) = &mut outcome
                && actor.catch_up_progress.remember(hash)
            {
                *verdict = IngestVerdict::Duplicate(None);
            }
            reply(actor, ctx, outcome);
        });
        let screened_in = Rc::clone(context);
        let id = customer.clone();
        let to_store = event.clone();
        let screened: ReplyFn = Box::new(move |actor, ctx, outcome| match outcome {
            CommandOutcome::Retry(RetryReason::CustomerParked) if actor.is_current_epoch(&screened_in) => {
                let rows: Vec<_> =
                    addresses(&to_store).map(|address| records::stored_address_write(&id, &address)).collect();
                if !rows.is_empty() {
                    actor.push_rows(rows, Box::new(|_, _, _| {}));
                }
                actor.store_event(&screened_in, &id, to_store, stored, ctx);
            }
            CommandOutcome::Retry(RetryReason::CustomerParked) => {
                stored(actor, ctx, CommandOutcome::Retry(RetryReason::NoLeader));
            }
            outcome => stored(actor, ctx, outcome),
        });
        self.send_command_at(
            context,
            customer,
            CustomerCommand::Screen(Box::new(event)),
            Some(context.now()),
            screened,
            ctx,
        );
    }

    /// Reads more customers if the limits allow, and ends the catch-up after the last one. Does nothing until the
    /// operator has given the command to finish.
    pub(super) fn continue_catch_up(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(finish) = self.catch_up().and_then(|catch_up| catch_up.finish) else { return };
        let CatchUpProgress { scan, customers, events, .. } = &mut self.catch_up_progress;
        match std::mem::replace(scan, ScanState::Busy) {
            ScanState::After(after) if *customers < CUSTOMERS_AT_ONCE && *events < EVENTS_AT_ONCE => {
                self.read_page(context, after, finish.at, ctx);
            }
            ScanState::AtEnd if *customers == 0 => self.end_catch_up(context, ctx),
            other => *scan = other,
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
            CatchUpPage::read(rows, after.as_ref(), limit, stored, &|customer| is_behind(customer, until, &settings))
        });
        let context = Rc::clone(context);
        ctx.spawn(read.into_actor(self).map(move |page, actor, ctx| match flatten_read(page) {
            _ if !actor.is_current_epoch(&context) => {}
            Ok(page) => actor.begin_page(&context, page, ctx),
            Err(error) => actor.abort_epoch(&format!("stored events could not be read: {error}"), ctx),
        }));
    }

    fn begin_page(&mut self, context: &Rc<ShardContext>, page: CatchUpPage, ctx: &mut Context<Self>) {
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        for (customer, stored) in page.customers {
            let events =
                sort_by_occurrence(stored.into_iter().map(|stored| (stored.event, stored.received_at)), &settings);
            let stored = events.len() as u64;
            self.catch_up_progress.customers += 1;
            self.catch_up_progress.events += stored;
            self.take_step(context, CustomerJob { customer, events: events.into(), stored, steps: 0, tries: 0 }, ctx);
        }
        self.catch_up_progress.scan = page.last.map_or(ScanState::AtEnd, |last| ScanState::After(Some(last)));
        self.make_progress(context, ctx);
    }

    fn take_step(&mut self, context: &Rc<ShardContext>, job: CustomerJob, ctx: &mut Context<Self>) {
        if self.transfers.is_in_progress() {
            return Self::step_later(context, job, ctx);
        }
        let customer = job.customer.clone();
        let next = job.events.front().cloned().map(Box::new);
        let sent_in = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if actor.is_current_epoch(&sent_in) {
                actor.on_step_outcome(&sent_in, job, outcome, ctx);
            }
        });
        self.send_command_at(context, &customer, CustomerCommand::CatchUp { next }, Some(context.now()), reply, ctx);
    }

    fn on_step_outcome(
        &mut self,
        context: &Rc<ShardContext>,
        mut job: CustomerJob,
        outcome: CommandOutcome,
        ctx: &mut Context<Self>,
    ) {
        match outcome {
            CommandOutcome::Applied(CommandResponse::Ingest(verdict), _) => {
                let event = job.events.pop_front();
                if let IngestVerdict::Rejected(rejection @ EventRejection { reason, field, .. }) = &verdict {
                    if let Some(notice) = event.and_then(|event| rejection.to_history_event(&event)) {
                        job.events.push_front(notice);
                    }
                    let customer = job.customer.pseudonym();
                    let reason = reason.as_str();
                    tracing::warn!(
                        %customer,
                        reason,
                        field,
                        "an event that was stored during the catch-up was rejected"
                    );
                }
                job.steps = 0;
                job.tries = 0;
            }
            // The response `Unknown` means that the customer has no step left.
            CommandOutcome::Applied(CommandResponse::Unknown, _)
            | CommandOutcome::Retry(RetryReason::CustomerParked) => return self.end_job(&job),
            CommandOutcome::Applied(..) if job.steps < STEPS_MAX => (job.steps, job.tries) = (job.steps + 1, 0),
            CommandOutcome::Failed(_) | CommandOutcome::Retry(_) | CommandOutcome::Unknown(_)
                if job.tries < TRIES_MAX =>
            {
                job.tries += 1;
                return Self::step_later(context, job, ctx);
            }
            _ => {
                tracing::error!(
                    customer = %job.customer.pseudonym(),
                    "the catch-up skipped a customer because it made no progress"
                );
                return self.end_job(&job);
            }
        }
        self.take_step(context, job, ctx);
    }

    fn step_later(context: &Rc<ShardContext>, job: CustomerJob, ctx: &mut Context<Self>) {
        let context = Rc::clone(context);
        ctx.run_later(RETRY_AFTER, move |actor, ctx| {
            if actor.is_current_epoch(&context) {
                actor.take_step(&context, job, ctx);
            }
        });
    }

    fn end_job(&mut self, job: &CustomerJob) {
        self.catch_up_progress.customers -= 1;
        self.catch_up_progress.events -= job.stored;
        if job.stored > 0 && job.events.is_empty() {
            let applied = self.backlogs.remove(&job.customer, job.stored);
            let rows = applied.map(|number| records::backlog_event_write(&job.customer, number, None)).collect();
            self.push_rows(rows, Box::new(|_, _, _| {}));
        }
    }

    fn end_catch_up(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let ended_in = Rc::clone(context);
        let done_at = self.catch_up().map_or(Timestamp::MIN, |catch_up| catch_up.since).max(context.now());
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if matches!(outcome, CommandOutcome::Applied(..)) && actor.is_current_epoch(&ended_in) {
                tracing::info!(shard = %actor.shard, "the shard has caught up");
                actor.catch_up_progress = CatchUpProgress::new(Some(done_at));
                // Each customer whose events arrived meanwhile is queued once.
                actor.backlogs = Backlogs::from_stored(actor.backlogs.after(None).collect());
                actor.begin_adoption(&ended_in, ctx);
                actor.publish_status();
            }
        });
        self.push_rows(vec![records::caught_up_write(done_at)], reply);
        self.propose_batches(context, ctx);
    }
}
