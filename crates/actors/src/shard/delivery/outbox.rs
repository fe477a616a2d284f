//! The sends of a shard that wait for an attempt, in memory; every one of them is a row on disk.
//!
//! There is a queue for each channel and category, and queues share nothing: each has its order, its room in memory and its attempts in
//! flight. When more wait in one than may be held here, the rest of it is read from the rows once it has room. A send waits in the queue
//! that its row names, or it would not be found there again.

mod queue;

use std::collections::{BTreeMap, BTreeSet};

use actix::SpawnHandle;
use baton_customer::{DeliveryPermit, DeliveryPlan};
use baton_governance::AttemptOutcome;
use baton_model::ids::SendId;
use baton_model::queue::{DeliveryRoute, QueueId, QueueSet};
use baton_model::send::Category;
use baton_model::text_id::CustomerId;
use baton_ports::clock::MachineTime;
use baton_ports::courier::Obstacle;
use baton_storage::records::Queued;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;

use crate::ports::Waiting;
use queue::Queue;

/// A send that waits for an attempt.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct WaitingSend {
    pub(crate) send: SendId,
    pub(crate) customer: CustomerId,
    /// When it came here, in machine time.
    pub(crate) since: MachineTime,
    /// Attempts that ended without a result, since it came here.
    pub(crate) attempts: u32,
    /// One of them may have been delivered.
    pub(crate) in_doubt: bool,
    /// How often in a row no provider could be asked.
    pub(crate) turned_away: u32,
    /// The provider that failed it last, or that nobody could ask.
    pub(crate) waits_for: Option<String>,
    /// It has one already: while the test clock is stepped, further attempts are made with it.
    pub(crate) permit: Option<Box<DeliveryPermit>>,
    /// The trace of the decision that released it. It is not stored.
    pub(crate) trace: Trace,
    /// The release that it waits by.
    release: u64,
}

impl WaitingSend {
    /// A send of which nothing is known but that it waits.
    pub(crate) fn new(send: SendId, customer: CustomerId, since: MachineTime) -> Self {
        Self {
            send,
            customer,
            since,
            attempts: 0,
            in_doubt: false,
            turned_away: 0,
            waits_for: None,
            permit: None,
            trace: Trace::default(),
            release: 0,
        }
    }

    /// Counts an attempt that has ended. One for which nobody was asked says nothing about the send.
    pub(crate) fn count(&mut self, outcome: &AttemptOutcome) {
        if let AttemptOutcome::NotAsked(_) = outcome {
            self.turned_away += 1;
        } else if !outcome.returns_permit() {
            self.attempts += 1;
            self.in_doubt |= matches!(outcome, AttemptOutcome::InDoubt(_));
            self.turned_away = 0;
        }
    }
}

/// The outbox of one shard.
pub(crate) struct Outbox {
    /// The sends of one queue that may be here.
    queued_max: usize,
    /// Those that have a send here.
    queues: BTreeMap<QueueId, Queue>,
    /// Those of which rows may be on disk that are not here.
    unread: QueueSet,
    /// Those whose rows are being read.
    reading: QueueSet,
    /// Wakes the shard for the next retry.
    pub(crate) alarm: Option<SpawnHandle>,
}

impl Outbox {
    /// An empty one that holds so many sends of each queue.
    pub(crate) fn new(queued_max: usize) -> Self {
        Self {
            queued_max,
            queues: BTreeMap::new(),
            unread: QueueSet::default(),
            reading: QueueSet::default(),
            alarm: None,
        }
    }

    /// A send was released. One that is known already stays where it is, and one that `is_attempted` waits until that is over: see
    /// [`Outbox::retry_at`].
    pub(crate) fn release(&mut self, queue: QueueId, waiting: WaitingSend, is_attempted: bool) {
        if self.queues.values().any(|known| known.has(waiting.send)) {
            return;
        }
        if self.len_of(&queue) >= self.queued_max {
            self.unread.insert(queue);
        } else {
            self.queues.entry(queue).or_default().release(waiting, is_attempted);
        }
    }

