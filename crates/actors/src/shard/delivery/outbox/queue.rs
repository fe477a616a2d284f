//! One queue of the outbox. Sends wait in the order of their release; one that must be tried again waits for its own moment.
//!
//! A send is `ready` until its route is known, and then waits in the lane of that route: a paused provider holds up no other.

use std::collections::{BTreeMap, VecDeque};

use baton_model::ids::SendId;
use baton_model::queue::DeliveryRoute;
use baton_ports::clock::MachineTime;
use jiff::Timestamp;

use super::WaitingSend;

/// The sends of one queue that are in memory.
#[derive(Default)]
pub(super) struct Queue {
    ready: VecDeque<WaitingSend>,
    /// By release, each with the instant after which it gets no permit. No lane is empty.
    lanes: BTreeMap<DeliveryRoute, BTreeMap<u64, (WaitingSend, Timestamp)>>,
    /// No such instant is earlier.
    first_deadline: Option<Timestamp>,
    retries: BTreeMap<(MachineTime, SendId), WaitingSend>,
    /// Every send that is here, also while it is attempted, with its release: what waits by an earlier one waits no more.
    known: BTreeMap<SendId, u64>,
    releases: u64,
}

impl Queue {
    /// Takes a send that is not here. One that `is_attempted` does not line up.
    pub(super) fn release(&mut self, mut waiting: WaitingSend, is_attempted: bool) {
        self.releases += 1;
        waiting.release = self.releases;
        self.known.insert(waiting.send, waiting.release);
        if !is_attempted {
            self.ready.push_back(waiting);
        }
    }

    /// The send waits no more, if it is here.
    pub(super) fn withdraw(&mut self, send: SendId) {
        if let Some(release) = self.known.remove(&send) {
            self.lanes.retain(|_, lane| {
                lane.remove(&release);
                !lane.is_empty()
            });
        }
    }

    /// The send waits for admission on that route, if it is here.
    pub(super) fn line_up(&mut self, mut waiting: WaitingSend, route: DeliveryRoute, deadline: Timestamp) {
        if let Some(release) = self.known.get(&waiting.send) {
            waiting.release = *release;
            self.first_deadline = Some(self.first_deadline.map_or(deadline, |first| first.min(deadline)));
            self.lanes.entry(route).or_default().insert(*release, (waiting, deadline));
        }
    }

    /// The lanes, each with its first send and its length.
    pub(super) fn lanes(&self) -> impl Iterator<Item = (&DeliveryRoute, &WaitingSend, usize)> {
        self.lanes.iter().filter_map(|(route, lane)| Some((route, &lane.first_key_value()?.1.0, lane.len())))
    }

    /// How many sends wait in a lane.
    pub(super) fn lane_len(&self, route: &DeliveryRoute) -> usize {
        self.lanes.get(route).map_or(0, BTreeMap::len)
    }

    /// The first send of a lane.
    pub(super) fn next_in_lane(&mut self, route: &DeliveryRoute) -> Option<WaitingSend> {
        let lane = self.lanes.get_mut(route)?;
        let (_, (waiting, _)) = lane.pop_first()?;
        if lane.is_empty() {
            self.lanes.remove(route);
        }
        Some(waiting)
    }

    /// Makes the sends in lanes ready again whose deadline is before `now`.
    pub(super) fn leave_lanes(&mut self, now: Timestamp) {
        if self.first_deadline.is_none_or(|first| first >= now) {
            return;
        }
        self.lanes.retain(|_, lane| {
            self.ready.extend(lane.extract_if(.., |_, (_, deadline)| *deadline < now).map(|(_, (waiting, _))| waiting));
            !lane.is_empty()
        });
        self.first_deadline = self.lanes.values().flat_map(BTreeMap::values).map(|(_, deadline)| *deadline).min();
    }

    /// The next send to attempt at `now`, if one is ready.
    pub(super) fn next(&mut self, now: MachineTime) -> Option<WaitingSend> {
        loop {
            let waiting = if self.is_retry_due(now) { self.retries.pop_first()?.1 } else { self.ready.pop_front()? };
            if self.still_waits(&waiting) {
                return Some(waiting);
            }
        }
    }

    /// The send waits until `at`, if it is here.
    pub(super) fn retry_at(&mut self, mut waiting: WaitingSend, at: MachineTime) {
        if let Some(release) = self.known.get(&waiting.send) {
            waiting.release = *release;
            self.retries.insert((at, waiting.send), waiting);
        }
    }

    /// Whether sends may wait of which the route is not known.
    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Whether sends may wait for their turn.
    pub(super) fn is_backed_up(&self) -> bool {
        self.has_ready() || !self.lanes.is_empty()
    }

    /// Whether a retry is due at `now`.
    pub(super) fn is_retry_due(&self, now: MachineTime) -> bool {
        self.next_retry().is_some_and(|at| at <= now)
    }

    /// When the first retry is due.
    pub(super) fn next_retry(&self) -> Option<MachineTime> {
        self.retries.first_key_value().map(|((at, _), _)| *at)
    }

    /// The sends that wait for another attempt.
    pub(super) fn retries(&self) -> impl Iterator<Item = &WaitingSend> {
        self.retries.values().filter(|retry| self.still_waits(retry))
    }

    /// The sends that are here.
    pub(super) fn sends(&self) -> impl Iterator<Item = SendId> {
        self.known.keys().copied()
    }

    /// Whether the send is here.
    pub(super) fn has(&self, send: SendId) -> bool {
        self.known.contains_key(&send)
    }

    /// How many sends are here.
    pub(super) fn len(&self) -> usize {
        self.known.len()
    }

    /// Since when the send waits that came first.
    pub(super) fn oldest(&self) -> Option<MachineTime> {
        let in_lanes = self.lanes().map(|(_, first, _)| first);
        self.ready.front().into_iter().chain(in_lanes).chain(self.retries.values()).map(|waiting| waiting.since).min()
    }

    fn still_waits(&self, waiting: &WaitingSend) -> bool {
        self.known.get(&waiting.send) == Some(&waiting.release)
    }
}
