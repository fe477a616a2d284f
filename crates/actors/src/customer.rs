//! The actor of one customer: receives a command, asks the core, hands the decision to its shard's writer.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use actix::{Actor, ActorContext, ActorFutureExt, Addr, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{Answer, Command, Customer, Decision, Environment, IngestAnswer, PermitAnswer, RenderInputs};
use baton_model::decision::Verdict;
use baton_model::format::Format;
use baton_model::ids::SendId;
use baton_model::redaction::without_values;
use baton_model::text_id::CustomerId;
use baton_ports::replica::read_rows;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, CustomerRows};
use jiff::Timestamp;
use tokio::sync::oneshot;

use crate::memory::Footprint;
use crate::merges;
use crate::ports::Bound;
use crate::shard::context::ShardContext;
use crate::shard::counts::changes;
use crate::shard::dead_letter::{Failure, Undecided};
use crate::shard::decided::{CommandNumber, Decided, QueueChange, Written};
use crate::shard::provider_ids;
use crate::standby::WarmStandby;

/// One active customer.
pub(crate) struct CustomerActor {
    id: CustomerId,
    context: Rc<ShardContext>,
    state: State,
    /// What the customer takes, for its shard to see.
    memory: Rc<Footprint>,
}

/// Whether the customer's records are here.
enum State {
    /// They are being read; commands wait in the mailbox.
    Loading(Option<oneshot::Receiver<Loaded>>),
    /// They are here.
    Ready(Box<Customer>),
    /// They could not be read, or a decision failed: nothing is decided any more until the shard starts a new actor.
    Faulted,
}

/// What was read of a customer: `None` if there is nothing.
pub(crate) type Loaded = Result<Option<Box<Customer>>, String>;

/// Asks the customer to decide about a command.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Decide {
    /// What the shard knows it by.
    pub(crate) number: CommandNumber,
    /// The command.
    pub(crate) command: Command,
    /// The instant to decide at, if the customer is behind; else now.
    pub(crate) at: Option<Timestamp>,
    /// Nothing else of the customer is in flight: what was decided before is on disk.
    pub(crate) alone: bool,
}

/// Ends the actor. Its shard sends this only when nothing is in flight.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Evict {
    /// Awaits the customer.
    pub(crate) hand_off_to: Option<Arc<WarmStandby>>,
}

impl CustomerActor {
    /// Starts an actor that decides as soon as its records have come over `loaded`.
    pub(crate) fn start_with(
        id: CustomerId,
        context: Rc<ShardContext>,
        loaded: oneshot::Receiver<Loaded>,
        memory: Rc<Footprint>,
        queue_max: usize,
    ) -> Addr<Self> {
        Self::create(|ctx| {
            // Here and not when it has started: its first commands are sent before.
            ctx.set_mailbox_capacity(queue_max);
            Self { id, context, state: State::Loading(Some(loaded)), memory }
        })
    }

    fn take_records(&mut self, loaded: Result<Loaded, oneshot::error::RecvError>) {
        self.state = match loaded {
            Ok(Ok(Some(customer))) => State::Ready(customer),
            Ok(Ok(None)) => State::Ready(Box::new(Customer::new(self.id.clone()))),
            Ok(Err(reason)) => {
                tracing::error!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "the records of a customer could not be read");
                State::Faulted
            }
            // The shard ended its epoch, and this actor with it.
            Err(_) => State::Faulted,
        };
        if let State::Ready(customer) = &self.state {
            self.memory.set(customer.memory());
        }
    }

    /// Decides, and turns the decision into rows. A panic of the core is caught: the state it left is not used again.
    fn decide(
        context: &ShardContext,
        customer: &mut Customer,
        command: Command,
        at: Option<Timestamp>,
    ) -> Result<(Decision, Written), String> {
        let started = context.machine_now();
        let decide = || {
            context.decide(at, |environment| {
                let before = context.counts.get().then(|| customer.before());
                let decision = customer.apply_in_slices(command, environment);
                let mut written = Written::of(customer, &decision, environment.settings.format);
                written.writes.extend(render_inputs(context, customer.id(), &decision, environment));
                if context.keeps_index.get() {
                    written.writes.extend(records::address_writes(customer.id(), &decision.addresses));
                }
                if let Some(before) = before {
                    written.count(&before, customer, &decision, environment);
                }
                (decision, written)
            })
        };
        let outcome = catch_unwind(AssertUnwindSafe(decide));
        context.ports.observer.decided(context.machine_now().since(started));
        let (decision, written) = outcome.map_err(|panic| panic_text(panic.as_ref()))?;
        for document in &decision.too_expensive {
            context.ports.observer.refused(Bound::DecisionBudget);
            context.ports.observer.rule_failed(document, customer.id());
        }
        Ok((decision, written))
    }
}

