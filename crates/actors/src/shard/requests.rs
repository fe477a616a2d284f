//! Runs the shard's [requests](CrossCustomerRequest): the steps of merges and erasures that involve a second customer.
//!
//! A request's row is written with the decision that makes it, and deleted when it is done. The next leader reads the
//! rows and starts again, which is harmless.

use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{CrossCustomerRequest, CrossCustomerTask, CustomerCommand, MergeStep};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::merges::request_write;
use jiff::Timestamp;
use tokio::sync::oneshot;

use super::ShardActor;
use super::context::ShardContext;
use super::in_flight::{CommandOutcome, ReplyFn};
use crate::ports::MergeWork;

/// The most requests that run at once.
const RUNNING_MAX: usize = 64;

/// How many failed requests are retried at each housekeeping tick. Each success triggers one more retry.
const RETRIED_AT_ONCE: usize = 64;

/// The requests of a shard that are not done.
#[derive(Default)]
pub(super) struct PendingRequests {
    ready: VecDeque<CrossCustomerRequest>,
    failed: VecDeque<CrossCustomerRequest>,
    running: usize,
    /// The number of pending requests by creation time.
    ages: BTreeMap<Timestamp, usize>,
}

impl PendingRequests {
    pub(super) fn add(&mut self, requests: Vec<CrossCustomerRequest>) {
        for request in requests {
            *self.ages.entry(request.since()).or_default() += 1;
            self.ready.push_back(request);
        }
    }

    pub(super) fn retry_failed(&mut self) {
        self.retry(RETRIED_AT_ONCE);
    }

    /// Returns whether every request is done or has failed.
    pub(super) fn is_idle(&self) -> bool {
        self.running == 0 && self.ready.is_empty()
    }

    pub(super) fn oldest(&self) -> Option<Timestamp> {
        self.ages.keys().next().copied()
    }

    fn retry(&mut self, count: usize) {
        self.ready.extend(self.failed.drain(..count.min(self.failed.len())));
    }

    fn finish(&mut self, request: &CrossCustomerRequest) {
        if let Some(count) = self.ages.remove(&request.since()).filter(|count| *count > 1) {
            self.ages.insert(request.since(), count - 1);
        }
        self.retry(1);
    }
}

impl ShardActor {
    /// Resumes the stored requests when this node activates the shard. Seals, which turn a merged customer into an
    /// alias, start immediately: after a restore, a customer whose data was already absorbed must not decide anything
    /// first.
    pub(super) fn open_requests(
        &mut self,
        context: &Rc<ShardContext>,
        stored: Vec<CrossCustomerRequest>,
        ctx: &mut Context<Self>,
    ) {
        self.requests.add(stored);
        let (seals, others): (VecDeque<_>, _) =
            self.requests.ready.drain(..).partition(|request| matches!(request.task, CrossCustomerTask::Seal(_)));
        self.requests.ready = others;
        for request in seals {
            self.start_request(context, request, ctx);
        }
    }

    pub(super) fn start_requests(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.requests.running < RUNNING_MAX
            && let Some(request) = self.requests.ready.pop_front()
        {
            self.start_request(context, request, ctx);
        }
    }

    fn start_request(&mut self, context: &Rc<ShardContext>, request: CrossCustomerRequest, ctx: &mut Context<Self>) {
        self.requests.running += 1;
        let started_in = Rc::clone(context);
        if let CrossCustomerTask::Seal(claim) = &request.task {
            let step = MergeStep::Seal { into: request.other.clone(), claim: claim.clone(), is_forced: true };
            let customer = request.customer.clone();
            let reply: ReplyFn = Box::new(move |actor, _, outcome| {
                actor.end_request(&started_in, request, matches!(outcome, CommandOutcome::Applied(..)));
            });
            // A restored shard may be about to replay events from an earlier time, so the seal must not advance the
            // customer's time past them.
            return self.send_command_at(
                context,
                &customer,
                CustomerCommand::Merge(Box::new(step)),
                self.catch_up_time(),
                reply,
                ctx,
            );
        }
        let (done, result) = oneshot::channel();
        // If the node is too busy or is shutting down, `done` is dropped.
        let _ = self.ports.merges.try_send(MergeWork::Run(request.clone(), done));
        ctx.spawn(result.into_actor(self).map(move |result, actor, ctx| {
            actor.end_request(&started_in, request, result.is_ok());
            if actor.is_current_epoch(&started_in) {
                actor.make_progress(&started_in, ctx);
            }
        }));
    }

    fn end_request(&mut self, context: &Rc<ShardContext>, request: CrossCustomerRequest, is_done: bool) {
        if !self.is_current_epoch(context) {
            return;
        }
        self.requests.running -= 1;
        if is_done && !self.transfers.is_in_progress() {
            self.requests.finish(&request);
            self.push_rows(vec![RowWrite { value: None, ..request_write(&request) }], Box::new(|_, _, _| {}));
        } else {
            self.requests.failed.push_back(request);
        }
    }
}
