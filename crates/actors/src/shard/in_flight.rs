//! The commands that a shard has in flight, and the decisions that wait to be replicated.
//!
//! Messages between actors identify a command by its number, and the shard keeps the callback for its outcome. A
//! decision can *release* a send (an outbound message) into the outbox, and a *permit* is a decision that allows one
//! attempt to deliver it.

use std::collections::BTreeMap;

use actix::Context;
use baton_customer::{
    CommandResponse, Customer, Decision, DecisionEnvironment, OutboxChange, StatsBaseline, TimerChange,
};
use baton_model::ids::SendId;
use baton_model::queue::QueueId;
use baton_model::text_id::CustomerId;
use baton_ports::events::{DecisionPosition, RetryReason};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::CounterDelta;
use baton_storage::records;
use baton_storage::records::feed::customers::CustomerFeedEntry;
use baton_telemetry::trace::Span;

use crate::customer::BusyGuard;
use crate::shard::ShardActor;
use crate::shard::counts::{CountChange, count_changes};
use crate::stall::StallTimer;

/// The sequence number of a command, counted since the shard's actor started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommandNumber(u64);

/// A decision that is not applied yet: the rows to write, and the effects to perform afterwards.
pub(crate) struct PendingDecision {
    /// The command that was decided.
    pub(crate) command: CommandNumber,
    pub(crate) customer: CustomerId,
    /// The rows to write. Even if there are none, the response waits for earlier decisions.
    pub(crate) writes: Vec<RowWrite>,
    /// Changes to segment sizes and enrolment tallies.
    pub(crate) changes: Vec<CountChange>,
    /// Additions to the journey statistics.
    pub(crate) facts: Vec<CounterDelta>,
    /// The entries for the change feed.
    pub(crate) feed: Vec<CustomerFeedEntry>,
    /// Timers to arm and disarm.
    pub(crate) timers: Vec<TimerChange>,
    /// Sends to release and withdraw.
    pub(crate) outbox: Vec<QueueChange>,
    /// Steps of merges and erasures that involve another customer.
    pub(crate) requests: Vec<baton_customer::CrossCustomerRequest>,
    /// The response to the command.
    pub(crate) response: CommandResponse,
    /// The send whose delivery outcome this decision records, if any.
    pub(crate) settles: Option<SendId>,
    /// The results of the permits that were decided together with the release of their sends.
    pub(crate) permits: Vec<(SendId, CommandResponse)>,
    /// A span that lasts until the decision is applied. The released sends continue its trace.
    pub(crate) commit: Span,
}

impl PendingDecision {
    /// Creates a decision that only has a response. That response still waits for earlier decisions.
    pub(crate) fn without_writes(command: CommandNumber, customer: CustomerId, response: CommandResponse) -> Self {
        Self {
            command,
            customer,
            writes: Vec::new(),
            changes: Vec::new(),
            facts: Vec::new(),
            feed: Vec::new(),
            timers: Vec::new(),
            outbox: Vec::new(),
            requests: Vec::new(),
            response,
            settles: None,
            permits: Vec::new(),
            commit: Span::default(),
        }
    }

    /// Merges in the permit decision for a send that this decision released. If both write a row, only the newer write
    /// is kept.
    pub(crate) fn add_permit(&mut self, send: SendId, decision: Decision, rows: DecisionRows) {
        let DecisionRows { writes, outbox, facts, feed } = rows;
        self.writes.retain(|row| writes.iter().all(|newer| newer.key != row.key));
        self.writes.extend(writes);
        self.changes.extend(count_changes(&decision));
        self.facts.extend(facts);
        self.feed.extend(feed);
        self.timers.extend(decision.timers);
        self.outbox.extend(outbox);
        self.permits.push((send, decision.response));
    }
}

/// A decision, encoded for storage.
pub(crate) struct DecisionRows {
    pub(crate) writes: Vec<RowWrite>,
    /// The changes that the rows make to the outbox.
    pub(crate) outbox: Vec<QueueChange>,
    /// Additions to the journey statistics.
    pub(crate) facts: Vec<CounterDelta>,
    /// The entries for the change feed.
    pub(crate) feed: Vec<CustomerFeedEntry>,
}

impl DecisionRows {
    /// Encodes a decision. `customer` is the state after the decision.
    pub(crate) fn new(customer: &mut Customer, decision: &Decision) -> Self {
        let queued = |change: &OutboxChange| match *change {
            OutboxChange::Release(send) => QueueChange::Release(send, records::queue_of(customer, decision, send)),
            OutboxChange::Withdraw(send) => QueueChange::Withdraw(send),
        };
        let outbox = decision.outbox.iter().map(queued).collect();
        Self { writes: records::decision_writes(customer, decision), outbox, facts: Vec::new(), feed: Vec::new() }
    }

