//! The actor of one shard this node leads: it sends commands to customers, writes what they decide, and acts once that
//! is applied.
//!
//! Whether it decides is for its course to say ([`activation`]), and what goes to the log for its chain ([`writer`]); both are pure, in
//! the crate `shard`. Here is what they need of the world: proposing, waiting, answering. What is done when is in [`housekeeping`].

mod activation;
mod active_customers;
mod address_index;
mod adoption;
mod backlog;
mod catch_up;
pub(crate) mod context;
mod conversion;
pub(crate) mod counts;
pub(crate) mod dead_letter;
pub(crate) mod decided;
mod delivery;
mod erasures;
mod figures;
mod housekeeping;
mod ingest;
pub(crate) mod leadership_transfer;
mod near_timers;
mod old_rows;
mod parked;
pub(crate) mod provider_ids;
mod requests;
mod run_queue;
mod timers;
mod unheld;
mod walk;
pub(crate) mod writer;

pub(crate) use activation::FollowLeadership;
pub use delivery::rendering;
pub(crate) use delivery::{BeginRest, TellAttempts};
pub(crate) use erasures::Erase;
pub(crate) use figures::ForgetExamples;
#[cfg(test)]
pub(crate) use ingest::RETRY_DURING_TRANSFER;
pub(crate) use ingest::{Ingest, retry};
pub(crate) use walk::AdvanceClock;

use std::rc::Rc;
use std::sync::Arc;

use actix::{Actor, ActorContext, AsyncContext, Context, Handler, Message};
use baton_customer::{CustomerCommand, MergeStep};
use baton_model::conversation::AgentAction;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::events::{Position, RetryReason};
use baton_ports::replica::ApplyListener;
use baton_shard_protocol::entry::RowWrite;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;
use tokio::sync::{oneshot, watch};

use crate::config::ActorsConfig;
use crate::handle::ShardStatus;
use crate::ports::{Bound, ShardPorts};
use crate::standby::WarmStandby;
use activation::Activation;
use active_customers::ActiveCustomers;
use adoption::Adoption;
use backlog::Backlogs;
use catch_up::CatchingUp;
use context::ShardContext;
use decided::{CommandNumber, CommandsInFlight, Fate, Reply};
use delivery::Deliveries;
use erasures::Erasures;
use housekeeping::HOUSEKEEPING_EVERY;
use ingest::Turns;
use leadership_transfer::Transfers;
use timers::Timers;
use unheld::Unheld;
use walk::Walk;
use writer::Writer;

/// One shard on the node that leads it, or may come to. Each part has a file of its name.
pub struct ShardActor {
    shard: ShardId,
    config: Rc<ActorsConfig>,
    ports: ShardPorts,
    status: watch::Sender<ShardStatus>,
    /// Whether it decides here, and in which epoch.
    activation: Activation,
    /// While leadership is about to be transferred nothing new is decided.
    transfers: Transfers,
    /// Calls that wait until less is in flight.
    turns: Turns,
    in_flight: CommandsInFlight,
    customers: ActiveCustomers,
    writer: Writer,
    journal: figures::Journal,
    timers: Timers,
    deliveries: Deliveries,
    adoption: Adoption,
    backlogs: Backlogs,
    erasures: Erasures,
    requests: requests::Requests,
    catching_up: CatchingUp,
    unheld: Unheld,
    walk: Option<Walk>,
}

/// Asks one customer something and waits for the committed answer.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Ask {
    pub(crate) customer: CustomerId,
    pub(crate) command: CustomerCommand,
    pub(crate) trace: Trace,
    pub(crate) done: oneshot::Sender<Fate>,
}

/// Takes over the newest documents, and answers when the shard decides under at least `version`.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Adopt {
    pub(crate) version: DefinitionsVersion,
    pub(crate) done: oneshot::Sender<bool>,
}

/// Writes rows that are no customer's, if the shard decides in that epoch, and answers whether they are applied.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Write {
    pub(crate) epoch: Epoch,
    pub(crate) rows: Vec<RowWrite>,
    pub(crate) done: oneshot::Sender<bool>,
}

/// Ends the shard's actor on this node.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Stop;

