//! One queue of a shard's outbox. Its *sends* (outbound messages) wait in the order in which decisions released them,
//! and retries wait until they are due.
//!
//! A send is in `ready` until its route to providers is known. It then waits in the *lane* of that route, so that a
//! paused provider delays no other.

use std::collections::{BTreeMap, VecDeque};

use baton_model::ids::SendId;
use baton_model::queue::DeliveryRoute;
use baton_model::send::Category;
use baton_ports::clock::MachineTime;
use jiff::Timestamp;

use super::WaitingSend;
use crate::stall::StallTimer;

/// The sends of one queue that are in memory.
#[derive(Default)]
pub(super) struct OutboxQueue {
    ready: VecDeque<WaitingSend>,
    /// No lane is empty.
    lanes: BTreeMap<DeliveryRoute, Lane>,
    /// A lower bound of the deadlines in `lanes`.
    first_deadline: Option<Timestamp>,
    retries: BTreeMap<(MachineTime, SendId), WaitingSend>,
    /// The current release number of every send, including those being attempted. An entry of `ready` or `retries`
    /// without a matching number is stale.
    release_numbers: BTreeMap<SendId, u64>,
    releases: u64,
    pub(super) stall: StallTimer,
}

/// The sends of one route.
#[derive(Default)]
struct Lane {
    /// By release number, each with the deadline after which it expires.
    sends: BTreeMap<u64, (WaitingSend, Timestamp)>,
    /// No send with a lower release number is fresh.
    fresh_from: u64,
}

impl Lane {
    /// Takes the oldest fresh send.
    fn pop_fresh(&mut self, now: MachineTime) -> Option<(WaitingSend, Timestamp)> {
        let fresh = self.sends.range(self.fresh_from..).find(|(_, (waiting, _))| waiting.is_fresh(now));
        self.fresh_from = *fresh.or(self.sends.last_key_value())?.0;
        fresh.is_some().then_some(self.fresh_from).and_then(|number| self.sends.remove(&number))
    }
}

impl OutboxQueue {
    /// Adds a send that is not in the queue. If `is_attempted`, it is tracked but does not become ready.
    pub(super) fn release(&mut self, mut waiting: WaitingSend, is_attempted: bool) {
        self.releases += 1;
        waiting.release_number = self.releases;
        self.release_numbers.insert(waiting.send, waiting.release_number);
        if !is_attempted {
            self.ready.push_back(waiting);
        }
    }

    /// Removes a send, if present. Its entries in `ready` and `retries` become stale.
    pub(super) fn withdraw(&mut self, send: SendId) {
        if let Some(release) = self.release_numbers.remove(&send) {
            self.stall.record_progress();
            self.lanes.retain(|_, lane| {
                lane.sends.remove(&release);
                !lane.sends.is_empty()
            });
        }
    }

    /// Puts a send into the lane of `route`, unless it was withdrawn.
    pub(super) fn join_lane(&mut self, mut waiting: WaitingSend, route: DeliveryRoute, deadline: Timestamp) {
        if let Some(release) = self.release_numbers.get(&waiting.send) {
            waiting.release_number = *release;
            self.first_deadline = Some(self.first_deadline.map_or(deadline, |first| first.min(deadline)));
            self.lanes.entry(route).or_default().sends.insert(*release, (waiting, deadline));
        }
    }

    /// Returns the route, first send and length of each lane.
    pub(super) fn lanes(&self) -> impl Iterator<Item = (&DeliveryRoute, &WaitingSend, usize)> {
        self.lanes
            .iter()
            .filter_map(|(route, lane)| Some((route, &lane.sends.first_key_value()?.1.0, lane.sends.len())))
    }

    /// Returns the number of sends in a lane.
    pub(super) fn lane_len(&self, route: &DeliveryRoute) -> usize {
        self.lanes.get(route).map_or(0, |lane| lane.sends.len())
    }

    /// Takes the first send of a lane, unless a fresh one may pass it.
    pub(super) fn pop_from_lane(&mut self, route: &DeliveryRoute, now: MachineTime) -> Option<WaitingSend> {
        let lane = self.lanes.get_mut(route)?;
        let fresh = if route.category == Category::Transactional { lane.pop_fresh(now) } else { None };
        let (waiting, _) = fresh.or_else(|| Some(lane.sends.pop_first()?.1))?;
        if lane.sends.is_empty() {
            self.lanes.remove(route);
        }
        Some(waiting)
    }

