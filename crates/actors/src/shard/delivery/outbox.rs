//! The in-memory part of a shard's outbox: the *sends* (outbound messages) that decisions have released for delivery.
//! Each is also a row on disk.
//!
//! Each channel and category has its own queue, with its own order, memory limit and attempts in flight. Within a
//! queue, sends that wait for the same providers form a *lane*. Sends that do not fit in memory are read from disk once
//! their queue has room. A send must stay in the queue that its row names, or such a read would not find it.
//!
//! A lane keeps the order of release, except that a *fresh* transactional send passes a backlog. Somebody is probably
//! waiting for it, and the others are late already.

mod queue;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actix::SpawnHandle;
use baton_customer::{DeliveryPermit, DeliveryPlan};
use baton_governance::AttemptOutcome;
use baton_model::ids::SendId;
use baton_model::queue::{DeliveryRoute, QueueId, QueueSet};
use baton_model::send::Category;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::courier::AdmissionBlocker;
use baton_storage::records::QueuedSends;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;

use crate::ports::WaitingSendGroup;
use queue::OutboxQueue;

/// How long a transactional send may pass older ones. This also limits how long it waits behind a burst of others.
const FRESH_FOR: Duration = Duration::from_secs(5);

/// A send that waits for an attempt.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct WaitingSend {
    pub(crate) send: SendId,
    pub(crate) customer: CustomerId,
    /// When the send entered this node's memory.
    pub(crate) since: MachineTime,
    /// Whether it was released then, rather than read from disk.
    pub(crate) is_new: bool,
    /// The number of attempts made since then.
    pub(crate) attempts: u32,
    /// How many of them timed out at a provider without an idempotency key.
    pub(crate) timeouts: u32,
    /// The provider of the last of those.
    pub(crate) timed_out_at: Option<String>,
    /// Whether one of those attempts had an unknown outcome.
    pub(crate) maybe_delivered: bool,
    /// How many consecutive tries ended without a provider considering the message.
    pub(crate) not_attempted_streak: u32,
    /// The provider that last failed or was unavailable.
    pub(crate) last_provider: Option<String>,
    /// The customer's permission for an earlier attempt, which retries reuse while the test clock is stepped.
    pub(crate) permit: Option<Box<DeliveryPermit>>,
    /// The trace of the decision that released the send. It is not stored.
    pub(crate) trace: Trace,
    /// Orders the send within its queue, and identifies stale entries if the send is withdrawn and released again.
    release_number: u64,
}

impl WaitingSend {
    /// Creates a send without attempts.
    pub(crate) fn new(send: SendId, customer: CustomerId, since: MachineTime) -> Self {
        Self {
            send,
            customer,
            since,
            is_new: false,
            attempts: 0,
            timeouts: 0,
            timed_out_at: None,
            maybe_delivered: false,
            not_attempted_streak: 0,
            last_provider: None,
            permit: None,
            trace: Trace::default(),
            release_number: 0,
        }
    }

    /// Whether it has only just been released.
    fn is_fresh(&self, now: MachineTime) -> bool {
        self.is_new && now.since(self.since) < FRESH_FOR
    }

    /// Counts a finished attempt. One that no provider considered does not add to `attempts`.
    pub(crate) fn count_attempt(&mut self, outcome: &AttemptOutcome) {
        if let AttemptOutcome::NotAttempted(_) = outcome {
            self.not_attempted_streak += 1;
        } else if !outcome.returns_permit() {
            self.attempts += 1;
            self.maybe_delivered |= matches!(outcome, AttemptOutcome::Unknown(_));
            self.not_attempted_streak = 0;
        }
    }
}

/// The outbox of one shard.
pub(crate) struct Outbox {
    /// The most sends of one queue in memory. Fresh transactional sends may take as many places again.
    queued_max: usize,
    /// The queues that have a send in memory.
    queues: BTreeMap<QueueId, OutboxQueue>,
    /// The queues that may have further sends on disk.
    unread: QueueSet,
    /// How many sends of each queue are only on disk. Withdrawals there show only after the next count.
    on_disk: BTreeMap<QueueId, usize>,
    /// The queues whose rows are being read.
    reading: QueueSet,
    /// Wakes the shard for the next retry.
    pub(crate) alarm: Option<SpawnHandle>,
}

