//! Requests *permits*. A permit is a customer's decision that allows one delivery attempt of a send (an outbound
//! message). The attempt begins only once that decision is applied.

use std::rc::Rc;

use actix::Context;
use baton_customer::{CommandResponse, CustomerCommand, PermitResponse, ProviderReply};
use baton_governance::AttemptOutcome;
use baton_model::queue::QueueId;
use baton_model::reason::{Reason, ReasonCode};
use baton_ports::events::RetryReason;

use super::outbox::WaitingSend;
use super::settling::FinishedAttempt;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};

impl ShardActor {
    /// Adds a send to the outbox once its release is applied. `permit` is set if the permit was decided in the same
    /// batch.
    pub(in crate::shard) fn on_send_released(
        &mut self,
        context: &Rc<ShardContext>,
        waiting: WaitingSend,
        queue: QueueId,
        permit: Option<CommandOutcome>,
        ctx: &mut Context<Self>,
    ) {
        let send = waiting.send;
        let is_attempted = self.deliveries.attempts.borrow().contains(send);
        match context.admissions.take_plan(send).filter(|_| !is_attempted) {
            Some(plan) => self.deliveries.outbox.release_to_lane(queue, waiting.clone(), plan),
            None => self.deliveries.outbox.release(queue, waiting.clone(), is_attempted),
        }
        if let Some(permit) = permit {
            self.on_permit_result(context, waiting, permit, ctx);
        }
    }

    /// Requests a permit from the send's customer.
    pub(super) fn request_permit(&mut self, context: &Rc<ShardContext>, waiting: WaitingSend, ctx: &mut Context<Self>) {
        if let Some(provider) = &waiting.timed_out_at {
            context.admissions.avoid(waiting.send, provider.clone());
        }
        let command = CustomerCommand::Permit { send: waiting.send, epoch: context.epoch };
        let customer = waiting.customer.clone();
        let trace = waiting.trace.clone();
        let permit_context = Rc::clone(context);
        let reply: ReplyFn =
            Box::new(move |actor, ctx, result| actor.on_permit_result(&permit_context, waiting, result, ctx));
        trace.sync_scope(|| self.send_command(context, &customer, command, reply, ctx));
    }

    /// Starts the attempt if the permit was granted, and otherwise queues or drops the send. A permit that this node
    /// cannot use because leadership is changing is returned to the customer, or the send would appear to have been
    /// attempted.
    pub(in crate::shard) fn on_permit_result(
        &mut self,
        context: &Rc<ShardContext>,
        waiting: WaitingSend,
        result: CommandOutcome,
        ctx: &mut Context<Self>,
    ) {
        let send = waiting.send;
        let leads = self.is_current_epoch(context);
        let plan = context.admissions.take_plan(send);
        let admitted = context.admissions.take_admitted(send);
        if let Some(plan) = plan.filter(|_| leads) {
            self.deliveries.attempts.borrow_mut().cancel(send);
            return self.deliveries.outbox.join_lane(waiting, plan);
        }
        match result {
            CommandOutcome::Applied(CommandResponse::Permit(PermitResponse::Given(permit)), _)
                if leads && !self.transfers.is_in_progress() =>
            {
                self.attempt(context, waiting, permit, admitted, ctx);
            }
            CommandOutcome::Applied(CommandResponse::Permit(PermitResponse::Given(permit)), _)
            | CommandOutcome::Unknown(CommandResponse::Permit(PermitResponse::Given(permit)))
                if permit.attempt.number > 0 =>
            {
                let reason =
                    Reason::new(ReasonCode::Internal, "the node lost leadership of the shard before the attempt began");
                let outcome = AttemptOutcome::NotAttempted(reason);
                let end = FinishedAttempt::new(permit.attempt, outcome, ProviderReply::default(), waiting, None);
                self.settle_attempt(end, ctx);
            }
            result => {
                self.deliveries.attempts.borrow_mut().cancel(send);
                match result {
                    // Attempt 0 would only have read catalog items, so there is no permit to return.
                    CommandOutcome::Applied(CommandResponse::Permit(PermitResponse::Given(_)), _) => {
                        self.retry_later(waiting, None);
                    }
                    // No permit. A deferred send is released again later, and a finished or unknown send needs no
                    // delivery.
                    CommandOutcome::Applied(..) if leads => self.deliveries.outbox.forget(send, false),
                    // The customer is treated as parked (suspended). The send's row is read again when they are
                    // unparked.
                    CommandOutcome::Failed(_) | CommandOutcome::Retry(RetryReason::CustomerParked)
                        if leads && self.timers.parked.try_insert(&waiting.customer) =>
                    {
                        self.deliveries.outbox.forget(send, false);
                    }
                    _ => self.retry_later(waiting, None),
                }
            }
        }
    }
}
