//! Splits a shard while it commits the batches of a run, with the product's own copy steps, seal, gate and states.
//!
//! The expected rows of each child follow from the known customer of each batch. The product has to derive the customer
//! from the rows.

use baton_model::ids::{DefinitionsVersion, Epoch, NodeId, Seq, ShardId, Slot, WorkspaceId};
use baton_model::slots::SlotTable;
use baton_placement::split::SplitState;
use baton_ports::record_store::{KeyRange, Records, Row};
use baton_shard_protocol::entry::{self, Activate, AppliedChanges, ApplyOutcome, GroupEntry, RowWrite};
use baton_shard_protocol::gate::EpochGate;
use baton_storage::records::kinds::RowKind;
use baton_storage::records::split_copy::{CopyProgress, ReplicaSnapshot, SplitCopier, seal};
use jiff::Timestamp;

use super::shard::SimBatch;
use crate::simulation::rows::SimRows;

const PARENT: usize = 2;

/// What happens when a step is next to be committed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SplitDisruption {
    /// The leader crashes, and its entry is lost.
    CrashBefore,
    /// The leader crashes after its entry is committed.
    CrashAfter,
    /// The next leader has purged the log.
    CrashWithoutLog,
    /// The entry arrives late, and the old leader keeps copying from what it had.
    Deposed,
    /// An operator cancels the split.
    Cancel,
}

impl SplitDisruption {
    pub const ALL: [Self; 5] =
        [Self::CrashBefore, Self::CrashAfter, Self::CrashWithoutLog, Self::Deposed, Self::Cancel];
}

#[derive(Clone, Default)]
struct SplitGroup {
    rows: SimRows,
    gate: EpochGate,
    /// The rows that each entry has written.
    log: Vec<Vec<RowWrite>>,
    purged: u64,
}

impl SplitGroup {
    fn apply(&mut self, entry: &GroupEntry) -> ApplyOutcome {
        let applied = self.gate.apply(self.log.len() as u64 + 1, entry);
        let writes = if let (GroupEntry::Batch(batch), ApplyOutcome::Accepted) = (entry, applied) {
            batch.writes.clone()
        } else {
            Vec::new()
        };
        self.rows.write(&writes);
        self.log.push(writes);
        applied
    }

    fn elect(&mut self) {
        self.apply(&GroupEntry::Activate(Activate { node: NodeId(1), at: Timestamp::UNIX_EPOCH, above: Epoch(0) }));
    }

    fn snapshot(&self) -> ReplicaSnapshot<'_> {
        ReplicaSnapshot { rows: &self.rows, index: self.log.len() as u64, gate: self.gate }
    }

    fn progress(&self) -> Option<CopyProgress> {
        CopyProgress::read(&self.rows).unwrap()
    }

    fn step(&self, copier: &SplitCopier, child: &Self) -> Option<GroupEntry> {
        let log = child.progress().filter(|known| known.index >= self.purged).and_then(|known| {
            let rows = self.log.get(usize::try_from(known.index).ok()?..)?.concat();
            Some(AppliedChanges { after: known.index, index: self.log.len() as u64, gate: self.gate, rows })
        });
        copier.step(self.snapshot(), log, child.snapshot()).unwrap()
    }
}

struct SplitRun<'a> {
    groups: [SplitGroup; 3],
    copiers: [SplitCopier; 2],
    state: SplitState,
    batches: &'a [(i64, SimBatch)],
    expected: [SimRows; 2],
    steps: usize,
    disruption: Option<(usize, SplitDisruption)>,
    /// The parent on a deposed node, and the entry that this node had proposed to a group.
    deposed: Option<(SplitGroup, usize, GroupEntry)>,
}

/// Begins a split after a third of the batches. Returns its number of steps.
pub(super) fn split(
    batches: &[(i64, SimBatch)],
    disruption: Option<(usize, SplitDisruption)>,
) -> Result<usize, String> {
    let halves = SlotTable::initial(1).halves(ShardId(0)).unwrap();
    let copiers =
        halves.map(|slots| SplitCopier { node: NodeId(1), is_first: slots.start == Slot(0), slots, scan_bytes: 2_000 });
    let mut run = SplitRun {
        groups: Default::default(),
        copiers,
        state: SplitState::Copying,
        batches,
        expected: Default::default(),
        steps: 0,
        disruption,
        deposed: None,
    };
    run.groups[PARENT].elect();
    run.commit(batches.len() / 3);
    for round in 0..1_000 {
        if run.state.is_finished() {
            run.check()?;
            if run.batches.is_empty() {
                return Ok(run.steps);
            }
        }
        run.commit(if run.state.is_finished() { 50 } else { 4 });
        run.round(round % 3 != 0);
    }
    Err(format!("it is stuck in {:?}", run.state))
}