    /// Adds the decision's statistics, and updates the index of customers who need an operator's attention.
    pub(crate) fn add_stats(
        &mut self,
        before: &StatsBaseline,
        customer: &Customer,
        decision: &Decision,
        environment: &DecisionEnvironment<'_>,
    ) {
        self.facts = customer.facts(before, decision, environment.library);
        if before.needed_attention() != customer.needs_attention() {
            self.writes.push(records::attention_write(customer.id(), customer.needs_attention()));
        }
    }
}

/// A change to the outbox, with the queue that the send's row names.
pub(crate) enum QueueChange {
    /// The send joins this queue.
    Release(SendId, QueueId),
    /// The send leaves the outbox.
    Withdraw(SendId),
}

/// The callback and progress of one command.
struct InFlightCommand {
    reply: ReplyFn,
    busy: Option<BusyGuard>,
    /// Whether the customer has yet to decide the command.
    undecided: bool,
    /// Whether the decision has been proposed to Raft, and so may be applied even if leadership is lost.
    proposed: bool,
}

/// A callback that receives a command's outcome, on the shard's thread.
pub(crate) type ReplyFn = Box<dyn FnOnce(&mut ShardActor, &mut Context<ShardActor>, CommandOutcome)>;

/// The commands of a shard that have no outcome yet.
#[derive(Default)]
pub(crate) struct CommandsInFlight {
    replies: BTreeMap<CommandNumber, InFlightCommand>,
    undecided: usize,
    last: u64,
    pub(super) stall: StallTimer,
}

impl CommandsInFlight {
    /// Registers a command. `busy` keeps its customer in memory until the command ends, and is `None` for the shard's
    /// own writes.
    pub(crate) fn begin(&mut self, reply: ReplyFn, busy: Option<BusyGuard>) -> CommandNumber {
        self.last += 1;
        let number = CommandNumber(self.last);
        let undecided = busy.is_some();
        self.undecided += usize::from(undecided);
        self.replies.insert(number, InFlightCommand { reply, busy, undecided, proposed: false });
        number
    }

    /// Records that the customer has decided the command, or never will.
    pub(crate) fn mark_decided(&mut self, number: CommandNumber) {
        if let Some(command) = self.replies.get_mut(&number) {
            self.undecided -= usize::from(std::mem::take(&mut command.undecided));
        }
    }

    /// Returns how many commands customers have yet to decide.
    pub(crate) fn undecided(&self) -> usize {
        self.undecided
    }

    /// Removes a command and returns its callback, or `None` if it has already ended.
    pub(crate) fn end(&mut self, number: CommandNumber) -> Option<ReplyFn> {
        let command = self.replies.remove(&number)?;
        self.undecided -= usize::from(command.undecided);
        Some(command.reply)
    }

    /// Drops the command's guard early, so that its customer can be reloaded.
    pub(crate) fn release_customer(&mut self, number: CommandNumber) {
        self.mark_decided(number);
        if let Some(command) = self.replies.get_mut(&number) {
            command.busy = None;
        }
    }

    /// Records that the command's decision has been proposed.
    pub(crate) fn mark_proposed(&mut self, number: CommandNumber) {
        if let Some(command) = self.replies.get_mut(&number) {
            command.proposed = true;
        }
    }

    /// Returns the commands that are in no proposal. If the shard stops proposing, they are certainly never applied.
    pub(crate) fn not_proposed(&self) -> Vec<CommandNumber> {
        self.replies.iter().filter(|(_, command)| !command.proposed).map(|(number, _)| *number).collect()
    }

    /// Returns the number of commands in flight.
    pub(crate) fn len(&self) -> usize {
        self.replies.len()
    }
}

/// How a command ended.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum CommandOutcome {
    /// The decision is applied, as is everything that it depends on.
    Applied(CommandResponse, DecisionPosition),
    /// The command was certainly not applied.
    Retry(RetryReason),
    /// The decision may or may not have been applied. If it was, this is its response.
    Unknown(CommandResponse),
    /// The decision failed; the detail is for logs and for the caller.
    Failed(String),
}

impl CommandOutcome {
    /// Returns the outcome of an applied decision. A response with which the customer postpones the command becomes
    /// `Retry`.
    pub(crate) fn from_applied(response: CommandResponse, position: DecisionPosition) -> Self {
        match response {
            CommandResponse::Parked => Self::Retry(RetryReason::CustomerParked),
            CommandResponse::Later => Self::Retry(RetryReason::CustomerBusy),
            response => Self::Applied(response, position),
        }
    }
}
