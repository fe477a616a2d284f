//! Erases customers, in three steps. The next leader repeats them from the second, which is harmless.
//!
//! 1. A row records the request, unless the id was merged into another customer since the caller read it. A restore
//!    writes such rows too.
//! 2. The customer decides. That batch writes a *tombstone*, which marks the id as erased, and deletes the customer's
//!    state, timers, outbox and index rows.
//! 3. The history is deleted in further batches. The last one also deletes the row of the request.
//!
//! If retention erases a customer who has just been active, the customer declines in step 2, and only the row of the
//! request is deleted.
//!
//! Invariant: while that row exists, no other command reaches the customer and no event is stored for them. So nothing
//! is sent, and a customer who returns never meets rows from before the erasure.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;
use std::sync::Arc;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::erasure::Tombstone;
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records::{erasures, merged_into};
use tokio::sync::oneshot;

use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::{ShardActor, flatten_read};

/// The most customers that are erased at once, and the rows of one that go into a batch. Together they limit the delay
/// of other decisions.
const RUNNING_MAX: usize = 16;
const ROWS_AT_ONCE: usize = 1_000;

/// Erases a customer. `done` is signalled when their last row is deleted, or dropped if the shard stops deciding first.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct EraseCustomer {
    pub(crate) customer: CustomerId,
    /// The customer into whom the id had been merged when the caller read it, if any.
    pub(crate) alias_of: Option<CustomerId>,
    pub(crate) tombstone: Tombstone,
    pub(crate) done: ResultSender,
}

type ResultSender = oneshot::Sender<Result<(), RetryReason>>;

/// The erasures of a shard that are in progress.
#[derive(Default)]
pub(super) struct PendingErasures {
    by_id: BTreeMap<CustomerId, PendingErasure>,
    /// Customers whose erasure starts next.
    ready: VecDeque<CustomerId>,
    /// Customers whose erasure is retried at the next housekeeping tick.
    failed: Vec<CustomerId>,
    running: usize,
    /// The ids that a merge is sealing (turning into aliases of other customers), once per command in flight. Their
    /// rows do not show the result yet.
    sealing: Vec<CustomerId>,
}

/// An erasure in progress, and the callers that wait for it.
struct PendingErasure {
    tombstone: Tombstone,
    callers: Vec<ResultSender>,
}

impl PendingErasures {
    /// Restores the pending erasures from storage.
    pub(super) fn from_stored(stored: BTreeMap<CustomerId, Tombstone>) -> Self {
        let ready = stored.keys().cloned().collect();
        let pending = |(customer, tombstone)| (customer, PendingErasure { tombstone, callers: Vec::new() });
        Self { by_id: stored.into_iter().map(pending).collect(), ready, ..Self::default() }
    }

    pub(super) fn is_pending(&self, customer: &CustomerId) -> bool {
        self.by_id.contains_key(customer)
    }

    pub(super) fn retry_failed(&mut self) {
        self.ready.extend(self.failed.drain(..));
    }

    fn fail(&mut self, customer: CustomerId) {
        self.running -= 1;
        self.failed.push(customer);
    }
}

impl Handler<EraseCustomer> for ShardActor {
    type Result = ();

    fn handle(
        &mut self,
        EraseCustomer { customer, alias_of, tombstone, done }: EraseCustomer,
        ctx: &mut Context<Self>,
    ) {
        let Some(context) = self.deciding_context() else {
            // Send errors are ignored, here and below, because the caller may have given up.
            let _ = done.send(Err(RetryReason::NoLeader));
            return;
        };
        // An expiry (an erasure by retention) may be declined, so it must neither replace a requested erasure nor
        // discard stored events.
        let is_expiring = self.erasures.by_id.get(&customer).is_some_and(|pending| pending.tombstone.expiry.is_some());
        let has_events = self.is_catching_up() || self.backlogs.retry_reason(&customer).is_some();
        if is_expiring || (tombstone.expiry.is_some() && has_events) || self.erasures.sealing.contains(&customer) {
            let _ = done.send(Err(RetryReason::CustomerBusy));
            return;
        }
        if let Some(pending) = self.erasures.by_id.get_mut(&customer) {
            pending.callers.retain(|caller| !caller.is_closed());
            return pending.callers.push(done);
        }
        if self.erasures.by_id.len() >= self.config.shard_queue_max {
            let _ = done.send(Err(RetryReason::ShardBusy));
            return;
        }
        self.erasures.by_id.insert(customer.clone(), PendingErasure { tombstone, callers: vec![done] });
        let id = customer.clone();
        let read = read_rows(Arc::clone(&self.ports.replica), move |rows| merged_into(rows, &id));
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
            let is_unchanged = |now: Option<(CustomerId, bool)>| now.is_none_or(|(into, _)| Some(into) == alias_of);
            if !actor.is_current_epoch(&context) {
                return;
            }
            if read.is_ok_and(|read| read.is_ok_and(is_unchanged)) && !actor.transfers.is_in_progress() {
                return actor.record_erasure(&context, customer, ctx);
            }
            for caller in actor.erasures.by_id.remove(&customer).into_iter().flat_map(|pending| pending.callers) {
                let _ = caller.send(Err(RetryReason::CustomerBusy));
            }
        }));
    }
}