impl Outbox {
    /// Creates an empty outbox that keeps up to `queued_max` sends of each queue in memory.
    pub(crate) fn new(queued_max: usize) -> Self {
        Self {
            queued_max,
            queues: BTreeMap::new(),
            unread: QueueSet::default(),
            on_disk: BTreeMap::new(),
            reading: QueueSet::default(),
            alarm: None,
        }
    }

    /// Adds a released send, unless it is already present. If `is_attempted`, it becomes ready only through
    /// [`Outbox::retry_at`], after that attempt.
    pub(crate) fn release(&mut self, queue: QueueId, waiting: WaitingSend, is_attempted: bool) {
        if self.queues.values().any(|known| known.contains(waiting.send)) {
            return;
        }
        let may_pass = waiting.is_new && category(&queue) == Category::Transactional;
        if self.queue_len(&queue) >= self.queued_max * if may_pass { 2 } else { 1 } {
            *self.on_disk.entry(queue.clone()).or_default() += usize::from(waiting.is_new);
            self.unread.insert(queue);
        } else {
            if let Some(count) = self.on_disk.get_mut(&queue).filter(|_| !waiting.is_new) {
                *count = count.saturating_sub(1);
            }
            self.queues.entry(queue).or_default().release(waiting, is_attempted);
        }
    }

    /// Adds a released send directly to its lane, because no provider admitted it immediately.
    pub(crate) fn release_to_lane(&mut self, queue: QueueId, waiting: WaitingSend, plan: DeliveryPlan) {
        if !self.queues.values().any(|known| known.contains(waiting.send)) {
            self.release(queue, waiting.clone(), true);
            self.join_lane(waiting, plan);
        }
    }

    /// Puts a send into the lane of its route, unless it was withdrawn meanwhile.
    pub(crate) fn join_lane(&mut self, waiting: WaitingSend, plan: DeliveryPlan) {
        if let Some(queue) = self.queues.values_mut().find(|queue| queue.contains(waiting.send)) {
            let route = DeliveryRoute {
                was_rejected_temporarily: waiting.not_attempted_streak > 0,
                avoided: waiting.timed_out_at.clone(),
                ..plan.route
            };
            queue.join_lane(waiting, route, plan.deadline);
        }
    }

    /// Returns the lanes that are not in `excluded`, the most urgent category first.
    pub(crate) fn lanes_except(&self, excluded: &BTreeSet<(QueueId, DeliveryRoute)>) -> Vec<(QueueId, DeliveryRoute)> {
        let lanes = self.queues.iter().rev().flat_map(|(id, queue)| queue.lanes().map(move |(route, ..)| (id, route)));
        let others = lanes.filter(|lane| excluded.iter().all(|(id, route)| (id, route) != *lane));
        others.map(|(id, route)| (id.clone(), route.clone())).collect()
    }

    /// Returns the number of sends in a lane.
    pub(crate) fn lane_len(&self, queue: &QueueId, route: &DeliveryRoute) -> usize {
        self.queues.get(queue).map_or(0, |queue| queue.lane_len(route))
    }

    /// Takes the send of a lane whose turn it is.
    pub(crate) fn pop_from_lane(
        &mut self,
        queue: &QueueId,
        route: &DeliveryRoute,
        now: MachineTime,
    ) -> Option<WaitingSend> {
        self.queues.get_mut(queue)?.pop_from_lane(route, now)
    }

    /// Leaves on disk the sends that exceed their queue's limit and are no longer fresh, to make room for new ones.
    pub(crate) fn evict_surplus(&mut self, now: MachineTime) {
        for (id, queue) in self.queues.iter_mut().filter(|(_, queue)| queue.len() > self.queued_max) {
            *self.on_disk.entry(id.clone()).or_default() += queue.evict(queue.len() - self.queued_max, now);
            self.unread.insert(id.clone());
        }
    }

    /// Takes the sends whose deadline is before `now` out of their lanes and makes them ready, so that their customers
    /// expire them.
    pub(crate) fn expire(&mut self, now: Timestamp) {
        self.queues.values_mut().for_each(|queue| queue.leave_lanes(now));
    }

