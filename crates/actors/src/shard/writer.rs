//! Replicates a shard's decisions in batches. Only once a batch is applied does it arm timers, release sends (outbound
//! messages) and respond to callers.
//!
//! Each *epoch*, one activation of the shard by a leader, has a pure [`BatchChain`] that forms and orders its batches.
//! This module does the I/O.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{CommandResponse, TimerChange};
use baton_model::feed::FeedPosition;
use baton_model::ids::{Epoch, Seq};
use baton_ports::clock::MachineTime;
use baton_ports::events::RetryReason;
use baton_ports::replica::ProposeError;
use baton_shard_protocol::chain::{BatchChain, BatchLimits, BatchStamp, ChainAction, DecisionArrivals, SettledBatch};
use baton_shard_protocol::ended_chain::EndedChain;
use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use baton_shard_protocol::outcome::{CommitStatus, ProposalOutcome};
use baton_stats::CounterDelta;
use baton_storage::records::feed::customers::{self as feed, CustomerFeedEntry};
use tokio::time::timeout;

use super::counts::CountChange;
use crate::config::ActorsConfig;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::counts::ShardCounts;
use crate::shard::delivery::WaitingSend;
use crate::shard::in_flight::{CommandNumber, CommandOutcome, PendingDecision, QueueChange, ReplyFn};

/// A batch with fewer decisions than this *lingers*: it waits briefly for more.
const LINGER_BELOW: usize = 64;

/// How long a small batch lingers while other decisions are being made, or another batch is in flight. A log entry
/// costs as much CPU as dozens of decisions. A lone decision is proposed immediately.
const LINGER: Duration = Duration::from_millis(5);

/// How long a batch lingers if it has only delivery outcomes, which no caller waits for. If a crash loses them, their
/// sends are attempted again under the same id.
const LINGER_UNAWAITED: Duration = Duration::from_millis(25);

/// How long a batch that has timed out may still get its outcome. On a disk that hangs it never does, and the next
/// leader would wait forever for the attempts that it permits.
const LATE_OUTCOME_WAIT_MAX: Duration = Duration::from_secs(5);

/// Notifies the shard that its customers have queued decisions.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct FlushDecisions;

/// The decisions and batches of a shard that are not applied yet.
#[derive(Default)]
pub(crate) struct ShardWriter {
    /// The chain of the current epoch; `None` if no epoch is open.
    chain: Option<BatchChain<BatchItem>>,
    counts: ShardCounts,
    /// The chains of ended epochs, until the outcomes of all their batches are known.
    ended_chains: BTreeMap<Epoch, EndedChain<BatchItem>>,
    /// When the lingering batch is checked again.
    lingers_until: Option<MachineTime>,
}

/// An operation that completes when its batch is applied.
#[expect(clippy::large_enum_variant, reason = "nearly all are decisions")]
enum BatchItem {
    /// A customer's decision.
    Decision(PendingDecision),
    /// A write of the shard itself, or a barrier, which has no rows and only waits for earlier items.
    ShardWrite(CommandNumber),
}

impl BatchItem {
    fn take_facts(&mut self) -> Vec<CounterDelta> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.facts),
            Self::ShardWrite(_) => Vec::new(),
        }
    }

    fn take_feed(&mut self) -> Vec<CustomerFeedEntry> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.feed),
            Self::ShardWrite(_) => Vec::new(),
        }
    }

    fn take_changes(&mut self) -> Vec<CountChange> {
        match self {
            Self::Decision(decided) => std::mem::take(&mut decided.changes),
            Self::ShardWrite(_) => Vec::new(),
        }
    }

    fn command(&self) -> CommandNumber {
        match self {
            Self::Decision(decided) => decided.command,
            Self::ShardWrite(command) => *command,
        }
    }
}

impl ShardWriter {
    /// Begins the chain of an epoch.
    pub(super) fn open(&mut self, epoch: Epoch, config: &ActorsConfig, counts: ShardCounts) {
        let limits = BatchLimits {
            in_flight_max: config.proposals_in_flight_max,
            decisions_max: config.batch_decisions_max,
            bytes_max: config.batch_bytes_max,
            linger_below: LINGER_BELOW,
            linger: LINGER,
            linger_unawaited: LINGER_UNAWAITED,
        };
        self.chain = Some(BatchChain::new(epoch, limits));
        self.counts = counts;
    }

