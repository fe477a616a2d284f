//! One active customer: receives a command, asks the core, and hands the decision to its shard's writer.
//!
//! Invariant: commands are decided one at a time, in the order in which they were sent. Most are decided in place. A command that must
//! wait starts the customer's [actor](CustomerActor), and later commands go through its mailbox until that is empty again.

mod actor;

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use actix::{Addr, Message};
use baton_customer::{
    CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, DeliveryPermit, IngestVerdict,
    PermitResponse, RenderInputs,
};
use baton_model::decision::DecisionOutcome;
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::redaction::without_values;
use baton_model::text_id::CustomerId;
use baton_ports::replica::read_rows;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::feed::customers::{CustomerEntry, FeedSubject};
use baton_storage::records::{self, CustomerRows};
use baton_telemetry::trace::Trace;
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use jiff::Timestamp;
use tokio::sync::oneshot;

use self::actor::CustomerActor;
use crate::memory::Footprint;
use crate::merges;
use crate::ports::Bound;
use crate::shard::context::ShardContext;
use crate::shard::counts::changes;
use crate::shard::dead_letter::{Failure, Undecided};
use crate::shard::decided::{CommandNumber, Decided, QueueChange, Written};
use crate::shard::provider_ids;
use crate::standby::WarmStandby;

/// One customer in memory.
pub(crate) struct ActiveCustomer {
    pub(crate) id: CustomerId,
    pub(crate) context: Rc<ShardContext>,
    /// What the customer takes, for its shard to see.
    pub(crate) memory: Footprint,
    /// The commands that were sent and are not answered yet.
    in_flight: Cell<usize>,
    /// Those of them that are not decided yet.
    undecided: Cell<usize>,
    /// The running actor, and the number of commands that it has yet to decide.
    mailbox: RefCell<Option<(Addr<CustomerActor>, usize)>>,
    state: RefCell<State>,
}

/// Counts one command as in flight until it is dropped.
pub(crate) struct BusyGuard(Rc<ActiveCustomer>);

/// Whether the customer's records are here.
#[expect(clippy::large_enum_variant, reason = "nearly all are ready, and a box would cost each command a cache miss")]
enum State {
    /// They are being read.
    Loading(Option<oneshot::Receiver<Loaded>>),
    /// They are here.
    Ready(Customer),
    /// They could not be read, or a decision failed. Nothing is decided until the shard loads the customer again.
    Faulted,
}

/// Resolves to a command when it can be tried again.
type Wait = LocalBoxFuture<'static, Decide>;

/// What was read of a customer: `None` if there is nothing.
pub(crate) type Loaded = Result<Option<Box<Customer>>, String>;

/// Asks the customer to decide about a command.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Decide {
    /// What the shard knows it by.
    pub(crate) number: CommandNumber,
    /// The command.
    pub(crate) command: CustomerCommand,
    /// The instant to decide at, if the customer is behind; else now.
    pub(crate) at: Option<Timestamp>,
    /// Nothing else of the customer is in flight: what was decided before is on disk.
    pub(crate) alone: bool,
    pub(crate) trace: Trace,
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        self.0.in_flight.update(|count| count - 1);
    }
}

impl ActiveCustomer {
    /// A customer who decides as soon as the records have come over `loaded`.
    pub(crate) fn new(
        id: CustomerId,
        context: Rc<ShardContext>,
        loaded: oneshot::Receiver<Loaded>,
        memory: Footprint,
    ) -> Rc<Self> {
        let (in_flight, undecided, mailbox) = Default::default();
        let state = RefCell::new(State::Loading(Some(loaded)));
        Rc::new(Self { id, context, memory, in_flight, undecided, mailbox, state })
    }

    /// Admits a command, unless `queue_max` are undecided. The caller must then have it [run](Self::run).
    pub(crate) fn admit(self: &Rc<Self>, queue_max: usize) -> Option<BusyGuard> {
        (self.undecided.get() < queue_max).then(|| {
            self.undecided.update(|count| count + 1);
            self.in_flight.update(|count| count + 1);
            BusyGuard(Rc::clone(self))
        })
    }

