//! Proposes the simulated server's batches to the log, and handles their outcomes.

use std::time::Duration;

use baton_customer::{CommandResponse, IngestVerdict, OutboxChange, PermitResponse, TimerChange};
use baton_shard_protocol::chain::{BatchChain, BatchStamp, ChainAction, DecisionArrivals, SettledBatch};
use baton_shard_protocol::entry::{GroupEntry, RowBatch};
use baton_shard_protocol::outcome::{CommitStatus, ProposalOutcome};

use super::{CommandPurpose, OutboxEntry, PendingDecision, Proposal, ServerContext, SimServer};
use crate::simulation::fault::ProtocolBug;
use crate::simulation::output::{NodeOutput, SimEventStatus};

/// The log refuses one proposal in this many as too busy.
const BUSY_ONCE_IN: usize = 60;

impl SimServer {
    pub(super) fn propose(
        &mut self,
        proposal: Proposal,
        entry: GroupEntry,
        context: &mut ServerContext<'_>,
    ) -> Option<u64> {
        self.proposed += 1;
        self.proposals.insert(self.proposed, proposal);
        let busy = context.rng.once_in(BUSY_ONCE_IN);
        context.replica.propose(self.proposed, entry, busy)
    }

    pub(super) fn propose_batches(&mut self, context: &mut ServerContext<'_>) {
        while let Some(open_epoch) = &mut self.open_epoch {
            open_epoch.clock = open_epoch.clock.max(context.at);
            let stamp = BatchStamp {
                definitions_version: open_epoch.library.current().version,
                at: open_epoch.clock,
                machine_now: Duration::from_millis(context.now),
            };
            let arrivals = if std::mem::take(&mut open_epoch.lingered) {
                DecisionArrivals::Blocked
            } else {
                DecisionArrivals::Expected
            };
            match open_epoch.chain.next_action(stamp, arrivals) {
                ChainAction::Nothing => return,
                ChainAction::Linger(_) => {
                    open_epoch.lingered = true;
                    return;
                }
                ChainAction::Propose(batch) => self.propose_batch(batch, context),
                ChainAction::TakeEffect(items) => self.take_effect(items, context),
            }
        }
    }

    fn propose_batch(&mut self, batch: RowBatch, context: &mut ServerContext<'_>) {
        let Some(open_epoch) = &self.open_epoch else { return };
        let mut early = Vec::new();
        for item in open_epoch.chain.items(batch.seq) {
            if let Some(command) = self.commands.get_mut(&item.command) {
                command.batch = Some(batch.seq);
                early.push((item.command, item.response.clone()));
            }
        }
        if let Some(fault @ (ProtocolBug::RespondsBeforeApplied | ProtocolBug::AttemptsBeforeApplied)) = context.fault {
            self.act_too_early(early, fault, context);
        }
        self.propose(Proposal::Batch(batch.clone()), GroupEntry::Batch(batch), context);
    }

    fn act_too_early(
        &mut self,
        early: Vec<(u64, CommandResponse)>,
        fault: ProtocolBug,
        context: &mut ServerContext<'_>,
    ) {
        for (number, response) in early {
            let event = matches!(response, CommandResponse::Ingest(_)) && fault == ProtocolBug::RespondsBeforeApplied;
            let permit = matches!(response, CommandResponse::Permit(_)) && fault == ProtocolBug::AttemptsBeforeApplied;
            if event || permit {
                self.complete_command(number, response, context);
            }
        }
    }

    /// Handles a random one of the available outcomes, because they can arrive in any order.
    pub(super) fn receive_outcome(&mut self, context: &mut ServerContext<'_>) {
        let index = context.rng.below(context.replica.outcomes.len());
        let (ticket, outcome) = context.replica.outcomes.swap_remove(index);
        match self.proposals.remove(&ticket) {
            Some(Proposal::Activate(round)) => self.on_activate_outcome(round, &outcome, context),
            Some(Proposal::Batch(batch)) => self.on_batch_outcome(batch, outcome, context),
            None => context.outputs.push(NodeOutput::Violation("an outcome was heard of twice".to_owned())),
        }
    }

    fn on_batch_outcome(&mut self, batch: RowBatch, outcome: ProposalOutcome, context: &mut ServerContext<'_>) {
        let epoch = batch.epoch;
        let seq = batch.seq;
        if context.fault == Some(ProtocolBug::ProposesAgain) && matches!(outcome, ProposalOutcome::Unknown { .. }) {
            self.propose(Proposal::Batch(batch.clone()), GroupEntry::Batch(batch), context);
            return;
        }
        match &mut self.open_epoch {
            Some(open_epoch) if open_epoch.chain.epoch() == epoch => {
                open_epoch.chain.record_outcome(seq, outcome);
                self.settle(context);
            }
            _ => {
                let Some(past) = self.ended_chains.get_mut(&epoch) else { return };
                let status = past.resolve(seq, &outcome);
                if past.is_resolved() {
                    self.ended_chains.remove(&epoch);
                }
                self.respond_without_effects(status, context);
            }
        }
    }

