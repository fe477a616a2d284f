//! A simulated shard actor around one replica. It uses real customers, and the real leadership state and batch chain of
//! `shard-protocol`.
//!
//! The simulation runs one small task of it at a time, so that anything can happen between any two tasks.

mod commands;
mod deliver;
mod epochs;
mod log;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use baton_customer::{
    CommandResponse, Customer, CustomerCommand, DecisionSettings, OutboxChange, TimerChange, TimerKey,
};
use baton_journey::library::DefinitionsLibrary;
use baton_model::ids::{Epoch, SendId, Seq};
use baton_model::text_id::{CustomerId, MessageId};
use baton_shard_protocol::attempts::AttemptTracker;
use baton_shard_protocol::chain::{BatchChain, BatchLimits};
use baton_shard_protocol::ended_chain::EndedChain;
use baton_shard_protocol::entry::RowBatch;
use baton_shard_protocol::leadership::{LeadershipState, PhaseGeneration};
use jiff::Timestamp;

use super::fault::ProtocolBug;
use super::output::NodeOutput;
use super::replica::{ProposalTicket, SimReplica};
use crate::seeded::SimRng;

pub(super) use commands::stored_events;
use deliver::SimAttemptResult;

/// Small limits, so that each is reached now and then.
const BATCH_LIMITS: BatchLimits = BatchLimits {
    in_flight_max: 4,
    decisions_max: 3,
    bytes_max: 1 << 16,
    linger_below: 2,
    linger: Duration::from_millis(5),
    linger_unawaited: Duration::from_millis(25),
};

/// A batch that has no outcome for this long ends the epoch.
const BATCH_TIMEOUT_MS: u64 = 1_000;

/// The wait before an epoch is opened again, and before a send is attempted again.
const RETRY_WAIT_MS: u64 = 50;

/// The state that a server can use while it runs one task.
pub(super) struct ServerContext<'a> {
    pub node: usize,
    pub now: u64,
    /// Customer time, as the clock of this node shows it.
    pub at: Timestamp,
    pub newest_library: &'a Arc<DefinitionsLibrary>,
    pub settings: &'a DecisionSettings,
    pub fault: Option<ProtocolBug>,
    pub rng: &'a mut SimRng,
    pub replica: &'a mut SimReplica,
    pub outputs: &'a mut Vec<NodeOutput>,
}

/// The process of one shard on one node.
#[derive(Default)]
pub(super) struct SimServer {
    leadership: LeadershipState<Epoch>,
    open_epoch: Option<OpenEpoch>,
    ended_chains: BTreeMap<Epoch, EndedChain<PendingDecision>>,
    attempts: AttemptTracker<SimAttemptResult>,
    commands: BTreeMap<u64, PendingCommand>,
    commands_begun: u64,
    proposals: BTreeMap<ProposalTicket, Proposal>,
    proposed: ProposalTicket,
    alarms: Vec<(u64, Alarm)>,
    reads: Vec<PendingRead>,
    known_leadership: KnownLeadership,
    stale_customers: Option<BTreeMap<CustomerId, ActiveCustomer>>,
}

/// The last leadership notification that the server received.
#[derive(Debug, Default, PartialEq, Eq)]
enum KnownLeadership {
    #[default]
    Unknown,
    /// The term in which this replica leads, or `None` if it does not lead.
    Term(Option<u64>),
}

/// The leader's state that lasts for one epoch, which is one activation of the shard.
struct OpenEpoch {
    chain: BatchChain<PendingDecision>,
    library: Arc<DefinitionsLibrary>,
    clock: Timestamp,
    active_customers: BTreeMap<CustomerId, ActiveCustomer>,
    timers: BTreeSet<(Timestamp, CustomerId, TimerKey)>,
    waking: BTreeSet<CustomerId>,
    outbox: BTreeMap<SendId, OutboxEntry>,
    lingered: bool,
}

/// A customer in memory, or being read.
#[derive(Default)]
struct ActiveCustomer {
    customer: Option<Customer>,
    mailbox: VecDeque<(u64, CustomerCommand)>,
}

/// A send in the outbox. `ready_at` is the earliest time of its next attempt, or `None` during an attempt.
struct OutboxEntry {
    customer: CustomerId,
    ready_at: Option<u64>,
}

/// The effects of a decision, which wait until its batch is applied.
#[derive(Debug)]
struct PendingDecision {
    command: u64,
    customer: CustomerId,
    timers: Vec<TimerChange>,
    outbox: Vec<OutboxChange>,
    response: CommandResponse,
}

/// A command in flight, and what it is for.
struct PendingCommand {
    customer: CustomerId,
    epoch: Epoch,
    /// The batch that contains its decision, once that is proposed.
    batch: Option<Seq>,
    purpose: CommandPurpose,
}

enum CommandPurpose {
    Event { call: u64, message: MessageId },
    Wake,
    Permit(SendId),
    Settle(SendId),
    Adopt,
}

enum Proposal {
    Activate(PhaseGeneration),
    Batch(RowBatch),
}

/// A scheduled retry of activating the shard, or of opening its epoch.
enum Alarm {
    Reactivate(PhaseGeneration),
    Open(PhaseGeneration, Epoch),
}

/// A read that waits until the log is applied up to `index`.
struct PendingRead {
    call: u64,
    customer: CustomerId,
    index: u64,
}