    /// The same for a send that was not admitted at once.
    pub(crate) fn release_to_lane(&mut self, queue: QueueId, waiting: WaitingSend, plan: DeliveryPlan) {
        if !self.queues.values().any(|known| known.has(waiting.send)) {
            self.release(queue, waiting.clone(), true);
            self.line_up(waiting, plan);
        }
    }

    /// A send waits for admission, unless it was withdrawn meanwhile.
    pub(crate) fn line_up(&mut self, waiting: WaitingSend, plan: DeliveryPlan) {
        if let Some(queue) = self.queues.values_mut().find(|queue| queue.has(waiting.send)) {
            let route = DeliveryRoute { was_turned_away: waiting.turned_away > 0, ..plan.route };
            queue.line_up(waiting, route, plan.deadline);
        }
    }

    /// The lanes that are not among those, the most urgent category first.
    pub(crate) fn lanes_except(&self, those: &BTreeSet<(QueueId, DeliveryRoute)>) -> Vec<(QueueId, DeliveryRoute)> {
        let lanes = self.queues.iter().rev().flat_map(|(id, queue)| queue.lanes().map(move |(route, ..)| (id, route)));
        let others = lanes.filter(|lane| those.iter().all(|(id, route)| (id, route) != *lane));
        others.map(|(id, route)| (id.clone(), route.clone())).collect()
    }

    /// How many sends wait in a lane.
    pub(crate) fn lane_len(&self, queue: &QueueId, route: &DeliveryRoute) -> usize {
        self.queues.get(queue).map_or(0, |queue| queue.lane_len(route))
    }

    /// The first send of a lane.
    pub(crate) fn next_in_lane(&mut self, queue: &QueueId, route: &DeliveryRoute) -> Option<WaitingSend> {
        self.queues.get_mut(queue)?.next_in_lane(route)
    }

    /// Has the customers of sends in lanes asked again whose deadline is before `now`: those sends expire.
    pub(crate) fn expire(&mut self, now: Timestamp) {
        self.queues.values_mut().for_each(|queue| queue.leave_lanes(now));
    }

    /// Has the customers of all sends in lanes asked again: their routes may have changed.
    pub(crate) fn leave_lanes(&mut self) {
        self.expire(Timestamp::MAX);
    }

    /// A send left the outbox.
    pub(crate) fn withdraw(&mut self, send: SendId) {
        self.queues.retain(|_, queue| {
            queue.withdraw(send);
            queue.len() > 0
        });
    }

    /// The queues that may have a send to attempt at `now`, the most urgent category first.
    pub(crate) fn ready(&self, now: MachineTime) -> Vec<QueueId> {
        let ready = self.queues.iter().rev().filter(|(_, queue)| queue.has_ready() || queue.is_retry_due(now));
        ready.map(|(id, _)| id.clone()).collect()
    }

    /// The next send of a queue to attempt at `now`, if one is ready.
    pub(crate) fn next(&mut self, queue: &QueueId, now: MachineTime) -> Option<WaitingSend> {
        self.queues.get_mut(queue)?.next(now)
    }

    /// The queues in which sends may wait for their turn, here or on disk.
    pub(crate) fn backed_up(&self) -> QueueSet {
        let mut backed_up = self.unread.union(&self.reading);
        for (id, _) in self.queues.iter().filter(|(_, queue)| queue.is_backed_up()) {
            backed_up.insert(id.clone());
        }
        backed_up
    }

    /// An attempt ended without a result: the send waits until `at`, unless it was withdrawn meanwhile.
    pub(crate) fn retry_at(&mut self, waiting: WaitingSend, at: MachineTime) {
        if let Some(queue) = self.queues.values_mut().find(|queue| queue.has(waiting.send)) {
            queue.retry_at(waiting, at);
        }
    }

    /// A send is over here. If its row may still be there, it is read again.
    pub(crate) fn forget(&mut self, send: SendId, may_be_there: bool) {
        self.withdraw(send);
        if may_be_there {
            self.mark_unread();
        }
    }

