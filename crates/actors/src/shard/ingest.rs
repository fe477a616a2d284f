//! Taking events: each is a command to its customer; the call is answered when the last of them is.
//!
//! A shard that has enough to do lets calls wait for their turn. If it refused them they would soon be back, each to be read and refused
//! once more, and some would find others before them each time. A few small calls pass those that wait, so that an order is not held up by
//! a campaign; but never a call about the same customer.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use actix::{Context, Handler, Message};
use baton_customer::{CommandResponse, CustomerCommand, EventRejection, IngestVerdict};
use baton_model::event::Event;
use baton_model::format::DataFormat;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::events::{Acceptance, EventAnswer, IngestEvent, RetryReason, WhenParked};
use baton_ports::routing::RETRY_WITHOUT_LEADER;
use baton_telemetry::trace::Trace;
use tokio::sync::oneshot;

use crate::ports::Bound;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// When a client may try again after a customer's bound was full: by then a batch or two have been applied.
const RETRY_AFTER_BUSY: Duration = Duration::from_millis(20);

/// The same for the shard's bounds: that takes many batches, and refusing costs something, too.
const RETRY_AFTER_SHARD_BUSY: Duration = Duration::from_secs(1);

/// When a client may try again while this node is about to decide, or transfers leadership: that takes no election.
pub(crate) const RETRY_DURING_TRANSFER: Duration = Duration::from_millis(5);

/// When a client may try again while a customer is parked: a person must act first.
const RETRY_AFTER_PARKED: Duration = Duration::from_secs(30);

/// The most events of a call that may pass others: what a service says of one thing that has happened.
const SMALL_CALL_EVENTS_MAX: usize = 4;

/// Events of this shard, in order.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct Ingest {
    pub(crate) events: Vec<IngestEvent>,
    pub(crate) parked: WhenParked,
    pub(crate) trace: Trace,
    pub(crate) done: oneshot::Sender<Vec<EventAnswer>>,
}

impl Ingest {
    /// Answers each event alike. Whoever asked may be gone: the answer is then of no use to anybody.
    fn refuse(self, answer: EventAnswer) {
        let _ = self.done.send(vec![answer; self.events.len()]);
    }
}

/// Calls that wait for their turn, in the order in which they came.
#[derive(Default)]
pub(crate) struct Turns {
    calls: VecDeque<(MachineTime, Ingest)>,
    events: usize,
    /// Each call that has passed holds it until it is answered.
    passing: Rc<()>,
}

impl Turns {
    fn add(&mut self, now: MachineTime, call: Ingest) {
        self.events += call.events.len();
        self.calls.push_back((now, call));
    }

    /// Lets a call pass those that wait, if it may and fewer than so many do.
    fn pass(&self, call: &Ingest, passing_max: usize) -> Option<Rc<()>> {
        let is_about = |waiting: &IngestEvent| call.events.iter().any(|event| event.customer == waiting.customer);
        let may_pass = call.events.len() <= SMALL_CALL_EVENTS_MAX
            && Rc::strong_count(&self.passing) <= passing_max
            && !self.calls.iter().flat_map(|(_, waiting)| &waiting.events).any(is_about);
        may_pass.then(|| Rc::clone(&self.passing))
    }

    /// Since when the next call waits.
    fn next_since(&mut self) -> Option<MachineTime> {
        // Whoever asked has given up while this waited, and asks again: to decide it all the same would make others wait until they
        // give up as well.
        while self.calls.front().is_some_and(|(_, call)| call.done.is_closed()) {
            self.next();
        }
        self.calls.front().map(|(since, _)| *since)
    }

    fn next(&mut self) -> Option<Ingest> {
        let (_, call) = self.calls.pop_front()?;
        self.events -= call.events.len();
        Some(call)
    }

    /// Events that wait.
    pub(crate) fn events(&self) -> usize {
        self.events
    }
}

