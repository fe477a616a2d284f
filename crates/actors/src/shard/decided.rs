//! A decision on its way to the log, and the commands that wait for theirs.
//!
//! A command is known by its number: messages between actors carry that, and the shard keeps what to do at its end.

use std::collections::BTreeMap;

use actix::Context;
use baton_customer::{
    CommandResponse, Customer, Decision, DecisionEnvironment, OutboxChange, StatsBaseline, TimerChange,
};
use baton_model::format::DataFormat;
use baton_model::ids::SendId;
use baton_model::queue::QueueId;
use baton_model::text_id::CustomerId;
use baton_ports::events::{Position, RetryReason};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::Fact;
use baton_storage::records;
use baton_storage::records::feed::customers::CustomerEntry;
use baton_telemetry::trace::Span;

use crate::customer::BusyGuard;
use crate::shard::ShardActor;
use crate::shard::counts::{Change, changes};

/// A command of a shard, counted since its actor started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CommandNumber(u64);

/// One decision, with the permits of the sends that it released: what to write, and what to do once that is applied.
pub(crate) struct Decided {
    /// The command it is about.
    pub(crate) command: CommandNumber,
    /// Whose.
    pub(crate) customer: CustomerId,
    /// The rows it wrote. Empty: nothing changed, but the answer still waits for what came before.
    pub(crate) writes: Vec<RowWrite>,
    /// What the shard has to count.
    pub(crate) changes: Vec<Change>,
    /// What it adds to the figures.
    pub(crate) facts: Vec<Fact>,
    /// The entries for the change feed.
    pub(crate) feed: Vec<CustomerEntry>,
    /// Timers to arm and disarm.
    pub(crate) timers: Vec<TimerChange>,
    /// Sends to release and withdraw.
    pub(crate) outbox: Vec<QueueChange>,
    /// Work on other customers to start.
    pub(crate) requests: Vec<baton_customer::CrossCustomerRequest>,
    /// What to say.
    pub(crate) answer: CommandResponse,
    /// The send whose outcome it records, if that was the command.
    pub(crate) settles: Option<SendId>,
    /// Answers to whoever will attempt the sends that it released, as far as they were asked for ahead.
    pub(crate) permits: Vec<(SendId, CommandResponse)>,
    /// Lasts until the decision is applied. The sends that it released continue its trace.
    pub(crate) commit: Span,
}

impl Decided {
    /// An answer for which nothing is written. It still waits for what was decided before.
    pub(crate) fn unwritten(command: CommandNumber, customer: CustomerId, answer: CommandResponse) -> Self {
        let (writes, changes, facts, timers, outbox, requests, permits, commit) = Default::default();
        Self {
            command,
            customer,
            writes,
            changes,
            facts,
            timers,
            outbox,
            requests,
            answer,
            settles: None,
            feed: Vec::new(),
            permits,
            commit,
        }
    }

    /// Takes the permit of a send that this released into the same write. A row that both write is written once.
    pub(crate) fn permit(&mut self, send: SendId, decision: Decision, written: Written) {
        let Written { writes, outbox, facts, feed } = written;
        self.writes.retain(|row| writes.iter().all(|newer| newer.key != row.key));
        self.writes.extend(writes);
        self.changes.extend(changes(&decision));
        self.facts.extend(facts);
        self.feed.extend(feed);
        self.timers.extend(decision.timers);
        self.outbox.extend(outbox);
        self.permits.push((send, decision.response));
    }
}

/// A decision as rows.
pub(crate) struct Written {
    /// The rows.
    pub(crate) writes: Vec<RowWrite>,
    /// What they change in the outbox.
    pub(crate) outbox: Vec<QueueChange>,
    /// What they add to the figures.
    pub(crate) facts: Vec<Fact>,
    /// The entries for the change feed.
    pub(crate) feed: Vec<CustomerEntry>,
}

impl Written {
    /// For nodes that read that format. `customer` is the customer after the decision.
    pub(crate) fn of(customer: &mut Customer, decision: &Decision, format: DataFormat) -> Self {
        let queued = |change: &OutboxChange| match *change {
            OutboxChange::Release(send) => {
                QueueChange::Release(send, records::queue_of(customer, decision, send, format))
            }
            OutboxChange::Withdraw(send) => QueueChange::Withdraw(send),
        };
        let outbox = decision.outbox.iter().map(queued).collect();
        Self {
            writes: records::decision_writes(customer, decision, format),
            outbox,
            facts: Vec::new(),
            feed: Vec::new(),
        }
    }