    /// The number of commands that are not answered yet.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.get()
    }

    /// Gives the customer's rows to the warm standby. It runs in the shard's actor, which a panic must not stop.
    pub(crate) fn hand_off(&self, standby: &WarmStandby) {
        let rows = match &*self.state.borrow() {
            State::Ready(customer) if !customer.is_erased() => {
                catch_unwind(AssertUnwindSafe(|| CustomerRows::of(customer))).ok()
            }
            _ => None,
        };
        standby.take_hand_off(&self.id, self.context.epoch, rows);
    }

    /// Decides a command or gives it back, unless it must wait. A panic affects only this customer.
    fn step(self: &Rc<Self>, decide: Decide) -> Option<Wait> {
        let number = decide.number;
        let state = &mut *self.state.borrow_mut();
        let wait = catch_unwind(AssertUnwindSafe(|| self.try_step(state, decide))).unwrap_or_else(|panic| {
            *state = self.fault("a command failed", &panic_text(panic.as_ref()));
            self.give_back(number, Failure::NotDecided);
            None
        });
        self.undecided.update(|count| count - usize::from(wait.is_none()));
        wait
    }

    fn try_step(self: &Rc<Self>, state: &mut State, decide: Decide) -> Option<Wait> {
        if let State::Loading(loaded) = state
            && let Some(loaded) = loaded.take()
        {
            return Some(Rc::clone(self).take_records(loaded).map(|()| decide).boxed_local());
        }
        let Decide { number, command, at, alone, trace } = decide;
        let State::Ready(customer) = state else {
            // The state is not to be trusted: the shard loads the customer again once nothing is in flight.
            self.give_back(number, Failure::NotDecided);
            return None;
        };
        if alone {
            customer.evict_older_events();
        }
        if let CustomerCommand::Permit { send, .. } = command
            && let Some(answer) = before_permit(&self.context, customer, send)
        {
            self.context.enqueue(Decided::unwritten(number, self.id.clone(), answer));
            return None;
        }
        let mut span = trace.child(span_name(&command));
        span.set("baton.shard", self.context.shard);
        let again = move |command| move |()| Decide { number, command, at, alone: false, trace };
        match Self::decide(&self.context, customer, command.clone(), at) {
            Ok((decision, _)) if decision.response == CommandResponse::EventsNeeded => {
                return Some(Rc::clone(self).read_events(customer.events_on_disk()).map(again(command)).boxed_local());
            }
            // Other customers of this thread get their turn.
            Ok((decision, _)) if decision.response == CommandResponse::Unfinished => {
                return Some(tokio::task::yield_now().map(again(command)).boxed_local());
            }
            Ok((decision, mut written)) => {
                if !customer.is_erased() {
                    written.writes.extend(provider_ids::row(&self.context, &self.id, &command));
                }
                merges::follow_up(&self.context, &self.id, &command, &decision, &mut written.writes);
                let settles = if let CustomerCommand::Settle { send, .. } = command { Some(send) } else { None };
                let mut decided = self.decided(number, decision, written, settles);
                if at.is_none() {
                    self.permit_ahead(state, &mut decided);
                }
                decided.commit = span.trace().child("commit");
                self.context.enqueue(decided);
            }
            Err(reason) => {
                span.fail("panic");
                *state = self.fault("a decision failed", &reason);
                self.give_back(number, Failure::Failed { command: Box::new(command), reason });
            }
        }
        None
    }

    /// Logs a failure, and returns the state that follows it.
    fn fault(&self, message: &str, reason: &str) -> State {
        tracing::error!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "{message}");
        State::Faulted
    }

    async fn take_records(self: Rc<Self>, loaded: oneshot::Receiver<Loaded>) {
        let state = match loaded.await {
            Ok(Ok(stored)) => {
                let customer = self.context.empty_sections.share(&self.id, stored.map(|customer| *customer));
                self.memory.set(customer.memory());
                State::Ready(customer)
            }
            Ok(Err(reason)) => self.fault("the records of a customer could not be read", &reason),
            // The epoch has ended, or the shard has logged that it cannot read.
            Err(_) => State::Faulted,
        };
        self.state.replace(state);
    }

    /// Reads the events that are only on disk.
    async fn read_events(self: Rc<Self>, inputs: Range<u64>) {
        self.context.ports.observer.read(1);
        let id = self.id.clone();
        let replica = Arc::clone(&self.context.ports.replica);
        let events = read_rows(replica, move |rows| records::load_events(rows, &id, inputs)).await;
        let state = &mut *self.state.borrow_mut();
        let State::Ready(customer) = state else { return };
        let taken = match events {
            Ok(Ok(events)) => customer.load_events(events).map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(reason) = taken {
            *state = self.fault("the events of a customer could not be read", &reason);
        }
    }

    /// Decides, and turns the decision into rows. A panic of the core is caught: the state it left is not used again.
    fn decide(
        context: &ShardContext,
        customer: &mut Customer,
        command: CustomerCommand,
        at: Option<Timestamp>,
    ) -> Result<(Decision, Written), String> {
        let started = context.machine_now();
        let decide = || {
            context.decide(at, |environment| {
                let before = context.counts.get().then(|| customer.stats_baseline());
                let baseline = context.writes_feed.get().then(|| customer.feed_baseline());
                let decision = customer.apply_in_slices(command, environment);
                let format = context.conversion.get().format(environment.settings.format);
                let mut written = Written::of(customer, &decision, format);
                written.writes.extend(render_inputs(context, customer.id(), &decision, environment));
                if context.keeps_index.get() {
                    written.writes.extend(records::address_writes(customer.id(), &decision.addresses));
                }
                if let Some(items) = baseline.and_then(|baseline| customer.feed_items(&baseline, &decision)) {
                    written.feed = vec![CustomerEntry {
                        subject: FeedSubject::Customer(customer.id().clone()),
                        at: decision.at,
                        items,
                    }];
                }
                if let Some(before) = before {
                    written.count(&before, customer, &decision, environment);
                }
                (decision, written)
            })
        };
        let outcome = catch_unwind(AssertUnwindSafe(decide));
        context.ports.observer.decided(customer.id(), context.machine_now().since(started));
        let (decision, written) = outcome.map_err(|panic| panic_text(panic.as_ref()))?;
        for document in &decision.too_expensive {
            context.ports.observer.refused(Bound::DecisionBudget);
            context.ports.observer.rule_failed(document, customer.id());
        }
        Ok((decision, written))
    }

    /// Permits the sends that were just released, as far as providers admit them at once: release and permit are then one batch
    /// instead of two.
    fn permit_ahead(&self, state: &mut State, decided: &mut Decided) {
        let State::Ready(customer) = state else { return };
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
            match Self::decide(
                &self.context,
                customer,
                CustomerCommand::Permit { send, epoch: self.context.epoch },
                None,
            ) {
                // The shard asks again, and then they are read.
                Ok((decision, _))
                    if matches!(decision.response, CommandResponse::EventsNeeded | CommandResponse::Unfinished) =>
                {
                    self.context.give_up_attempt(send);
                }
                Ok((decision, written)) => decided.permit(send, decision, written),
                Err(reason) => {
                    // The send stays released: the shard asks again, and sets that command aside if it fails again.
                    tracing::warn!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "the final check before a delivery attempt failed");
                    self.context.give_up_attempt(send);
                    *state = State::Faulted;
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
        let Decision { response: answer, timers, requests, .. } = decision;
        let Written { writes, outbox, facts, feed } = written;
        let unwritten = Decided::unwritten(command, self.id.clone(), answer);
        Decided { writes, changes, facts, feed, timers, outbox, requests, settles, ..unwritten }
    }
}

fn span_name(command: &CustomerCommand) -> &'static str {
    match command {
        CustomerCommand::Permit { .. } => "permit",
        CustomerCommand::Settle { .. } | CustomerCommand::NoteOutcome { .. } => "record outcome",
        _ => "decide",
    }
}

