//! A simple reference model of the Raft log. Crash tests run the same operations on the model and the real log, and
//! compare the results.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;

use super::super::{MetadataRow, PurgePoint, RaftLog, WriteCallback};

/// One operation on the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Op {
    /// Appends `count` entries, without waiting until they are durable.
    Append { group: u32, count: u64 },
    /// Removes the last `count` entries.
    Truncate { group: u32, count: u64 },
    /// Purges the first entry and the `ahead` indexes after it.
    Purge { group: u32, ahead: u64 },
    /// Saves a vote.
    Vote { group: u32 },
    /// Deletes the group.
    Drop { group: u32 },
    /// Checkpoints the log.
    Checkpoint,
}

/// The expected content of the log, by Raft group.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct LogModel {
    groups: BTreeMap<u32, GroupModel>,
    /// The number of operations so far. It makes each payload unique, so that a rewritten entry differs from the
    /// original.
    operations: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct GroupModel {
    entries: BTreeMap<u64, Bytes>,
    purged: Option<u64>,
    vote: Option<Bytes>,
}

/// The model at the start and after each attempted operation, and the number of operations that the log acknowledged.
pub(super) struct RunOutcome {
    pub history: Vec<LogModel>,
    pub acknowledged: usize,
}

impl LogModel {
    fn next_bytes(&self) -> Bytes {
        Bytes::from(format!("{:-<1$}", self.operations, 20 + usize::try_from(self.operations * 37 % 300).unwrap()))
    }

    fn group(&self, group: u32) -> GroupModel {
        self.groups.get(&group).cloned().unwrap_or_default()
    }

    /// Runs `ops` on the model and on `log`, stopping at the first failure.
    pub(super) async fn run(self, log: &RaftLog, ops: &[Op]) -> RunOutcome {
        let acknowledged = Arc::new(AtomicUsize::new(0));
        let mut history = vec![self];
        for (at, op) in ops.iter().enumerate() {
            let mut model = history[at].clone();
            model.operations += 1;
            let bytes = model.next_bytes();
            let counter = acknowledged.clone();
            let done: WriteCallback = Box::new(move |result| {
                if result.is_ok() {
                    assert!(counter.fetch_max(at + 1, Ordering::SeqCst) <= at, "callbacks out of order");
                }
            });
            let result = model.step(log, op, bytes, done).await;
            history.push(model);
            match result {
                Ok(true) => drop(acknowledged.fetch_max(at + 1, Ordering::SeqCst)),
                Ok(false) => {}
                Err(_) => break,
            }
        }
        // Writes complete in order, so the success of this one acknowledges all earlier ones.
        if log.put_row(u32::MAX, MetadataRow::Checkpoint, Bytes::new()).await.is_ok() {
            acknowledged.fetch_max(ops.len(), Ordering::SeqCst);
        }
        RunOutcome { history, acknowledged: acknowledged.load(Ordering::SeqCst) }
    }

    /// Applies one operation to both the model and the log. Returns `true` if it is already durable, and `false` if
    /// `done` will report that.
    async fn step(&mut self, log: &RaftLog, op: &Op, bytes: Bytes, done: WriteCallback) -> Result<bool, String> {
        let before = self.clone();
        self.apply(op, &bytes);
        let result = match *op {
            Op::Append { group, count } => {
                let entries = vec![bytes; usize::try_from(count).unwrap()];
                let appended = log.append(group, before.group(group).end(), entries, done).await;
                return appended.map(|()| false).map_err(|e| e.to_string());
            }
            Op::Truncate { group, .. } => log.truncate(group, self.group(group).end()).await,
            Op::Purge { group, .. } => {
                let through = self.group(group).purged.unwrap();
                log.purge(group, PurgePoint { through, mark: Bytes::from(through.to_string()) }).await
            }
            Op::Vote { group } => log.put_row(group, MetadataRow::Vote, bytes).await,
            Op::Drop { group } => log.drop_group(group).await,
            Op::Checkpoint => log.checkpoint().await.map(drop),
        };
        result.map(|()| true).map_err(|e| e.to_string())
    }

    fn apply(&mut self, op: &Op, bytes: &Bytes) {
        match *op {
            Op::Append { group, count } => {
                let group = self.groups.entry(group).or_default();
                let first = group.end();
                group.entries.extend((first..first + count).map(|index| (index, bytes.clone())));
            }
            Op::Truncate { group, count } => {
                let group = self.groups.entry(group).or_default();
                let end = group.end().saturating_sub(count);
                group.entries.split_off(&end);
            }
            Op::Purge { group, ahead } => {
                let group = self.groups.entry(group).or_default();
                let through = group.entries.keys().next().copied().unwrap_or(group.end()) + ahead;
                group.entries = group.entries.split_off(&(through + 1));
                group.purged = Some(through);
            }
            Op::Vote { group } => self.groups.entry(group).or_default().vote = Some(bytes.clone()),
            Op::Drop { group } => drop(self.groups.remove(&group)),
            Op::Checkpoint => {}
        }
    }

    /// Reads the content of a real log into a normalised model.
    pub(super) async fn from_log(log: &RaftLog) -> Self {
        let mut groups = BTreeMap::new();
        for id in log.groups() {
            let span = log.span(id);
            let read = log.entries(id, 0..u64::MAX, usize::MAX).await.unwrap();
            assert_eq!(read.iter().map(|e| e.index).collect::<Vec<_>>(), (span.first..span.end).collect::<Vec<_>>());
            assert_eq!(log.durable(id).end(), span.end);
            let entries = read.into_iter().map(|entry| (entry.index, entry.bytes)).collect();
            let purged = span.purged.map(|purged| purged.through);
            groups.insert(id, GroupModel { entries, purged, vote: log.row(id, MetadataRow::Vote) });
        }
        Self { groups, operations: 0 }.normalised()
    }

    /// Removes the details that cannot be read from a log: the operation count and empty groups.
    pub(super) fn normalised(mut self) -> Self {
        self.operations = 0;
        self.groups.retain(|_, group| *group != GroupModel::default());
        self
    }
}

impl GroupModel {
    fn end(&self) -> u64 {
        let after_purged = self.purged.map_or(0, |purged| purged + 1);
        self.entries.keys().next_back().map_or(after_purged, |last| last + 1)
    }
}
