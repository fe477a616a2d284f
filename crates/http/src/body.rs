//! Reads and decompresses request bodies, with limits on size and time, and within the memory budget of their port.

use std::io::Read;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::HeaderMap;
use axum::http::header::{CONTENT_ENCODING, CONTENT_LENGTH};
use baton_model::access::AccessError;
use baton_net::{RequestBudget, Reservation};
use baton_wire::segment::CALL_BYTES_MAX;
use flate2::read::MultiGzDecoder;
use futures::StreamExt;
use tokio::time::timeout;

use crate::response::IngressError;

/// How long a body may take to arrive. Together with the wait for the shards, this is below the connection's request
/// timeout.
const READ_MAX: Duration = Duration::from_secs(20);

/// The memory and the time that bodies may take. Clones share the memory.
#[derive(Clone)]
pub(crate) struct BodyBudget {
    bytes: RequestBudget,
    read_max: Duration,
}

/// One request's share of the budget.
pub(crate) struct BodyReservation {
    bytes: Reservation,
    read_max: Duration,
}

/// A completely received body.
pub(crate) struct ReceivedBody {
    pub(crate) decompressed: Bytes,
    /// The original bytes, if the body was compressed.
    pub(crate) compressed: Option<Bytes>,
}

impl BodyBudget {
    pub(crate) fn new(request_max: Duration) -> Self {
        Self { bytes: RequestBudget::default(), read_max: request_max.min(READ_MAX) }
    }

    /// Returns an empty reservation for a new request.
    pub(crate) fn reserve(&self) -> BodyReservation {
        BodyReservation { bytes: self.bytes.reserve(), read_max: self.read_max }
    }
}

impl BodyReservation {
    /// Reads a body of at most `bytes_max`, both before and after decompression. Only received bytes are reserved, so a
    /// slow sender uses little of the budget.
    pub(crate) async fn read(
        &mut self,
        headers: &HeaderMap,
        body: Body,
        bytes_max: usize,
    ) -> Result<ReceivedBody, IngressError> {
        let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
        let is_packed = match header(CONTENT_ENCODING).map(str::to_ascii_lowercase).as_deref() {
            None | Some("" | "identity") => false,
            Some("gzip" | "x-gzip") => true,
            Some(_) => return Err(IngressError::Encoding),
        };
        if header(CONTENT_LENGTH).and_then(|length| length.parse().ok()).is_some_and(|length: usize| length > bytes_max)
        {
            return Err(IngressError::TooLarge(bytes_max));
        }
        let arrived = timeout(self.read_max, self.receive(body, bytes_max)).await.map_err(|_| AccessError::Slow)??;
        if !is_packed {
            return Ok(ReceivedBody { decompressed: arrived.into(), compressed: None });
        }
        let decompressed = decompress(&arrived, bytes_max)?;
        self.grow_to(arrived.len() + decompressed.len())?;
        Ok(ReceivedBody { decompressed: decompressed.into(), compressed: Some(arrived.into()) })
    }

    /// Grows the reservation to cover a request of `bytes`. Anyone can send to this port, so the size of one event is
    /// free: strangers then cannot keep out an unsubscribe, and the limit on connections bounds that memory.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> Result<(), IngressError> {
        self.bytes.grow_to(bytes.saturating_sub(CALL_BYTES_MAX)).ok_or(IngressError::Memory)
    }

    async fn receive(&mut self, body: Body, bytes_max: usize) -> Result<Vec<u8>, IngressError> {
        let mut chunks = body.into_data_stream();
        let mut bytes = Vec::new();
        while let Some(chunk) = chunks.next().await {
            let chunk = chunk.map_err(|_| IngressError::Malformed("the body is truncated".to_owned()))?;
            if bytes.len() + chunk.len() > bytes_max {
                return Err(IngressError::TooLarge(bytes_max));
            }
            self.grow_to(bytes.len() + chunk.len())?;
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }
}

fn decompress(compressed: &[u8], bytes_max: usize) -> Result<Vec<u8>, IngressError> {
    let mut bytes = Vec::new();
    let read = MultiGzDecoder::new(compressed).take(bytes_max as u64 + 1).read_to_end(&mut bytes);
    read.map_err(|error| IngressError::Malformed(format!("the body is declared as gzip but is invalid: {error}")))?;
    if bytes.len() > bytes_max { Err(IngressError::TooLarge(bytes_max)) } else { Ok(bytes) }
}

#[cfg(test)]
mod tests;
