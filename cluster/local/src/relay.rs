//! A TCP relay from one node to another, which injects faults into live connections.
//!
//! The relay a→b carries the connections that node a opens to node b. On these, *forth* is the data from a, and *back*
//! the data from b. Traffic from a to b therefore travels forth through a→b and back through b→a.
//! [`ClusterLinks::silence`](crate::ClusterLinks::silence) drops exactly these two.
//!
//! Each direction has its own [`RelayMode`], whereas [`TcpRelay::cut`] closes whole connections. A change also applies
//! to bytes that are queued in the relay, but not to those already forwarded.
//!
//! A stream never continues after a gap: a connection that lost bytes is closed as soon as its mode forwards bytes
//! again. The relay counts what it does, so that a test can prove that its fault had an effect.

mod accept;
mod connection;
mod counts;
mod stream;

pub use counts::{FlowCounts, RelayCounts};

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::error::ClusterStartError;
use crate::port::ReservedPort;
use counts::RelayCounters;

/// What happens to the bytes of one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RelayMode {
    /// Forwards the bytes.
    #[default]
    Pass,
    /// Discards the bytes and the end of the stream, as a silent partition does. Connections stay open, and new ones
    /// are accepted.
    Drop,
    /// Buffers up to 16 MiB per connection, and forwards it in order when the mode changes. This resembles temporary
    /// packet loss, after which old messages arrive late.
    Hold,
    /// They pass this much later; more bytes may be sent meanwhile, up to 16 MiB of a connection.
    Delay(Duration),
    /// This many bytes of each connection pass in a second.
    Throttle {
        /// 0 counts as 1.
        bytes_per_second: u32,
    },
}

/// The direction of bytes, as seen by the node that opens the connections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RelayDirection {
    /// From the node that opened the connection.
    Forth,
    /// To the node that opened the connection.
    Back,
}

/// A relay from one node to another. Its methods must be called within a tokio runtime.
#[derive(Debug)]
pub struct TcpRelay {
    port: ReservedPort,
    target: SocketAddr,
    settings: watch::Sender<RelaySettings>,
    counters: Arc<RelayCounters>,
    /// `None` while it is cut.
    accepting: Mutex<Option<JoinHandle<()>>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct RelaySettings {
    forth: RelayMode,
    back: RelayMode,
    is_cut: bool,
}

impl TcpRelay {
    /// A relay to `target` that passes everything.
    pub fn start(target: SocketAddr) -> Result<Self, ClusterStartError> {
        let (settings, _) = watch::channel(RelaySettings::default());
        let port = ReservedPort::reserve()?;
        let accepting = Mutex::new(None);
        let relay = Self { port, target, settings, counters: Arc::default(), accepting };
        relay.listen().map_err(|source| ClusterStartError::Relay { address: relay.address(), source })?;
        Ok(relay)
    }

    /// Where to dial instead of the target.
    pub fn address(&self) -> SocketAddr {
        self.port.address()
    }

    /// Sets the mode of one direction, for open and future connections.
    pub fn set(&self, direction: RelayDirection, mode: RelayMode) {
        self.settings.send_modify(|settings| match direction {
            RelayDirection::Forth => settings.forth = mode,
            RelayDirection::Back => settings.back = mode,
        });
    }

    /// The same for both directions.
    pub fn set_both(&self, mode: RelayMode) {
        self.set(RelayDirection::Forth, mode);
        self.set(RelayDirection::Back, mode);
    }

    /// Closes all connections; new ones are refused as by a machine where nothing listens. Returns when that is so.
    pub async fn cut(&self) {
        self.settings.send_modify(|settings| settings.is_cut = true);
        let accepting = self.accepting.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(accepting) = accepting {
            // It only fails when the runtime is ending, and the listener with it.
            let _ = accepting.await;
        }
    }

    /// Passes everything again, and listens if it was cut.
    pub fn heal(&self) -> io::Result<()> {
        self.set_both(RelayMode::Pass);
        self.listen()
    }

    /// Returns the traffic counts since the relay started.
    pub fn counts(&self) -> RelayCounts {
        self.counters.read()
    }

    fn listen(&self) -> io::Result<()> {
        let mut accepting = self.accepting.lock().unwrap_or_else(PoisonError::into_inner);
        if accepting.is_none() {
            let listener = TcpListener::bind(self.address())?;
            listener.set_nonblocking(true)?;
            let listener = tokio::net::TcpListener::from_std(listener)?;
            self.settings.send_modify(|settings| settings.is_cut = false);
            let settings = self.settings.subscribe();
            let counters = Arc::clone(&self.counters);
            *accepting = Some(tokio::spawn(accept::run(listener, self.target, settings, counters)));
        }
        Ok(())
    }
}

impl RelaySettings {
    fn mode(&self, direction: RelayDirection) -> RelayMode {
        match direction {
            RelayDirection::Forth => self.forth,
            RelayDirection::Back => self.back,
        }
    }
}

#[cfg(test)]
mod tests;
