//! The actor of one shard. While this node leads the shard, the actor sends commands to customers, replicates their
//! decisions, and performs the effects once those are applied.
//!
//! The actor decides only within an *epoch*, which is one activation of the shard by a leader. [`activation`] opens and
//! ends epochs, and [`writer`] batches decisions. Both do the I/O for pure state machines in `baton-shard-protocol`.
//! [`housekeeping`] schedules the work.
//!
//! A *decision* is a customer's reaction to one command. It follows the published *documents* (journeys, segments and
//! so on), whose compiled form is called *definitions*.

mod activation;
mod active_customers;
mod address_index;
mod adoption;
mod backlog;
mod catch_up;
mod clock_step;
pub(crate) mod context;
mod conversion;
pub(crate) mod counts;
pub(crate) mod dead_letter;
mod delivery;
mod erasures;
mod housekeeping;
pub(crate) mod in_flight;
mod ingest;
mod kill_switches;
pub(crate) mod leadership_transfer;
mod near_timers;
mod old_rows;
mod parked;
pub(crate) mod provider_ids;
mod requests;
mod run_queue;
mod stats;
mod timers;
pub(crate) mod writer;

pub(crate) use activation::FollowLeadership;
pub(crate) use clock_step::StepShardClock;
pub(crate) use delivery::{ListUnsettledAttempts, PauseDelivery};
pub use delivery::{broadcast_copy, render_request};
pub(crate) use erasures::EraseCustomer;
#[cfg(test)]
pub(crate) use ingest::RETRY_DURING_TRANSFER;
pub(crate) use ingest::{IngestCall, retry};
pub(crate) use stats::ForgetExamples;

use std::rc::Rc;
use std::sync::Arc;

use actix::{Actor, ActorContext, AsyncContext, Context, Handler, Message};
use baton_customer::{CustomerCommand, MergeStep};
use baton_model::conversation::AgentAction;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::events::{DecisionPosition, RetryReason};
use baton_ports::replica::{ApplyListener, ReplicaReadError};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::ReadRowError;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;
use tokio::sync::{oneshot, watch};

use crate::config::ActorsConfig;
use crate::customer::DecisionTerms;
use crate::handle::ShardStatus;
use crate::ports::{ShardLimit, ShardPorts};
use crate::standby::WarmStandby;
use activation::Activation;
use active_customers::ActiveCustomers;
use adoption::AdoptionScan;
use backlog::Backlogs;
use catch_up::CatchUpProgress;
use clock_step::ClockStep;
use context::ShardContext;
use delivery::DeliveryState;
use erasures::PendingErasures;
use housekeeping::HOUSEKEEPING_EVERY;
use in_flight::{CommandNumber, CommandOutcome, CommandsInFlight, ReplyFn};
use ingest::CallQueue;
use kill_switches::LiftedSwitchScan;
use leadership_transfer::LeadershipTransfers;
use timers::ShardTimers;
use writer::ShardWriter;

/// The actor of a shard that has a replica on this node. Each submodule manages one part of its state.
pub struct ShardActor {
    shard: ShardId,
    config: Rc<ActorsConfig>,
    ports: ShardPorts,
    status: watch::Sender<ShardStatus>,
    /// Whether the shard decides on this node, and in which epoch.
    activation: Activation,
    /// No new command is accepted while a leadership transfer is in progress.
    transfers: LeadershipTransfers,
    /// Ingest calls that wait until fewer commands are in flight.
    call_queue: CallQueue,
    in_flight: CommandsInFlight,
    customers: ActiveCustomers,
    writer: ShardWriter,
    journal: stats::StatsJournal,
    timers: ShardTimers,
    deliveries: DeliveryState,
    adoption: AdoptionScan,
    backlogs: Backlogs,
    erasures: PendingErasures,
    requests: requests::PendingRequests,
    catch_up_progress: CatchUpProgress,
    lifted_switches: LiftedSwitchScan,
    clock_step: Option<ClockStep>,
}