/// A call whose answers come in one by one.
struct Call {
    answers: Vec<Option<EventAnswer>>,
    open: usize,
    done: Option<oneshot::Sender<Vec<EventAnswer>>>,
    /// Customers of whom an event was not taken: their later ones must wait until it is sent again.
    broken: BTreeSet<CustomerId>,
    _pass: Option<Rc<()>>,
}

impl Call {
    fn answer(&mut self, index: usize, customer: &CustomerId, answer: EventAnswer) {
        if matches!(answer, EventAnswer::Retry { .. } | EventAnswer::Unknown) {
            self.broken.insert(customer.clone());
        }
        self.answers[index] = Some(answer);
        self.open -= 1;
        if self.open == 0
            && let Some(done) = self.done.take()
        {
            let answers = self.answers.drain(..).map(|answer| answer.unwrap_or(EventAnswer::Unknown)).collect();
            // The caller may have given up; its events are taken all the same.
            let _ = done.send(answers);
        }
    }
}

/// `retry` with the wait that fits the reason.
pub(crate) fn retry(reason: RetryReason) -> EventAnswer {
    let after = match reason {
        RetryReason::NoLeader | RetryReason::DiskFull | RetryReason::ClockStepping => RETRY_WITHOUT_LEADER,
        RetryReason::CustomerBusy | RetryReason::Predecessor => RETRY_AFTER_BUSY,
        RetryReason::NoDocuments | RetryReason::ShardBusy => RETRY_AFTER_SHARD_BUSY,
        RetryReason::CustomerParked => RETRY_AFTER_PARKED,
    };
    EventAnswer::Retry { reason, after }
}

impl Handler<Ingest> for ShardActor {
    type Result = ();

    fn handle(&mut self, ingest: Ingest, ctx: &mut Context<Self>) {
        self.ports.traffic.note_call(self.ports.clock.machine_now());
        match (&self.walk, self.deciding()) {
            (Some(_), _) => ingest.refuse(retry(RetryReason::ClockStepping)),
            (None, None) => ingest.refuse(self.no_leader()),
            (None, Some(_)) if self.is_full() => ingest.refuse(retry(RetryReason::ShardBusy)),
            (None, Some(context)) => {
                let is_busy = self.turns.events() > 0 || self.in_flight.len() >= self.config.commands_in_flight_max;
                match is_busy.then(|| self.turns.pass(&ingest, self.config.passing_calls_max)).flatten() {
                    None => self.turns.add(context.machine_now(), ingest),
                    pass => self.take_events(&context, ingest, pass, ctx),
                }
                self.start_waiting_calls(&context, ctx);
            }
        }
    }
}

impl ShardActor {
    /// The answer while nothing new is decided here.
    fn no_leader(&self) -> EventAnswer {
        let is_changing = self.transfers.is_in_progress() || self.activation.course.is_activating();
        let after = if is_changing { RETRY_DURING_TRANSFER } else { RETRY_WITHOUT_LEADER };
        EventAnswer::Retry { reason: RetryReason::NoLeader, after }
    }

    /// Begins calls in their order as long as not too much is in flight, and refuses those that have waited for too long.
    pub(super) fn start_waiting_calls(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if self.walk.is_some() {
            return;
        }
        let now = context.machine_now();
        while let Some(since) = self.turns.next_since() {
            let is_late = now.since(since) > self.config.turn_wait_max;
            if !is_late && self.in_flight.len() >= self.config.commands_in_flight_max {
                return;
            }
            let Some(call) = self.turns.next() else { return };
            if is_late {
                self.ports.observer.refused(Bound::ShardQueue);
                call.refuse(retry(RetryReason::ShardBusy));
            } else {
                self.take_events(context, call, None, ctx);
            }
        }
    }

    /// Nothing new is decided here for now: whoever waits is told to try again.
    pub(super) fn refuse_waiting_calls(&mut self) {
        let answer = self.no_leader();
        while let Some(call) = self.turns.next() {
            call.refuse(answer.clone());
        }
    }

