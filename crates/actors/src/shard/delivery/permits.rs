//! Permits: each attempt at a send is allowed by a decision of its customer, and begins once that is applied.

use std::rc::Rc;

use actix::Context;
use baton_customer::{Asked, CommandResponse, CustomerCommand, PermitResponse};
use baton_governance::AttemptOutcome;
use baton_model::queue::QueueId;
use baton_model::reason::{Reason, ReasonCode};
use baton_ports::events::RetryReason;

use super::outbox::WaitingSend;
use super::settling::AttemptEnd;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

impl ShardActor {
    /// A send's release is applied, and its permit with it if that was asked for ahead.
    pub(in crate::shard) fn released(
        &mut self,
        context: &Rc<ShardContext>,
        waiting: WaitingSend,
        queue: QueueId,
        permit: Option<Fate>,
        ctx: &mut Context<Self>,
    ) {
        let send = waiting.send;
        let is_attempted = self.deliveries.attempts.borrow().has(send);
        match context.admissions.take_plan(send).filter(|_| !is_attempted) {
            Some(plan) => self.deliveries.outbox.release_to_lane(queue, waiting.clone(), plan),
            None => self.deliveries.outbox.release(queue, waiting.clone(), is_attempted),
        }
        if let Some(permit) = permit {
            self.permit_answered(context, waiting, permit, ctx);
        }
    }

    /// Asks the customer of a send whether an attempt may begin.
    pub(super) fn ask_permit(&mut self, context: &Rc<ShardContext>, waiting: WaitingSend, ctx: &mut Context<Self>) {
        let command = CustomerCommand::Permit { send: waiting.send, epoch: context.epoch };
        let customer = waiting.customer.clone();
        let trace = waiting.trace.clone();
        let permit_context = Rc::clone(context);
        let reply: Reply = Box::new(move |actor, ctx, fate| actor.permit_answered(&permit_context, waiting, fate, ctx));
        trace.sync_scope(|| self.send(context, &customer, command, reply, ctx));
    }

    /// A permit is here, or there is none, or the send is to wait for admission.
    /// Of an epoch that is over it is given back: else the send would seem to have been attempted.
    pub(in crate::shard) fn permit_answered(
        &mut self,
        context: &Rc<ShardContext>,
        waiting: WaitingSend,
        fate: Fate,
        ctx: &mut Context<Self>,
    ) {
        let send = waiting.send;
        let leads = self.leads_with(context);
        let plan = context.admissions.take_plan(send);
        let admitted = context.admissions.take_admitted(send);
        if let Some(plan) = plan.filter(|_| leads) {
            self.deliveries.attempts.borrow_mut().give_up(send);
            return self.deliveries.outbox.line_up(waiting, plan);
        }
        match fate {
            Fate::Applied(CommandResponse::Permit(PermitResponse::Given(permitted)), _)
                if leads && !self.transfers.is_in_progress() =>
            {
                self.attempt(context, waiting, permitted, admitted, ctx);
            }
            Fate::Applied(CommandResponse::Permit(PermitResponse::Given(permitted)), _)
            | Fate::Unknown(CommandResponse::Permit(PermitResponse::Given(permitted)))
                if permitted.attempt.number > 0 =>
            {
                let reason =
                    Reason::new(ReasonCode::Internal, "the node lost leadership of the shard before the attempt began");
                let outcome = AttemptOutcome::NotAsked(reason);
                let end = AttemptEnd::new(permitted.attempt, outcome, Asked::default(), waiting, None);
                self.keep_outcome(end, ctx);
            }
            fate => {
                self.deliveries.attempts.borrow_mut().give_up(send);
                match fate {
                    // Its items were to be read.
                    Fate::Applied(CommandResponse::Permit(PermitResponse::Given(_)), _) => {
                        self.retry_later(waiting, None)
                    }
                    // Held: released again later. Ended or unknown: the decision withdrew the row, or there is nothing to send.
                    Fate::Applied(..) if leads => self.deliveries.outbox.forget(send, false),
                    // Its row is read again when the customer is tried again.
                    Fate::Failed(_) | Fate::Retry(RetryReason::CustomerParked)
                        if leads && self.timers.parked.note(&waiting.customer) =>
                    {
                        self.deliveries.outbox.forget(send, false);
                    }
                    _ => self.retry_later(waiting, None),
                }
            }
        }
    }
}