impl ShardActor {
    /// A shard that waits to be told who leads.
    pub(crate) fn new(
        shard: ShardId,
        config: ActorsConfig,
        ports: ShardPorts,
        status: watch::Sender<ShardStatus>,
    ) -> Self {
        let standby = Arc::new(WarmStandby::new(Arc::clone(&ports.memory)));
        ports.replica.set_apply_listener(Arc::clone(&standby) as Arc<dyn ApplyListener>);
        let customers = ActiveCustomers::new(Arc::clone(&ports.memory), standby);
        let deliveries = Deliveries::new(&config);
        Self {
            shard,
            config: Rc::new(config),
            ports,
            status,
            activation: Activation::default(),
            transfers: Transfers::default(),
            turns: Turns::default(),
            in_flight: CommandsInFlight::default(),
            customers,
            writer: Writer::default(),
            journal: figures::Journal::default(),
            timers: Timers::default(),
            deliveries,
            adoption: Adoption::default(),
            backlogs: Backlogs::default(),
            erasures: Erasures::default(),
            requests: requests::Requests::default(),
            catching_up: CatchingUp::default(),
            unheld: Unheld::default(),
            walk: None,
        }
    }

    /// The context of the current epoch, if the shard may decide.
    fn leading(&self) -> Option<Rc<ShardContext>> {
        self.activation.course.leading().cloned()
    }

    /// The context of the current epoch, if something new may be decided in it.
    fn deciding(&self) -> Option<Rc<ShardContext>> {
        self.leading().filter(|_| !self.transfers.is_in_progress())
    }

    /// Sends a command to a customer. `reply` is always called, once. The decision belongs to the current trace.
    ///
    /// While stored events wait for a customer, their time stands still: no timer fires and no message goes out before those events. So
    /// does everybody's while the shard catches up.
    fn send(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        command: CustomerCommand,
        reply: Reply,
        ctx: &mut Context<Self>,
    ) {
        let is_seal = matches!(&command, CustomerCommand::Merge(step) if matches!(**step, MergeStep::Seal { .. }));
        let is_repair = matches!(&command, CustomerCommand::Merge(step) if matches!(**step, MergeStep::Seal { is_forced: true, .. }));
        if is_seal && ((self.is_catching_up() && !is_repair) || self.backlogs.in_the_way(id).is_some()) {
            // An alias could not apply the events that are stored for it.
            return reply(self, ctx, Fate::Retry(RetryReason::CustomerBusy));
        }
        let reply = if is_seal { self.while_sealing(id, reply) } else { reply };
        if let Some(at) = self.catch_up_time() {
            return match command {
                CustomerCommand::Wake | CustomerCommand::Permit { .. } => {
                    reply(self, ctx, Fate::Retry(RetryReason::ShardBusy))
                }
                // These would take effect before the stored events, and a message that they cause could be dropped as already sent.
                CustomerCommand::Approve { .. }
                | CustomerCommand::Pause(_)
                | CustomerCommand::Resume { .. }
                | CustomerCommand::EndJourney { .. }
                | CustomerCommand::Resend { .. }
                | CustomerCommand::Redeliver { .. } => reply(self, ctx, Fate::Retry(RetryReason::Predecessor)),
                CustomerCommand::Ingest(event) if AgentAction::from_event(&event.name, &event.context).is_some() => {
                    reply(self, ctx, Fate::Retry(RetryReason::Predecessor));
                }
                _ => self.send_at(context, id, (command, Some(at)), reply, ctx),
            };
        }
        match (self.backlogs.in_the_way(id), &command) {
            (Some(reason), CustomerCommand::Wake | CustomerCommand::Permit { .. }) => {
                reply(self, ctx, Fate::Retry(reason))
            }
            // A decision is never earlier than the one before it.
            (behind, _) => self.send_at(context, id, (command, behind.map(|_| Timestamp::UNIX_EPOCH)), reply, ctx),
        }
    }

    /// Has a customer decide as of that instant, or now.
    fn send_at(
        &mut self,
        context: &Rc<ShardContext>,
        id: &CustomerId,
        (command, at): (CustomerCommand, Option<Timestamp>),
        reply: Reply,
        ctx: &mut Context<Self>,
    ) {
        if self.erasures.is_pending(id) && !matches!(command, CustomerCommand::Erase(_)) {
            return reply(self, ctx, Fate::Retry(RetryReason::CustomerBusy));
        }
        let customer = self.customers.get_or_load(id, context);
        let busy = customer.as_ref().and_then(|customer| customer.admit(self.config.customer_queue_max));
        let Some((customer, busy)) = customer.zip(busy) else {
            self.ports.observer.refused(Bound::CustomerQueue);
            return reply(self, ctx, Fate::Retry(RetryReason::CustomerBusy));
        };
        let number = self.in_flight.begin(reply, Some(busy));
        self.customers.run(customer, number, command, at);
    }

