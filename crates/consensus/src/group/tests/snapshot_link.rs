//! Carries the numbered parts of snapshots between test nodes. A test can pause or drop parts, and inspect what was
//! sent.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_wire::pb::peer::v1::snapshot_answer::Result as SnapshotResult;
use baton_wire::pb::peer::v1::{SnapshotAnswer, SnapshotPart};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::network::transport::{RaftInbox, TransportError};

/// The delay of each part, which makes concurrent transfers overlap.
const LATENCY: Duration = Duration::from_millis(20);

/// How the link treats snapshot parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LinkMode {
    /// Parts are delivered.
    Open,
    /// Parts wait until the mode changes.
    Paused,
    /// Parts with this number or a higher one are dropped.
    DropFrom(u32),
}

/// The link that carries the snapshots of all nodes. Clones share their state.
#[derive(Clone)]
pub(super) struct FakeSnapshotLink {
    mode: Arc<watch::Sender<LinkMode>>,
    stats: Arc<Mutex<SnapshotLinkStats>>,
}

/// The traffic that the link has seen.
#[derive(Debug, Clone, Default)]
pub(super) struct SnapshotLinkStats {
    /// The number and send time of each part, including dropped parts.
    pub(super) sent: Vec<(u32, Instant)>,
    /// How many snapshots were installed.
    pub(super) installed: usize,
    /// The most parts that one node had in flight at once.
    pub(super) in_flight_max: usize,
    in_flight: BTreeMap<NodeId, usize>,
}

impl Default for FakeSnapshotLink {
    fn default() -> Self {
        Self { mode: Arc::new(watch::Sender::new(LinkMode::Open)), stats: Arc::default() }
    }
}

impl FakeSnapshotLink {
    pub(super) fn set_mode(&self, mode: LinkMode) {
        self.mode.send_replace(mode);
    }

    pub(super) fn stats(&self) -> SnapshotLinkStats {
        self.stats.lock().unwrap().clone()
    }

    /// Returns how often the part with this number was sent.
    pub(super) fn times_sent(&self, number: u32) -> usize {
        self.stats().sent.iter().filter(|(sent, _)| *sent == number).count()
    }

    /// Sends one part to a node's inbox, and records it in the statistics.
    pub(super) async fn send(
        self,
        from: NodeId,
        inbox: Arc<dyn RaftInbox>,
        part: SnapshotPart,
    ) -> Result<SnapshotAnswer, TransportError> {
        self.stats.lock().unwrap().begin(from, part.number);
        let response = self.deliver(inbox, part).await;
        self.stats.lock().unwrap().end(from, response.as_ref().ok());
        response
    }

    async fn deliver(&self, inbox: Arc<dyn RaftInbox>, part: SnapshotPart) -> Result<SnapshotAnswer, TransportError> {
        tokio::time::sleep(LATENCY).await;
        let lost = matches!(*self.mode.borrow(), LinkMode::DropFrom(first) if part.number >= first);
        if lost {
            return Err(TransportError { reason: "the part is lost".to_owned() });
        }
        // Cannot fail, because `self` owns the sender.
        let _ = self.mode.subscribe().wait_for(|mode| *mode != LinkMode::Paused).await;
        Ok(inbox.put_snapshot(part).await)
    }
}

impl SnapshotLinkStats {
    fn begin(&mut self, from: NodeId, number: u32) {
        self.sent.push((number, Instant::now()));
        let in_flight = self.in_flight.entry(from).or_default();
        *in_flight += 1;
        self.in_flight_max = self.in_flight_max.max(*in_flight);
    }

    fn end(&mut self, from: NodeId, response: Option<&SnapshotAnswer>) {
        *self.in_flight.entry(from).or_default() -= 1;
        self.installed +=
            usize::from(matches!(response, Some(SnapshotAnswer { result: Some(SnapshotResult::Installed(_)) })));
    }
}
