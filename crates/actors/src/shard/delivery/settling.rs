//! *Settles* delivery attempts: reports the outcome of each to the customer of its send (outbound message), and retries
//! until the customer's decision about it is applied.
//!
//! Invariant: a provider's response is kept until then, even if leadership changes, the send leaves the outbox, or the
//! customer's mailbox is full. See [`baton_shard_protocol::attempts`].

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use actix::{AsyncContext, Context};
use baton_customer::{AttemptId, CommandResponse, CustomerCommand, ProviderReply};
use baton_governance::AttemptOutcome;
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_ports::events::RetryReason;
use baton_shard_protocol::attempts::AttemptTracker;

use super::outbox::WaitingSend;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};

/// The first wait before a failed report is retried, long enough for a batch or two. It doubles each time, up to
/// [`REPORT_RETRY_WAIT_MAX`], which is reached if the customer cannot be read.
const REPORT_RETRY_WAIT: Duration = Duration::from_millis(20);
const REPORT_RETRY_WAIT_MAX: Duration = Duration::from_secs(10);

/// After this many failed reports, which take a few seconds, the customer is presumed unreadable.
const FAILED_REPORTS_MAX: u32 = 8;

/// This node's unsettled attempts for one shard.
pub(crate) type ShardAttempts = Rc<RefCell<AttemptTracker<FinishedAttempt>>>;

/// A finished attempt whose outcome is not applied yet.
#[derive(Debug, Clone)]
pub(crate) struct FinishedAttempt {
    pub(crate) attempt: AttemptId,
    pub(crate) outcome: AttemptOutcome,
    pub(crate) provider_reply: ProviderReply,
    pub(crate) waiting: WaitingSend,
    /// The wait that the provider requested before another attempt.
    pub(crate) retry_after: Option<Duration>,
    /// How often reporting the outcome to the customer has failed.
    pub(crate) failed_reports: u32,
    /// Set when the customer's decisions fail or are suspended. The outcome is then recorded on the send alone, without
    /// continuing its journey.
    pub(crate) updates_send_only: bool,
}

impl FinishedAttempt {
    /// Creates a finished attempt that has not been reported yet.
    pub(crate) fn new(
        attempt: AttemptId,
        outcome: AttemptOutcome,
        provider_reply: ProviderReply,
        waiting: WaitingSend,
        retry_after: Option<Duration>,
    ) -> Self {
        Self { attempt, outcome, provider_reply, waiting, retry_after, failed_reports: 0, updates_send_only: false }
    }

    /// Returns a key that ranks the outcomes of one send: an acceptance wins, and otherwise the latest attempt.
    pub(super) fn rank(&self) -> (bool, Epoch, u32) {
        (self.outcome.is_accepted(), self.attempt.epoch, self.attempt.number)
    }

    /// Returns whether the send needs another attempt.
    fn needs_retry(&self) -> bool {
        (self.outcome.returns_permit() && !self.outcome.is_shortage())
            || matches!(self.outcome, AttemptOutcome::Failed(_) | AttemptOutcome::Unknown(_))
    }

    /// Returns whether reports have failed so often that a delivery pause should not wait for this outcome.
    pub(super) fn is_stuck(&self) -> bool {
        self.failed_reports >= FAILED_REPORTS_MAX
    }

    /// Counts a failed report, and returns the wait before the next.
    fn count_failed_report(&mut self, result: &CommandOutcome) -> Duration {
        self.updates_send_only |=
            matches!(result, CommandOutcome::Failed(_) | CommandOutcome::Retry(RetryReason::CustomerParked));
        let wait = REPORT_RETRY_WAIT.saturating_mul(1_u32.checked_shl(self.failed_reports).unwrap_or(u32::MAX));
        self.failed_reports += 1;
        wait.min(REPORT_RETRY_WAIT_MAX)
    }
}

impl ShardActor {
    /// Stores the outcome of an attempt, and reports it to the customer. While the test clock is stepped, all outcomes
    /// of an instant are reported together.
    pub(super) fn settle_attempt(&mut self, finished: FinishedAttempt, ctx: &mut Context<Self>) {
        let send = finished.waiting.send;
        self.deliveries.attempts.borrow_mut().end(send, finished);
        self.report_if_possible(send, ctx);
    }

    /// Reports all unreported outcomes, ordered by customer and send id.
    pub(in crate::shard) fn report_outcomes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if self.deciding_context().is_none() || !self.deliveries.inherited.is_known() {
            return;
        }
        let mut unreported: Vec<_> = self
            .deliveries
            .attempts
            .borrow()
            .unreported()
            .map(|(send, finished)| (finished.waiting.customer.clone(), send))
            .collect();
        unreported.sort();
        for (_, send) in unreported {
            self.report_outcome(context, send, ctx);
        }
    }

    fn report_if_possible(&mut self, send: SendId, ctx: &mut Context<Self>) {
        if self.clock_step.is_some() {
            self.continue_clock_step(ctx);
        } else if let Some(context) = self.deciding_context().filter(|_| self.deliveries.inherited.is_known()) {
            // Otherwise it is reported once the shard decides again and knows the attempts of other nodes.
            self.report_outcome(&context, send, ctx);
        }
    }

    fn report_outcome(&mut self, context: &Rc<ShardContext>, send: SendId, ctx: &mut Context<Self>) {
        let Some(finished) = self.deliveries.attempts.borrow_mut().begin_report(send) else { return };
        let FinishedAttempt { attempt, outcome, provider_reply, waiting, updates_send_only, .. } = finished;
        let attempt = Some(attempt);
        let command = if updates_send_only {
            CustomerCommand::NoteOutcome { send, attempt, outcome, provider_reply }
        } else {
            CustomerCommand::Settle { send, attempt, outcome, provider_reply }
        };
        // The reply matters even after leadership is lost: it determines whether the outcome must be reported again.
        let reply: ReplyFn = Box::new(move |actor, ctx, result| actor.on_report_result(send, &result, ctx));
        waiting.trace.sync_scope(|| self.send_command(context, &waiting.customer, command, reply, ctx));
    }

    fn on_report_result(&mut self, send: SendId, result: &CommandOutcome, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading_context() {
            context.admissions.forget(send);
        }
        if let CommandOutcome::Applied(response, _) = result {
            let finished = self.deliveries.attempts.borrow_mut().report_applied(send);
            match finished {
                // This outcome was of an earlier attempt. Keep tracking the one in flight on another node.
                _ if self.deliveries.inherited.is_attempted_elsewhere(send) => {
                    let _ = self.deliveries.attempts.borrow_mut().begin(send, QueueId::Unnamed);
                }
                Some(finished) if finished.needs_retry() && *response != CommandResponse::Unknown => {
                    if let AttemptOutcome::ItemsFetched(_) = finished.outcome {
                        self.deliveries.outbox.retry_at(finished.waiting, self.ports.clock.machine_now());
                    } else {
                        self.retry_later(finished.waiting, finished.retry_after);
                    }
                }
                // `Unknown` means that the outcome did not match the send's current state, so read its outbox row
                // again.
                _ => self.deliveries.outbox.forget(send, *response == CommandResponse::Unknown),
            }
            return;
        }
        let mut wait = REPORT_RETRY_WAIT;
        self.deliveries
            .attempts
            .borrow_mut()
            .report_failed(send, |finished| wait = finished.count_failed_report(result));
        ctx.run_later(wait, move |actor, ctx| actor.report_if_possible(send, ctx));
    }
}