    /// Takes all sends out of their lanes and makes them ready, so that their customers determine their routes again.
    pub(crate) fn leave_lanes(&mut self) {
        self.expire(Timestamp::MAX);
    }

    /// Removes a send.
    pub(crate) fn withdraw(&mut self, send: SendId) {
        self.queues.retain(|_, queue| {
            queue.withdraw(send);
            queue.len() > 0
        });
    }

    /// Returns the queues that may have a send to attempt at `now`, the most urgent category first.
    pub(crate) fn ready(&self, now: MachineTime) -> Vec<QueueId> {
        let ready = self.queues.iter().rev().filter(|(_, queue)| queue.has_ready() || queue.is_retry_due(now));
        ready.map(|(id, _)| id.clone()).collect()
    }

    /// Takes the next send of `queue` that is ready at `now`.
    pub(crate) fn pop_ready(&mut self, queue: &QueueId, now: MachineTime) -> Option<WaitingSend> {
        self.queues.get_mut(queue)?.pop_ready(now)
    }

    /// Returns the queues that may have sends waiting for their turn, in memory or on disk.
    pub(crate) fn backed_up(&self) -> QueueSet {
        let mut backed_up = self.unread.union(&self.reading);
        for (id, _) in self.queues.iter().filter(|(_, queue)| queue.is_backed_up()) {
            backed_up.insert(id.clone());
        }
        backed_up
    }

    /// Schedules another attempt at `at`, unless the send was withdrawn meanwhile.
    pub(crate) fn retry_at(&mut self, waiting: WaitingSend, at: MachineTime) {
        if let Some(queue) = self.queues.values_mut().find(|queue| queue.contains(waiting.send)) {
            queue.retry_at(waiting, at);
        }
    }

    /// Removes a send from memory. If `row_may_exist`, the outbox is read from disk again.
    pub(crate) fn forget(&mut self, send: SendId, row_may_exist: bool) {
        self.withdraw(send);
        if row_may_exist {
            self.mark_unread();
        }
    }

    /// Returns the sends in memory.
    pub(crate) fn sends(&self) -> impl Iterator<Item = SendId> {
        self.queues.values().flat_map(OutboxQueue::sends)
    }

    /// Summarises the sends in each lane, and the retries that wait for each provider.
    pub(crate) fn waiting_groups(
        &self,
        now: MachineTime,
        obstacle: impl Fn(&DeliveryRoute) -> AdmissionBlocker,
    ) -> Vec<WaitingSendGroup> {
        let mut all = Vec::new();
        for (id, queue) in &self.queues {
            // The rows on disk name no route, so they count towards the longest lane.
            let longest = queue.lanes().max_by_key(|(.., sends)| *sends).map(|(route, ..)| route);
            for (route, first, sends) in queue.lanes() {
                all.push(WaitingSendGroup {
                    obstacle: obstacle(route),
                    channel: Some(route.channel.clone()),
                    category: route.category,
                    sends: sends + self.on_disk.get(id).filter(|_| longest == Some(route)).unwrap_or(&0),
                    longest_wait: now.since(first.since),
                });
            }
            let mut retries = BTreeMap::<&str, (usize, MachineTime)>::new();
            for retry in queue.retries() {
                let Some(provider) = &retry.last_provider else { continue };
                let (sends, since) = retries.entry(provider).or_insert((0, retry.since));
                *sends += 1;
                *since = retry.since.min(*since);
            }
            let category = category(id);
            all.extend(retries.into_iter().map(|(provider, (sends, since))| {
                let obstacle = AdmissionBlocker { provider: Some(provider.to_owned()), reason: String::new() };
                WaitingSendGroup { obstacle, channel: None, category, sends, longest_wait: now.since(since) }
            }));
        }
        all
    }

