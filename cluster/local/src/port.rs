//! Reserves loopback ports, so that they stay free while a node is down.
//!
//! A port from binding port 0 is in the ephemeral range, where an outgoing connection could take it during a restart.
//! These ports are below that range. The UDP port of the same number acts as a lock against other launchers, and is
//! released however the process ends.

use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::atomic::{AtomicU32, Ordering};

/// The first port that is tried.
const FIRST: u16 = 20_000;

/// How many are tried: up to 29,999. Outgoing connections use ports from 32,768 (Linux) or 49,152 (macOS) on.
const COUNT: u16 = 10_000;

/// Launchers start searching this many ports apart, so that a port is not used again right after another cluster left
/// it.
const STRIDE: u32 = 61;

/// A port that no other launcher uses while this value lives.
#[derive(Debug)]
pub struct ReservedPort {
    number: u16,
    _mark: UdpSocket,
}

/// All ports are taken.
#[derive(Debug, thiserror::Error)]
#[error("no free port from {FIRST} to {} on 127.0.0.1: stop the clusters that are still running", FIRST + COUNT - 1)]
pub struct NoFreePortError;

impl ReservedPort {
    /// Reserves a free port, also against other processes.
    pub fn reserve() -> Result<Self, NoFreePortError> {
        // A client that still retries the previous cluster of this process must not reach the next one.
        static RESERVED: AtomicU32 = AtomicU32::new(0);
        let start = std::process::id().wrapping_mul(STRIDE).wrapping_add(RESERVED.fetch_add(1, Ordering::Relaxed));
        let start = u16::try_from(start % u32::from(COUNT)).unwrap_or_default();
        let candidates = (0..COUNT).map(|step| FIRST + (start + step) % COUNT);
        candidates.into_iter().find_map(Self::try_reserve).ok_or(NoFreePortError)
    }

    /// Its address on 127.0.0.1.
    pub fn address(&self) -> SocketAddr {
        SocketAddr::from((Ipv4Addr::LOCALHOST, self.number))
    }

    /// Takes the port unless another launcher holds it or something listens there.
    fn try_reserve(number: u16) -> Option<Self> {
        let mark = UdpSocket::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        TcpListener::bind((Ipv4Addr::LOCALHOST, number)).ok()?;
        Some(Self { number, _mark: mark })
    }
}

#[cfg(test)]
mod tests;