/// The rows of what messages are rendered from: that of a permit, and those that a bounce stopped.
fn render_inputs(
    context: &ShardContext,
    customer: &CustomerId,
    decision: &Decision,
    environment: &DecisionEnvironment<'_>,
) -> Vec<RowWrite> {
    if environment.settings.format < DataFormat::RENDER_INPUTS {
        return Vec::new();
    }
    let given = if let CommandResponse::Permit(PermitResponse::Given(permitted)) = &decision.response {
        Some(&**permitted)
    } else {
        None
    };
    let write = |permitted: &DeliveryPermit| {
        let reads = context.ports.renderer.reads(permitted.version, &permitted.template);
        let inputs = RenderInputs::from_permit(permitted, &reads, environment.library);
        records::render_inputs_write(customer, permitted.send, Some(&inputs))
    };
    given.into_iter().chain(&decision.suppressed).map(write).collect()
}

/// The answer in place of a permit, for which nothing is written: the send is to wait for admission, or its items are to be read first.
fn before_permit(context: &ShardContext, customer: &mut Customer, send: SendId) -> Option<CommandResponse> {
    let plan = context.decide(None, |environment| customer.plan(send, environment))?;
    let lacks_items = plan.lacks_items;
    if context.admits_first.get()
        && !context.admissions.admit(send, plan, &*context.ports.courier, context.machine_now())
    {
        return Some(CommandResponse::Done);
    }
    // Items are read only when it is the send's turn, so that prices are current; but no slot is held meanwhile. Should this fail, the
    // permit fails alike, and is set aside.
    let request = AssertUnwindSafe(|| context.decide(None, |environment| customer.item_request(send, environment)));
    let request = lacks_items.then(|| catch_unwind(request).ok()).flatten().flatten()?;
    context.admissions.forget(send);
    Some(CommandResponse::Permit(PermitResponse::Given(Box::new(request))))
}

/// The bounds of the customer that refused something in a decision.
fn full(decision: &Decision) -> impl Iterator<Item = Bound> {
    let rejected = match &decision.response {
        CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) => Some(rejection.reason),
        _ => None,
    };
    let refused = decision.records.iter().filter_map(|record| match &record.verdict {
        DecisionOutcome::EntryRefused { reason, .. } | DecisionOutcome::NoSend { reason, .. } => Some(reason.code),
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
