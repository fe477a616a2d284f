//! A customer in memory: receives commands, calls the pure core (`baton-customer`), and passes each decision to the
//! shard for replication. A decision may release *sends* (outbound messages). Each delivery attempt needs an
//! *admission* (capacity at a provider) and then a *permit* (a further decision that allows it).
//!
//! Invariant: commands are decided one at a time, in the order in which they were sent. Most are decided inline. A
//! command that must wait starts the customer's [actor](CustomerActor), and later commands go through its mailbox until
//! that is empty again.

mod actor;

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use actix::{Addr, Message};
use baton_customer::{
    CommandResponse, Customer, CustomerCommand, Decision, DecisionEnvironment, DeliveryPermit, FullQueuePolicy,
    IngestVerdict, PermitResponse, RenderInputs,
};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::SendId;
use baton_model::redaction::without_values;
use baton_model::text_id::CustomerId;
use baton_ports::replica::read_rows;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::feed::customers::{CustomerFeedEntry, FeedSubject};
use baton_storage::records::{self, CustomerRows, ReadRowError};
use baton_telemetry::trace::Trace;
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use jiff::Timestamp;
use tokio::sync::oneshot;

use self::actor::CustomerActor;
use crate::memory::CustomerFootprint;
use crate::merges;
use crate::ports::ShardLimit;
use crate::shard::context::ShardContext;
use crate::shard::counts::count_changes;
use crate::shard::dead_letter::{UndecidedCause, UndecidedCommand};
use crate::shard::in_flight::{CommandNumber, DecisionRows, PendingDecision, QueueChange};
use crate::shard::provider_ids;
use crate::standby::WarmStandby;

/// One customer in memory.
pub(crate) struct ActiveCustomer {
    pub(crate) id: CustomerId,
    pub(crate) context: Rc<ShardContext>,
    /// The customer's estimated memory use, which counts towards the shard's total.
    pub(crate) memory: CustomerFootprint,
    /// The number of commands that were admitted and have no response yet.
    in_flight: Cell<usize>,
    /// How many of the commands in flight are not decided yet.
    undecided: Cell<usize>,
    /// How many of those were admitted before an event got `retry`. Those that may be refused get it too, for their
    /// order.
    behind_refusal: Cell<usize>,
    /// The running actor, and the number of commands that it has yet to decide.
    mailbox: RefCell<Option<(Addr<CustomerActor>, usize)>>,
    state: RefCell<State>,
}

/// Counts one command as in flight until it is dropped.
pub(crate) struct BusyGuard(Rc<ActiveCustomer>);

/// Whether the customer's state has been loaded.
#[expect(clippy::large_enum_variant, reason = "nearly all are ready, and a box would cost each command a cache miss")]
enum State {
    /// The records are being read. The first command takes the receiver and waits for them.
    Loading(Option<oneshot::Receiver<LoadResult>>),
    /// The customer can decide.
    Ready(Customer),
    /// The records could not be read, or a decision failed. Nothing is decided until the shard reloads the customer.
    Faulted,
}

/// Resolves to a command when it can be tried again.
type DelayedCommand = LocalBoxFuture<'static, DecideCommand>;

/// The result of reading a customer from storage. `Ok(None)` means that the customer does not exist yet.
pub(crate) type LoadResult = Result<Option<Box<Customer>>, ReadRowError>;

/// A command for the customer to decide.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct DecideCommand {
    /// Identifies the command within the shard.
    pub(crate) number: CommandNumber,
    pub(crate) command: CustomerCommand,
    pub(crate) terms: DecisionTerms,
    /// Whether the customer has no other command in flight, so that all their earlier decisions are in storage.
    pub(crate) is_only_in_flight: bool,
    pub(crate) trace: Trace,
}

/// How a command is to be decided.
#[derive(Clone, Copy)]
pub(crate) struct DecisionTerms {
    /// The time as of which to decide, if the customer is working through stored events. `None` means now.
    pub(crate) at: Option<Timestamp>,
    pub(crate) when_full: FullQueuePolicy,
}