impl Actor for CustomerActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        if let State::Loading(loaded) = &mut self.state
            && let Some(loaded) = loaded.take()
        {
            // Nothing else runs in this actor until the records are here.
            ctx.wait(loaded.into_actor(self).map(|loaded, actor, _| actor.take_records(loaded)));
        }
    }
}

impl Handler<Decide> for CustomerActor {
    type Result = ();

    fn handle(&mut self, decide: Decide, ctx: &mut Context<Self>) {
        let Decide { number, command, at, alone } = decide;
        let State::Ready(customer) = &mut self.state else {
            // The state is not to be trusted: the shard replaces this actor once nothing is in flight in it.
            self.give_back(number, Failure::NotDecided);
            return;
        };
        if alone {
            customer.evict_older_events();
        }
        if let Command::Permit { send, .. } = command
            && let Some(answer) = before_permit(&self.context, customer, send)
        {
            return self.context.enqueue(Decided::unwritten(number, self.id.clone(), answer));
        }
        let kept = command.clone();
        match Self::decide(&self.context, customer, command, at) {
            Ok((decision, _)) if decision.answer == Answer::EventsNeeded => {
                self.read_events(Decide { number, command: kept, at, alone: false }, ctx);
            }
            Ok((decision, _)) if decision.answer == Answer::Unfinished => {
                // Other customers of this thread get their turn. Other commands of this one wait in the mailbox.
                let again = Decide { number, command: kept, at, alone: false };
                ctx.wait(tokio::task::yield_now().into_actor(self).map(|(), actor, ctx| actor.handle(again, ctx)));
            }
            Ok((decision, mut written)) => {
                if !customer.is_erased() {
                    written.writes.extend(provider_ids::row(&self.context, &self.id, &kept));
                }
                merges::follow_up(&self.context, &self.id, &kept, &decision, &mut written.writes);
                let settles = if let Command::Settle { send, .. } = kept { Some(send) } else { None };
                let mut decided = self.decided(number, decision, written, settles);
                if at.is_none() {
                    self.permit_ahead(&mut decided);
                }
                self.context.enqueue(decided);
            }
            Err(reason) => {
                tracing::error!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "a decision failed");
                self.state = State::Faulted;
                self.give_back(number, Failure::Failed { command: Box::new(kept), reason });
            }
        }
    }
}

impl CustomerActor {
    /// Has the events read that are only on disk, and decides again. Other commands wait in the mailbox.
    fn read_events(&mut self, again: Decide, ctx: &mut Context<Self>) {
        let State::Ready(customer) = &self.state else { return };
        self.context.ports.observer.read(1);
        let (id, inputs) = (self.id.clone(), customer.events_on_disk());
        let (read, reading) = oneshot::channel();
        let job = read_rows(Arc::clone(&self.context.ports.replica), move |rows| {
            // The actor is gone if its epoch ended meanwhile.
            let _ = read.send(records::load_events(rows, &id, inputs));
        });
        self.context.ports.runtime.spawn(async move {
            if let Err(error) = job.await {
                tracing::error!(%error, "the events of a customer could not be read");
            }
        });
        ctx.wait(reading.into_actor(self).map(move |events, actor, ctx| {
            let State::Ready(customer) = &mut actor.state else { return };
            let taken = match events {
                Ok(Ok(events)) => customer.take_events(events).map_err(|error| error.to_string()),
                Ok(Err(error)) => Err(error.to_string()),
                Err(_) => Err("the read task ended without a result".to_owned()),
            };
            if let Err(reason) = taken {
                tracing::error!(customer = %actor.id.pseudonym(), shard = %actor.context.shard, reason, "the events of a customer could not be read");
                actor.state = State::Faulted;
            }
            actor.handle(again, ctx);
        }));
    }