    /// Returns the start of the longest stall of any queue. Sends in the lanes that `is_excused` selects do not count,
    /// nor do those that back off after a provider's clear failure. A request that timed out is still a stall.
    pub(crate) fn observe_stalls(
        &mut self,
        is_running: bool,
        now: MachineTime,
        is_excused: impl Fn(&DeliveryRoute) -> bool,
    ) -> Option<MachineTime> {
        let observe = |queue: &mut OutboxQueue| {
            let in_lanes: usize = queue.lanes().filter(|(route, ..)| is_excused(route)).map(|(.., sends)| sends).sum();
            let backing_off =
                queue.retries().filter(|retry| retry.last_provider.is_some() && !retry.maybe_delivered).count();
            let is_waiting = is_running && queue.len() > in_lanes + backing_off;
            queue.stall.observe(is_waiting, now)
        };
        self.queues.values_mut().filter_map(observe).min()
    }

    /// Returns when the first retry of each queue is due.
    pub(crate) fn next_retries(&self) -> impl Iterator<Item = MachineTime> {
        self.queues.values().filter_map(OutboxQueue::next_retry)
    }

    /// Records that any queue may have further sends on disk.
    pub(crate) fn mark_unread(&mut self) {
        self.unread = QueueSet::All;
    }

    /// Returns the queues to read from disk now, if any have unread sends and room for them. Pass the rows to
    /// [`Outbox::finish_reading`].
    pub(crate) fn begin_reading(&mut self) -> Option<QueueSet> {
        if self.is_reading() {
            return None;
        }
        let (reading, unread) = match std::mem::take(&mut self.unread) {
            QueueSet::All => (QueueSet::All, QueueSet::default()),
            QueueSet::Only(unread) => {
                let (with_room, without_room) =
                    unread.into_iter().partition(|queue| self.queue_len(queue) * 2 < self.queued_max);
                (QueueSet::Only(with_room), QueueSet::Only(without_room))
            }
        };
        self.reading = reading;
        self.unread = unread;
        self.is_reading().then(|| self.reading.clone())
    }

    /// Adds the rows that were read. A queue whose read hit the limit is marked as unread again.
    pub(crate) fn finish_reading(
        &mut self,
        rows: QueuedSends,
        since: MachineTime,
        is_attempted: impl Fn(SendId) -> bool,
    ) {
        self.reading = QueueSet::default();
        for (queue, sends) in rows {
            if sends.len() >= self.queued_max {
                self.unread.insert(queue.clone());
            }
            for (send, customer) in sends {
                self.release(queue.clone(), WaitingSend::new(send, customer, since), is_attempted(send));
            }
        }
        self.on_disk.retain(|queue, _| self.unread.contains(queue));
    }

    /// Returns whether a full queue has further sends on disk.
    pub(crate) fn has_overflow(&self) -> bool {
        self.queues.keys().any(|queue| self.unread.contains(queue))
    }

    /// Takes the number of rows of each queue.
    pub(crate) fn set_row_counts(&mut self, mut rows: BTreeMap<QueueId, usize>) {
        rows.retain(|queue, _| self.unread.contains(queue) || self.reading.contains(queue));
        for (queue, count) in &mut rows {
            *count = count.saturating_sub(self.queue_len(queue));
        }
        self.on_disk = rows;
    }

    /// Returns whether rows are being read.
    pub(crate) fn is_reading(&self) -> bool {
        !self.reading.is_empty()
    }

    /// Returns the number of sends, in memory and on disk.
    pub(crate) fn len(&self) -> usize {
        self.queues.values().map(OutboxQueue::len).chain(self.on_disk.values().copied()).sum()
    }

    /// Returns whether no send is in memory, unread or being read.
    pub(crate) fn is_idle(&self) -> bool {
        self.queues.is_empty() && self.reading.is_empty() && self.unread.is_empty()
    }

    /// Returns when the oldest waiting send arrived.
    pub(crate) fn oldest(&self) -> Option<MachineTime> {
        self.queues.values().filter_map(OutboxQueue::oldest).min()
    }

    /// Empties the in-memory outbox when the shard stops deciding.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.queued_max);
    }

    fn queue_len(&self, queue: &QueueId) -> usize {
        self.queues.get(queue).map_or(0, OutboxQueue::len)
    }
}

/// The shared queue of rows in layout version 1 has no category.
fn category(queue: &QueueId) -> Category {
    match queue {
        QueueId::Named(category, _) | QueueId::Attachments(category, _) => *category,
        QueueId::Unnamed => Category::Service,
    }
}

#[cfg(test)]
mod tests;