    fn settle(&mut self, context: &mut ServerContext<'_>) {
        while let Some(settled) =
            self.open_epoch.as_mut().and_then(|open_epoch| BatchChain::settle(&mut open_epoch.chain))
        {
            match settled {
                SettledBatch::Accepted(_, items) => self.take_effect(items, context),
                SettledBatch::Broken(..) => self.end_epoch(context),
            }
        }
    }

    /// Completes the commands of an ended epoch, without arming timers or starting attempts.
    pub(super) fn respond_without_effects(
        &mut self,
        status: Vec<(PendingDecision, CommitStatus)>,
        context: &mut ServerContext<'_>,
    ) {
        for (item, status) in status {
            match self.commands.get(&item.command).map(|command| &command.purpose) {
                Some(CommandPurpose::Permit(send)) => {
                    let send = *send;
                    self.on_late_permit(send, &item.customer, &item.response, status);
                }
                Some(CommandPurpose::Settle(send)) if matches!(status, CommitStatus::Applied(_)) => {
                    let send = *send;
                    self.on_outcome_applied(send, context.now);
                }
                _ => {}
            }
            let reply = match status {
                CommitStatus::Applied(_) => event_status(&item.response),
                CommitStatus::Retry => SimEventStatus::Retry,
                CommitStatus::Unknown if context.fault == Some(ProtocolBug::ReportsRetryForUnknown) => {
                    SimEventStatus::Retry
                }
                CommitStatus::Unknown => SimEventStatus::Unknown,
            };
            self.reply(item.command, reply, context);
        }
    }

    fn take_effect(&mut self, items: Vec<PendingDecision>, context: &mut ServerContext<'_>) {
        for PendingDecision { command, customer, timers, outbox, response } in items {
            let Some(open_epoch) = &mut self.open_epoch else { return };
            for change in timers {
                match change {
                    TimerChange::Arm { due, timer } => open_epoch.timers.insert((due, customer.clone(), timer)),
                    TimerChange::Disarm { due, timer } => open_epoch.timers.remove(&(due, customer.clone(), timer)),
                };
            }
            for change in outbox {
                match change {
                    OutboxChange::Release(send) => {
                        let from = (!self.attempts.contains(send)).then_some(context.now);
                        let waiting = || OutboxEntry { customer: customer.clone(), ready_at: from };
                        open_epoch.outbox.entry(send).or_insert_with(waiting);
                    }
                    OutboxChange::Withdraw(send) => drop(open_epoch.outbox.remove(&send)),
                }
            }
            self.complete_command(command, response, context);
        }
    }

    /// Completes a command whose decision is applied.
    fn complete_command(&mut self, number: u64, response: CommandResponse, context: &mut ServerContext<'_>) {
        let Some(command) = self.commands.get(&number) else { return };
        let Some(open_epoch) = &mut self.open_epoch else { return };
        match (&command.purpose, response) {
            (CommandPurpose::Event { .. }, response) => return self.reply(number, event_status(&response), context),
            (CommandPurpose::Permit(send), CommandResponse::Permit(PermitResponse::Given(permitted))) => {
                debug_assert_eq!(*send, permitted.send, "a permit is for the requested send");
                super::deliver::begin(&permitted, command.customer.clone(), command.epoch, context);
            }
            (CommandPurpose::Settle(send), _) => {
                let send = *send;
                self.on_outcome_applied(send, context.now);
            }
            (CommandPurpose::Permit(send), _) => {
                open_epoch.outbox.remove(send);
                self.attempts.cancel(*send);
            }
            (CommandPurpose::Wake, _) => drop(open_epoch.waking.remove(&command.customer)),
            (CommandPurpose::Adopt, _) => {}
        }
        self.commands.remove(&number);
    }

    /// Removes a command, and responds to the client if it was an event.
    pub(super) fn reply(&mut self, number: u64, status: SimEventStatus, context: &mut ServerContext<'_>) {
        let Some(command) = self.commands.remove(&number) else { return };
        match command.purpose {
            // Any decision about this send has been handled before this call.
            CommandPurpose::Permit(send) => self.attempts.cancel(send),
            CommandPurpose::Settle(send) => self.attempts.report_failed(send, |_| ()),
            CommandPurpose::Event { .. } | CommandPurpose::Wake | CommandPurpose::Adopt => {}
        }
        if let (SimEventStatus::Retry, Some(seq)) = (status, command.batch) {
            context.outputs.push(NodeOutput::Denied { epoch: command.epoch, seq });
        }
        if let CommandPurpose::Event { call, message } = command.purpose {
            context.outputs.push(NodeOutput::EventResponse { call, customer: command.customer, message, status });
        }
    }
}

fn event_status(response: &CommandResponse) -> SimEventStatus {
    match response {
        CommandResponse::Ingest(IngestVerdict::Accepted | IngestVerdict::Warned(_)) => SimEventStatus::Accepted,
        CommandResponse::Ingest(IngestVerdict::Duplicate(_)) => SimEventStatus::Duplicate,
        _ => SimEventStatus::Unknown,
    }
}
