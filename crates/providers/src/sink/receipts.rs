//! Records the delivery attempts that a test sink has received, by send id. A *permit* identifies an attempt by the
//! shard's epoch and the attempt number.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use baton_model::ids::{Epoch, SendId};
use bytes::Bytes;

/// The number of sends that a sink records. Beyond it, new sends get a temporary failure, while known ones are still
/// counted.
const SENDS_MAX: usize = 2_000_000;

/// The most bytes of bodies a sink keeps. When it is full, further sends are counted without their bodies.
const BODY_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The number of permits recorded per send, far more than any test needs. Further attempts are only counted.
const PERMITS_MAX: usize = 64;

/// The number of refused sends that a sink records.
const REFUSED_MAX: usize = 10_000;

/// What was received for one send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SinkReceipt {
    /// How many attempts arrived, at least 1.
    pub attempts: u64,
    /// The epoch and number of the newest attempt.
    pub newest: (Epoch, u32),
    /// The epoch and number of the first 64 attempts, in order of arrival. Unlike the other fields, this includes
    /// scripted refusals.
    pub permits: Vec<(Epoch, u32)>,
    /// The body of the first attempt, unless the sink's memory for bodies was full.
    pub body: Option<Bytes>,
}

/// A send whose attempts were all refused by the sink's script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedSend {
    /// The epoch and the attempt number of each attempt; the first 64.
    pub permits: Vec<(Epoch, u32)>,
    /// The body of the first attempt.
    pub body: Bytes,
}

/// The messages that one sink has received. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct SinkReceipts(Arc<Mutex<ReceiptsState>>);

#[derive(Debug, Default)]
struct ReceiptsState {
    by_send: BTreeMap<SendId, SinkReceipt>,
    refused: BTreeMap<SendId, RefusedSend>,
    body_bytes: usize,
    attempts: u64,
    rejected: u64,
}

/// The sink has reached `SENDS_MAX`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SinkFullError;

impl SinkReceipts {
    /// How many distinct sends arrived.
    pub fn sends(&self) -> usize {
        self.lock().by_send.len()
    }

    /// How many attempts arrived; those beyond [`SinkReceipts::sends`] are repetitions.
    pub fn attempts(&self) -> u64 {
        self.lock().attempts
    }

    /// Returns how many messages were rejected, for example for a bad signature or a missing send id.
    pub fn rejected(&self) -> u64 {
        self.lock().rejected
    }

    /// Every send that arrived, in order of id.
    pub fn send_ids(&self) -> Vec<SendId> {
        self.lock().by_send.keys().copied().collect()
    }

    /// What arrived for one send.
    pub fn get(&self, send: SendId) -> Option<SinkReceipt> {
        self.lock().by_send.get(&send).cloned()
    }

    /// Returns the sends that were refused and have not been accepted since.
    pub fn refused(&self) -> Vec<RefusedSend> {
        self.lock().refused.values().cloned().collect()
    }

    /// Records an attempt that the script refused.
    pub(super) fn refuse(&self, send: SendId, permit: (Epoch, u32), body: Bytes) {
        let mut state = self.lock();
        let room = state.refused.len() < REFUSED_MAX;
        let permits = if let Some(known) = state.by_send.get_mut(&send) {
            &mut known.permits
        } else if room || state.refused.contains_key(&send) {
            &mut state.refused.entry(send).or_insert(RefusedSend { permits: Vec::new(), body }).permits
        } else {
            return;
        };
        if permits.len() < PERMITS_MAX {
            permits.push(permit);
        }
    }

    /// Records an accepted attempt.
    pub(super) fn record(&self, send: SendId, newest: (Epoch, u32), body: Bytes) -> Result<(), SinkFullError> {
        let mut state = self.lock();
        let full = state.by_send.len() >= SENDS_MAX;
        let keeps_body = state.body_bytes + body.len() <= BODY_BYTES_MAX;
        if let Some(known) = state.by_send.get_mut(&send) {
            known.attempts += 1;
            known.newest = newest;
            if known.permits.len() < PERMITS_MAX {
                known.permits.push(newest);
            }
        } else if full {
            return Err(SinkFullError);
        } else {
            state.body_bytes += if keeps_body { body.len() } else { 0 };
            let body = keeps_body.then_some(body);
            let mut permits = state.refused.remove(&send).map_or_default(|refused| refused.permits);
            permits.push(newest);
            state.by_send.insert(send, SinkReceipt { attempts: 1, newest, permits, body });
        }
        state.attempts += 1;
        Ok(())
    }

    /// Counts a rejected message.
    pub(super) fn reject(&self) {
        self.lock().rejected += 1;
    }

    /// Locks the state. Poisoning is ignored, because no update leaves it inconsistent.
    fn lock(&self) -> MutexGuard<'_, ReceiptsState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    //! Tests of refusals and memory limits.

    use super::*;

    #[test]
    fn an_attempt_that_was_refused_is_remembered_with_its_permit() {
        let receipts = SinkReceipts::default();
        let send = SendId(1);
        let body = Bytes::from_static(b"x");
        receipts.refuse(send, (Epoch(1), 1), body.clone());
        receipts.refuse(send, (Epoch(1), 2), body.clone());
        assert_eq!(
            receipts.refused(),
            [RefusedSend { permits: vec![(Epoch(1), 1), (Epoch(1), 2)], body: body.clone() }]
        );
        assert_eq!((receipts.sends(), receipts.attempts()), (0, 0));
        receipts.record(send, (Epoch(2), 1), body.clone()).unwrap();
        receipts.refuse(send, (Epoch(2), 2), body);
        let receipt = receipts.get(send).unwrap();
        assert_eq!(receipt.permits, [(Epoch(1), 1), (Epoch(1), 2), (Epoch(2), 1), (Epoch(2), 2)]);
        assert_eq!((receipt.attempts, receipts.refused()), (1, Vec::new()));
    }

    #[test]
    fn beyond_the_memory_for_bodies_sends_are_counted_without_them() {
        let receipts = SinkReceipts::default();
        let mebibyte = Bytes::from(vec![b'x'; 1024 * 1024]);
        for send in 0..300 {
            receipts.record(SendId(send), (Epoch(1), 1), mebibyte.clone()).unwrap();
        }
        assert_eq!((receipts.sends(), receipts.attempts()), (300, 300));
        let with_body = receipts.send_ids().into_iter().filter(|send| receipts.get(*send).unwrap().body.is_some());
        assert_eq!(with_body.count() * mebibyte.len(), BODY_BYTES_MAX);
    }
}
