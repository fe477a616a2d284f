//! A relay's cumulative traffic counters.

use std::ops::Add;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::Serialize;

use super::RelayDirection;

/// What a relay did since it was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct RelayCounts {
    /// Connections accepted.
    pub connections: u64,
    /// Connections closed by a cut.
    pub cut: u64,
    /// Connections closed because they had lost bytes when forwarding resumed.
    pub torn: u64,
    /// From the node that opened the connections.
    pub forth: FlowCounts,
    /// To the node that opened the connections.
    pub back: FlowCounts,
}

/// What happened to the bytes of one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct FlowCounts {
    /// Bytes that arrived.
    pub passed: u64,
    /// Bytes that were lost.
    pub dropped: u64,
    /// Bytes that had to wait because the direction was held.
    pub held: u64,
    /// Bytes that had to wait because the direction was delayed or throttled.
    pub slowed: u64,
}

impl Add for FlowCounts {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            passed: self.passed + other.passed,
            dropped: self.dropped + other.dropped,
            held: self.held + other.held,
            slowed: self.slowed + other.slowed,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct RelayCounters {
    pub(super) connections: TrafficCounter,
    pub(super) cut: TrafficCounter,
    pub(super) torn: TrafficCounter,
    forth: FlowCounters,
    back: FlowCounters,
}

#[derive(Debug, Default)]
pub(super) struct FlowCounters {
    pub(super) passed: TrafficCounter,
    pub(super) dropped: TrafficCounter,
    pub(super) held: TrafficCounter,
    pub(super) slowed: TrafficCounter,
}

#[derive(Debug, Default)]
pub(super) struct TrafficCounter(AtomicU64);

impl RelayCounters {
    pub(super) fn flow(&self, direction: RelayDirection) -> &FlowCounters {
        match direction {
            RelayDirection::Forth => &self.forth,
            RelayDirection::Back => &self.back,
        }
    }

    pub(super) fn read(&self) -> RelayCounts {
        RelayCounts {
            connections: self.connections.read(),
            cut: self.cut.read(),
            torn: self.torn.read(),
            forth: self.forth.read(),
            back: self.back.read(),
        }
    }
}

impl FlowCounters {
    fn read(&self) -> FlowCounts {
        FlowCounts {
            passed: self.passed.read(),
            dropped: self.dropped.read(),
            held: self.held.read(),
            slowed: self.slowed.read(),
        }
    }
}

impl TrafficCounter {
    pub(super) fn add(&self, more: usize) {
        self.0.fetch_add(more as u64, Ordering::Relaxed);
    }

    fn read(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