/// Sends a command to one customer. `done` receives the outcome once the decision is applied or has failed.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct RunCommand {
    pub(crate) customer: CustomerId,
    pub(crate) command: CustomerCommand,
    pub(crate) trace: Trace,
    pub(crate) done: oneshot::Sender<CommandOutcome>,
}

/// Switches to the newest published documents. `done` receives whether the shard now uses at least `version`.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct AdoptDocuments {
    pub(crate) version: DefinitionsVersion,
    pub(crate) done: oneshot::Sender<bool>,
}

/// Writes rows that belong to no customer, if `epoch` is current. `done` receives whether they were applied.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct WriteRows {
    pub(crate) epoch: Epoch,
    pub(crate) rows: Vec<RowWrite>,
    pub(crate) done: oneshot::Sender<bool>,
}

/// Stops the shard's actor on this node.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct StopShard;

impl ShardActor {
    /// Creates an actor that follows until its replica reports leadership.
    pub(crate) fn new(
        shard: ShardId,
        config: ActorsConfig,
        ports: ShardPorts,
        status: watch::Sender<ShardStatus>,
    ) -> Self {
        let standby = Arc::new(WarmStandby::new(Arc::clone(&ports.memory)));
        ports.replica.set_apply_listener(Arc::clone(&standby) as Arc<dyn ApplyListener>);
        let customers = ActiveCustomers::new(Arc::clone(&ports.memory), standby);
        let deliveries = DeliveryState::new(&config);
        Self {
            shard,
            config: Rc::new(config),
            ports,
            status,
            activation: Activation::default(),
            transfers: LeadershipTransfers::default(),
            call_queue: CallQueue::default(),
            in_flight: CommandsInFlight::default(),
            customers,
            writer: ShardWriter::default(),
            journal: stats::StatsJournal::default(),
            timers: ShardTimers::default(),
            deliveries,
            adoption: AdoptionScan::default(),
            backlogs: Backlogs::default(),
            erasures: PendingErasures::default(),
            requests: requests::PendingRequests::default(),
            catch_up_progress: CatchUpProgress::default(),
            lifted_switches: LiftedSwitchScan::default(),
            clock_step: None,
        }
    }

    /// Returns the context of the current epoch, if one is open on this node.
    fn leading_context(&self) -> Option<Rc<ShardContext>> {
        self.activation.leadership.leading().cloned()
    }

    /// Returns the context of the current epoch, unless a leadership transfer blocks new commands.
    fn deciding_context(&self) -> Option<Rc<ShardContext>> {
        self.leading_context().filter(|_| !self.transfers.is_in_progress())
    }