impl DecisionTerms {
    /// The terms of a command that nobody would send again.
    pub(crate) fn as_of(at: Option<Timestamp>) -> Self {
        Self { at, when_full: FullQueuePolicy::Keep }
    }
}

impl Drop for BusyGuard {
    fn drop(&mut self) {
        self.0.in_flight.update(|count| count - 1);
    }
}

impl ActiveCustomer {
    /// Creates a customer who starts to decide once their records arrive on `loaded`.
    pub(crate) fn new(
        id: CustomerId,
        context: Rc<ShardContext>,
        loaded: oneshot::Receiver<LoadResult>,
        memory: CustomerFootprint,
    ) -> Rc<Self> {
        let state = RefCell::new(State::Loading(Some(loaded)));
        Rc::new(Self {
            id,
            context,
            memory,
            in_flight: Cell::new(0),
            undecided: Cell::new(0),
            behind_refusal: Cell::new(0),
            mailbox: RefCell::default(),
            state,
        })
    }

    /// Admits a command, unless `queue_max` are undecided. The caller must then [run](Self::run) it.
    pub(crate) fn admit(self: &Rc<Self>, queue_max: usize) -> Option<BusyGuard> {
        (self.undecided.get() < queue_max).then(|| {
            self.undecided.update(|count| count + 1);
            self.in_flight.update(|count| count + 1);
            BusyGuard(Rc::clone(self))
        })
    }

    /// Returns the number of commands that have no response yet.
    pub(crate) fn in_flight(&self) -> usize {
        self.in_flight.get()
    }

    /// Gives the customer's rows to the warm standby, the cache that this node keeps as a follower. It catches panics,
    /// because it runs in the shard's actor.
    pub(crate) fn hand_off(&self, standby: &WarmStandby) {
        let rows = match &*self.state.borrow() {
            State::Ready(customer) if !customer.is_erased() => {
                catch_unwind(AssertUnwindSafe(|| CustomerRows::from_customer(customer))).ok()
            }
            _ => None,
        };
        standby.accept_hand_off(&self.id, self.context.epoch, rows);
    }

    /// Decides a command, or returns it to the shard undecided. Returns a future if the command must wait. A panic
    /// affects only this customer.
    fn step(self: &Rc<Self>, decide: DecideCommand) -> Option<DelayedCommand> {
        let number = decide.number;
        let state = &mut *self.state.borrow_mut();
        let wait = catch_unwind(AssertUnwindSafe(|| self.try_step(state, decide))).unwrap_or_else(|panic| {
            *state = self.fault("a command failed", &panic_message(panic.as_ref()));
            self.return_undecided(number, UndecidedCause::NotDecided);
            None
        });
        if wait.is_none() {
            self.undecided.update(|count| count - 1);
            self.behind_refusal.update(|count| count.saturating_sub(1));
        }
        wait
    }

