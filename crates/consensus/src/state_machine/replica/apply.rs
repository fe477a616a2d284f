//! Applies log entries to a replica's write buffer. The *gate* accepts a batch of rows only if it is the next batch of
//! the current *epoch*, which is one activation of a leader.

use std::sync::atomic::Ordering;

use baton_shard_protocol::entry::{ApplyOutcome, GroupEntry, RowWrite};
use baton_storage::entry::decode;
use openraft::EntryPayload;

use super::error::StateMachineError;
use super::{StoredReplica, index_of, is_group_key};
use crate::state_machine::rows::{AppliedState, StoredMembership};
use crate::state_machine::write_buffer::WriteBuffer;
use crate::type_config::RaftLogEntry;

impl StoredReplica {
    /// Applies the entries that follow the last applied one, and returns the outcome of each. Flushes first if the
    /// buffer has no room for them.
    pub fn apply(&self, entries: &[RaftLogEntry]) -> Result<Vec<ApplyOutcome>, StateMachineError> {
        let _write_lock = self.write_lock();
        let mut buffer = self.buffer();
        if !buffer.has_room(payload_bytes(entries)) {
            self.flush_buffer(&mut buffer)?;
        }
        self.apply_into(&mut buffer, entries)
    }

    /// Applies entries without blocking, so that an async worker can call it. Returns `None` if the buffer is locked or
    /// full. The caller must then use [`Self::apply`].
    pub fn try_apply(&self, entries: &[RaftLogEntry]) -> Option<Result<Vec<ApplyOutcome>, StateMachineError>> {
        let _write_lock = self.write_lock.try_lock().ok()?;
        let mut buffer = self.buffer.try_lock().ok()?;
        buffer.has_room(payload_bytes(entries)).then(|| self.apply_into(&mut buffer, entries))
    }

    /// Applies entries, pausing to capture a view if a reader has requested one at any of them.
    fn apply_into(
        &self,
        buffer: &mut WriteBuffer,
        entries: &[RaftLogEntry],
    ) -> Result<Vec<ApplyOutcome>, StateMachineError> {
        let Some(count) = self.view_request.entries_through_index(entries) else {
            return self.apply_all_into(buffer, entries);
        };
        let (first, rest) = entries.split_at(count);
        let mut outcomes = self.apply_all_into(buffer, first)?;
        self.view_request.fulfil(buffer.overlay(self.keyspace().snapshot()?));
        if !rest.is_empty() {
            outcomes.extend(self.apply_all_into(buffer, rest)?);
        }
        Ok(outcomes)
    }

    fn apply_all_into(
        &self,
        buffer: &mut WriteBuffer,
        entries: &[RaftLogEntry],
    ) -> Result<Vec<ApplyOutcome>, StateMachineError> {
        let mut state = self.applied_state();
        let mut accepted = Vec::new();
        let outcomes = entries
            .iter()
            .map(|entry| apply_entry(&mut state, entry, &mut accepted))
            .collect::<Result<Vec<ApplyOutcome>, StateMachineError>>()
            .inspect_err(|_| self.is_stuck.store(true, Ordering::Relaxed))?;
        let bytes = payload_bytes(entries);
        let index = index_of(state.position);
        let data_row_count = accepted.len();
        accepted.extend(state.rows_since(&self.state().applied));
        let buffered = buffer.push(accepted, bytes);
        self.state().applied = state;
        // The gate is updated first, so that the listener can detect rows of a new epoch.
        self.notify(|listener| listener.applied(&buffered[..data_row_count]));
        self.applied_index.send_replace(index);

        Ok(outcomes)
    }
}

/// Advances `state` by one entry. If the gate accepts the entry's rows, adds them to `accepted`.
pub(crate) fn apply_entry(
    state: &mut AppliedState,
    entry: &RaftLogEntry,
    accepted: &mut Vec<RowWrite>,
) -> Result<ApplyOutcome, StateMachineError> {
    let index = entry.log_id.index;
    let expected = state.position.map_or(0, |position| position.index + 1);
    assert_eq!(index, expected, "entries are applied without a gap");
    state.position = Some(entry.log_id);
    let payload = match &entry.payload {
        EntryPayload::Blank => return Ok(ApplyOutcome::Internal),
        EntryPayload::Membership(membership) => {
            state.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
            return Ok(ApplyOutcome::Internal);
        }
        EntryPayload::Normal(payload) => payload,
    };
    let entry = decode(&payload.0).map_err(|source| StateMachineError::Entry { index, source })?;
    let applied = state.gate.apply(index, &entry);
    if let (ApplyOutcome::Accepted, GroupEntry::Batch(batch)) = (applied, entry) {
        if batch.writes.iter().any(|row| !is_group_key(&row.key)) {
            return Err(StateMachineError::ReservedKey { index });
        }
        accepted.extend(batch.writes);
    }
    Ok(applied)
}

fn payload_bytes(entries: &[RaftLogEntry]) -> usize {
    let bytes = |entry: &RaftLogEntry| match &entry.payload {
        EntryPayload::Normal(payload) => payload.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    };
    entries.iter().map(bytes).sum()
}
