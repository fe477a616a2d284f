//! Events that the shard stores for parked customers, and hands to them in order once they decide again.
//!
//! Invariants: while events wait for a customer, no newer one reaches that customer. Each is decided as of the time when it came, so after
//! the timers that were due before it and before all others. A row goes after its event was decided: if a crash comes between, the event is
//! a repeat.
//!
//! A shard that catches up after a restore stores every event here, and applies them itself (`catch_up.rs`).

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound as Limit, Range};
use std::rc::Rc;
use std::sync::Arc;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{CommandResponse, CustomerCommand, EventRejection, IngestVerdict};
use baton_model::event::Event;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, Deferred};

use crate::ports::Bound;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// The most events that wait for one customer: ten times what is kept of one. Further ones are rejected, so that they stop nobody.
const EVENTS_MAX: u64 = 100_000;

/// Events that are handed to a customer at once.
const RELEASED_AT_ONCE: u64 = 32;

/// Customers to whom events are handed at once. Others wait for their turn.
const RELEASING_MAX: usize = 8;

/// The customers of a shard for whom events wait.
#[derive(Default)]
pub(super) struct Backlogs {
    by_id: BTreeMap<CustomerId, Backlog>,
    /// Who is tried next.
    ready: VecDeque<CustomerId>,
    /// Who had no time, and is tried with the next housekeeping tick.
    busy: Vec<CustomerId>,
    /// How many are being tried.
    releasing: usize,
}

struct Backlog {
    /// Of the rows, also of those that are on their way to the log.
    numbers: Range<u64>,
    /// The customer said so last. Whoever is not, is ready, busy, or being tried.
    is_parked: bool,
    /// Something may have lifted the parking since the customer was asked.
    is_lifted: bool,
}

impl Backlogs {
    /// As the rows say. Nobody knows who is still parked.
    pub(super) fn of(stored: BTreeMap<CustomerId, Range<u64>>) -> Self {
        let ready = stored.keys().cloned().collect();
        let backlog = |(customer, numbers)| (customer, Backlog { numbers, is_parked: false, is_lifted: false });
        Self { by_id: stored.into_iter().map(backlog).collect(), ready, ..Self::default() }
    }

    /// Why a new event may not go to the customer, if others wait.
    pub(super) fn in_the_way(&self, customer: &CustomerId) -> Option<RetryReason> {
        let backlog = self.by_id.get(customer)?;
        Some(if backlog.is_parked { RetryReason::CustomerParked } else { RetryReason::CustomerBusy })
    }

    /// The customer may decide again.
    pub(super) fn lift(&mut self, customer: &CustomerId) {
        let Some(backlog) = self.by_id.get_mut(customer) else { return };
        backlog.is_lifted = true;
        if std::mem::take(&mut backlog.is_parked) {
            self.ready.push_back(customer.clone());
        }
    }

    /// So may everybody.
    pub(super) fn lift_all(&mut self) {
        for customer in self.by_id.keys().cloned().collect::<Vec<_>>() {
            self.lift(&customer);
        }
    }

    /// Those who had no time are tried again.
    pub(super) fn retry_busy(&mut self) {
        self.ready.extend(self.busy.drain(..));
    }

    /// The customers after that one, in the order of their ids, with the numbers of their events.
    pub(super) fn after(&self, customer: Option<&CustomerId>) -> impl Iterator<Item = (CustomerId, Range<u64>)> {
        let rest =
            self.by_id.range::<CustomerId, _>((customer.map_or(Limit::Unbounded, Limit::Excluded), Limit::Unbounded));
        rest.map(|(customer, backlog)| (customer.clone(), backlog.numbers.clone()))
    }

    /// Forgets that many of a customer's first events, and returns their numbers.
    pub(super) fn remove(&mut self, customer: &CustomerId, count: u64) -> Range<u64> {
        let Some(Backlog { numbers, .. }) = self.by_id.get_mut(customer) else { return 0..0 };
        let removed = numbers.start..numbers.start + count;
        numbers.start = removed.end;
        if numbers.is_empty() {
            self.by_id.remove(customer);
        }
        removed
    }

    /// Forgets all events of a customer who is being erased.
    pub(super) fn discard(&mut self, customer: &CustomerId) {
        self.by_id.remove(customer);
    }

    /// The number of one more event; `None` if there is no room.
    fn append(&mut self, customer: &CustomerId) -> Option<u64> {
        let Backlog { numbers, .. } = self.by_id.entry(customer.clone()).or_insert_with(|| {
            // The parking may have been lifted while the customer's answer was on its way.
            self.busy.push(customer.clone());
            Backlog { numbers: 0..0, is_parked: false, is_lifted: false }
        });
        (numbers.end - numbers.start < EVENTS_MAX).then(|| {
            numbers.end += 1;
            numbers.end - 1
        })
    }

    /// A try has ended: so many events were decided, and that kept the next one from it. Gives the numbers of those.
    fn tried(&mut self, customer: &CustomerId, decided: u64, stopped_by: Option<RetryReason>) -> Range<u64> {
        self.releasing -= 1;
        let done = self.remove(customer, decided);
        let Some(backlog) = self.by_id.get_mut(customer) else { return done };
        match stopped_by {
            Some(RetryReason::CustomerParked) if !backlog.is_lifted => backlog.is_parked = true,
            Some(_) => self.busy.push(customer.clone()),
            None => self.ready.push_back(customer.clone()),
        }
        done
    }
}