    /// Adds the figures of the decision, and its row of the index of attention.
    pub(crate) fn count(
        &mut self,
        before: &StatsBaseline,
        customer: &Customer,
        decision: &Decision,
        environment: &DecisionEnvironment<'_>,
    ) {
        let facts = customer.facts(before, decision, environment.library).into_iter();
        self.facts = facts.filter_map(|fact| fact.in_format(environment.settings.format)).collect();
        if before.needed_attention() != customer.needs_attention() {
            self.writes.push(records::attention_write(customer.id(), customer.needs_attention()));
        }
    }
}

/// A change of the outbox, as its row says it.
pub(crate) enum QueueChange {
    /// The send waits in that queue.
    Release(SendId, QueueId),
    /// It waits no more.
    Withdraw(SendId),
}

/// A command in flight.
struct Waiting {
    reply: Reply,
    busy: Option<BusyGuard>,
    /// A customer has yet to decide about it.
    undecided: bool,
    /// Its decision is in a proposal: whether it is applied is for the log to say.
    proposed: bool,
}

/// Told how a command ended, on the shard's own thread.
pub(crate) type Reply = Box<dyn FnOnce(&mut ShardActor, &mut Context<ShardActor>, Fate)>;

/// The commands in flight, each with what to do at its end.
#[derive(Default)]
pub(crate) struct CommandsInFlight {
    replies: BTreeMap<CommandNumber, Waiting>,
    undecided: usize,
    last: u64,
}

impl CommandsInFlight {
    /// Notes a command. `busy`, which the customer has who decides about it, is let go when it ends.
    pub(crate) fn begin(&mut self, reply: Reply, busy: Option<BusyGuard>) -> CommandNumber {
        self.last += 1;
        let number = CommandNumber(self.last);
        let undecided = busy.is_some();
        self.undecided += usize::from(undecided);
        self.replies.insert(number, Waiting { reply, busy, undecided, proposed: false });
        number
    }

    /// The customer has decided, or will not.
    pub(crate) fn decided(&mut self, number: CommandNumber) {
        if let Some(waiting) = self.replies.get_mut(&number) {
            self.undecided -= usize::from(std::mem::take(&mut waiting.undecided));
        }
    }

    /// How many commands customers have yet to decide about.
    pub(crate) fn undecided(&self) -> usize {
        self.undecided
    }

    /// Ends a command and gives what to do; `None` if it has ended before.
    pub(crate) fn end(&mut self, number: CommandNumber) -> Option<Reply> {
        let waiting = self.replies.remove(&number)?;
        self.undecided -= usize::from(waiting.undecided);
        Some(waiting.reply)
    }

    /// Lets the command's customer go before the command ends.
    pub(crate) fn let_go(&mut self, number: CommandNumber) {
        self.decided(number);
        if let Some(waiting) = self.replies.get_mut(&number) {
            waiting.busy = None;
        }
    }

    /// The command's decision is in a proposal.
    pub(crate) fn proposed(&mut self, number: CommandNumber) {
        if let Some(waiting) = self.replies.get_mut(&number) {
            waiting.proposed = true;
        }
    }

    /// The commands of which certainly nothing will be applied when nothing more is proposed.
    pub(crate) fn not_proposed(&self) -> Vec<CommandNumber> {
        self.replies.iter().filter(|(_, waiting)| !waiting.proposed).map(|(number, _)| *number).collect()
    }

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        self.replies.len()
    }
}

/// How a command ended.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Fate {
    /// Decided, and everything it depends on is applied.
    Applied(CommandResponse, Position),
    /// Certainly nothing of it was applied.
    Retry(RetryReason),
    /// It may have been applied, and then with this answer.
    Unknown(CommandResponse),
    /// The decision failed; the detail is for logs and for the caller.
    Failed(String),
}

impl Fate {
    /// How a command ended whose decision, and all that it depends on, is applied.
    pub(crate) fn of(answer: CommandResponse, position: Position) -> Self {
        match answer {
            CommandResponse::Parked => Self::Retry(RetryReason::CustomerParked),
            CommandResponse::Later => Self::Retry(RetryReason::CustomerBusy),
            answer => Self::Applied(answer, position),
        }
    }
}