    fn try_step(self: &Rc<Self>, state: &mut State, decide: DecideCommand) -> Option<DelayedCommand> {
        if let State::Loading(loaded) = state
            && let Some(loaded) = loaded.take()
        {
            return Some(Rc::clone(self).finish_loading(loaded).map(|()| decide).boxed_local());
        }
        let DecideCommand { number, command, terms, is_only_in_flight, trace } = decide;
        let State::Ready(customer) = state else {
            // The customer has faulted. The shard reloads them once they have no command in flight.
            self.return_undecided(number, UndecidedCause::NotDecided);
            return None;
        };
        let may_refuse = terms.when_full == FullQueuePolicy::Refuse;
        if may_refuse && self.behind_refusal.get() > 0 {
            self.context.enqueue(PendingDecision::without_writes(number, self.id.clone(), CommandResponse::Later));
            return None;
        }
        if is_only_in_flight {
            customer.evict_older_events();
        }
        if let CustomerCommand::Permit { send, .. } = command
            && let Some(response) = precheck_permit(&self.context, customer, send)
        {
            self.context.enqueue(PendingDecision::without_writes(number, self.id.clone(), response));
            return None;
        }
        let mut span = trace.child(span_name(&command));
        span.set("baton.shard", self.context.shard);
        let resume_with =
            move |command| move |()| DecideCommand { number, command, terms, is_only_in_flight: false, trace };
        match Self::decide(&self.context, customer, command.clone(), terms) {
            Ok((decision, _)) if decision.response == CommandResponse::EventsNeeded => {
                return Some(
                    Rc::clone(self).read_events(customer.events_on_disk()).map(resume_with(command)).boxed_local(),
                );
            }
            // The decision needs another time slice. Let the other customers on this thread run first.
            Ok((decision, _)) if decision.response == CommandResponse::Unfinished => {
                return Some(tokio::task::yield_now().map(resume_with(command)).boxed_local());
            }
            Ok((decision, mut rows)) => {
                if may_refuse && decision.response == CommandResponse::Later {
                    self.behind_refusal.set(self.undecided.get());
                }
                if !customer.is_erased() {
                    rows.writes.extend(provider_ids::row_for_command(&self.context, &self.id, &command));
                }
                merges::follow_up(&self.context, &self.id, &command, &decision, &mut rows.writes);
                let settles = if let CustomerCommand::Settle { send, .. } = command { Some(send) } else { None };
                let mut decided = self.pending_decision(number, decision, rows, settles);
                if terms.at.is_none() {
                    self.permit_ahead(state, &mut decided);
                }
                decided.commit = span.trace().child("commit");
                self.context.enqueue(decided);
            }
            Err(reason) => {
                span.fail("panic");
                *state = self.fault("a decision failed", &reason);
                self.return_undecided(number, UndecidedCause::Failed { command: Box::new(command), reason });
            }
        }
        None
    }

    /// Logs a failure and returns [`State::Faulted`].
    fn fault(&self, message: &str, reason: &str) -> State {
        tracing::error!(customer = %self.id.pseudonym(), shard = %self.context.shard, reason, "{message}");
        State::Faulted
    }

    async fn finish_loading(self: Rc<Self>, loaded: oneshot::Receiver<LoadResult>) {
        let state = match loaded.await {
            Ok(Ok(stored)) => {
                let customer = self.context.empty_sections.share(&self.id, stored.map(|customer| *customer));
                self.memory.set(customer.memory());
                State::Ready(customer)
            }
            Ok(Err(error)) => self.fault("the records of a customer could not be read", &error.to_string()),
            // The shard has stopped deciding, or has logged that it cannot read.
            Err(_) => State::Faulted,
        };
        self.state.replace(state);
    }