    /// Tells whoever asked. Every command that was sent comes by here once.
    fn answer(&mut self, number: CommandNumber, fate: Fate, ctx: &mut Context<Self>) {
        if let Some(reply) = self.in_flight.end(number) {
            reply(self, ctx, fate);
        }
    }

    /// Whether a call must be refused, because too many wait or are in flight.
    fn is_full(&self) -> bool {
        let full = self.in_flight.len() + self.turns.events() >= self.config.shard_queue_max;
        if full {
            self.ports.observer.refused(Bound::ShardQueue);
        }
        full
    }

    /// Where the last applied batch stands.
    fn position(&self, context: &ShardContext, seq: Seq) -> Position {
        Position { shard: self.shard, epoch: context.epoch, seq }
    }
}

impl Actor for ShardActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.config.shard_queue_max);
        ctx.run_interval(HOUSEKEEPING_EVERY, Self::housekeeping_tick);
    }
}

impl Handler<Ask> for ShardActor {
    type Result = ();

    fn handle(&mut self, ask: Ask, ctx: &mut Context<Self>) {
        let Ask { customer, command, trace, done } = ask;
        let Some(context) = self.deciding() else {
            // Whoever asked may be gone: the answer is then of no use to anybody. So also below.
            let _ = done.send(Fate::Retry(RetryReason::NoLeader));
            return;
        };
        if done.is_closed() {
            return;
        }
        if self.is_full() {
            let _ = done.send(Fate::Retry(RetryReason::ShardBusy));
            return;
        }
        let resumed =
            matches!(command, CustomerCommand::Resume { .. }).then(|| (Rc::clone(&context), customer.clone()));
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            if let (Some((context, customer)), Fate::Applied(..)) = (&resumed, &fate) {
                actor.backlogs.lift(customer);
                actor.lift(context, customer, ctx);
            }
            let _ = done.send(fate);
        });
        trace.sync_scope(|| self.send(&context, &customer, command, reply, ctx));
        self.take_given_back(&context, ctx);
        self.propose_batches(&context, ctx);
    }
}

impl Handler<Adopt> for ShardActor {
    type Result = ();

    fn handle(&mut self, adopt: Adopt, ctx: &mut Context<Self>) {
        let Adopt { version, done } = adopt;
        let Some(context) = self.deciding() else {
            let _ = done.send(false);
            return;
        };
        let newest = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        if let Some(newest) = newest {
            let before = context.version();
            context.library.replace(newest);
            if context.version() != before {
                self.backlogs.lift_all();
                self.deliveries.outbox.leave_lanes();
                self.lift_all(&context, ctx);
            }
        }
        if context.version() < version {
            let _ = done.send(false);
            return;
        }
        let adopted_in = Rc::clone(&context);
        let reply: Reply = Box::new(move |actor, ctx, fate| {
            // By now the rows of everybody who was decided about under the documents before are there.
            let applied = matches!(fate, Fate::Applied(..));
            if applied && actor.leads_with(&adopted_in) {
                actor.let_everybody_look(&adopted_in, ctx);
                actor.begin_conversion(&adopted_in, ctx);
                actor.publish_status();
            }
            let _ = done.send(applied);
        });
        let number = self.in_flight.begin(reply, None);
        self.write_alone(&context, number, ctx);
    }
}

impl Handler<Write> for ShardActor {
    type Result = ();

    fn handle(&mut self, Write { epoch, rows, done }: Write, ctx: &mut Context<Self>) {
        let Some(context) = self.deciding().filter(|context| context.epoch == epoch) else {
            let _ = done.send(false);
            return;
        };
        let reply: Reply = Box::new(move |_, _, fate| {
            let _ = done.send(matches!(fate, Fate::Applied(..)));
        });
        if let Some(feed) = baton_storage::records::feed::state_in(&rows) {
            // Decisions without entries must come before the row that turns the feed on.
            context.writes_feed.set(feed.is_on);
            self.take_decided(&context, ctx);
        }
        self.push_rows(rows, reply);
        self.propose_batches(&context, ctx);
    }
}

impl Handler<Stop> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: Stop, ctx: &mut Context<Self>) {
        self.leave_epoch("the node is shutting down", ctx);
        ctx.stop();
    }
}