    /// Permits the sends that were just released, as far as providers admit them at once: release and permit are then one batch
    /// instead of two.
    fn permit_ahead(&mut self, decided: &mut Decided) {
        let State::Ready(customer) = &mut self.state else { return };
        let released = |change: &QueueChange| match change {
            QueueChange::Release(send, queue) => Some((*send, queue.clone())),
            QueueChange::Withdraw(_) => None,
        };
        let released: Vec<_> = decided.outbox.iter().filter_map(released).collect();
        for (send, queue) in released {
            let context = &self.context;
            let Some(plan) = context.decide(None, |environment| customer.plan(send, environment)) else { continue };
            if plan.lacks_items || !context.begin_attempt(send, queue) {
                context.admissions.wait(send, plan);
                continue;
            }
            if !context.admissions.admit(send, plan.clone(), &*context.ports.courier, context.machine_now()) {
                context.give_up_attempt(send);
                context.admissions.wait(send, plan);
                continue;
            }
            match Self::decide(&self.context, customer, Command::Permit { send, epoch: self.context.epoch }, None) {
                // The shard asks again, and then they are read.
                Ok((decision, _)) if matches!(decision.answer, Answer::EventsNeeded | Answer::Unfinished) => {
                    self.context.give_up_attempt(send);
                }
                Ok((decision, written)) => decided.permit(send, decision, written),
                Err(reason) => {
                    // The send stays released: the shard asks again, and sets that command aside if it fails again.
                    tracing::warn!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "the final check before a delivery attempt failed");
                    self.context.give_up_attempt(send);
                    self.state = State::Faulted;
                    return;
                }
            }
        }
        self.memory.set(customer.memory());
    }

    fn give_back(&self, number: CommandNumber, failure: Failure) {
        self.context.give_back(Undecided { number, customer: self.id.clone(), failure });
    }

    fn decided(
        &self,
        command: CommandNumber,
        decision: Decision,
        written: Written,
        settles: Option<SendId>,
    ) -> Decided {
        for violation in &decision.wake_violations {
            self.context.ports.observer.wake_violation();
            tracing::error!(customer = %self.id.pseudonym(), enrolment = %violation.enrolment, detail = violation.detail, "the enrolment is stuck: no timer or event will resume it");
        }
        for bound in full(&decision) {
            self.context.ports.observer.refused(bound);
        }
        let changes = changes(&decision).collect();
        let (Decision { answer, timers, requests, .. }, Written { writes, outbox, facts }) = (decision, written);
        let (customer, permits) = (self.id.clone(), Vec::new());
        Decided { command, customer, writes, changes, facts, timers, outbox, requests, answer, settles, permits }
    }
}

impl Handler<Evict> for CustomerActor {
    type Result = ();

    fn handle(&mut self, Evict { hand_off_to }: Evict, ctx: &mut Context<Self>) {
        if let Some(standby) = hand_off_to {
            let rows = match &self.state {
                State::Ready(customer) if !customer.is_erased() => Some(CustomerRows::of(customer)),
                _ => None,
            };
            standby.take_hand_off(&self.id, self.context.epoch, rows);
        }
        ctx.stop();
    }
}

/// The row of what a message is rendered from, if the decision gives a permit.
fn render_inputs(
    context: &ShardContext,
    customer: &CustomerId,
    decision: &Decision,
    environment: &Environment<'_>,
) -> Option<RowWrite> {
    let Answer::Permit(PermitAnswer::Given(permitted)) = &decision.answer else { return None };
    (environment.settings.format >= Format::RENDER_INPUTS).then(|| {
        let reads = context.ports.renderer.reads(permitted.version, &permitted.template);
        let inputs = RenderInputs::of(permitted, &reads, environment.library);
        records::render_inputs_write(customer, permitted.send, Some(&inputs))
    })
}

/// The answer in place of a permit, for which nothing is written: the send is to wait for admission, or its items are to be read first.
fn before_permit(context: &ShardContext, customer: &mut Customer, send: SendId) -> Option<Answer> {
    let plan = context.decide(None, |environment| customer.plan(send, environment))?;
    let lacks_items = plan.lacks_items;
    if context.admits_first.get()
        && !context.admissions.admit(send, plan, &*context.ports.courier, context.machine_now())
    {
        return Some(Answer::Done);
    }
    // Items are read only when it is the send's turn, so that prices are current; but no slot is held meanwhile. Should this fail, the
    // permit fails alike, and is set aside.
    let request = AssertUnwindSafe(|| context.decide(None, |environment| customer.item_request(send, environment)));
    let request = lacks_items.then(|| catch_unwind(request).ok()).flatten().flatten()?;
    context.admissions.forget(send);
    Some(Answer::Permit(PermitAnswer::Given(Box::new(request))))
}

/// The bounds of the customer that refused something in a decision.
fn full(decision: &Decision) -> impl Iterator<Item = Bound> {
    let rejected = match &decision.answer {
        Answer::Ingest(IngestAnswer::Rejected(rejection)) => Some(rejection.reason),
        _ => None,
    };
    let refused = decision.records.iter().filter_map(|record| match &record.verdict {
        Verdict::EntryRefused { reason, .. } | Verdict::NoSend { reason, .. } => Some(reason.code),
        _ => None,
    });
    rejected.into_iter().chain(refused).filter_map(Bound::of)
}

/// What a panic said, without the values that it quotes.
fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str).map(without_values));
    format!("the decision panicked: {}", text.unwrap_or_else(|| "no message".to_owned()))
}