impl ShardActor {
    /// Stores an event behind those that wait for its customer. Only while the shard decides.
    pub(super) fn defer(
        &mut self,
        context: &ShardContext,
        (customer, event): (&CustomerId, Event),
        reply: Reply,
        ctx: &mut Context<Self>,
    ) {
        if self.erasures.is_pending(customer) {
            return reply(self, ctx, Fate::Retry(RetryReason::CustomerBusy));
        }
        let Some(number) = self.backlogs.append(customer) else {
            self.ports.observer.refused(Bound::CustomerSize);
            let advice = if self.is_catching_up() {
                ": finish the catch-up first"
            } else {
                ", who is parked: resume the customer"
            };
            let detail = format!("{EVENTS_MAX} events are already queued for this customer{advice}");
            let rejection = EventRejection { reason: ReasonCode::CustomerTooLarge, field: String::new(), detail };
            let position = self.position(context, self.writer.applied());
            return reply(
                self,
                ctx,
                Fate::Applied(CommandResponse::Ingest(IngestVerdict::Rejected(rejection)), position),
            );
        };
        let row = records::deferred_write(customer, number, Some(&Deferred { received_at: context.now(), event }));
        let stored: Reply = Box::new(move |actor, ctx, fate| match fate {
            Fate::Applied(_, at) => {
                reply(actor, ctx, Fate::Applied(CommandResponse::Ingest(IngestVerdict::Accepted), at))
            }
            other => reply(actor, ctx, other),
        });
        self.push_rows(vec![row], stored);
    }

    /// Reads the oldest events of those who are ready, as far as the bound allows.
    pub(super) fn release_backlogs(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.backlogs.releasing < RELEASING_MAX
            && !self.is_catching_up()
            && let Some(customer) = self.backlogs.ready.pop_front()
        {
            let Some(backlog) = self.backlogs.by_id.get_mut(&customer) else { continue };
            backlog.is_lifted = false;
            let Range { start, end } = backlog.numbers;
            self.backlogs.releasing += 1;
            let id = customer.clone();
            let numbers = start..end.min(start + RELEASED_AT_ONCE);
            let read = read_rows(Arc::clone(&self.ports.replica), move |rows| records::deferred(rows, &id, numbers));
            let context = Rc::clone(context);
            ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
                match read.map_err(|error| error.to_string()).and_then(|read| read.map_err(|error| error.to_string())) {
                    _ if !actor.leads_with(&context) => {}
                    Ok(events) => actor.release(&context, &customer, events, ctx),
                    Err(error) => actor.end_epoch(&format!("stored events could not be read: {error}"), ctx),
                }
            }));
        }
    }

    fn release(&mut self, context: &Rc<ShardContext>, id: &CustomerId, events: Vec<Deferred>, ctx: &mut Context<Self>) {
        // Without events, their rows are not applied yet.
        if events.is_empty() || self.transfers.is_in_progress() {
            self.backlogs.tried(id, 0, Some(RetryReason::ShardBusy));
            return;
        }
        let fates = Rc::new(RefCell::new(vec![None; events.len()]));
        for (place, Deferred { received_at, event }) in events.into_iter().enumerate() {
            let fates = Rc::clone(&fates);
            let sent_in = Rc::clone(context);
            let customer = id.clone();
            let stored = event.clone();
            let reply: Reply = Box::new(move |actor, ctx, fate| {
                if let Fate::Applied(CommandResponse::Ingest(IngestVerdict::Rejected(rejection)), _) = &fate
                    && let Some(notice) = rejection.to_history_event(&stored)
                    && actor.leads_with(&sent_in)
                {
                    let command = CustomerCommand::Ingest(Box::new(Event { timestamp: None, ..notice }));
                    actor.send_at(&sent_in, &customer, (command, Some(received_at)), Box::new(|_, _, _| {}), ctx);
                }
                fates.borrow_mut()[place] = Some(fate);
                if fates.borrow().iter().all(Option::is_some) && actor.leads_with(&sent_in) {
                    actor.released_some(&customer, fates.take().into_iter().flatten());
                }
            });
            self.send_at(
                context,
                id,
                (CustomerCommand::Ingest(Box::new(event.stamped(received_at))), Some(received_at)),
                reply,
                ctx,
            );
        }
    }

    /// Lets the events go that were decided, up to the first that was not.
    fn released_some(&mut self, customer: &CustomerId, fates: impl Iterator<Item = Fate>) {
        let mut decided = 0;
        let mut stopped_by = None;
        for fate in fates {
            stopped_by = match fate {
                Fate::Applied(
                    CommandResponse::Ingest(IngestVerdict::Rejected(EventRejection { reason, field, .. })),
                    _,
                ) => {
                    let customer = customer.pseudonym();
                    let reason = reason.as_str();
                    tracing::warn!(%customer, reason, field, "a queued event was rejected");
                    None
                }
                Fate::Applied(..) | Fate::Failed(_) => None,
                Fate::Retry(reason) => Some(reason),
                Fate::Unknown(_) => Some(RetryReason::NoLeader),
            };
            if stopped_by.is_some() {
                break;
            }
            decided += 1;
        }
        let done = self.backlogs.tried(customer, decided, stopped_by);
        if !done.is_empty() {
            let rows = done.map(|number| records::deferred_write(customer, number, None)).collect();
            self.push_rows(rows, Box::new(|_, _, _| {}));
        }
    }
}
