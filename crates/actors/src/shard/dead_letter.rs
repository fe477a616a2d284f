//! Dead letters. When a decision fails, a separate decision sets its command aside. A retried event then counts as a
//! duplicate, a timer does not fire forever, and an operator can find the command.
//!
//! The customer is first reloaded from the applied rows, because the failure may have corrupted their state in memory.
//! After too many failures the core *parks* the customer, which suspends their decisions.

use std::rc::Rc;
use std::time::Duration;

use actix::{AsyncContext, Context};
use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::text_id::CustomerId;
use baton_ports::events::RetryReason;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandNumber, CommandOutcome, ReplyFn};

/// How often to check whether a customer's other commands have ended, so that the customer can be reloaded. It is about
/// the duration of one batch.
const IDLE_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// A command that a customer returned to the shard without a decision.
pub(crate) struct UndecidedCommand {
    pub(crate) number: CommandNumber,
    pub(crate) customer: CustomerId,
    pub(crate) failure: UndecidedCause,
}

/// Why a command has no decision.
pub(crate) enum UndecidedCause {
    /// The customer could not run the command. The caller may retry it.
    NotDecided,
    /// The decision panicked.
    Failed {
        command: Box<CustomerCommand>,
        /// The panic message.
        reason: String,
    },
}

impl ShardActor {
    /// Marks the customers of undecided commands for reloading, and rejects each command or sets it aside.
    pub(super) fn handle_undecided(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        for UndecidedCommand { number, customer, failure } in context.take_undecided() {
            self.in_flight.release_customer(number);
            self.customers.mark_faulted(&customer);
            match failure {
                UndecidedCause::NotDecided => {
                    self.finish_command(number, CommandOutcome::Retry(RetryReason::CustomerBusy), ctx);
                }
                // If setting a command aside fails too, give up.
                UndecidedCause::Failed { command, reason } if matches!(*command, CustomerCommand::SetAside { .. }) => {
                    self.finish_command(number, CommandOutcome::Failed(reason), ctx);
                }
                UndecidedCause::Failed { command, .. } => {
                    self.set_aside_when_idle(context, customer, command, number, ctx);
                }
            }
        }
    }

    fn set_aside_when_idle(
        &mut self,
        context: &Rc<ShardContext>,
        customer: CustomerId,
        failed: Box<CustomerCommand>,
        number: CommandNumber,
        ctx: &mut Context<Self>,
    ) {
        if !self.is_current_epoch(context) {
            // The caller got a response when the shard stopped deciding.
            return;
        }
        if !self.customers.can_decide(&customer) {
            let later = Rc::clone(context);
            ctx.run_later(IDLE_POLL_INTERVAL, move |actor, ctx| {
                actor.set_aside_when_idle(&later, customer, failed, number, ctx);
            });
            return;
        }
        self.set_aside(context, &customer, failed, number, ctx);
    }

    fn set_aside(
        &mut self,
        context: &Rc<ShardContext>,
        customer: &CustomerId,
        failed: Box<CustomerCommand>,
        number: CommandNumber,
        ctx: &mut Context<Self>,
    ) {
        let dead_letter = format!("{}-{}-{}", self.shard, context.epoch, context.next_dead_letter());
        tracing::error!(
            customer = %customer.pseudonym(),
            dead_letter,
            "a failed command was set aside as a dead letter"
        );
        let letter = dead_letter.clone();
        let parked = customer.clone();
        // The original command finishes when its dead letter does.
        let set_aside: ReplyFn = Box::new(move |actor, ctx, outcome| {
            let outcome = match outcome {
                CommandOutcome::Applied(CommandResponse::SetAside { parked: true }, _) => {
                    actor.timers.parked.try_insert(&parked);
                    tracing::error!(
                        customer = %parked.pseudonym(),
                        dead_letter = letter,
                        "too many decisions failed: the customer is parked"
                    );
                    CommandOutcome::Failed(format!("set aside as dead letter {letter}; the customer is parked"))
                }
                CommandOutcome::Applied(..) => CommandOutcome::Failed(format!("set aside as dead letter {letter}")),
                other => other,
            };
            actor.finish_command(number, outcome, ctx);
        });
        // Mark the original as proposed, so that it shares the dead letter's outcome if leadership is lost.
        self.in_flight.mark_proposed(number);
        self.send_command(context, customer, CustomerCommand::SetAside { failed, dead_letter }, set_aside, ctx);
    }
}
