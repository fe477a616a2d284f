//! Stores the events of *parked* customers, whose decisions are suspended after repeated failures, and releases them in
//! order once the customer can decide again.
//!
//! Invariants:
//! * No new event reaches a customer who has a backlog.
//! * Each event is decided as of its arrival time, so it keeps its order relative to the customer's timers.
//! * An event's row is deleted after its decision. After a crash in between, the event is recognised as a duplicate.
//!
//! A shard that catches up after a restore stores all events here, and applies them itself (`catch_up.rs`).

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::ops::{Bound, Range};
use std::rc::Rc;
use std::sync::Arc;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{CommandResponse, CustomerCommand, EventRejection, IngestVerdict};
use baton_model::event::Event;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, BacklogEvent};

use crate::ports::ShardLimit;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, flatten_read};

/// The longest backlog: ten times the number of events kept per customer. Further events are rejected, so that they do
/// not block their sender.
const EVENTS_MAX: u64 = 100_000;

/// How many stored events are sent to a customer at once.
const RELEASED_AT_ONCE: u64 = 32;

/// The most customers whose events are released concurrently.
const RELEASING_MAX: usize = 8;

/// The backlogs of stored events in one shard, by customer.
#[derive(Default)]
pub(super) struct Backlogs {
    by_id: BTreeMap<CustomerId, Backlog>,
    /// Customers whose stored events are released next.
    ready: VecDeque<CustomerId>,
    /// Customers who were busy. They become ready at the next housekeeping tick.
    busy: Vec<CustomerId>,
    /// The number of customers with a release in progress.
    releasing: usize,
}

/// The stored events of one customer.
struct Backlog {
    /// The sequence numbers of the events, including those whose rows are not applied yet.
    numbers: Range<u64>,
    /// Whether the last release found the customer parked. If not, they are in `ready` or `busy`, or a release is in
    /// progress.
    is_parked: bool,
    /// Whether a resume or a publish may have unparked the customer since the last release began.
    may_be_unparked: bool,
}

impl Backlogs {
    /// Restores the backlogs from storage. Every customer starts as ready, because the rows do not show who is still
    /// parked.
    pub(super) fn from_stored(stored: BTreeMap<CustomerId, Range<u64>>) -> Self {
        let ready = stored.keys().cloned().collect();
        let backlog = |(customer, numbers)| (customer, Backlog { numbers, is_parked: false, may_be_unparked: false });
        Self { by_id: stored.into_iter().map(backlog).collect(), ready, ..Self::default() }
    }

    /// Returns why a new event must not go to the customer, or `None` if they have no backlog.
    pub(super) fn retry_reason(&self, customer: &CustomerId) -> Option<RetryReason> {
        let backlog = self.by_id.get(customer)?;
        Some(if backlog.is_parked { RetryReason::CustomerParked } else { RetryReason::CustomerBusy })
    }

    /// Schedules another release, because the customer may no longer be parked.
    pub(super) fn unpark(&mut self, customer: &CustomerId) {
        let Some(backlog) = self.by_id.get_mut(customer) else { return };
        backlog.may_be_unparked = true;
        if std::mem::take(&mut backlog.is_parked) {
            self.ready.push_back(customer.clone());
        }
    }

    /// Schedules another release for every parked customer.
    pub(super) fn unpark_all(&mut self) {
        for customer in self.by_id.keys().cloned().collect::<Vec<_>>() {
            self.unpark(&customer);
        }
    }

    /// Makes the customers who were busy ready again.
    pub(super) fn retry_busy(&mut self) {
        self.ready.extend(self.busy.drain(..));
    }

