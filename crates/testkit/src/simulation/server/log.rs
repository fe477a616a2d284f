//! What goes to the log and what is heard of it, as the chain says.

use std::time::Duration;

use baton_customer::{CommandResponse, IngestVerdict, OutboxChange, PermitResponse, TimerChange};
use baton_shard_protocol::chain::{BatchChain, BatchStamp, ChainAction, DecisionArrivals, SettledBatch};
use baton_shard_protocol::entry::{GroupEntry, RowBatch};
use baton_shard_protocol::outcome::{CommitStatus, ProposalOutcome};

use super::{Item, Proposal, Purpose, Server, Setting, Waiting};
use crate::simulation::fault::Fault;
use crate::simulation::said::{EventAnswer, Said};

/// How rarely the log is too busy to take an entry.
const BUSY_ONCE_IN: usize = 60;

impl Server {
    pub(super) fn propose(&mut self, proposal: Proposal, entry: GroupEntry, setting: &mut Setting<'_>) -> Option<u64> {
        self.proposed += 1;
        self.proposals.insert(self.proposed, proposal);
        let busy = setting.seeded.once_in(BUSY_ONCE_IN);
        setting.replica.propose(self.proposed, entry, busy)
    }

    pub(super) fn propose_batches(&mut self, setting: &mut Setting<'_>) {
        while let Some(reign) = &mut self.reign {
            reign.clock = reign.clock.max(setting.at);
            let stamp = BatchStamp {
                definitions_version: reign.library.current().version,
                at: reign.clock,
                machine_now: Duration::from_millis(setting.now),
            };
            let arrivals = if std::mem::take(&mut reign.lingered) {
                DecisionArrivals::Blocked
            } else {
                DecisionArrivals::Expected
            };
            match reign.chain.next_action(stamp, arrivals) {
                ChainAction::Nothing => return,
                ChainAction::Linger(_) => {
                    reign.lingered = true;
                    return;
                }
                ChainAction::Propose(batch) => self.propose_batch(batch, setting),
                ChainAction::TakeEffect(items) => self.take_effect(items, setting),
            }
        }
    }

    fn propose_batch(&mut self, batch: RowBatch, setting: &mut Setting<'_>) {
        let Some(reign) = &self.reign else { return };
        let mut early = Vec::new();
        for item in reign.chain.items(batch.seq) {
            if let Some(command) = self.commands.get_mut(&item.command) {
                command.placed = Some(batch.seq);
                early.push((item.command, item.answer.clone()));
            }
        }
        if let Some(fault @ (Fault::AnswersBeforeApplied | Fault::AttemptsBeforeApplied)) = setting.fault {
            self.act_too_early(early, fault, setting);
        }
        self.propose(Proposal::Batch(batch.clone()), GroupEntry::Batch(batch), setting);
    }

    fn act_too_early(&mut self, early: Vec<(u64, CommandResponse)>, fault: Fault, setting: &mut Setting<'_>) {
        for (number, answer) in early {
            let event = matches!(answer, CommandResponse::Ingest(_)) && fault == Fault::AnswersBeforeApplied;
            let permit = matches!(answer, CommandResponse::Permit(_)) && fault == Fault::AttemptsBeforeApplied;
            if event || permit {
                self.effective(number, answer, setting);
            }
        }
    }

    /// Some outcome that came in is heard of: not the first, for they are heard of in any order.
    pub(super) fn hear_outcome(&mut self, setting: &mut Setting<'_>) {
        let place = setting.seeded.below(setting.replica.outcomes.len());
        let (ticket, outcome) = setting.replica.outcomes.swap_remove(place);
        match self.proposals.remove(&ticket) {
            Some(Proposal::Activate(round)) => self.activated(round, &outcome, setting),
            Some(Proposal::Batch(batch)) => self.heard_of(batch, outcome, setting),
            None => setting.said.push(Said::Wrong("an outcome was heard of twice".to_owned())),
        }
    }

    fn heard_of(&mut self, batch: RowBatch, outcome: ProposalOutcome, setting: &mut Setting<'_>) {
        let epoch = batch.epoch;
        let seq = batch.seq;
        if setting.fault == Some(Fault::ProposesAgain) && matches!(outcome, ProposalOutcome::Unknown { .. }) {
            self.propose(Proposal::Batch(batch.clone()), GroupEntry::Batch(batch), setting);
            return;
        }
        match &mut self.reign {
            Some(reign) if reign.chain.epoch() == epoch => {
                reign.chain.record_outcome(seq, outcome);
                self.settle(setting);
            }
            _ => {
                let Some(past) = self.past.get_mut(&epoch) else { return };
                let told = past.resolve(seq, &outcome);
                if past.is_resolved() {
                    self.past.remove(&epoch);
                }
                self.tell(told, setting);
            }
        }
    }