impl SplitRun<'_> {
    /// Commits the next `count` batches. A batch that is refused is decided again later.
    fn commit(&mut self, count: usize) {
        for (_, SimBatch { customer, writes, .. }) in self.batches.iter().take(count) {
            let half = usize::from(self.copiers[1].slots.contains(&Slot::for_customer(WorkspaceId(0), customer)));
            let group = &mut self.groups[if self.state == SplitState::Done { half } else { PARENT }];
            let EpochGate { epoch, seq, at, .. } = group.gate;
            let batch = entry::RowBatch {
                epoch,
                seq: Seq(seq.0.wrapping_add(1)),
                definitions_version: DefinitionsVersion(1),
                at,
                writes: writes.clone(),
            };
            if group.apply(&GroupEntry::Batch(batch)) != ApplyOutcome::Accepted {
                return;
            }
            self.expected[half].write(writes);
            self.batches = &self.batches[1..];
        }
    }

    /// The deposed node, the leader and the controller each have a turn.
    fn round(&mut self, is_seal_overtaken: bool) {
        let deposed = self.deposed.clone();
        for child in 0..2 {
            if let Some(entry) =
                deposed.as_ref().and_then(|(parent, ..)| parent.step(&self.copiers[child], &self.groups[child]))
            {
                self.groups[child].apply(&entry);
            }
            if let Some(entry) = self.groups[PARENT].step(&self.copiers[child], &self.groups[child]) {
                self.propose(child, entry);
            }
        }
        if let Some((_, group, late)) = deposed {
            self.groups[group].apply(&late);
        }
        let progress = [0, 1].map(|child| self.groups[child].progress());
        if let Some(entry) = seal(&progress).filter(|_| self.state == SplitState::Sealing) {
            self.commit(is_seal_overtaken.into());
            self.propose(PARENT, entry);
        }
        let are_copied = progress.iter().all(|known| known.as_ref().is_some_and(CopyProgress::is_scanned));
        self.state = self.state.next(are_copied, self.groups[PARENT].gate.is_sealed()).unwrap_or(self.state);
    }

    fn propose(&mut self, group: usize, entry: GroupEntry) {
        let disruption = self.disruption.filter(|(step, _)| *step == self.steps).map(|(_, disruption)| disruption);
        self.steps += 1;
        match disruption {
            Some(SplitDisruption::CrashBefore) => {}
            Some(SplitDisruption::CrashWithoutLog) => {
                self.commit(20);
                self.groups[PARENT].purged = self.groups[PARENT].log.len() as u64;
            }
            Some(SplitDisruption::Deposed) => self.deposed = Some((self.groups[PARENT].clone(), group, entry)),
            None | Some(SplitDisruption::CrashAfter | SplitDisruption::Cancel) => {
                self.groups[group].apply(&entry);
            }
        }
        match disruption {
            Some(SplitDisruption::Cancel) if self.state.may_be_cancelled() => self.state = SplitState::Cancelled,
            None | Some(SplitDisruption::Cancel) => {}
            Some(_) => self.groups[PARENT].elect(),
        }
    }

    fn check(&self) -> Result<(), String> {
        let rows = |all: &SimRows| -> Vec<Row> {
            all.range(KeyRange::all())
                .map(Result::unwrap)
                .filter(|row| RowKind::from_key(&row.key) != Some(RowKind::CopyProgress))
                .collect()
        };
        for (child, expected) in self.groups.iter().zip(&self.expected).filter(|_| self.state == SplitState::Done) {
            let found = rows(&child.rows);
            let expected = rows(expected);
            if found != expected {
                let wrong = found.iter().chain(&expected).find(|row| !found.contains(row) || !expected.contains(row));
                return Err(format!("a child differs in {wrong:?}"));
            }
            if child.gate.epoch <= self.groups[PARENT].gate.epoch {
                return Err("a child repeats an epoch of its parent".to_owned());
            }
        }
        Ok(())
    }
}