    /// Returns the customers after `customer` in id order, with the sequence numbers of their events.
    pub(super) fn after(&self, customer: Option<&CustomerId>) -> impl Iterator<Item = (CustomerId, Range<u64>)> {
        let rest =
            self.by_id.range::<CustomerId, _>((customer.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        rest.map(|(customer, backlog)| (customer.clone(), backlog.numbers.clone()))
    }

    /// Removes a customer's oldest `count` events, and returns their sequence numbers.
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

    /// Allocates the sequence number of one more event. Returns `None` if the backlog is full.
    fn append(&mut self, customer: &CustomerId) -> Option<u64> {
        let Backlog { numbers, .. } = self.by_id.entry(customer.clone()).or_insert_with(|| {
            // The customer may have been unparked since they reported being parked, so try a release.
            self.busy.push(customer.clone());
            Backlog { numbers: 0..0, is_parked: false, may_be_unparked: false }
        });
        (numbers.end - numbers.start < EVENTS_MAX).then(|| {
            numbers.end += 1;
            numbers.end - 1
        })
    }

    /// Ends a release in which `decided` events were decided, and returns their sequence numbers. `stopped_by` is why
    /// the next event was not decided.
    fn finish_release(&mut self, customer: &CustomerId, decided: u64, stopped_by: Option<RetryReason>) -> Range<u64> {
        self.releasing -= 1;
        let done = self.remove(customer, decided);
        let Some(backlog) = self.by_id.get_mut(customer) else { return done };
        match stopped_by {
            Some(RetryReason::CustomerParked) if !backlog.may_be_unparked => backlog.is_parked = true,
            Some(_) => self.busy.push(customer.clone()),
            None => self.ready.push_back(customer.clone()),
        }
        done
    }
}

impl ShardActor {
    /// Appends an event to its customer's backlog. Call it only while this node leads the shard.
    pub(super) fn store_event(
        &mut self,
        context: &ShardContext,
        customer: &CustomerId,
        event: Event,
        reply: ReplyFn,
        ctx: &mut Context<Self>,
    ) {
        if self.erasures.is_pending(customer) {
            return reply(self, ctx, CommandOutcome::Retry(RetryReason::CustomerBusy));
        }
        let Some(number) = self.backlogs.append(customer) else {
            self.ports.observer.limit_exceeded(ShardLimit::CustomerSize);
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
                CommandOutcome::Applied(CommandResponse::Ingest(IngestVerdict::Rejected(rejection)), position),
            );
        };
        let row =
            records::backlog_event_write(customer, number, Some(&BacklogEvent { received_at: context.now(), event }));
        let stored: ReplyFn = Box::new(move |actor, ctx, outcome| match outcome {
            CommandOutcome::Applied(_, at) => {
                reply(actor, ctx, CommandOutcome::Applied(CommandResponse::Ingest(IngestVerdict::Accepted), at));
            }
            other => reply(actor, ctx, other),
        });
        self.push_rows(vec![row], stored);
    }

    /// Reads and releases the oldest events of the ready customers, up to [`RELEASING_MAX`] customers at a time.
    pub(super) fn release_backlogs(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.backlogs.releasing < RELEASING_MAX
            && !self.is_catching_up()
            && let Some(customer) = self.backlogs.ready.pop_front()
        {
            let Some(backlog) = self.backlogs.by_id.get_mut(&customer) else { continue };
            backlog.may_be_unparked = false;
            let Range { start, end } = backlog.numbers;
            self.backlogs.releasing += 1;
            let id = customer.clone();
            let numbers = start..end.min(start + RELEASED_AT_ONCE);
            let read =
                read_rows(Arc::clone(&self.ports.replica), move |rows| records::backlog_events(rows, &id, numbers));
            let context = Rc::clone(context);
            ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| match flatten_read(read) {
                _ if !actor.is_current_epoch(&context) => {}
                Ok(events) => actor.release_events(&context, &customer, events, ctx),
                Err(error) => actor.abort_epoch(&format!("stored events could not be read: {error}"), ctx),
            }));
        }
    }

    fn release_events(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        events: Vec<BacklogEvent>,
        ctx: &mut Context<Self>,
    ) {
        // An empty read means that the events' rows are not applied yet.
        if events.is_empty() || self.transfers.is_in_progress() {
            self.backlogs.finish_release(id, 0, Some(RetryReason::ShardBusy));
            return;
        }
        let outcomes = Rc::new(RefCell::new(vec![None; events.len()]));
        for (index, BacklogEvent { received_at, event }) in events.into_iter().enumerate() {
            let outcomes = Rc::clone(&outcomes);
            let sent_in = Rc::clone(context);
            let customer = id.clone();
            let stored = event.clone();
            let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
                // The sender already got `accepted`, so a rejection is recorded in the customer's history instead.
                if let CommandOutcome::Applied(CommandResponse::Ingest(IngestVerdict::Rejected(rejection)), _) =
                    &outcome
                    && let Some(notice) = rejection.to_history_event(&stored)
                    && actor.is_current_epoch(&sent_in)
                {
                    let command = CustomerCommand::Ingest(Box::new(Event { timestamp: None, ..notice }));
                    actor.send_command_at(&sent_in, &customer, command, Some(received_at), Box::new(|_, _, _| {}), ctx);
                }
                outcomes.borrow_mut()[index] = Some(outcome);
                if outcomes.borrow().iter().all(Option::is_some) && actor.is_current_epoch(&sent_in) {
                    actor.delete_decided_events(&customer, outcomes.take().into_iter().flatten());
                }
            });
            self.send_command_at(
                context,
                id,
                CustomerCommand::Ingest(Box::new(event.stamped(received_at))),
                Some(received_at),
                reply,
                ctx,
            );
        }
    }

    /// Deletes the released events, up to the first that was not decided.
    fn delete_decided_events(&mut self, customer: &CustomerId, outcomes: impl Iterator<Item = CommandOutcome>) {
        let mut decided = 0;
        let mut stopped_by = None;
        for outcome in outcomes {
            stopped_by = match outcome {
                CommandOutcome::Applied(
                    CommandResponse::Ingest(IngestVerdict::Rejected(EventRejection { reason, field, .. })),
                    _,
                ) => {
                    let customer = customer.pseudonym();
                    let reason = reason.as_str();
                    tracing::warn!(%customer, reason, field, "a queued event was rejected");
                    None
                }
                CommandOutcome::Applied(..) | CommandOutcome::Failed(_) => None,
                CommandOutcome::Retry(reason) => Some(reason),
                CommandOutcome::Unknown(_) => Some(RetryReason::NoLeader),
            };
            if stopped_by.is_some() {
                break;
            }
            decided += 1;
        }
        let done = self.backlogs.finish_release(customer, decided, stopped_by);
        if !done.is_empty() {
            let rows = done.map(|number| records::backlog_event_write(customer, number, None)).collect();
            self.push_rows(rows, Box::new(|_, _, _| {}));
        }
    }
}
