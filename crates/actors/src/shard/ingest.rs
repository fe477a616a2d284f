//! Ingests events. Each event of a *call* becomes a command to its customer, and the call gets its response when the
//! last command ends.
//!
//! A busy shard queues calls. Rejected calls would soon return, to be parsed and rejected again, and some would starve.
//! A few small calls may overtake the queue, so that a campaign does not delay an order, but they never overtake a call
//! for the same customer.

use std::cell::RefCell;
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::time::Duration;

use actix::{Context, Handler, Message};
use baton_customer::{CommandResponse, CustomerCommand, EventRejection, FullQueuePolicy, IngestVerdict};
use baton_model::event::Event;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::events::{EventAcceptance, EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::routing::RETRY_WITHOUT_LEADER;
use baton_telemetry::trace::Trace;
use tokio::sync::oneshot;

use crate::customer::DecisionTerms;
use crate::ports::ShardLimit;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};

/// The client's wait after a customer's queue was full, long enough for a batch or two.
const RETRY_AFTER_BUSY: Duration = Duration::from_millis(20);

/// The client's wait after the shard's queue was full. Draining it takes many batches, and rejections also cost time.
const RETRY_AFTER_SHARD_BUSY: Duration = Duration::from_secs(1);

/// The client's wait while this node activates the shard or transfers leadership. It is short because no election is
/// needed.
pub(crate) const RETRY_DURING_TRANSFER: Duration = Duration::from_millis(5);

/// The client's wait for a parked customer, whose decisions are suspended until an operator acts.
const RETRY_AFTER_PARKED: Duration = Duration::from_secs(30);

/// The most events in a call that may overtake: about as many as a service sends for one action.
const SMALL_CALL_EVENTS_MAX: usize = 4;

/// A call with events for this shard, in order. `done` receives one result per event.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct IngestCall {
    pub(crate) events: Vec<IngestEvent>,
    pub(crate) parked: ParkedEventPolicy,
    pub(crate) trace: Trace,
    pub(crate) done: oneshot::Sender<Vec<EventOutcome>>,
}

impl IngestCall {
    /// Responds with the same result for every event, unless the caller has gone.
    fn refuse(self, result: EventOutcome) {
        let _ = self.done.send(vec![result; self.events.len()]);
    }
}

/// The calls that wait to be started, oldest first, with their arrival times.
#[derive(Default)]
pub(crate) struct CallQueue {
    calls: VecDeque<(MachineTime, IngestCall)>,
    events: usize,
    /// Counts the overtaking calls in flight: each holds a clone until it has its response.
    overtaking: Rc<()>,
}

impl CallQueue {
    fn push(&mut self, now: MachineTime, call: IngestCall) {
        self.events += call.events.len();
        self.calls.push_back((now, call));
    }

    /// Returns a token if the call may overtake the queue, and fewer than `overtaking_max` others are doing so.
    fn try_overtake(&self, call: &IngestCall, overtaking_max: usize) -> Option<Rc<()>> {
        let shares_customer =
            |waiting: &IngestEvent| call.events.iter().any(|event| event.customer == waiting.customer);
        let may_overtake = call.events.len() <= SMALL_CALL_EVENTS_MAX
            && Rc::strong_count(&self.overtaking) <= overtaking_max
            && !self.calls.iter().flat_map(|(_, waiting)| &waiting.events).any(shares_customer);
        may_overtake.then(|| Rc::clone(&self.overtaking))
    }

    /// Drops abandoned calls from the front, and returns when the next call arrived.
    fn oldest_arrival(&mut self) -> Option<MachineTime> {
        // The client of an abandoned call retries it. Deciding it anyway would delay other calls until they time out
        // too.
        while self.calls.front().is_some_and(|(_, call)| call.done.is_closed()) {
            self.pop();
        }
        self.calls.front().map(|(since, _)| *since)
    }

    fn pop(&mut self) -> Option<IngestCall> {
        let (_, call) = self.calls.pop_front()?;
        self.events -= call.events.len();
        Some(call)
    }

    /// Returns the number of events in the queued calls.
    pub(crate) fn events(&self) -> usize {
        self.events
    }
}

/// A started call, which collects the results of its events.
struct RunningCall {
    results: Vec<Option<EventOutcome>>,
    remaining: usize,
    done: Option<oneshot::Sender<Vec<EventOutcome>>>,
    /// Customers with an event that must be sent again. Their later events in this call get `retry`, to keep the order.
    blocked: BTreeSet<CustomerId>,
    _overtaking: Option<Rc<()>>,
}