    fn take_events(&mut self, context: &Rc<ShardContext>, call: Ingest, pass: Option<Rc<()>>, ctx: &mut Context<Self>) {
        let Ingest { events, parked, trace, done } = call;
        let stores = parked == WhenParked::Store && context.format() >= DataFormat::PARKED_EVENTS;
        let is_catching_up = self.is_catching_up();
        let open = events.len();
        let call = Call { answers: vec![None; open], open, done: Some(done), broken: BTreeSet::new(), _pass: pass };
        let call = Rc::new(RefCell::new(call));
        for (index, IngestEvent { customer, event }) in events.into_iter().enumerate() {
            if call.borrow().broken.contains(&customer) {
                call.borrow_mut().answer(index, &customer, retry(RetryReason::Predecessor));
                continue;
            }
            let reply_call = Rc::clone(&call);
            let reply_customer = customer.clone();
            let reply: Reply = Box::new(move |_, _, fate| {
                reply_call.borrow_mut().answer(index, &reply_customer, event_answer(fate));
            });
            match self.backlogs.in_the_way(&customer) {
                _ if is_catching_up => self.collect(context, (&customer, event), reply, ctx),
                Some(_) if stores => self.defer(context, (&customer, event), reply, ctx),
                Some(reason) => reply(self, ctx, Fate::Retry(reason)),
                None => {
                    let reply = if stores { or_defer(context, &customer, &event, reply) } else { reply };
                    let command = CustomerCommand::Ingest(Box::new(event));
                    trace.clone().sync_scope(|| self.send(context, &customer, command, reply, ctx));
                }
            }
        }
        self.take_given_back(context, ctx);
        self.propose_batches(context, ctx);
    }
}

/// A reply that stores the event first if its customer turns out to be parked.
fn or_defer(context: &Rc<ShardContext>, customer: &CustomerId, event: &Event, reply: Reply) -> Reply {
    let context = Rc::clone(context);
    let customer = customer.clone();
    let event = event.clone();
    Box::new(move |actor, ctx, fate| match fate {
        Fate::Retry(RetryReason::CustomerParked) if actor.leads_with(&context) => {
            actor.defer(&context, (&customer, event), reply, ctx);
        }
        fate => reply(actor, ctx, fate),
    })
}

/// What the client is told.
fn event_answer(fate: Fate) -> EventAnswer {
    match fate {
        Fate::Applied(CommandResponse::Ingest(answer), position) => match answer {
            IngestVerdict::Accepted => EventAnswer::Accepted(position.into()),
            IngestVerdict::Warned(warning) => EventAnswer::Accepted(Acceptance { position, warnings: vec![warning] }),
            IngestVerdict::Duplicate => EventAnswer::Duplicate,
            IngestVerdict::Rejected(rejection) => rejected(rejection),
        },
        Fate::Applied(CommandResponse::Erased(tombstone), _) => rejected(EventRejection::from_tombstone(&tombstone)),
        Fate::Applied(other, _) => internal(format!("unexpected response to an event: {other:?}")),
        Fate::Retry(reason) => retry(reason),
        Fate::Unknown(_) => EventAnswer::Unknown,
        Fate::Failed(detail) => internal(detail),
    }
}

fn rejected(rejection: EventRejection) -> EventAnswer {
    let EventRejection { reason, field, detail } = rejection;
    EventAnswer::Rejected { reason: Reason::new(reason, detail), field: Some(field).filter(|field| !field.is_empty()) }
}

fn internal(detail: String) -> EventAnswer {
    EventAnswer::Rejected { reason: Reason::new(ReasonCode::Internal, detail), field: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_call_that_was_given_up_is_passed_over() {
        let at = |millis| MachineTime(Duration::from_millis(millis));
        let mut turns = Turns::default();
        let (given_up, _) = oneshot::channel();
        let (done, _waits) = oneshot::channel();
        let call = |done| Ingest { events: Vec::new(), parked: WhenParked::Retry, trace: Trace::default(), done };
        turns.add(at(1), call(given_up));
        turns.add(at(2), call(done));
        assert_eq!(turns.next_since(), Some(at(2)), "how long the first waited says nothing about the second");
        assert!(turns.next().is_some() && turns.next_since().is_none());
    }
}
