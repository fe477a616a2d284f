//! One simulated replica of a shard: its log, and the rows and the epoch gate that result from applying it.
//!
//! Rows are durable only up to the last checkpoint. A crash resets them to it, and the log is applied again.

use std::rc::Rc;

use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry};
use baton_shard_protocol::gate::EpochGate;
use baton_shard_protocol::outcome::ProposalOutcome;

use super::fault::ProtocolBug;
use super::raft::{SimRaft, offset};
use super::rows::SimRows;
use crate::seeded::SimRng;

/// The number by which a leader identifies one of its proposals.
pub(super) type ProposalTicket = u64;

/// The state after applying the log up to the index `applied`.
#[derive(Debug, Clone, Default)]
pub(super) struct SimAppliedState {
    pub applied: u64,
    pub gate: EpochGate,
    pub rows: SimRows,
}

pub(super) struct SimReplica {
    pub raft: SimRaft,
    pub state: SimAppliedState,
    checkpoint: SimAppliedState,
    /// The proposals of this process that have no outcome yet.
    pending: Vec<PendingProposal>,
    /// The outcomes that the server has not received yet.
    pub outcomes: Vec<(ProposalTicket, ProposalOutcome)>,
    /// The term in which the log refused this leader's latest entry.
    refused_in: Option<u64>,
    /// How often the entry after a refused one was appended in the same term.
    pub appended_after_refusal: usize,
    /// How often the process was started again while this replica led and its lease held.
    pub restarted_in_lease: usize,
}

struct PendingProposal {
    ticket: ProposalTicket,
    term: u64,
    index: u64,
}

impl SimReplica {
    pub fn new(raft: SimRaft) -> Self {
        let state = SimAppliedState::default();
        let checkpoint = SimAppliedState::default();
        Self {
            raft,
            state,
            checkpoint,
            pending: Vec::new(),
            outcomes: Vec::new(),
            refused_in: None,
            appended_after_refusal: 0,
            restarted_in_lease: 0,
        }
    }

    /// Proposes an entry, and returns its index if it was appended. The outcome later appears in `outcomes`.
    pub fn propose(&mut self, ticket: ProposalTicket, entry: GroupEntry, busy: bool) -> Option<u64> {
        let position = if busy { None } else { self.raft.propose(Rc::new(entry)) };
        let refused_in =
            std::mem::replace(&mut self.refused_in, self.raft.leader_term().filter(|_| position.is_none()));
        self.appended_after_refusal +=
            usize::from(refused_in.is_some() && refused_in == position.map(|(term, _)| term));
        match position {
            Some((term, index)) => self.pending.push(PendingProposal { ticket, term, index }),
            None => self
                .outcomes
                .push((ticket, ProposalOutcome::NotAppended { reason: "not the leader, or busy".to_owned() })),
        }
        position.map(|(_, index)| index)
    }

    /// Whether an entry can be applied.
    pub fn can_apply(&self) -> bool {
        self.state.applied < self.raft.commit
    }

    /// Applies the next committed entry. Returns its index, and its result unless it is a blank Raft entry.
    pub fn apply(&mut self, fault: Option<ProtocolBug>) -> (u64, Option<ApplyOutcome>) {
        let index = self.state.applied + 1;
        let log_entry = &self.raft.log[offset(index - 1)];
        let term = log_entry.term;
        self.state.applied = index;
        let applied = log_entry.entry.as_ref().map(|entry| apply_entry(&mut self.state, index, entry, fault));
        let (ended, pending) = self.pending.drain(..).partition(|pending| pending.index <= index);
        self.pending = pending;
        for PendingProposal { ticket, term: proposed_in, index: at } in ended {
            let own = at == index && proposed_in == term;
            let outcome =
                if own { applied.map_or_else(leadership_lost, ProposalOutcome::Applied) } else { leadership_lost() };
            self.outcomes.push((ticket, outcome));
        }
        (index, applied)
    }

    /// Reports a random half of the pending proposals as unknown after a loss of leadership. The others get an outcome
    /// when their entry is applied or replaced.
    pub fn abandon_some_proposals(&mut self, rng: &mut SimRng) {
        let (given_up, pending) = self.pending.drain(..).partition(|_| rng.once_in(2));
        self.pending = pending;
        self.outcomes.extend(given_up.into_iter().map(|pending: PendingProposal| (pending.ticket, leadership_lost())));
    }

    /// Whether proposals are pending although this replica no longer leads.
    pub fn has_orphaned_proposals(&self) -> bool {
        self.raft.leader_term().is_none() && !self.pending.is_empty()
    }

    /// Makes the applied state durable.
    pub fn save_checkpoint(&mut self) {
        self.checkpoint = self.state.clone();
    }

    /// Resets the replica to its last checkpoint after a restart.
    pub fn restart(&mut self, now: u64, votes_at_once: bool, rng: &mut SimRng) {
        self.restarted_in_lease += usize::from(self.raft.read_index(now, true).is_some());
        self.refused_in = None;
        self.raft.restart(now, !votes_at_once, rng);
        self.state = self.checkpoint.clone();
        self.pending.clear();
        self.outcomes.clear();
    }
}

fn leadership_lost() -> ProposalOutcome {
    ProposalOutcome::Unknown { reason: "leadership was lost meanwhile".to_owned() }
}

fn apply_entry(
    state: &mut SimAppliedState,
    index: u64,
    entry: &GroupEntry,
    fault: Option<ProtocolBug>,
) -> ApplyOutcome {
    match entry {
        GroupEntry::Activate(_) | GroupEntry::Seal { .. } | GroupEntry::Unseal => state.gate.apply(index, entry),
        GroupEntry::Batch(batch) => {
            let mut shown = batch.clone();
            if fault == Some(ProtocolBug::GateIgnoresEpochs) {
                shown.epoch = state.gate.epoch;
                shown.seq.0 = state.gate.seq.0 + 1;
            }
            if fault == Some(ProtocolBug::GateIgnoresOrder) {
                shown.seq.0 = state.gate.seq.0 + 1;
            }
            let applied = state.gate.admit(&shown);
            if applied == ApplyOutcome::Accepted {
                state.rows.write(&batch.writes);
            }
            applied
        }
    }
}
