//! Implements openraft's log storage for one group, on top of the log that all groups of a node share.
//!
//! * One writer stores entries and votes in the order in which openraft submits them. A callback runs when its entries
//!   are durable.
//! * Entries are readable before they are durable, so the state machine waits for [`RaftLog::durable`] before it
//!   applies them.
//! * The commit index is only a hint, which saves a restarted replica from waiting for its leader. It is written lazily
//!   with the next batch.

pub(crate) mod reader;
#[cfg(test)]
mod tests;

use std::io;

use baton_storage::log::error::{AppendError, LogFailedError};
use baton_storage::log::{MetadataRow, PurgePoint, RaftLog};
use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};

use crate::codec;
use crate::type_config::{LogId, RaftLogEntry, TypeConfig, Vote};

/// The log of one group. Clones are the same log; openraft writes through one of them.
#[derive(Clone)]
pub struct LogStore {
    log: RaftLog,
    group: u32,
}

impl LogStore {
    /// Returns the log of `group`, which may be empty.
    pub fn new(log: RaftLog, group: u32) -> Self {
        Self { log, group }
    }

    /// Returns the id of the last entry, or of the last purged entry if the log is empty.
    async fn last_log_id(&self) -> Result<Option<LogId>, io::Error> {
        let span = self.log.span(self.group);
        if span.first == span.end {
            return span.purged.map(|purged| codec::decode(&purged.mark)).transpose();
        }
        let last = reader::entries(&self.log, self.group, span.end - 1..span.end, usize::MAX).await?;
        Ok(last.last().map(|entry| entry.log_id))
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let purged = self.log.span(self.group).purged;
        let last_purged_log_id = purged.map(|purged| codec::decode(&purged.mark)).transpose()?;
        Ok(LogState { last_purged_log_id, last_log_id: self.last_log_id().await? })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        Ok(self.log.put_row(self.group, MetadataRow::Vote, codec::encode(vote)?).await?)
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        self.log.put_row_lazily(self.group, MetadataRow::Committed, codec::encode(&committed)?);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let committed = self.log.row(self.group, MetadataRow::Committed);
        Ok(committed.map(|bytes| codec::decode(&bytes)).transpose()?.flatten())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftLogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut first = None;
        let mut encoded = Vec::new();
        for entry in entries {
            first.get_or_insert(entry.log_id.index);
            encoded.push(codec::encode(&entry)?);
        }
        // An empty append is still queued, so that its callback runs after those of earlier appends.
        let first = first.unwrap_or_else(|| self.log.span(self.group).end);
        let done =
            Box::new(move |result: Result<(), LogFailedError>| callback.io_completed(result.map_err(io::Error::from)));
        match self.log.append(self.group, first, encoded, done).await {
            Ok(()) => Ok(()),
            Err(AppendError::Failed(failed)) => Err(failed.into()),
            Err(AppendError::Gap(gap)) => Err(io::Error::new(io::ErrorKind::InvalidInput, gap)),
        }
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let end = last_log_id.map_or(0, |log_id| log_id.index + 1);
        Ok(self.log.truncate(self.group, end).await?)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        let purged = PurgePoint { through: log_id.index, mark: codec::encode(&log_id)? };
        Ok(self.log.purge(self.group, purged).await?)
    }
}