    /// Returns the last batch applied in this epoch.
    pub(crate) fn applied(&self) -> Seq {
        self.chain.as_ref().map_or(Seq(0), BatchChain::last_applied)
    }

    /// Returns whether no decision is queued and no batch is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.chain.as_ref().is_none_or(BatchChain::is_idle)
    }

    /// Returns the chain's next action, given the current time and documents.
    fn next_action(&mut self, context: &ShardContext, arrivals: DecisionArrivals) -> ChainAction<BatchItem> {
        let Some(chain) = &mut self.chain else { return ChainAction::Nothing };
        let definitions_version = context.version();
        let at = context.now();
        let machine_now = context.machine_now().0;
        chain.next_action(BatchStamp { definitions_version, at, machine_now }, arrivals)
    }
}

impl ShardActor {
    /// Completes command `number` with the next batch, which is proposed even if it has no rows. That batch records the
    /// shard's current version of the documents in the log.
    pub(super) fn write_barrier(&mut self, context: &Rc<ShardContext>, number: CommandNumber, ctx: &mut Context<Self>) {
        if let Some(chain) = &mut self.writer.chain {
            chain.push_barrier(BatchItem::ShardWrite(number));
        }
        self.propose_batches(context, ctx);
    }

    /// Writes a row that belongs to no customer.
    pub(super) fn write_row(&mut self, context: &Rc<ShardContext>, row: RowWrite, ctx: &mut Context<Self>) {
        self.push_rows(vec![row], Box::new(|_, _, _| {}));
        self.propose_batches(context, ctx);
    }

    /// Queues rows that belong to no decision for the next batch. Call it only while an epoch is open.
    pub(super) fn push_rows(&mut self, rows: Vec<RowWrite>, reply: ReplyFn) {
        let number = self.in_flight.begin(reply, None);
        if let Some(chain) = &mut self.writer.chain {
            chain.push(rows, BatchItem::ShardWrite(number));
        }
    }

    /// Collects the customers' decisions, and proposes as many batches as the limits allow.
    pub(super) fn propose_batches(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        while self.is_current_epoch(context) {
            self.collect_decisions(context, ctx);
            match self.writer.next_action(context, self.arrivals()) {
                ChainAction::Nothing => return,
                ChainAction::Linger(time) => return self.propose_later(context, time, ctx),
                ChainAction::Propose(batch) => self.propose(context, batch, ctx),
                ChainAction::TakeEffect(items) => self.take_effect(context, self.writer.applied(), items, ctx),
            }
        }
    }

    /// Moves the decisions that customers have queued into the chain.
    pub(super) fn collect_decisions(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(chain) = &mut self.writer.chain else { return };
        let mut spent = Vec::new();
        for mut decided in context.take_queue() {
            self.in_flight.mark_decided(decided.command);

            // A delivery outcome is not urgent, unless its send keeps provider capacity (a slot) reserved until the
            // outcome is recorded.
            let holds_slot = decided.settles.filter(|send| context.admissions.is_spent(*send));
            let writes = std::mem::take(&mut decided.writes);
            let awaited = decided.settles.is_none() || holds_slot.is_some();
            let item = BatchItem::Decision(decided);
            if awaited {
                chain.push(writes, item);
            } else {
                chain.push_unawaited(writes, item);
            }
            spent.extend(holds_slot);
        }
        for send in spent {
            self.pass_on_spent_slot(context, send, ctx);
        }
    }

    /// Returns whether more decisions can be expected while a batch lingers.
    fn arrivals(&self) -> DecisionArrivals {
        if self.clock_step.is_some() || self.transfers.is_in_progress() {
            DecisionArrivals::Blocked
        } else if self.in_flight.undecided() > 0 {
            DecisionArrivals::Expected
        } else {
            DecisionArrivals::Unknown
        }
    }

    fn propose_later(&mut self, context: &ShardContext, after: Duration, ctx: &mut Context<Self>) {
        let at = MachineTime(context.machine_now().0 + after);
        if self.writer.lingers_until.is_some_and(|sooner| sooner <= at) {
            return;
        }
        self.writer.lingers_until = Some(at);
        ctx.run_later(after, move |actor, ctx| {
            actor.writer.lingers_until.take_if(|known| *known == at);
            if let Some(context) = actor.leading_context() {
                actor.make_progress(&context, ctx);
            }
        });
    }

