//! Reads and unpacks bodies, within bounds of size and time, and within one bound of memory for all of them.

use std::io::Read;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_ENCODING, CONTENT_LENGTH};
use baton_model::access::AccessError;
use baton_wire::segment::CALL_BYTES_MAX;
use flate2::read::MultiGzDecoder;
use futures::StreamExt;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

use crate::answer::Refused;

/// What all requests in flight may have beyond the size of one call each. Further batches are told to come back; single calls and small
/// batches never wait for large ones.
const BUDGET_BYTES: usize = 32 * 1024 * 1024;

/// The longest that a body may take: with the wait for the shards, less than its connection has.
const READ_MAX: Duration = Duration::from_secs(20);

/// The memory and the time that bodies may take.
pub(crate) struct Budget {
    bytes: Semaphore,
    read_max: Duration,
}

/// What one request holds of the budget.
pub(crate) struct Held<'b> {
    budget: &'b Budget,
    bytes: SemaphorePermit<'b>,
}

/// A body that has arrived.
pub(crate) struct Arrived {
    pub(crate) unpacked: Bytes,
    /// As it came, if that was packed.
    pub(crate) packed: Option<Bytes>,
}

impl Budget {
    pub(crate) fn new(request_max: Duration) -> Self {
        Self { bytes: Semaphore::new(BUDGET_BYTES), read_max: request_max.min(READ_MAX) }
    }

    /// For a request that holds nothing yet.
    pub(crate) fn hold(&self) -> Held<'_> {
        Held { budget: self, bytes: self.bytes.try_acquire_many(0).expect("the semaphore is never closed") }
    }
}

impl Held<'_> {
    /// A body that has at most `bytes_max`, packed and unpacked. Only what has arrived is held, so a slow sender holds little.
    pub(crate) async fn read(&mut self, headers: &HeaderMap, body: Body, bytes_max: usize) -> Result<Arrived, Refused> {
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let is_packed = match header(CONTENT_ENCODING).map(str::to_ascii_lowercase).as_deref() {
            None | Some("" | "identity") => false,
            Some("gzip" | "x-gzip") => true,
            Some(_) => return Err(Refused::Encoding),
        };
        if header(CONTENT_LENGTH).and_then(|length| length.parse().ok()).is_some_and(|length: usize| length > bytes_max)
        {
            return Err(Refused::TooLarge(bytes_max));
        }
        let arrived =
            timeout(self.budget.read_max, self.arrive(body, bytes_max)).await.map_err(|_| AccessError::Slow)??;
        if !is_packed {
            return Ok(Arrived { unpacked: arrived.into(), packed: None });
        }
        let unpacked = unpack(&arrived, bytes_max)?;
        self.grow_to(arrived.len() + unpacked.len())?;
        Ok(Arrived { unpacked: unpacked.into(), packed: Some(arrived.into()) })
    }

    /// The request takes so many bytes from now on.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), Refused> {
        let more = bytes.saturating_sub(CALL_BYTES_MAX + self.bytes.num_permits());
        let more = u32::try_from(more).ok().and_then(|more| self.budget.bytes.try_acquire_many(more).ok());
        self.bytes.merge(more.ok_or(Refused::Memory)?);
        Ok(())
    }

    async fn arrive(&mut self, body: Body, bytes_max: usize) -> Result<Vec<u8>, Refused> {
        let mut chunks = body.into_data_stream();
        let mut bytes = Vec::new();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|_| Refused::Malformed("the body is truncated".to_owned()))?;
            if bytes.len() + chunk.len() > bytes_max {
                return Err(Refused::TooLarge(bytes_max));
            }
            self.grow_to(bytes.len() + chunk.len())?;
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }
}

fn unpack(packed: &[u8], bytes_max: usize) -> Result<Vec<u8>, Refused> {
    let mut bytes = Vec::new();
    let read = MultiGzDecoder::new(packed).take(bytes_max as u64 + 1).read_to_end(&mut bytes);
    read.map_err(|error| Refused::Malformed(format!("the body is declared as gzip but is invalid: {error}")))?;
    if bytes.len() > bytes_max { Err(Refused::TooLarge(bytes_max)) } else { Ok(bytes) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn when_large_bodies_hold_the_budget_small_ones_are_read() {
        let budget = Budget::new(READ_MAX);
        let headers = HeaderMap::new();
        let read = async |bytes: usize| budget.hold().read(&headers, Body::from("x".repeat(bytes)), usize::MAX).await;
        let mut large = budget.hold();
        large.grow_to(CALL_BYTES_MAX + BUDGET_BYTES).unwrap();
        assert!(matches!(read(CALL_BYTES_MAX + 1).await, Err(Refused::Memory)));
        assert_eq!(read(CALL_BYTES_MAX).await.unwrap().unpacked.len(), CALL_BYTES_MAX);
        drop(large);
        assert!(read(CALL_BYTES_MAX + 1).await.is_ok());
    }
}