/// One thing that the process can do next.
#[derive(Debug, Clone)]
pub(super) enum ServerTask {
    ObserveLeadership,
    ObserveBriefLeaderLoss,
    ReceiveOutcome,
    Alarm(usize),
    Propose,
    Work(CustomerId),
    Wake,
    Deliver,
    ReportAttempts,
    EndOverdue,
    Evict,
    Adopt,
    ServeRead(usize),
}

impl SimServer {
    /// Returns the tasks that can run now. `with_spurious` adds unprompted leadership notifications and evictions.
    pub fn tasks(
        &self,
        replica: &SimReplica,
        now: u64,
        at: Timestamp,
        newest: &DefinitionsLibrary,
        with_spurious: bool,
    ) -> Vec<ServerTask> {
        let mut tasks = Vec::new();
        let mut add = |possible: bool, task: ServerTask| {
            if possible {
                tasks.push(task);
            }
        };
        add(
            self.known_leadership != KnownLeadership::Term(replica.raft.leader_term()) || with_spurious,
            ServerTask::ObserveLeadership,
        );
        add(with_spurious && replica.raft.leader_term().is_some(), ServerTask::ObserveBriefLeaderLoss);
        add(!replica.outcomes.is_empty(), ServerTask::ReceiveOutcome);
        for (index, (due, _)) in self.alarms.iter().enumerate() {
            add(*due <= now, ServerTask::Alarm(index));
        }
        for (index, read) in self.reads.iter().enumerate() {
            add(read.index <= replica.state.applied, ServerTask::ServeRead(index));
        }
        if let Some(open_epoch) = &self.open_epoch {
            let at = open_epoch.clock.max(at);
            add(open_epoch.has_work_for_log(), ServerTask::Propose);
            for (id, active) in &open_epoch.active_customers {
                add(!active.mailbox.is_empty(), ServerTask::Work(id.clone()));
            }
            add(
                open_epoch.timers.iter().any(|(due, who, _)| *due <= at && !open_epoch.waking.contains(who)),
                ServerTask::Wake,
            );
            add(
                open_epoch.outbox.values().any(|send| send.ready_at.is_some_and(|from| from <= now)),
                ServerTask::Deliver,
            );
            add(self.attempts.unreported().next().is_some(), ServerTask::ReportAttempts);
            add(open_epoch.is_overdue(now), ServerTask::EndOverdue);
            add(with_spurious && !open_epoch.active_customers.is_empty(), ServerTask::Evict);
            add(newest.current().version > open_epoch.library.current().version, ServerTask::Adopt);
        }
        tasks
    }

    /// Returns the time of the next alarm or delivery attempt.
    pub fn due(&self) -> Option<u64> {
        let retries =
            self.open_epoch.iter().flat_map(|open_epoch| open_epoch.outbox.values().filter_map(|send| send.ready_at));
        self.alarms.iter().map(|(due, _)| *due).chain(retries).min()
    }

    /// The first instant at which a timer is due.
    pub fn timer_due(&self) -> Option<Timestamp> {
        self.open_epoch.as_ref().and_then(|open_epoch| open_epoch.timers.first()).map(|(due, _, _)| *due)
    }

    /// Whether no work is in flight, and no timer is due by `until`.
    pub fn is_idle(&self, until: Timestamp) -> bool {
        let later = |open_epoch: &OpenEpoch| open_epoch.timers.first().is_none_or(|(due, _, _)| *due > until);
        let idle =
            |open_epoch: &OpenEpoch| open_epoch.chain.is_idle() && open_epoch.outbox.is_empty() && later(open_epoch);
        // Only a leader can report the outcomes of attempts, so those of a former leader do not count.
        let idle = |open_epoch: &OpenEpoch| idle(open_epoch) && self.attempts.is_empty();
        self.commands.is_empty() && self.open_epoch.as_ref().is_none_or(idle)
    }

    /// Describes the server's state for a failure message.
    pub fn describe(&self) -> String {
        let in_flight = self.commands.len();
        match &self.open_epoch {
            Some(open_epoch) => format!(
                "decides in epoch {}, {in_flight} commands, {} timers, {} sends",
                open_epoch.chain.epoch(),
                open_epoch.timers.len(),
                open_epoch.outbox.len()
            ),
            None => format!("does not decide, {in_flight} commands"),
        }
    }

    pub fn has_open_epoch(&self) -> bool {
        self.open_epoch.is_some()
    }

    pub fn run(&mut self, task: ServerTask, context: &mut ServerContext<'_>) {
        match task {
            ServerTask::ObserveLeadership => self.observe_leadership(context),
            ServerTask::ObserveBriefLeaderLoss => self.observe_brief_leader_loss(context),
            ServerTask::ReceiveOutcome => self.receive_outcome(context),
            ServerTask::Alarm(index) => self.fire_alarm(index, context),
            ServerTask::Propose => self.propose_batches(context),
            ServerTask::Work(customer) => self.run_customer(&customer, context),
            ServerTask::Wake => self.wake(context),
            ServerTask::Deliver => self.deliver(context),
            ServerTask::ReportAttempts => self.report_outcomes(),
            ServerTask::EndOverdue => self.end_epoch(context),
            ServerTask::Evict => self.evict(context),
            ServerTask::Adopt => self.adopt(context),
            ServerTask::ServeRead(index) => self.serve_read(index, context),
        }
    }
}

impl OpenEpoch {
    fn has_work_for_log(&self) -> bool {
        self.chain.has_waiting()
    }

    fn is_overdue(&self, now: u64) -> bool {
        let millis = Duration::from_millis;
        self.chain.overdue(millis(now), millis(BATCH_TIMEOUT_MS)).is_some()
    }
}