    fn propose(&mut self, context: &Rc<ShardContext>, mut batch: RowBatch, ctx: &mut Context<Self>) {
        let seq = batch.seq;
        let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
        batch.writes.extend(self.journal.next_entry(items.flat_map(BatchItem::take_facts)));
        let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
        batch.writes.extend(self.writer.counts.add(items.flat_map(BatchItem::take_changes), &context.library.borrow()));
        if context.writes_feed.get() {
            let items = self.writer.chain.iter_mut().flat_map(|chain| chain.items_mut(seq));
            let entries = items.flat_map(BatchItem::take_feed).collect();
            batch.writes.extend(feed::batch_writes(
                FeedPosition::batch_start(batch.epoch, seq),
                self.ports.clock.wall_now(),
                entries,
            ));
        }
        let items = self.writer.chain.iter().flat_map(|chain| chain.items(seq));
        let mut decisions = 0;
        for item in items {
            self.in_flight.mark_proposed(item.command());
            decisions += usize::from(matches!(item, BatchItem::Decision(_)));
        }
        if decisions > 0 {
            self.ports.observer.proposed(decisions);
        }
        let proposal = self.ports.replica.propose(GroupEntry::Batch(batch));
        let applied = timeout(self.config.proposal_timeout + LATE_OUTCOME_WAIT_MAX, proposal).into_actor(self);
        let batch_context = Rc::clone(context);
        ctx.spawn(applied.map(move |result, actor, ctx| {
            let result = result.unwrap_or_else(|elapsed| Err(ProposeError::Unknown { reason: elapsed.to_string() }));
            actor.on_batch_outcome(&batch_context, seq, proposal_outcome(result), ctx);
        }));
    }

    /// Records the outcome of batch `seq`, and lets applied batches take effect in order. A failed batch ends the
    /// epoch.
    fn on_batch_outcome(
        &mut self,
        context: &Rc<ShardContext>,
        seq: Seq,
        outcome: ProposalOutcome,
        ctx: &mut Context<Self>,
    ) {
        if !self.is_current_epoch(context) {
            self.on_late_batch_outcome(context, seq, &outcome, ctx);
            return;
        }
        if let Some(chain) = &mut self.writer.chain {
            chain.record_outcome(seq, outcome);
        }
        while self.is_current_epoch(context) {
            match self.writer.chain.as_mut().and_then(BatchChain::settle) {
                None => return,
                Some(SettledBatch::Accepted(seq, items)) => {
                    self.take_effect(context, seq, items, ctx);
                    self.fold_journal(context, ctx);
                    self.make_progress(context, ctx);
                }
                Some(SettledBatch::Broken(seq, outcome)) => {
                    self.abort_epoch(&format!("batch {seq} was not accepted: {outcome:?}"), ctx);
                }
            }
        }
    }

    /// Returns whether `context` belongs to the epoch that is open on this node.
    pub(super) fn is_current_epoch(&self, context: &Rc<ShardContext>) -> bool {
        self.activation.leadership.leading().is_some_and(|leading| Rc::ptr_eq(leading, context))
    }

    /// Ends the epoch's chain. Responds to the commands whose outcome is known, and keeps the others until it is.
    pub(super) fn end_chain(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.writer.lingers_until = None;
        let Some(chain) = self.writer.chain.take() else { return };
        let (resolved, ended) = chain.end();
        if !ended.is_resolved() {
            self.writer.ended_chains.insert(context.epoch, ended);
        }
        self.respond_after_epoch(context, resolved, ctx);
    }

    fn on_late_batch_outcome(
        &mut self,
        context: &Rc<ShardContext>,
        seq: Seq,
        outcome: &ProposalOutcome,
        ctx: &mut Context<Self>,
    ) {
        let Some(ended) = self.writer.ended_chains.get_mut(&context.epoch) else { return };
        let resolved = ended.resolve(seq, outcome);
        if ended.is_resolved() {
            self.writer.ended_chains.remove(&context.epoch);
        }
        self.respond_after_epoch(context, resolved, ctx);
    }

