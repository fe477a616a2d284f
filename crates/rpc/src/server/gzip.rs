//! Decompresses requests. A gzip stream ends with its uncompressed size, so a message is charged to its port's budget
//! before it is decompressed. tonic's own decompression would happen after the charge for the compressed size.

use std::io::Read;
use std::sync::Arc;

use baton_net::Reservation;
use baton_wire::limits::REQUEST_BYTES_MAX;
use flate2::bufread::GzDecoder;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::{Bytes, http};

use super::budget::{CallMemory, PREFIX_BYTES};

/// The header that names the compression of a call's messages.
pub(super) const GRPC_ENCODING: &str = "grpc-encoding";

/// The first bytes of a gzip stream.
const MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Deflate compresses by at most this factor.
const RATIO_MAX: usize = 1_032;

/// Returns the uncompressed size that a gzip stream declares (RFC 1952, section 2.3.1).
pub(super) fn declared_size(compressed: &[u8]) -> Result<usize, Status> {
    let size = compressed.strip_prefix(&MAGIC).and_then(<[u8]>::last_chunk);
    let size = u32::from_le_bytes(*size.ok_or_else(|| invalid("it has no gzip header"))?);
    if size as usize > compressed.len().saturating_mul(RATIO_MAX) {
        return Err(invalid("it is incomplete"));
    }
    within_limit(size)
}

/// Decompresses a gzip stream, which must have its declared size.
pub(super) fn decompress(compressed: &[u8]) -> Result<Vec<u8>, Status> {
    let size = declared_size(compressed)?;
    let mut message = Vec::with_capacity(size + 1);
    GzDecoder::new(compressed)
        .take(size as u64 + 1)
        .read_to_end(&mut message)
        .map_err(|it| invalid(&it.to_string()))?;
    if message.len() == size { Ok(message) } else { Err(invalid("it does not have the size that it declares")) }
}

fn invalid(why: &str) -> Status {
    Status::invalid_argument(format!("the request is declared as gzip, but {why}"))
}

fn within_limit(size: u32) -> Result<usize, Status> {
    let message = || format!("the request has {size} bytes, but the limit is {REQUEST_BYTES_MAX}: split it");
    Some(size as usize).filter(|size| *size <= REQUEST_BYTES_MAX).ok_or_else(|| Status::out_of_range(message()))
}

/// Turns a gRPC call that is compressed with gzip into an uncompressed one. Any other call stays as it is.
pub(super) fn decompress_call(mut request: http::Request<Body>, memory: &Arc<CallMemory>) -> http::Request<Body> {
    if request.headers().get(GRPC_ENCODING).is_none_or(|encoding| encoding != "gzip") {
        return request;
    }
    request.headers_mut().remove(GRPC_ENCODING);
    request.map(|body| {
        let messages = Messages { body, memory: Arc::clone(memory), unread: Bytes::new(), announced: None };
        let frames = futures::stream::try_unfold(messages, |mut messages| async move {
            Ok::<_, Status>(messages.next().await?.map(|data| (Frame::data(data), messages)))
        });
        Body::new(StreamBody::new(frames))
    })
}

/// The messages of a call. Each becomes two frames: its prefix, for which its memory is charged, and its content.
struct Messages {
    body: Body,
    memory: Arc<CallMemory>,
    /// The rest of the last frame of `body`.
    unread: Bytes,
    /// The message whose prefix has been passed on.
    announced: Option<ReceivedMessage>,
}

struct ReceivedMessage {
    bytes: Vec<u8>,
    /// A client may leave a small message uncompressed.
    is_compressed: bool,
    _memory: Reservation,
}

impl Messages {
    async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        if let Some(message) = self.announced.take() {
            return Ok(Some(if message.is_compressed { decompress(&message.bytes)? } else { message.bytes }.into()));
        }
        let prefix = self.read(PREFIX_BYTES).await?;
        let [flag, length @ ..] = match <[u8; PREFIX_BYTES]>::try_from(&prefix[..]) {
            Ok(prefix) => prefix,
            Err(_) if prefix.is_empty() => return Ok(None),
            Err(_) => return Err(invalid("it ends within a message")),
        };
        let length = within_limit(u32::from_be_bytes(length))?;
        let memory = self.memory.reserve_compressed(length)?;
        let bytes = self.read(length).await?;
        if bytes.len() < length {
            return Err(invalid("it ends within a message"));
        }
        let is_compressed = flag != 0;
        let size = if is_compressed { declared_size(&bytes)? } else { length };
        self.announced = Some(ReceivedMessage { bytes, is_compressed, _memory: memory });
        Ok(Some([&[0][..], &u32::try_from(size).unwrap_or(u32::MAX).to_be_bytes()].concat().into()))
    }

    /// Reads that many bytes, or fewer if the body ends.
    async fn read(&mut self, length: usize) -> Result<Vec<u8>, Status> {
        let mut bytes = Vec::with_capacity(length);
        while bytes.len() < length {
            if self.unread.is_empty() {
                let Some(frame) = self.body.frame().await else { break };
                self.unread = frame?.into_data().unwrap_or_default();
            }
            bytes.extend_from_slice(&self.unread.split_to(self.unread.len().min(length - bytes.len())));
        }
        Ok(bytes)
    }
}