    /// The sends that are here.
    pub(crate) fn sends(&self) -> impl Iterator<Item = SendId> {
        self.queues.values().flat_map(Queue::sends)
    }

    /// What waits in each lane, and for another attempt at each provider.
    pub(crate) fn waiting(&self, now: MachineTime, obstacle: impl Fn(&DeliveryRoute) -> Obstacle) -> Vec<Waiting> {
        let mut all = Vec::new();
        for (id, queue) in &self.queues {
            for (route, first, sends) in queue.lanes() {
                all.push(Waiting {
                    obstacle: obstacle(route),
                    channel: Some(route.channel.clone()),
                    category: route.category,
                    sends,
                    oldest: now.since(first.since),
                });
            }
            let mut retries = BTreeMap::<&str, (usize, MachineTime)>::new();
            for retry in queue.retries() {
                let Some(provider) = &retry.waits_for else { continue };
                let (sends, since) = retries.entry(provider).or_insert((0, retry.since));
                *sends = *sends + 1;
                *since = retry.since.min(*since);
            }
            let category = if let QueueId::Named(category, _) | QueueId::Attachments(category, _) = id {
                *category
            } else {
                Category::Service
            };
            all.extend(retries.into_iter().map(|(provider, (sends, since))| {
                let obstacle = Obstacle { provider: Some(provider.to_owned()), reason: String::new() };
                Waiting { obstacle, channel: None, category, sends, oldest: now.since(since) }
            }));
        }
        all
    }

    /// When the first retry of each queue is due.
    pub(crate) fn next_retries(&self) -> impl Iterator<Item = MachineTime> {
        self.queues.values().filter_map(Queue::next_retry)
    }

    /// Says that rows of any queue may be on disk that are not here.
    pub(crate) fn mark_unread(&mut self) {
        self.unread = QueueSet::All;
    }

    /// The queues whose rows are to be read now, if any: some may not be here, and there is room. Answer with [`Outbox::take_rows`].
    pub(crate) fn begin_reading(&mut self) -> Option<QueueSet> {
        if self.is_reading() {
            return None;
        }
        let (reading, unread) = match std::mem::take(&mut self.unread) {
            QueueSet::All => (QueueSet::All, QueueSet::default()),
            QueueSet::Only(unread) => {
                let (roomy, crowded) = unread.into_iter().partition(|queue| self.len_of(queue) * 2 < self.queued_max);
                (QueueSet::Only(roomy), QueueSet::Only(crowded))
            }
        };
        self.reading = reading;
        self.unread = unread;
        self.is_reading().then(|| self.reading.clone())
    }

    /// Takes in rows that were read. Where they are as many as a queue holds, some may be left behind.
    pub(crate) fn take_rows(&mut self, rows: Queued, since: MachineTime, is_attempted: impl Fn(SendId) -> bool) {
        self.reading = QueueSet::default();
        for (queue, sends) in rows {
            if sends.len() >= self.queued_max {
                self.unread.insert(queue.clone());
            }
            for (send, customer) in sends {
                self.release(queue.clone(), WaitingSend::new(send, customer, since), is_attempted(send));
            }
        }
    }

    /// Whether rows are being read.
    pub(crate) fn is_reading(&self) -> bool {
        !self.reading.is_empty()
    }

    /// How many sends are here.
    pub(crate) fn len(&self) -> usize {
        self.queues.values().map(Queue::len).sum()
    }

    /// Whether nothing waits, is attempted, or is being read.
    pub(crate) fn is_quiet(&self) -> bool {
        self.queues.is_empty() && self.reading.is_empty() && self.unread.is_empty()
    }

    /// Since when the send waits that came first.
    pub(crate) fn oldest(&self) -> Option<MachineTime> {
        self.queues.values().filter_map(Queue::oldest).min()
    }

    /// Forgets everything: the epoch has ended.
    pub(crate) fn clear(&mut self) {
        *self = Self::new(self.queued_max);
    }

    fn len_of(&self, queue: &QueueId) -> usize {
        self.queues.get(queue).map_or(0, Queue::len)
    }
}

#[cfg(test)]
mod tests;