impl RunningCall {
    fn set_result(&mut self, index: usize, customer: &CustomerId, result: EventOutcome) {
        if matches!(result, EventOutcome::Retry { .. } | EventOutcome::Unknown) {
            self.blocked.insert(customer.clone());
        }
        self.results[index] = Some(result);
        self.remaining -= 1;
        if self.remaining == 0
            && let Some(done) = self.done.take()
        {
            let results = self.results.drain(..).map(|result| result.unwrap_or(EventOutcome::Unknown)).collect();
            // The caller may have given up. Its events are ingested regardless.
            let _ = done.send(results);
        }
    }
}

/// Returns a `retry` result with the wait that suits `reason`.
pub(crate) fn retry(reason: RetryReason) -> EventOutcome {
    let after = match reason {
        RetryReason::NoLeader | RetryReason::DiskFull | RetryReason::ClockStepping => RETRY_WITHOUT_LEADER,
        RetryReason::CustomerBusy | RetryReason::Predecessor => RETRY_AFTER_BUSY,
        RetryReason::NoDocuments | RetryReason::ClusterReplaced | RetryReason::ShardBusy => RETRY_AFTER_SHARD_BUSY,
        RetryReason::CustomerParked => RETRY_AFTER_PARKED,
    };
    EventOutcome::Retry { reason, after }
}

impl Handler<IngestCall> for ShardActor {
    type Result = ();

    fn handle(&mut self, ingest: IngestCall, ctx: &mut Context<Self>) {
        self.ports.traffic.record_call(self.ports.clock.machine_now());
        match (&self.clock_step, self.deciding_context()) {
            (Some(_), _) => ingest.refuse(retry(RetryReason::ClockStepping)),
            (None, None) => ingest.refuse(self.no_leader()),
            (None, Some(_)) if self.is_full() => ingest.refuse(retry(RetryReason::ShardBusy)),
            (None, Some(context)) => {
                let is_busy =
                    self.call_queue.events() > 0 || self.in_flight.len() >= self.config.commands_in_flight_max;
                match is_busy.then(|| self.call_queue.try_overtake(&ingest, self.config.overtaking_calls_max)).flatten()
                {
                    None => self.call_queue.push(context.machine_now(), ingest),
                    overtaking => self.start_call(&context, ingest, overtaking, ctx),
                }
                self.start_waiting_calls(&context, ctx);
            }
        }
    }
}

impl ShardActor {
    /// Returns the result of an event while the shard accepts no commands on this node.
    fn no_leader(&self) -> EventOutcome {
        let is_changing = self.transfers.is_in_progress() || self.activation.leadership.is_activating();
        let after = if is_changing { RETRY_DURING_TRANSFER } else { RETRY_WITHOUT_LEADER };
        EventOutcome::Retry { reason: RetryReason::NoLeader, after }
    }

    /// Starts queued calls in order, up to the limit on commands in flight, and rejects those that have waited too
    /// long.
    pub(super) fn start_waiting_calls(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if self.clock_step.is_some() {
            return;
        }
        let now = context.machine_now();
        while let Some(since) = self.call_queue.oldest_arrival() {
            let is_late = now.since(since) > self.config.call_wait_max;
            if !is_late && self.in_flight.len() >= self.config.commands_in_flight_max {
                return;
            }
            let Some(call) = self.call_queue.pop() else { return };
            if is_late {
                self.ports.observer.limit_exceeded(ShardLimit::ShardQueue);
                call.refuse(retry(RetryReason::ShardBusy));
            } else {
                self.start_call(context, call, None, ctx);
            }
        }
    }

    /// Responds `retry` to all queued calls, when the shard stops accepting commands.
    pub(super) fn refuse_waiting_calls(&mut self) {
        let result = self.no_leader();
        while let Some(call) = self.call_queue.pop() {
            call.refuse(result.clone());
        }
    }

