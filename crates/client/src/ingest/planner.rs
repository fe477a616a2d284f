//! Plans which events to send next, to which node, and when to give up. It is pure: time, routes and randomness are
//! arguments, and the caller makes the calls. An *answer* is an event's final result.
//!
//! * A customer's events are sent in the given order, in at most one call at a time. No event is therefore in flight
//!   twice, or overtaken by a later one.
//! * An event without a final result is resent after a backoff, before any later event of its customer.
//! * If a node accepts a customer's later event but not an earlier one, the earlier one is returned unanswered, because
//!   resending it would process it out of order.
//! * At the deadline, all pending events are returned unanswered, including those in flight.

mod batches;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::plural::counted;
use baton_wire::limits::REQUEST_BYTES_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Answered;
use tonic::Status;

use crate::address::Address;
use crate::answer::Answer;
use crate::backoff;
use batches::BatchBuilder;

/// Tracks the events of one [`Client::ingest`](crate::Client::ingest) until each has an answer. Events and customers
/// are identified by index.
#[derive(Debug)]
pub(super) struct IngestPlanner {
    limits: IngestLimits,
    sizes: Vec<usize>,
    owner: Vec<usize>,
    answers: Vec<Option<Answer>>,
    unanswered: usize,
    /// The customers, in the order of their first events.
    customers: Vec<CustomerQueue>,
    /// The customers with pending events, none of which is in flight.
    idle: BTreeSet<usize>,
    calls: BTreeMap<u64, PlannedCall>,
    next_call: u64,
}

/// The time and concurrency limits of one ingest.
#[derive(Debug, Clone, Copy)]
pub(super) struct IngestLimits {
    /// The deadline for all events.
    pub(super) give_up_at: Duration,
    /// How long a call may take.
    pub(super) call_wait_max: Duration,
    /// The limit of calls in flight, at least 1. One node gets at most half of them, rounded up, so that a hanging node
    /// does not delay the events for others.
    pub(super) calls_in_flight_max: usize,
}

/// A call to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PlannedCall {
    /// Identifies the call when it completes.
    pub(super) id: u64,
    /// The node to call.
    pub(super) to: Address,
    /// The indexes of the events to send, in order.
    pub(super) events: Vec<usize>,
    /// How long it may take.
    pub(super) timeout: Duration,
}

/// How a call ended.
#[derive(Debug)]
pub(super) enum IngestCallOutcome {
    /// The node returned a result for each event.
    Responded(Vec<pb::EventResult>),
    /// The whole call failed, but a retry may succeed.
    Failed {
        /// The error message.
        reason: String,
        /// The retry delay that the node requested.
        after: Duration,
    },
    /// The whole call failed permanently.
    Refused(Status),
}

#[derive(Debug, Default)]
struct CustomerQueue {
    id: String,
    /// The indexes of the events without an answer.
    pending: BTreeSet<usize>,
    not_before: Duration,
    /// The number of calls since one returned a final result for this customer.
    tries: u32,
    /// Why the last call returned no final result.
    reason: String,
}

/// The results of one call for one customer, which determine the backoff.
#[derive(Debug, Default)]
struct CustomerOutcome {
    has_accepted: bool,
    has_progress: bool,
    /// Whether some of the customer's events must be resent.
    has_failed: bool,
    /// The minimum delay before resending them.
    after: Duration,
}