    fn settle(&mut self, setting: &mut Setting<'_>) {
        while let Some(settled) = self.reign.as_mut().and_then(|reign| BatchChain::settle(&mut reign.chain)) {
            match settled {
                SettledBatch::Accepted(_, items) => self.take_effect(items, setting),
                SettledBatch::Broken(..) => self.end_epoch(setting),
            }
        }
    }

    /// Answers, and nothing else.
    pub(super) fn tell(&mut self, told: Vec<(Item, CommitStatus)>, setting: &mut Setting<'_>) {
        for (item, told) in told {
            match self.commands.get(&item.command).map(|command| &command.purpose) {
                Some(Purpose::Permit(send)) => {
                    let send = *send;
                    self.permit_is_late(send, &item.customer, &item.answer, told);
                }
                Some(Purpose::Settle(send)) if matches!(told, CommitStatus::Applied(_)) => {
                    let send = *send;
                    self.settled(send, setting.now);
                }
                _ => {}
            }
            let answer = match told {
                CommitStatus::Applied(_) => event_answer(&item.answer),
                CommitStatus::Retry => EventAnswer::Retry,
                CommitStatus::Unknown if setting.fault == Some(Fault::TellsRetryForUnknown) => EventAnswer::Retry,
                CommitStatus::Unknown => EventAnswer::Unknown,
            };
            self.reply(item.command, answer, setting);
        }
    }

    fn take_effect(&mut self, items: Vec<Item>, setting: &mut Setting<'_>) {
        for Item { command, customer, timers, outbox, answer } in items {
            let Some(reign) = &mut self.reign else { return };
            for change in timers {
                match change {
                    TimerChange::Arm { due, timer } => reign.timers.insert((due, customer.clone(), timer)),
                    TimerChange::Disarm { due, timer } => reign.timers.remove(&(due, customer.clone(), timer)),
                };
            }
            for change in outbox {
                match change {
                    OutboxChange::Release(send) => {
                        let from = (!self.attempts.contains(send)).then_some(setting.now);
                        let waiting = || Waiting { customer: customer.clone(), from };
                        reign.outbox.entry(send).or_insert_with(waiting);
                    }
                    OutboxChange::Withdraw(send) => drop(reign.outbox.remove(&send)),
                }
            }
            self.effective(command, answer, setting);
        }
    }

    /// A command has come to its end.
    fn effective(&mut self, number: u64, answer: CommandResponse, setting: &mut Setting<'_>) {
        let Some(command) = self.commands.get(&number) else { return };
        let Some(reign) = &mut self.reign else { return };
        match (&command.purpose, answer) {
            (Purpose::Event { .. }, answer) => return self.reply(number, event_answer(&answer), setting),
            (Purpose::Permit(send), CommandResponse::Permit(PermitResponse::Given(permitted))) => {
                debug_assert_eq!(*send, permitted.send, "a permit is for the send that was asked about");
                super::deliver::begin(&permitted, command.customer.clone(), command.epoch, setting);
            }
            (Purpose::Settle(send), _) => {
                let send = *send;
                self.settled(send, setting.now);
            }
            (Purpose::Permit(send), _) => {
                reign.outbox.remove(send);
                self.attempts.cancel(*send);
            }
            (Purpose::Wake, _) => drop(reign.waking.remove(&command.customer)),
            (Purpose::Adopt, _) => {}
        }
        self.commands.remove(&number);
    }

    /// Ends a command without more than an answer to whoever sent an event.
    pub(super) fn reply(&mut self, number: u64, answer: EventAnswer, setting: &mut Setting<'_>) {
        let Some(command) = self.commands.remove(&number) else { return };
        match command.purpose {
            // What was decided about it is heard of before.
            Purpose::Permit(send) => self.attempts.cancel(send),
            Purpose::Settle(send) => self.attempts.report_failed(send, |_| ()),
            Purpose::Event { .. } | Purpose::Wake | Purpose::Adopt => {}
        }
        if let (EventAnswer::Retry, Some(seq)) = (answer, command.placed) {
            setting.said.push(Said::Denied { epoch: command.epoch, seq });
        }
        if let Purpose::Event { call, message } = command.purpose {
            setting.said.push(Said::Answered { call, customer: command.customer, message, answer });
        }
    }
}

fn event_answer(answer: &CommandResponse) -> EventAnswer {
    match answer {
        CommandResponse::Ingest(IngestVerdict::Accepted | IngestVerdict::Warned(_)) => EventAnswer::Accepted,
        CommandResponse::Ingest(IngestVerdict::Duplicate) => EventAnswer::Duplicate,
        _ => EventAnswer::Unknown,
    }
}