    fn start_call(
        &mut self,
        context: &Rc<ShardContext>,
        call: IngestCall,
        overtaking: Option<Rc<()>>,
        ctx: &mut Context<Self>,
    ) {
        let IngestCall { events, parked, trace, done } = call;
        let stores = parked == ParkedEventPolicy::Store;
        let is_catching_up = self.is_catching_up();
        let remaining = events.len();
        let call = RunningCall {
            results: vec![None; remaining],
            remaining,
            done: Some(done),
            blocked: BTreeSet::new(),
            _overtaking: overtaking,
        };
        let call = Rc::new(RefCell::new(call));
        for (index, IngestEvent { customer, event }) in events.into_iter().enumerate() {
            if call.borrow().blocked.contains(&customer) {
                call.borrow_mut().set_result(index, &customer, retry(RetryReason::Predecessor));
                continue;
            }
            let reply_call = Rc::clone(&call);
            let reply_customer = customer.clone();
            let reply: ReplyFn = Box::new(move |_, _, outcome| {
                reply_call.borrow_mut().set_result(index, &reply_customer, event_result(outcome));
            });
            match self.backlogs.retry_reason(&customer) {
                _ if is_catching_up => self.store_during_catch_up(context, &customer, event, reply, ctx),
                Some(_) if stores => self.store_event(context, &customer, event, reply, ctx),
                Some(reason) => reply(self, ctx, CommandOutcome::Retry(reason)),
                None => {
                    let reply = if stores { store_if_parked(context, &customer, &event, reply) } else { reply };
                    // An opt-out must wait neither for the message that confirms it, nor for an earlier event.
                    let may_refuse = !stores && !baton_customer::is_statement(&event);
                    let when_full = if may_refuse { FullQueuePolicy::Refuse } else { FullQueuePolicy::Keep };
                    let command = CustomerCommand::Ingest(Box::new(event));
                    let terms = DecisionTerms { at: None, when_full };
                    trace.clone().sync_scope(|| self.send_command_on(context, &customer, command, terms, reply, ctx));
                }
            }
        }
        self.handle_undecided(context, ctx);
        self.propose_batches(context, ctx);
    }
}

/// Wraps `reply`, so that the event is stored for later if its customer turns out to be parked.
fn store_if_parked(context: &Rc<ShardContext>, customer: &CustomerId, event: &Event, reply: ReplyFn) -> ReplyFn {
    let context = Rc::clone(context);
    let customer = customer.clone();
    let event = event.clone();
    Box::new(move |actor, ctx, outcome| match outcome {
        CommandOutcome::Retry(RetryReason::CustomerParked) if actor.is_current_epoch(&context) => {
            actor.store_event(&context, &customer, event, reply, ctx);
        }
        outcome => reply(actor, ctx, outcome),
    })
}

/// Converts the outcome of an event's command into the result for the client.
fn event_result(outcome: CommandOutcome) -> EventOutcome {
    match outcome {
        CommandOutcome::Applied(CommandResponse::Ingest(result), position) => match result {
            IngestVerdict::Accepted => EventOutcome::Accepted(position.into()),
            IngestVerdict::Warned(warnings) => EventOutcome::Accepted(EventAcceptance { position, warnings }),
            IngestVerdict::Duplicate(warning) => EventOutcome::Duplicate(warning),
            IngestVerdict::Rejected(rejection) => rejected(rejection),
        },
        CommandOutcome::Applied(CommandResponse::Erased(tombstone), _) => {
            rejected(EventRejection::from_tombstone(&tombstone))
        }
        CommandOutcome::Applied(other, _) => internal(format!("unexpected response to an event: {other:?}")),
        CommandOutcome::Retry(reason) => retry(reason),
        CommandOutcome::Unknown(_) => EventOutcome::Unknown,
        CommandOutcome::Failed(detail) => internal(detail),
    }
}

fn rejected(rejection: EventRejection) -> EventOutcome {
    let EventRejection { reason, field, detail } = rejection;
    EventOutcome::Rejected { reason: Reason::new(reason, detail), field: Some(field).filter(|field| !field.is_empty()) }
}

fn internal(detail: String) -> EventOutcome {
    EventOutcome::Rejected { reason: Reason::new(ReasonCode::Internal, detail), field: None }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_abandoned_call_is_skipped() {
        let at = |millis| MachineTime(Duration::from_millis(millis));
        let mut queue = CallQueue::default();
        let (given_up, _) = oneshot::channel();
        let (done, _waits) = oneshot::channel();
        let call =
            |done| IngestCall { events: Vec::new(), parked: ParkedEventPolicy::Retry, trace: Trace::default(), done };
        queue.push(at(1), call(given_up));
        queue.push(at(2), call(done));
        assert_eq!(queue.oldest_arrival(), Some(at(2)), "the abandoned call's arrival time is ignored");
        assert!(queue.pop().is_some() && queue.oldest_arrival().is_none());
    }
}