    /// Forgets up to `count` of the last sends of the longest lane, except those that are fresh or have been attempted.
    /// Returns their number.
    pub(super) fn evict(&mut self, count: usize, now: MachineTime) -> usize {
        let Some(lane) = self.lanes.values_mut().max_by_key(|lane| lane.sends.len()) else { return 0 };
        let behind_first = lane.sends.values().skip(1).rev().map(|(waiting, _)| waiting);
        let evictable = behind_first.filter(|waiting| !waiting.is_fresh(now) && waiting.attempts == 0);
        let evicted: Vec<_> = evictable.map(|waiting| (waiting.send, waiting.release_number)).take(count).collect();
        for (send, number) in &evicted {
            lane.sends.remove(number);
            self.release_numbers.remove(send);
        }
        evicted.len()
    }

    /// Moves the sends whose deadline is before `now` from their lanes back to `ready`.
    pub(super) fn leave_lanes(&mut self, now: Timestamp) {
        if self.first_deadline.is_none_or(|first| first >= now) {
            return;
        }
        self.lanes.retain(|_, lane| {
            let expired = lane.sends.extract_if(.., |_, (_, deadline)| *deadline < now);
            self.ready.extend(expired.map(|(_, (waiting, _))| waiting));
            !lane.sends.is_empty()
        });
        self.first_deadline =
            self.lanes.values().flat_map(|lane| lane.sends.values()).map(|(_, deadline)| *deadline).min();
    }

    /// Takes the next send to attempt. Retries that are due at `now` come first.
    pub(super) fn pop_ready(&mut self, now: MachineTime) -> Option<WaitingSend> {
        loop {
            let waiting = if self.is_retry_due(now) { self.retries.pop_first()?.1 } else { self.ready.pop_front()? };
            if self.is_current(&waiting) {
                return Some(waiting);
            }
        }
    }

    /// Schedules a retry, unless the send was withdrawn.
    pub(super) fn retry_at(&mut self, mut waiting: WaitingSend, at: MachineTime) {
        if let Some(release) = self.release_numbers.get(&waiting.send) {
            waiting.release_number = *release;
            self.retries.insert((at, waiting.send), waiting);
        }
    }

    /// Returns whether `ready` has entries, which may be stale.
    pub(super) fn has_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Returns whether `ready` or a lane has entries, which a new send must not overtake.
    pub(super) fn is_backed_up(&self) -> bool {
        self.has_ready() || !self.lanes.is_empty()
    }

    pub(super) fn is_retry_due(&self, now: MachineTime) -> bool {
        self.next_retry().is_some_and(|at| at <= now)
    }

    /// Returns when the first retry is due.
    pub(super) fn next_retry(&self) -> Option<MachineTime> {
        self.retries.first_key_value().map(|((at, _), _)| *at)
    }

    /// Returns the sends that wait for another attempt.
    pub(super) fn retries(&self) -> impl Iterator<Item = &WaitingSend> {
        self.retries.values().filter(|retry| self.is_current(retry))
    }

    /// Returns all sends, including those being attempted.
    pub(super) fn sends(&self) -> impl Iterator<Item = SendId> {
        self.release_numbers.keys().copied()
    }

    pub(super) fn contains(&self, send: SendId) -> bool {
        self.release_numbers.contains_key(&send)
    }

    /// Returns the number of sends, including those being attempted.
    pub(super) fn len(&self) -> usize {
        self.release_numbers.len()
    }

    /// Returns when the oldest waiting send arrived.
    pub(super) fn oldest(&self) -> Option<MachineTime> {
        let in_lanes = self.lanes().map(|(_, first, _)| first);
        self.ready.front().into_iter().chain(in_lanes).chain(self.retries.values()).map(|waiting| waiting.since).min()
    }

    fn is_current(&self, waiting: &WaitingSend) -> bool {
        self.release_numbers.get(&waiting.send) == Some(&waiting.release_number)
    }
}
