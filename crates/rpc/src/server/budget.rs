//! Charges each gRPC message to its port's [`RequestBudget`] as soon as its prefix has declared its length, and so
//! before the message is buffered. A message that does not fit fails its call with a status that asks for a retry.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use baton_model::access::AccessError;
use baton_net::{RequestBudget, Reservation};
use baton_ports::gatekeeper::Gatekeeper;
use baton_wire::limits::REQUEST_BYTES_MAX;
use http_body::Frame;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

use crate::status::RpcError;

/// The size of a gRPC message's prefix: a compression flag and the length.
pub(super) const PREFIX_BYTES: usize = 5;

/// What a call takes besides its messages: its headers, its task and its HTTP/2 stream.
const CALL_BYTES: usize = 8 << 10;

/// What each further message of a stream takes besides its own bytes.
const MESSAGE_BYTES: usize = 64;

/// The memory that one call has taken. It is returned when the call is dropped.
pub(crate) struct CallMemory {
    budget: RequestBudget,
    gatekeeper: Arc<dyn Gatekeeper>,
    /// Another node has admitted the call and worked on it, so it is not shed.
    is_forwarded: bool,
    /// One reservation for each message, oldest first.
    messages: Mutex<VecDeque<Reservation>>,
}

impl CallMemory {
    pub(super) fn new(budget: &RequestBudget, gatekeeper: Arc<dyn Gatekeeper>) -> Arc<Self> {
        Arc::new(Self { budget: budget.clone(), gatekeeper, is_forwarded: false, messages: Mutex::default() })
    }

    /// Like [`Self::new`], for a call from another node.
    pub(super) fn forwarded(budget: &RequestBudget, gatekeeper: Arc<dyn Gatekeeper>) -> Arc<Self> {
        Arc::new(Self { budget: budget.clone(), gatekeeper, is_forwarded: true, messages: Mutex::default() })
    }

    /// Takes the memory for the next message. A length above the limit of a request is refused later, for that reason.
    pub(super) fn reserve(&self, length: usize) -> Result<(), Status> {
        // A stream that has messages in flight is slowed down by its own window instead.
        let is_new = !self.is_forwarded && self.messages().is_empty();
        if is_new && self.budget.is_congested_for(length.saturating_add(CALL_BYTES)) {
            return Err(self.refuse());
        }
        self.messages().push_back(self.budget.reserve());
        self.grow_to(length)
    }

    /// Takes more memory for the newest message, whose length was not declared.
    pub(super) fn grow_to(&self, length: usize) -> Result<(), Status> {
        let mut messages = self.messages();
        let bytes = length.min(REQUEST_BYTES_MAX) + if messages.len() == 1 { CALL_BYTES } else { MESSAGE_BYTES };
        if messages.back_mut().is_some_and(|reservation| reservation.grow_to(bytes)) {
            return Ok(());
        }
        messages.pop_back();
        Err(self.refuse())
    }

    /// Takes the memory for the compressed form of the next message, until the result is dropped.
    pub(super) fn reserve_compressed(&self, length: usize) -> Result<Reservation, Status> {
        let mut reservation = self.budget.reserve();
        if reservation.grow_to(length) { Ok(reservation) } else { Err(self.refuse()) }
    }

    /// Notes that all of the newest message has arrived.
    pub(super) fn note_arrival(&self) {
        self.messages().back_mut().into_iter().for_each(Reservation::note_arrival);
    }

    fn refuse(&self) -> Status {
        self.gatekeeper.count_refusal(AccessError::Memory.reason());
        RpcError::Access(AccessError::Memory).into()
    }

    /// Returns the memory of a stream's oldest message, which has been handled.
    pub(crate) fn release_oldest(&self) {
        self.messages().pop_front();
    }

    /// Wraps a gRPC request body, so that each of its messages is charged to this call.
    pub(super) fn charge(self: &Arc<Self>, body: Body) -> Body {
        Body::new(ChargedBody {
            body,
            memory: Arc::clone(self),
            prefix: [0; _],
            prefix_bytes: 0,
            message_bytes_left: 0,
        })
    }

    fn messages(&self) -> MutexGuard<'_, VecDeque<Reservation>> {
        self.messages.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Follows the boundaries of the messages in a body, which need not be those of its frames.
struct ChargedBody {
    body: Body,
    memory: Arc<CallMemory>,
    prefix: [u8; PREFIX_BYTES],
    /// How much of the next prefix has arrived.
    prefix_bytes: usize,
    message_bytes_left: usize,
}

impl ChargedBody {
    fn scan(&mut self, mut data: &[u8]) -> Result<(), Status> {
        loop {
            let skipped = self.message_bytes_left.min(data.len());
            self.message_bytes_left -= skipped;
            if skipped > 0 && self.message_bytes_left == 0 {
                self.memory.note_arrival();
            }
            let Some((byte, rest)) = data[skipped..].split_first() else { return Ok(()) };
            data = rest;
            self.prefix[self.prefix_bytes] = *byte;
            self.prefix_bytes = (self.prefix_bytes + 1) % PREFIX_BYTES;
            if self.prefix_bytes == 0 {
                let [_, length @ ..] = self.prefix;
                self.message_bytes_left = u32::from_be_bytes(length) as usize;
                self.memory.reserve(self.message_bytes_left)?;
            }
        }
    }
}

impl http_body::Body for ChargedBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let frame = ready!(Pin::new(&mut this.body).poll_frame(cx));
        let data = frame.as_ref().and_then(|frame| frame.as_ref().ok()?.data_ref());
        if let Some(Err(refusal)) = data.map(|data| this.scan(data)) {
            this.body = Body::empty();
            return Poll::Ready(Some(Err(refusal)));
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }
}

#[cfg(test)]
mod tests;