    /// Sends a command to a customer, within the current trace. `reply` is called exactly once.
    ///
    /// While a customer has a backlog of stored events, their time does not advance: no timer fires and no message is
    /// sent before those events are decided. The same applies to all customers while the shard catches up after a
    /// restore.
    fn send_command(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        command: CustomerCommand,
        reply: ReplyFn,
        ctx: &mut Context<Self>,
    ) {
        let is_seal = matches!(&command, CustomerCommand::Merge(step) if matches!(**step, MergeStep::Seal { .. }));
        // A forced seal completes a merge that a restore left half done, so it cannot wait for the catch-up.
        let is_repair = matches!(
            &command,
            CustomerCommand::Merge(step) if matches!(**step, MergeStep::Seal { is_forced: true, .. })
        );
        if is_seal && ((self.is_catching_up() && !is_repair) || self.backlogs.retry_reason(id).is_some()) {
            // Sealing turns the customer into an alias of another, and an alias could not apply its stored events.
            return reply(self, ctx, CommandOutcome::Retry(RetryReason::CustomerBusy));
        }
        let reply = if is_seal { self.while_sealing(id, reply) } else { reply };
        if let Some(at) = self.catch_up_time() {
            return match command {
                CustomerCommand::Wake | CustomerCommand::Permit { .. } => {
                    reply(self, ctx, CommandOutcome::Retry(RetryReason::ShardBusy));
                }
                // These would take effect before the stored events, and a message that they cause could be dropped as
                // already sent.
                CustomerCommand::Approve { .. }
                | CustomerCommand::Pause(_)
                | CustomerCommand::Resume { .. }
                | CustomerCommand::EndJourney { .. }
                | CustomerCommand::Resend { .. }
                | CustomerCommand::Redeliver { .. } => {
                    reply(self, ctx, CommandOutcome::Retry(RetryReason::Predecessor));
                }
                CustomerCommand::Ingest(event) if AgentAction::from_event(&event.name, &event.context).is_some() => {
                    reply(self, ctx, CommandOutcome::Retry(RetryReason::Predecessor));
                }
                _ => self.send_command_at(context, id, command, Some(at), reply, ctx),
            };
        }
        match (self.backlogs.retry_reason(id), &command) {
            (Some(reason), CustomerCommand::Wake | CustomerCommand::Permit { .. }) => {
                reply(self, ctx, CommandOutcome::Retry(reason));
            }
            // A decision is never earlier than the previous one, so `UNIX_EPOCH` keeps the customer's time where it is.
            (retry_reason, _) => {
                self.send_command_at(context, id, command, retry_reason.map(|_| Timestamp::UNIX_EPOCH), reply, ctx);
            }
        }
    }

    /// Sends a command to be decided as of `at`, or now if that is `None`. It ignores backlogs.
    fn send_command_at(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        command: CustomerCommand,
        at: Option<Timestamp>,
        reply: ReplyFn,
        ctx: &mut Context<Self>,
    ) {
        self.send_command_on(context, id, command, DecisionTerms::as_of(at), reply, ctx);
    }

    /// Sends a command to be decided on these terms. It ignores backlogs.
    fn send_command_on(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        command: CustomerCommand,
        terms: DecisionTerms,
        reply: ReplyFn,
        ctx: &mut Context<Self>,
    ) {
        if self.erasures.is_pending(id) && !matches!(command, CustomerCommand::Erase(_)) {
            return reply(self, ctx, CommandOutcome::Retry(RetryReason::CustomerBusy));
        }
        let customer = self.customers.get_or_load(id, &command, context, &self.config);
        let busy = customer.as_ref().and_then(|customer| customer.admit(self.config.customer_queue_max));
        let Some((customer, busy)) = customer.zip(busy) else {
            self.ports.observer.limit_exceeded(ShardLimit::CustomerQueue);
            return reply(self, ctx, CommandOutcome::Retry(RetryReason::CustomerBusy));
        };
        let number = self.in_flight.begin(reply, Some(busy));
        self.customers.run(customer, number, command, terms);
    }

    /// Calls the reply of a command in flight. Every such command ends here, once.
    fn finish_command(&mut self, number: CommandNumber, outcome: CommandOutcome, ctx: &mut Context<Self>) {
        if let Some(reply) = self.in_flight.end(number) {
            reply(self, ctx, outcome);
        }
    }

    /// Returns whether the shard's queue is full, and counts a rejection if so.
    fn is_full(&self) -> bool {
        let full = self.in_flight.len() + self.call_queue.events() >= self.config.shard_queue_max;
        if full {
            self.ports.observer.limit_exceeded(ShardLimit::ShardQueue);
        }
        full
    }

    /// Returns the position of batch `seq` in the epoch of `context`.
    fn position(&self, context: &ShardContext, seq: Seq) -> DecisionPosition {
        DecisionPosition { shard: self.shard, epoch: context.epoch, seq }
    }
}

impl Actor for ShardActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.config.shard_queue_max);
        ctx.run_interval(HOUSEKEEPING_EVERY, Self::housekeeping_tick);
    }
}

impl Handler<RunCommand> for ShardActor {
    type Result = ();

