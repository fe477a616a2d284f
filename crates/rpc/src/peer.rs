//! Communication between the nodes of a cluster: the peer port, on which a node serves the others, and its clients.
//!
//! Raft traffic and forwarded API calls share one HTTP/2 connection per peer ([`PeerChannels`]). The receiver checks
//! each call in [`admission`]. It then passes the call to `PeerService` (Raft, joining and other internal calls) or to
//! the API, which handles it locally and never forwards it again.
//!
//! Every call names the caller's cluster. A node of another cluster is refused, as is one that presents another host's
//! certificate.

pub mod access;
pub mod admission;
pub mod archive;
pub mod attempts;
pub mod budgets;
pub mod channels;
pub mod checksum;
pub mod clock;
pub mod codes;
pub mod join;
pub mod membership_step;
pub(crate) mod offload;
pub mod recall;
pub mod scrub;
pub mod server;
pub mod suppressions;
pub mod system;
pub mod transport;

pub use admission::PeerRefusal;
pub(crate) use admission::{JOIN_PATH, PeerAdmission};
pub use channels::{PeerChannels, PeerIdentity};

use std::error::Error;
use std::time::Duration;

use tonic::Status;

/// The size limit of a Raft frame; a larger frame ends the stream. The consensus layer fills a frame with 2 MiB of
/// messages, plus at most one larger message that carries a single log entry.
const FRAME_BYTES_MAX: usize = 16 << 20;

/// The size limit of any other message on the peer port. It fits a snapshot part with one large row, or a full batch of
/// maximum-size events from an ingest stream.
pub const MESSAGE_BYTES_MAX: usize = 72 << 20;

/// The HTTP/2 flow-control window of a stream, large enough that round trips do not limit throughput.
const STREAM_WINDOW_BYTES: u32 = 4 << 20;

/// The HTTP/2 flow-control window of a connection. It covers many streams, so one slow reader does not block the rest.
const CONNECTION_WINDOW_BYTES: u32 = 64 << 20;

/// How often each side pings a silent peer.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(1);

/// How long a peer may take to acknowledge a ping before the connection is closed and its calls fail. Without this, a
/// half-open connection would look merely slow for ever.
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for sending one part of a snapshot. It is long because the last part is acknowledged only after the
/// snapshot is installed. The consensus layer applies a shorter timeout to the other parts.
const SNAPSHOT_PART_TIMEOUT: Duration = Duration::from_mins(10);

/// Why a call to another node failed.
#[derive(Debug, thiserror::Error)]
pub enum PeerCallError {
    /// The node's address is malformed.
    #[error(transparent)]
    Address(#[from] channels::PeerAddressError),
    /// The node refused the call, or cannot be reached.
    #[error("{}", describe_status(.0))]
    Failed(#[from] Status),
    /// The node did not respond in time.
    #[error("no response within {0:?}")]
    TimedOut(Duration),
}

/// Returns the message of a status with its root cause, such as `tcp connect error: Connection refused`.
pub fn describe_status(status: &Status) -> String {
    let mut cause = status.source();
    while let Some(deeper) = cause.and_then(Error::source) {
        cause = Some(deeper);
    }
    match cause.map(ToString::to_string) {
        Some(cause) if !status.message().contains(&cause) => format!("{}: {cause}", status.message()),
        _ => status.message().to_owned(),
    }
}