    /// Loads the customer's older events, which are only on disk. `inputs` is their range in the customer's history.
    async fn read_events(self: Rc<Self>, inputs: Range<u64>) {
        self.context.ports.observer.customers_read(1);
        let id = self.id.clone();
        let replica = Arc::clone(&self.context.ports.replica);
        let events = read_rows(replica, move |rows| records::load_events(rows, &id, inputs)).await;
        let state = &mut *self.state.borrow_mut();
        let State::Ready(customer) = state else { return };
        let result = match events {
            Ok(Ok(events)) => customer.load_events(events).map_err(|error| error.to_string()),
            Ok(Err(error)) => Err(error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if let Err(reason) = result {
            *state = self.fault("the events of a customer could not be read", &reason);
        }
    }

    /// Decides a command and encodes the decision as rows. If the core panics, it returns the panic message, and
    /// `customer` must not be used again.
    fn decide(
        context: &ShardContext,
        customer: &mut Customer,
        command: CustomerCommand,
        terms: DecisionTerms,
    ) -> Result<(Decision, DecisionRows), String> {
        let started = context.machine_now();
        let decide = || {
            context.with_environment(terms.at, |environment| {
                let before = customer.stats_baseline();
                let baseline = context.writes_feed.get().then(|| customer.feed_baseline());
                let decision = customer.apply_in_slices(command, environment, terms.when_full);
                let mut rows = DecisionRows::new(customer, &decision);
                rows.writes.extend(render_input_writes(context, customer.id(), &decision, environment));

                rows.writes.extend(records::address_writes(customer.id(), &decision.addresses));
                rows.writes.extend(records::set_writes(customer.id(), &decision.sets));
                if let Some(items) = baseline.and_then(|baseline| customer.feed_items(&baseline, &decision)) {
                    rows.feed = vec![CustomerFeedEntry {
                        subject: FeedSubject::Customer(customer.id().clone()),
                        at: decision.at,
                        items,
                    }];
                }

                rows.add_stats(&before, customer, &decision, environment);
                (decision, rows)
            })
        };
        let outcome = catch_unwind(AssertUnwindSafe(decide));
        context.ports.observer.decided(customer.id(), context.machine_now().since(started));
        let (decision, rows) = outcome.map_err(|panic| {
            context.ports.observer.decision_failed();
            panic_message(panic.as_ref())
        })?;
        for document in &decision.too_expensive {
            context.ports.observer.limit_exceeded(ShardLimit::DecisionBudget);
            context.ports.observer.rule_failed(document, customer.id());
        }
        Ok((decision, rows))
    }

    /// Decides the permits of the sends that were just released, if a provider admits them immediately. Release and
    /// permit then share one batch.
    fn permit_ahead(&self, state: &mut State, decided: &mut PendingDecision) {
        let State::Ready(customer) = state else { return };
        let released = |change: &QueueChange| match change {
            QueueChange::Release(send, queue) => Some((*send, queue.clone())),
            QueueChange::Withdraw(_) => None,
        };
        let released: Vec<_> = decided.outbox.iter().filter_map(released).collect();
        for (send, queue) in released {
            let context = &self.context;
            let Some(plan) = context.with_environment(None, |environment| customer.plan(send, environment)) else {
                continue;
            };
            if plan.lacks_items || !context.begin_early_attempt(send, queue) {
                context.admissions.keep_plan(send, plan);
                continue;
            }
            if !context.admissions.admit(send, plan.clone(), &*context.ports.courier, context.machine_now()) {
                context.cancel_early_attempt(send);
                context.admissions.keep_plan(send, plan);
                continue;
            }
            match Self::decide(
                &self.context,
                customer,
                CustomerCommand::Permit { send, epoch: self.context.epoch },
                DecisionTerms::as_of(None),
            ) {
                // The shard requests this permit again with an ordinary command, which can wait.
                Ok((decision, _))
                    if matches!(decision.response, CommandResponse::EventsNeeded | CommandResponse::Unfinished) =>
                {
                    self.context.cancel_early_attempt(send);
                }
                Ok((decision, rows)) => decided.add_permit(send, decision, rows),
                Err(reason) => {
                    // The send stays released. The shard requests the permit again, and sets that command aside as a
                    // dead letter if it also fails.
                    tracing::warn!(
                        customer = %self.id.pseudonym(),
                        shard = %self.context.shard,
                        reason,
                        "the final check before a delivery attempt failed"
                    );
                    self.context.cancel_early_attempt(send);
                    *state = State::Faulted;
                    return;
                }
            }
        }
        self.memory.set(customer.memory());
    }

    fn return_undecided(&self, number: CommandNumber, failure: UndecidedCause) {
        self.context.return_undecided(UndecidedCommand { number, customer: self.id.clone(), failure });
    }

    fn pending_decision(
        &self,
        command: CommandNumber,
        decision: Decision,
        rows: DecisionRows,
        settles: Option<SendId>,
    ) -> PendingDecision {
        for violation in &decision.wake_violations {
            self.context.ports.observer.wake_violation();
            tracing::error!(
                customer = %self.id.pseudonym(),
                enrolment = %violation.enrolment,
                detail = violation.detail,
                "the enrolment is stuck: no timer or event will resume it"
            );
        }
        for limit in exceeded_limits(&decision) {
            self.context.ports.observer.limit_exceeded(limit);
        }
        let changes = count_changes(&decision).collect();
        let Decision { response, timers, requests, .. } = decision;
        let DecisionRows { writes, outbox, facts, feed } = rows;
        let unwritten = PendingDecision::without_writes(command, self.id.clone(), response);
        PendingDecision { writes, changes, facts, feed, timers, outbox, requests, settles, ..unwritten }
    }
}

fn span_name(command: &CustomerCommand) -> &'static str {
    match command {
        CustomerCommand::Permit { .. } => "permit",
        CustomerCommand::Settle { .. } | CustomerCommand::NoteOutcome { .. } => "record outcome",
        _ => "decide",
    }
}

/// Returns the rows that store the template inputs of the decision's messages: the one that it permits, and those that
/// a bounce suppressed.
fn render_input_writes(
    context: &ShardContext,
    customer: &CustomerId,
    decision: &Decision,
    environment: &DecisionEnvironment<'_>,
) -> Vec<RowWrite> {
    let given = if let CommandResponse::Permit(PermitResponse::Given(permit)) = &decision.response {
        Some(&**permit)
    } else {
        None
    };
    let write = |permit: &DeliveryPermit| {
        let reads = permit
            .reads(environment.library, |version, template| context.ports.renderer.variables_used(version, template));
        let inputs = RenderInputs::from_permit(permit, &reads, environment.library);
        records::render_inputs_write(customer, permit.send, Some(&inputs))
    };
    given.into_iter().chain(&decision.suppressed).map(write).collect()
}

/// Returns a response that replaces the permit decision and writes nothing, if the send must wait for admission or its
/// catalog items must be read first. `None` means that the customer can decide.
fn precheck_permit(context: &ShardContext, customer: &mut Customer, send: SendId) -> Option<CommandResponse> {
    let plan = context.with_environment(None, |environment| customer.plan(send, environment))?;
    let lacks_items = plan.lacks_items;
    if context.requires_admission.get()
        && !context.admissions.admit(send, plan, &*context.ports.courier, context.machine_now())
    {
        return Some(CommandResponse::Done);
    }
    // Items are read only after admission, so that prices are current, but the provider's slot is freed meanwhile. If
    // this panics, the permit decision panics too and becomes a dead letter.
    let request =
        AssertUnwindSafe(|| context.with_environment(None, |environment| customer.item_request(send, environment)));
    let request = lacks_items.then(|| catch_unwind(request).ok()).flatten().flatten()?;
    context.admissions.forget(send);
    Some(CommandResponse::Permit(PermitResponse::Given(Box::new(request))))
}

/// Returns the per-customer limits that caused a rejection in this decision.
fn exceeded_limits(decision: &Decision) -> impl Iterator<Item = ShardLimit> {
    let rejected = match &decision.response {
        CommandResponse::Ingest(IngestVerdict::Rejected(rejection)) => Some(rejection.reason),
        _ => None,
    };
    let refused = decision.records.iter().filter_map(|record| match &record.verdict {
        DecisionOutcome::EntryRefused { reason, .. } | DecisionOutcome::NoSend { reason, .. } => Some(reason.code),
        _ => None,
    });
    rejected.into_iter().chain(refused).filter_map(ShardLimit::from_reason)
}

/// Returns the message of a panic, without the values that it quotes.
fn panic_message(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(ToString::to_string);
    let text = text.or_else(|| panic.downcast_ref::<String>().map(String::as_str).map(without_values));
    format!("the decision panicked: {}", text.unwrap_or_else(|| "no message".to_owned()))
}