    fn handle(&mut self, request: RunCommand, ctx: &mut Context<Self>) {
        let RunCommand { customer, command, trace, done } = request;
        let Some(context) = self.deciding_context() else {
            // Send errors are ignored, here and below, because the caller may have given up.
            let _ = done.send(CommandOutcome::Retry(RetryReason::NoLeader));
            return;
        };
        if done.is_closed() {
            return;
        }
        if self.is_full() {
            let _ = done.send(CommandOutcome::Retry(RetryReason::ShardBusy));
            return;
        }
        // A resume also unparks a customer who was suspended after failed decisions.
        let resumed =
            matches!(command, CustomerCommand::Resume { .. }).then(|| (Rc::clone(&context), customer.clone()));
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            if let (Some((context, customer)), CommandOutcome::Applied(..)) = (&resumed, &outcome) {
                actor.backlogs.unpark(customer);
                actor.unpark(context, customer, ctx);
            }
            let _ = done.send(outcome);
        });
        trace.sync_scope(|| self.send_command(&context, &customer, command, reply, ctx));
        self.handle_undecided(&context, ctx);
        self.propose_batches(&context, ctx);
    }
}

impl Handler<AdoptDocuments> for ShardActor {
    type Result = ();

    fn handle(&mut self, adopt: AdoptDocuments, ctx: &mut Context<Self>) {
        let AdoptDocuments { version, done } = adopt;
        let Some(context) = self.deciding_context() else {
            let _ = done.send(false);
            return;
        };
        let newest = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        if let Some(newest) = newest {
            let before = context.version();
            context.library.replace(newest);
            if context.version() != before {
                self.backlogs.unpark_all();
                self.deliveries.outbox.leave_lanes();
                self.unpark_all(&context, ctx);
            }
        }
        if context.version() < version {
            let _ = done.send(false);
            return;
        }
        let adopted_in = Rc::clone(&context);
        let reply: ReplyFn = Box::new(move |actor, ctx, outcome| {
            // All decisions under the previous documents are applied by now, so a scan sees their rows.
            let applied = matches!(outcome, CommandOutcome::Applied(..));
            if applied && actor.is_current_epoch(&adopted_in) {
                actor.begin_adoption(&adopted_in, ctx);
                actor.begin_conversion(&adopted_in, ctx);
                actor.publish_status();
            }
            let _ = done.send(applied);
        });
        let number = self.in_flight.begin(reply, None);
        self.write_barrier(&context, number, ctx);
    }
}

impl Handler<WriteRows> for ShardActor {
    type Result = ();

    fn handle(&mut self, WriteRows { epoch, rows, done }: WriteRows, ctx: &mut Context<Self>) {
        let Some(context) = self.deciding_context().filter(|context| context.epoch == epoch) else {
            let _ = done.send(false);
            return;
        };
        let reply: ReplyFn = Box::new(move |_, _, outcome| {
            let _ = done.send(matches!(outcome, CommandOutcome::Applied(..)));
        });
        if let Some(feed) = baton_storage::records::feed::state_in(&rows) {
            // Decisions without change feed entries must come before the row that turns the feed on.
            context.writes_feed.set(feed.is_on);
            self.collect_decisions(&context, ctx);
        }
        self.push_rows(rows, reply);
        self.propose_batches(&context, ctx);
    }
}

impl Handler<StopShard> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: StopShard, ctx: &mut Context<Self>) {
        self.leave_epoch("the node is shutting down", ctx);
        ctx.stop();
    }
}

/// Why a shard could not read its rows.
#[derive(Debug, thiserror::Error)]
pub enum ShardReadError {
    /// The replica cannot be read at all.
    #[error(transparent)]
    Replica(#[from] ReplicaReadError),
    /// A row cannot be read.
    #[error(transparent)]
    Row(#[from] ReadRowError),
}

/// Merges the two errors of a read, the replica's and a row's.
fn flatten_read<T>(read: Result<Result<T, ReadRowError>, ReplicaReadError>) -> Result<T, ShardReadError> {
    Ok(read??)
}
