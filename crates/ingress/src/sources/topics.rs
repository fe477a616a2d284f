//! Starts readers for the broker partitions that are assigned to the shards that this node leads. The names of the
//! source and topic determine a first shard, and partitions are assigned round-robin from there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_model::ids::Epoch;
use baton_model::source::{PartitionId, RecordLoss};
use baton_model::text_id::SourceId;
use baton_ports::broker::Broker;
use baton_source::{BrokerTopic, Source, SourceOrigin, StartPosition};
use baton_telemetry::SourceGauges;
use jiff::SignedDuration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::SourceRuntime;
use super::reader::PartitionReader;

/// How often a node checks the published sources and its shard leadership.
const RECONCILE_INTERVAL: Duration = Duration::from_millis(200);

/// How often the partition count and end offsets are fetched from the broker.
const BROKER_POLL_INTERVAL: Duration = Duration::from_secs(3);

/// For how long lost records raise an alarm.
const LOSS_ALERT_DURATION: SignedDuration = SignedDuration::from_hours(24);

/// How long the other nodes get to stop reading a topic, and how often the broker is then asked to release it. The wait
/// doubles each time, so the attempts span more than a day.
const RELEASE_AFTER: Duration = Duration::from_secs(2);
const RELEASE_ATTEMPTS: u32 = 16;

/// The name under which the system group records how many partitions a topic had when its source started.
const FIRST_START: &str = "source-start";

impl SourceRuntime {
    /// Reads the topics of the published sources, and keeps their metrics, until the node stops.
    pub async fn read_topics(self: Arc<Self>) {
        let mut read = BTreeMap::<(SourceId, BrokerTopic), AbortOnDropHandle<()>>::new();
        let mut releases = JoinSet::new();
        let mut measured = Arc::clone(self.customers.definitions.newest().current());
        loop {
            let definitions = Arc::clone(self.customers.definitions.newest().current());
            for deleted in measured.event_sources.keys().filter(|id| !definitions.event_sources.contains_key(*id)) {
                self.metrics.sources.set(deleted, SourceGauges::default());
            }
            while releases.try_join_next().is_some() {}
            for source in measured.event_sources.values() {
                if let SourceOrigin::Topic(topic) = &source.origin
                    && !reads_topic(&definitions, &source.id, topic)
                {
                    releases.spawn(Arc::clone(&self).release(source.id.clone(), topic.clone()));
                }
            }
            measured = Arc::clone(&definitions);
            let mut before = std::mem::take(&mut read);
            for source in definitions.event_sources.values() {
                let topic = self.topic_of(source);
                let known =
                    topic.as_ref().and_then(|(topic, _)| before.remove_entry(&(source.id.clone(), topic.clone())));
                if known.is_none() {
                    before.retain(|(id, _), _| *id != source.id);
                    self.activity
                        .with(&source.id, |activity| (activity.problem, activity.partitions) = Default::default());
                }
                read.extend(known.or_else(|| {
                    let (topic, broker) = topic?;
                    let reading = TopicReader {
                        sources: Arc::clone(&self),
                        source: source.id.clone(),
                        topic: topic.clone(),
                        broker,
                    };
                    Some(((source.id.clone(), topic), AbortOnDropHandle::new(tokio::spawn(reading.run()))))
                }));
                self.update_metrics(source);
            }
            sleep(RECONCILE_INTERVAL).await;
        }
    }

    /// Has the broker forget a source that was deleted or reads another topic. Its consumer would block a work queue.
    async fn release(self: Arc<Self>, source: SourceId, topic: BrokerTopic) {
        let Ok(broker) = self.credentials.broker(&topic) else { return };
        for attempt in 0..RELEASE_ATTEMPTS {
            sleep(RELEASE_AFTER * 2_u32.pow(attempt)).await;
            if reads_topic(self.customers.definitions.newest().current(), &source, &topic)
                || self.customers.system.topology().is_isolated()
            {
                return;
            }
            let Err(error) = broker.release(&topic.name, &self.short_cluster_id(), &source).await else { return };
            tracing::warn!(%source, %error, "cannot delete the broker's consumer of a former source");
        }
    }

    fn topic_of(&self, source: &Source) -> Option<(BrokerTopic, Arc<dyn Broker>)> {
        let SourceOrigin::Topic(topic) = &source.origin else { return None };
        let is_isolated = self.customers.system.topology().is_isolated();
        let broker = self.credentials.broker(topic).ok().filter(|_| !source.is_paused && !is_isolated)?;
        Some((topic.clone(), Arc::clone(broker)))
    }

    fn update_metrics(&self, source: &Source) {
        let now = self.customers.clock.wall_now();
        let lacks = self.credentials.configuration_problem(source);
        let state = self.activity.with(&source.id, |activity| {
            let partitions = || activity.partitions.values();
            let is_recent = |loss: &RecordLoss| now.duration_since(loss.at) < LOSS_ALERT_DURATION;
            SourceGauges {
                is_failing: lacks.is_some()
                    || activity.signature_problem(now).is_some()
                    || !activity.problems().is_empty(),
                lag: partitions().filter_map(|activity| Some(activity.end?.saturating_sub(activity.next?))).sum(),
                // What a recreated topic has lost is unknown. It counts as one record, so that the alert fires.
                lost: partitions()
                    .filter_map(|activity| activity.loss.filter(is_recent))
                    .map(|loss| loss.records.max(1))
                    .sum(),
            }
        });
        self.metrics.sources.set(&source.id, state);
    }
}