    /// Responds to commands of an ended epoch. It arms no timers and releases no sends, because the next epoch reads
    /// those from storage.
    fn respond_after_epoch(
        &mut self,
        context: &Rc<ShardContext>,
        resolved: Vec<(BatchItem, CommitStatus)>,
        ctx: &mut Context<Self>,
    ) {
        for (item, resolved) in resolved {
            let outcome_for = |response: CommandResponse| match resolved {
                CommitStatus::Applied(seq) => CommandOutcome::from_applied(response, self.position(context, seq)),
                CommitStatus::Retry => CommandOutcome::Retry(RetryReason::NoLeader),
                CommitStatus::Unknown => CommandOutcome::Unknown(response),
            };
            match item {
                BatchItem::Decision(PendingDecision { command, customer, response, permits, mut commit, .. }) => {
                    if !matches!(resolved, CommitStatus::Applied(_)) {
                        commit.fail("leadership_lost");
                    }
                    let command_outcome = outcome_for(response);
                    let permits: Vec<_> =
                        permits.into_iter().map(|(send, permit)| (send, outcome_for(permit))).collect();
                    for (send, permit) in permits {
                        let waiting = WaitingSend::new(send, customer.clone(), context.machine_now());
                        self.on_permit_result(context, waiting, permit, ctx);
                    }
                    self.finish_command(command, command_outcome, ctx);
                }
                BatchItem::ShardWrite(command) => self.finish_command(command, outcome_for(CommandResponse::Done), ctx),
            }
        }
    }

    /// Performs the effects of the items that waited for batch `seq`.
    fn take_effect(&mut self, context: &Rc<ShardContext>, seq: Seq, items: Vec<BatchItem>, ctx: &mut Context<Self>) {
        self.in_flight.stall.record_progress();
        let position = self.position(context, seq);
        for item in items {
            match item {
                BatchItem::Decision(decided) => self.decision_applied(context, seq, decided, ctx),
                BatchItem::ShardWrite(number) => {
                    self.finish_command(number, CommandOutcome::Applied(CommandResponse::Done, position), ctx);
                }
            }
        }
    }

    /// Arms the timers of a durable decision, releases its sends, and responds to the caller.
    fn decision_applied(
        &mut self,
        context: &Rc<ShardContext>,
        seq: Seq,
        decided: PendingDecision,
        ctx: &mut Context<Self>,
    ) {
        let PendingDecision { command, customer, timers, outbox, requests, response, mut permits, commit, .. } =
            decided;
        self.requests.add(requests);
        let position = self.position(context, seq);
        for change in timers {
            match change {
                TimerChange::Arm { due, timer } => self.timers.near.arm((due, customer.clone(), timer)),
                TimerChange::Disarm { due, timer } => self.timers.disarm(&(due, customer.clone(), timer)),
            }
        }
        for change in outbox {
            match change {
                QueueChange::Release(send, queue) => {
                    let permit = permits.iter().position(|(permitted, _)| *permitted == send);
                    let permit = permit.map(|at| CommandOutcome::from_applied(permits.swap_remove(at).1, position));
                    let mut waiting = WaitingSend::new(send, customer.clone(), context.machine_now());
                    waiting.is_new = true;
                    waiting.trace = commit.trace();
                    self.on_send_released(context, waiting, queue, permit, ctx);
                }
                QueueChange::Withdraw(send) => self.deliveries.outbox.withdraw(send),
            }
        }
        self.finish_command(command, CommandOutcome::from_applied(response, position), ctx);
    }

    /// Ends the epoch if a proposal is in flight for too long.
    pub(super) fn end_if_overdue(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let now = context.machine_now().0;
        let timeout = self.config.proposal_timeout;
        let overdue = self.writer.chain.as_ref().and_then(|chain| chain.overdue(now, timeout));
        if let Some(seq) = overdue {
            self.abort_epoch(&format!("batch {seq} was not applied within {timeout:?}"), ctx);
        }
    }
}

/// Classifies the result of a proposal as applied, certainly not appended, or unknown.
pub(super) fn proposal_outcome(result: Result<ApplyOutcome, ProposeError>) -> ProposalOutcome {
    match result {
        Ok(applied) => ProposalOutcome::Applied(applied),
        Err(error @ (ProposeError::NotLeading { .. } | ProposeError::Busy)) => {
            ProposalOutcome::NotAppended { reason: error.to_string() }
        }
        Err(error @ (ProposeError::Unknown { .. } | ProposeError::Stopped { .. })) => {
            ProposalOutcome::Unknown { reason: error.to_string() }
        }
    }
}

impl Handler<FlushDecisions> for ShardActor {
    type Result = ();

    fn handle(&mut self, _: FlushDecisions, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading_context() {
            self.make_progress(&context, ctx);
        }
    }
}
