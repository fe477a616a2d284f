//! Forwards one direction of one connection. A bounded queue separates reading from writing, so a delay does not slow
//! the sender, and a new mode applies to all unwritten bytes.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use super::counts::{FlowCounters, RelayCounters};
use super::{RelayDirection, RelayMode, RelaySettings};

/// The most that is read at once.
const CHUNK_BYTES_MAX: usize = 16 * 1024;

/// The most chunks that wait: 16 MiB of a stream if they are full, and 5,000 small ones a second at a delay of 200 ms.
/// When there are as many, the relay stops reading, and TCP slows the sender.
const CHUNKS_MAX: usize = 1_024;

/// A throttled stream is written in so many pieces a second, or byte by byte if it is slower than that.
const TICKS_PER_SECOND: u32 = 20;

/// The stream has lost bytes, so later ones cannot be forwarded.
#[derive(Debug)]
pub(super) struct StreamGapError;

pub(super) struct RelayStream {
    pub(super) direction: RelayDirection,
    pub(super) settings: watch::Receiver<RelaySettings>,
    pub(super) counters: Arc<RelayCounters>,
}

/// What was read at once, and when.
struct Chunk {
    bytes: Vec<u8>,
    read_at: Instant,
}

/// The writing end of a stream.
struct StreamWriter {
    stream: RelayStream,
    to: OwnedWriteHalf,
    /// Bytes were lost: nothing may follow.
    has_gap: bool,
}

impl RelayStream {
    /// Forwards the stream to its end. Fails as soon as forwarding would resume after lost bytes.
    pub(super) async fn carry(self, from: OwnedReadHalf, to: OwnedWriteHalf) -> Result<(), StreamGapError> {
        let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
        let outlet = StreamWriter { stream: self, to, has_gap: false };
        let read = async {
            read(from, sender).await;
            Ok(())
        };
        tokio::try_join!(read, outlet.run(receiver)).map(drop)
    }

    fn mode(&mut self) -> RelayMode {
        self.settings.borrow_and_update().mode(self.direction)
    }

    async fn changed(&mut self) {
        if self.settings.changed().await.is_err() {
            // The relay is gone, and this connection is about to be closed with it.
            std::future::pending::<()>().await;
        }
    }

    fn counts(&self) -> &FlowCounters {
        self.counters.flow(self.direction)
    }
}

/// Reads chunks into the queue. An error counts as the end of the stream, so the receiver sees it only if the mode
/// forwards that end.
async fn read(mut from: OwnedReadHalf, sender: mpsc::Sender<Chunk>) {
    let mut buffer = vec![0; CHUNK_BYTES_MAX];
    loop {
        let Ok(length @ 1..) = from.read(&mut buffer).await else { return };
        let chunk = Chunk { bytes: buffer[..length].to_vec(), read_at: Instant::now() };
        if sender.send(chunk).await.is_err() {
            return;
        }
    }
}

impl StreamWriter {
    async fn run(mut self, mut chunks: mpsc::Receiver<Chunk>) -> Result<(), StreamGapError> {
        loop {
            let mode = self.stream.mode();
            self.check(mode)?;
            let chunk = tokio::select! {
                biased;
                () = self.stream.changed() => continue,
                chunk = chunks.recv() => chunk,
            };
            let Some(chunk) = chunk else { return self.end().await };
            if !self.forward(&chunk).await? {
                return Ok(());
            }
        }
    }

    /// Whether the stream can continue in this mode.
    fn check(&self, mode: RelayMode) -> Result<(), StreamGapError> {
        if self.has_gap && mode != RelayMode::Drop { Err(StreamGapError) } else { Ok(()) }
    }

    /// Handles a chunk according to the mode, which may change meanwhile. Returns whether the receiver is still
    /// connected.
    async fn forward(&mut self, chunk: &Chunk) -> Result<bool, StreamGapError> {
        let mut rest = chunk.bytes.as_slice();
        let mut waited = CountedWaits::default();
        while !rest.is_empty() {
            let mode = self.stream.mode();
            self.check(mode)?;
            let (piece, due) = match mode {
                RelayMode::Drop => {
                    self.stream.counts().dropped.add(rest.len());
                    self.has_gap = true;
                    return Ok(true);
                }
                RelayMode::Hold => {
                    waited.count_held(self.stream.counts(), rest);
                    self.stream.changed().await;
                    continue;
                }
                RelayMode::Pass => (rest, None),
                RelayMode::Delay(by) => (rest, Some(chunk.read_at + by)),
                RelayMode::Throttle { bytes_per_second } => {
                    let (piece, takes) = pace(rest, bytes_per_second);
                    (piece, Some(Instant::now() + takes))
                }
            };
            if let Some(due) = due {
                waited.count_slowed(self.stream.counts(), rest);
                tokio::select! {
                    biased;
                    () = self.stream.changed() => continue,
                    () = tokio::time::sleep_until(due) => {}
                }
            }
            let written = tokio::select! {
                biased;
                () = self.stream.changed() => continue,
                written = self.to.write(piece) => written,
            };
            let Ok(written @ 1..) = written else { return Ok(false) };
            self.stream.counts().passed.add(written);
            rest = &rest[written..];
        }
        Ok(true)
    }

    /// Passes the end of the stream on, once the mode lets anything pass.
    async fn end(mut self) -> Result<(), StreamGapError> {
        loop {
            let mode = self.stream.mode();
            self.check(mode)?;
            if !matches!(mode, RelayMode::Drop | RelayMode::Hold) {
                // This fails if the receiver has already disconnected, which is harmless.
                let _ = self.to.shutdown().await;
                return Ok(());
            }
            self.stream.changed().await;
        }
    }
}

/// The counters that already include a chunk, so that each counts it once.
#[derive(Default)]
struct CountedWaits {
    is_held: bool,
    is_slowed: bool,
}

impl CountedWaits {
    fn count_held(&mut self, counts: &FlowCounters, rest: &[u8]) {
        counts.held.add(if self.is_held { 0 } else { rest.len() });
        self.is_held = true;
    }

    fn count_slowed(&mut self, counts: &FlowCounters, rest: &[u8]) {
        counts.slowed.add(if self.is_slowed { 0 } else { rest.len() });
        self.is_slowed = true;
    }
}

/// The piece that is written next, and how long it takes at this pace.
fn pace(rest: &[u8], bytes_per_second: u32) -> (&[u8], Duration) {
    let bytes_per_second = bytes_per_second.max(1);
    let length = u32::try_from(rest.len()).unwrap_or(u32::MAX).min((bytes_per_second / TICKS_PER_SECOND).max(1));
    (&rest[..length as usize], Duration::from_secs(1) * length / bytes_per_second)
}