fn reads_topic(definitions: &Definitions, source: &SourceId, topic: &BrokerTopic) -> bool {
    definitions
        .event_sources
        .get(source)
        .is_some_and(|source| matches!(&source.origin, SourceOrigin::Topic(named) if named.name == topic.name))
}

/// Supervises the partition readers of one source's topic.
#[derive(Clone)]
pub(super) struct TopicReader {
    pub(super) sources: Arc<SourceRuntime>,
    pub(super) source: SourceId,
    pub(super) topic: BrokerTopic,
    pub(super) broker: Arc<dyn Broker>,
}

/// How many partitions a topic had when its source started, and how many it has.
#[derive(Clone, Copy)]
struct PartitionCounts {
    initial: u32,
    current: u32,
}

impl TopicReader {
    async fn run(self) {
        let partitions = watch::Sender::new(None);
        tokio::join!(self.poll_broker(&partitions), self.follow_leadership(&partitions));
    }

    async fn poll_broker(&self, partitions: &watch::Sender<Option<PartitionCounts>>) {
        let activity = &self.sources.activity;
        loop {
            let counted = self.broker.partitions(&self.topic.name).await;
            let problem = counted.as_ref().err().map(ToString::to_string);
            if activity
                .with(&self.source, |activity| std::mem::replace(&mut activity.problem, problem.clone()))
                .is_none()
                && let Some(problem) = problem
            {
                tracing::warn!(source = %self.source, problem, "cannot read the topic of a source");
            }
            if let Ok(now) = counted
                && let Some(first) = self.initial_partition_count(now).await
            {
                partitions.send_modify(|known| {
                    *known =
                        Some(PartitionCounts { initial: known.map_or(first, |known| known.initial), current: now });
                });
                for number in
                    activity.with(&self.source, |activity| activity.partitions.keys().copied().collect::<Vec<_>>())
                {
                    let end = self.broker.offset_range(&self.topic.name, number).await.ok().map(|extent| extent.end);
                    activity.with(&self.source, |activity| {
                        activity.partitions.get_mut(&number).map(|activity| activity.end = end)
                    });
                }
            }
            sleep(BROKER_POLL_INTERVAL).await;
        }
    }

    /// The number of partitions to which `start: latest` applies. It is stored, because a node that was down cannot
    /// tell which are new.
    async fn initial_partition_count(&self, now: u32) -> Option<u32> {
        let system = &self.sources.customers.system;
        if self.topic.start == StartPosition::Earliest {
            return Some(now);
        }
        let instance = format!("{} {}", self.source, self.topic.path());
        if let Some(first) = system.topology().job_run(FIRST_START, &instance) {
            return first.occasion.parse().ok();
        }
        system.record_job_run(FIRST_START, &instance, &now.to_string()).await.ok().map(|()| now)
    }

    /// Runs a reader for each partition whose shard this node leads, and replaces it whenever the shard's epoch
    /// changes.
    async fn follow_leadership(&self, partitions: &watch::Sender<Option<PartitionCounts>>) {
        let sources = &self.sources;
        let mut readers = BTreeMap::<u32, (Epoch, AbortOnDropHandle<()>)>::new();
        loop {
            let PartitionCounts { initial, current: now } =
                partitions.borrow().unwrap_or(PartitionCounts { initial: 0, current: 0 });
            let mut before = std::mem::take(&mut readers);
            for number in 0..now {
                let id = PartitionId { source: self.source.clone(), topic: self.topic.path(), number };
                let Some(served) =
                    sources.customers.shards.get(sources.customers.system.topology().partition_reader(&id))
                else {
                    continue;
                };
                let status = served.handle.status();
                if !status.leading {
                    continue;
                }
                let known =
                    before.remove(&number).filter(|(epoch, reader)| *epoch == status.epoch && !reader.is_finished());
                let begin = || {
                    // Everything in a partition that was added is newer than the source.
                    let start = if number < initial { self.topic.start } else { StartPosition::Earliest };
                    sources.activity.with(&self.source, |activity| {
                        activity.partitions.entry(number).or_default();
                    });
                    let reader = PartitionReader { reading: self.clone(), id, start, served, epoch: status.epoch };
                    (status.epoch, AbortOnDropHandle::new(tokio::spawn(reader.run())))
                };
                readers.insert(number, known.unwrap_or_else(begin));
            }
            drop(before);
            sources
                .activity
                .with(&self.source, |activity| activity.partitions.retain(|number, _| readers.contains_key(number)));
            sleep(RECONCILE_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_are_assigned_round_robin_from_a_stable_shard() {
        let id =
            |number| PartitionId { source: SourceId::new("orders").unwrap(), topic: "shop/orders".to_owned(), number };
        let shards: Vec<u32> = (0..5).map(|number| id(number).initial_shard(4).0).collect();
        assert_eq!(shards, [0, 1, 2, 3, 0]);
    }
}