impl ShardActor {
    /// Wraps the reply of a seal command, so that erasures of `id` are rejected until it is called.
    pub(super) fn while_sealing(&mut self, id: &CustomerId, reply: ReplyFn) -> ReplyFn {
        let id = id.clone();
        self.erasures.sealing.push(id.clone());
        Box::new(move |actor, ctx, outcome| {
            if let Some(index) = actor.erasures.sealing.iter().position(|sealing| *sealing == id) {
                actor.erasures.sealing.swap_remove(index);
            }
            reply(actor, ctx, outcome);
        })
    }

    fn record_erasure(&mut self, context: &Rc<ShardContext>, customer: CustomerId, ctx: &mut Context<Self>) {
        let Some(pending) = self.erasures.by_id.get(&customer) else { return };
        // The decision follows this row in the log, so it need not wait for it.
        self.push_rows(vec![erasures::pending_write(&customer, &pending.tombstone)], Box::new(|_, _, _| {}));
        self.backlogs.discard(&customer);
        self.erasures.ready.push_back(customer);
        self.start_erasures(context, ctx);
        self.propose_batches(context, ctx);
    }

    /// Sends the erase command (step 2) to the ready customers, up to [`RUNNING_MAX`] at a time.
    pub(super) fn start_erasures(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.erasures.running < RUNNING_MAX
            && let Some(customer) = self.erasures.ready.pop_front()
        {
            let Some(pending) = self.erasures.by_id.get(&customer) else { continue };
            let command = CustomerCommand::Erase(Box::new(pending.tombstone.clone()));
            let sent_in = Rc::clone(context);
            let erased = customer.clone();
            let reply: ReplyFn = Box::new(move |actor, ctx, outcome| match outcome {
                _ if !actor.is_current_epoch(&sent_in) => {}
                CommandOutcome::Applied(CommandResponse::Erased(_), _) => actor.remove_history(&sent_in, erased, ctx),
                CommandOutcome::Applied(..) if !actor.transfers.is_in_progress() => {
                    actor.end_declined(&sent_in, erased, ctx);
                }
                _ => actor.erasures.fail(erased),
            });
            self.erasures.running += 1;
            self.send_command_at(context, &customer, command, None, reply, ctx);
        }
    }

    fn remove_history(&mut self, context: &Rc<ShardContext>, customer: CustomerId, ctx: &mut Context<Self>) {
        let id = customer.clone();
        let context = Rc::clone(context);
        let read =
            read_rows(Arc::clone(&self.ports.replica), move |rows| erasures::next_deletions(rows, &id, ROWS_AT_ONCE));
        ctx.spawn(read.into_actor(self).map(move |read, actor, ctx| {
            let read = flatten_read(read);
            let (rows, is_last) = match read {
                _ if !actor.is_current_epoch(&context) => return,
                _ if actor.transfers.is_in_progress() => return actor.erasures.fail(customer),
                Ok(removal) => removal,
                Err(error) => {
                    tracing::warn!(customer = %customer.pseudonym(), %error, "an erasure failed and will be retried");
                    return actor.erasures.fail(customer);
                }
            };
            let written_in = Rc::clone(&context);
            let reply: ReplyFn = Box::new(move |actor, ctx, outcome| match outcome {
                _ if !actor.is_current_epoch(&written_in) => {}
                CommandOutcome::Applied(..) if is_last => {
                    let pending = actor.erasures.by_id.get(&customer);
                    actor.ports.observer.erased(pending.is_some_and(|pending| pending.tombstone.expiry.is_some()));
                    actor.timers.parked.forget(&customer);
                    actor.finish_erasure(&written_in, &customer, ctx);
                }
                CommandOutcome::Applied(..) => actor.remove_history(&written_in, customer, ctx),
                _ => actor.erasures.fail(customer),
            });
            actor.push_rows(rows, reply);
            actor.propose_batches(&context, ctx);
        }));
    }

    fn end_declined(&mut self, context: &Rc<ShardContext>, customer: CustomerId, ctx: &mut Context<Self>) {
        let row = erasures::declined_write(&customer);
        let written_in = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| match outcome {
            _ if !actor.is_current_epoch(&written_in) => {}
            CommandOutcome::Applied(..) => actor.finish_erasure(&written_in, &customer, ctx),
            _ => actor.erasures.fail(customer),
        });
        self.push_rows(vec![row], reply);
        self.propose_batches(context, ctx);
    }

    fn finish_erasure(&mut self, context: &Rc<ShardContext>, customer: &CustomerId, ctx: &mut Context<Self>) {
        self.erasures.running -= 1;
        for caller in self.erasures.by_id.remove(customer).into_iter().flat_map(|pending| pending.callers) {
            let _ = caller.send(Ok(()));
        }
        if !self.transfers.is_in_progress() {
            self.start_erasures(context, ctx);
        }
    }
}