impl IngestPlanner {
    /// Creates a planner from the customer id and encoded size of each event.
    pub(super) fn new<'a>(events: impl IntoIterator<Item = (&'a str, usize)>, limits: IngestLimits) -> Self {
        let mut delivery = Self {
            limits,
            sizes: Vec::new(),
            owner: Vec::new(),
            answers: Vec::new(),
            unanswered: 0,
            customers: Vec::new(),
            idle: BTreeSet::new(),
            calls: BTreeMap::new(),
            next_call: 0,
        };
        let mut numbers = BTreeMap::new();
        for (event, (customer, size)) in events.into_iter().enumerate() {
            let number = *numbers.entry(customer).or_insert_with(|| {
                delivery.customers.push(CustomerQueue { id: customer.to_owned(), ..CustomerQueue::default() });
                delivery.customers.len() - 1
            });
            delivery.sizes.push(size);
            delivery.owner.push(number);
            delivery.unanswered += 1;
            delivery.answers.push(None);
            delivery.customers[number].pending.insert(event);
            delivery.idle.insert(number);
            if size > REQUEST_BYTES_MAX {
                delivery.settle(event, too_large(size));
            }
        }
        delivery
    }

    /// Whether every event is answered.
    pub(super) fn is_done(&self) -> bool {
        self.unanswered == 0
    }

    /// Returns one answer per event, in order. Call it only when [`Self::is_done`].
    pub(super) fn into_answers(self) -> Vec<Answer> {
        let unanswered = || Answer::Unanswered(String::new());
        self.answers.into_iter().map(|answer| answer.unwrap_or_else(unanswered)).collect()
    }

    /// The calls to make now.
    pub(super) fn plan(&mut self, now: Duration, route: impl Fn(&str) -> Address) -> Vec<PlannedCall> {
        self.give_up(now);
        let timeout = self.limits.call_wait_max.min(self.limits.give_up_at.saturating_sub(now));
        let mut batches = BatchBuilder::new(self.limits.calls_in_flight_max, self.calls.values().map(|call| &call.to));
        for number in &self.idle {
            if batches.is_full() {
                break;
            }
            let customer = &self.customers[*number];
            if customer.not_before <= now {
                let open = customer.pending.iter().map(|event| (*event, self.sizes[*event]));
                batches.add(&route(&customer.id), open);
            }
        }
        let planned = batches.into_calls().into_iter().map(|(to, events)| {
            self.next_call += 1;
            PlannedCall { id: self.next_call, to, events, timeout }
        });
        let planned: Vec<PlannedCall> = planned.collect();
        for call in &planned {
            for event in &call.events {
                self.idle.remove(&self.owner[*event]);
            }
            self.calls.insert(call.id, call.clone());
        }
        planned
    }

    /// When to plan again if no call ends before.
    pub(super) fn next_plan(&self, now: Duration) -> Duration {
        let pauses = self.idle.iter().map(|number| self.customers[*number].not_before).filter(|at| *at > now);
        pauses.min().unwrap_or(self.limits.give_up_at).min(self.limits.give_up_at)
    }

    /// Records the end of a call. `jitter` is a random number that spreads the retries of many clients.
    pub(super) fn complete_call(&mut self, id: u64, end: IngestCallOutcome, now: Duration, jitter: u128) {
        let Some(call) = self.calls.remove(&id) else { return };
        let mut outcomes: BTreeMap<usize, CustomerOutcome> = BTreeMap::new();
        for event in &call.events {
            outcomes.entry(self.owner[*event]).or_default();
        }
        match end {
            IngestCallOutcome::Responded(results) if results.len() == call.events.len() => {
                self.apply_results(&call.events, results, &mut outcomes);
            }
            IngestCallOutcome::Responded(results) => {
                let events = counted(call.events.len(), "event");
                let results = counted(results.len(), "result");
                let fault = format!("the node returned {results} for {events}");
                self.refuse(&call.events, &Status::internal(fault));
            }
            IngestCallOutcome::Refused(status) => self.refuse(&call.events, &status),
            IngestCallOutcome::Failed { reason, after } => {
                for (number, outcome) in &mut outcomes {
                    outcome.has_failed = true;
                    outcome.after = after;
                    self.customers[*number].reason.clone_from(&reason);
                }
            }
        }
        for (number, outcome) in outcomes {
            self.schedule_retry(number, &outcome, now, jitter);
        }
    }

    /// Applies the results of a call in reverse order, so that an accepted later event is seen before a failed earlier
    /// one.
    fn apply_results(
        &mut self,
        events: &[usize],
        results: Vec<pb::EventResult>,
        outcomes: &mut BTreeMap<usize, CustomerOutcome>,
    ) {
        for (event, result) in events.iter().zip(results).rev() {
            let number = self.owner[*event];
            let outcome = outcomes.entry(number).or_default();
            let (reason, after) = match final_answer(result) {
                Ok(answer) => {
                    outcome.has_progress = true;
                    outcome.has_accepted |= matches!(answer, Answer::Accepted(_));
                    self.settle(*event, answer);
                    continue;
                }
                Err(retry) => retry,
            };
            if outcome.has_accepted {
                self.settle(*event, Answer::Unanswered("overtaken".to_owned()));
                continue;
            }
            outcome.has_failed = true;
            outcome.after = outcome.after.max(after);
            self.customers[number].reason = reason;
        }
    }

    fn refuse(&mut self, events: &[usize], status: &Status) {
        for event in events {
            self.settle(*event, Answer::Refused(Box::new(status.clone())));
        }
    }

    /// Delays the customer's pending events by the backoff, or abandons them at once if that would pass the deadline.
    fn schedule_retry(&mut self, number: usize, outcome: &CustomerOutcome, now: Duration, jitter: u128) {
        let give_up_at = self.limits.give_up_at;
        let customer = &mut self.customers[number];
        if customer.pending.is_empty() {
            return;
        }
        self.idle.insert(number);
        if outcome.has_progress {
            customer.tries = 0;
        }
        if outcome.has_failed {
            let longest = backoff::longest_after(&customer.reason);
            customer.not_before = now + backoff::wait(customer.tries, outcome.after, longest, jitter);
            customer.tries = customer.tries.saturating_add(1);
        }
        if customer.not_before >= give_up_at {
            self.abandon_customer(number);
        }
    }

    /// Abandons all pending events once the deadline has passed.
    fn give_up(&mut self, now: Duration) {
        if now >= self.limits.give_up_at {
            self.calls.clear();
            for number in 0..self.customers.len() {
                self.abandon_customer(number);
            }
        }
    }

    fn abandon_customer(&mut self, number: usize) {
        let customer = &mut self.customers[number];
        let reason = if customer.reason.is_empty() { "no answer in time" } else { &customer.reason }.to_owned();
        for event in std::mem::take(&mut customer.pending) {
            self.settle(event, Answer::Unanswered(reason.clone()));
        }
        self.idle.remove(&number);
    }

    /// Records an event's answer. No other function sets one.
    fn settle(&mut self, event: usize, answer: Answer) {
        let number = self.owner[event];
        debug_assert!(self.answers[event].is_none(), "an event is answered once");
        self.answers[event] = Some(answer);
        self.unanswered -= 1;
        let customer = &mut self.customers[number];
        customer.pending.remove(&event);
        if customer.pending.is_empty() {
            self.idle.remove(&number);
        }
    }
}

/// Converts a final result to an answer. The error is the reason and delay for a retry.
fn final_answer(result: pb::EventResult) -> Result<Answer, (String, Duration)> {
    match result.result {
        Some(Answered::Accepted(accepted)) => Ok(Answer::Accepted(accepted)),
        Some(Answered::Duplicate(_)) => Ok(Answer::Duplicate),
        Some(Answered::Rejected(rejected)) => Ok(Answer::Rejected(rejected)),
        Some(Answered::Retry(retry)) => {
            let after = retry.after.and_then(|after| Duration::try_from(after).ok());
            Err((retry.reason, after.unwrap_or_default()))
        }
        Some(Answered::Unknown(_)) | None => Err(("unknown".to_owned(), Duration::ZERO)),
    }
}

fn too_large(size: usize) -> Answer {
    let message = format!("the event is {size} bytes, but a request is limited to {REQUEST_BYTES_MAX} bytes");
    Answer::Rejected(pb::Rejected { reason: "too_large".to_owned(), field: String::new(), message })
}

#[cfg(test)]
mod tests;
