//! Which partitions this node reads: those of the shards that it leads. A shard is chosen by the name of source and topic, and the
//! partitions go round from there.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_model::format::DataFormat;
use baton_model::ids::Epoch;
use baton_model::source::{PartitionId, RecordLoss};
use baton_model::text_id::SourceId;
use baton_ports::broker::Broker;
use baton_source::{Origin, Source, Start, Topic};
use baton_telemetry::SourceState;
use jiff::SignedDuration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::Sources;
use super::reader::Reader;

/// How often a node looks at which sources there are, and which shards it leads.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// How often the broker is asked how many partitions there are, and where they end.
const ASK_EVERY: Duration = Duration::from_secs(3);

/// For how long lost records raise an alarm.
const LOSS_TOLD_FOR: SignedDuration = SignedDuration::from_hours(24);

/// How long the other nodes get to stop reading a topic, and how often the broker is then asked to release it. The wait doubles each
/// time, so the attempts span more than a day.
const RELEASE_AFTER: Duration = Duration::from_secs(2);
const RELEASE_ATTEMPTS: u32 = 16;

/// The name under which the system group records how many partitions a topic had when its source started.
const FIRST_START: &str = "source-start";

impl Sources {
    /// Reads the topics of the published sources, and keeps their metrics, until the node stops.
    pub async fn read_topics(self: Arc<Self>) {
        let mut read = BTreeMap::<(SourceId, Topic), AbortOnDropHandle<()>>::new();
        let mut releases = JoinSet::new();
        let mut measured = Arc::clone(self.customers.definitions.newest().current());
        loop {
            let definitions = Arc::clone(self.customers.definitions.newest().current());
            for deleted in measured.event_sources.keys().filter(|id| !definitions.event_sources.contains_key(*id)) {
                self.metrics.sources.set(deleted, SourceState::default());
            }
            while releases.try_join_next().is_some() {}
            for source in measured.event_sources.values() {
                if let Origin::Topic(topic) = &source.origin
                    && !names_topic(&definitions, &source.id, topic)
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
                    self.activity.with(&source.id, |seen| (seen.problem, seen.partitions) = Default::default());
                }
                read.extend(known.or_else(|| {
                    let (topic, broker) = topic?;
                    let reading = TopicReading {
                        sources: Arc::clone(&self),
                        source: source.id.clone(),
                        topic: topic.clone(),
                        broker,
                    };
                    Some(((source.id.clone(), topic), AbortOnDropHandle::new(tokio::spawn(reading.run()))))
                }));
                self.measure(source);
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Has the broker forget a source that was deleted or reads another topic. Its consumer would block a work queue.
    async fn release(self: Arc<Self>, source: SourceId, topic: Topic) {
        let Ok(broker) = self.credentials.broker(&topic) else { return };
        for attempt in 0..RELEASE_ATTEMPTS {
            sleep(RELEASE_AFTER * 2_u32.pow(attempt)).await;
            if names_topic(self.customers.definitions.newest().current(), &source, &topic)
                || self.customers.system.topology().restore_source.is_rehearsal
            {
                return;
            }
            let Err(error) = broker.release(&topic.name, &self.short_cluster_id(), &source).await else { return };
            tracing::warn!(%source, %error, "cannot delete the broker's consumer of a former source");
        }
    }

    fn topic_of(&self, source: &Source) -> Option<(Topic, Arc<dyn Broker>)> {
        let Origin::Topic(topic) = &source.origin else { return None };
        let is_rehearsal = self.customers.system.topology().restore_source.is_rehearsal;
        let broker = self.credentials.broker(topic).ok().filter(|_| !source.is_paused && !is_rehearsal)?;
        Some((topic.clone(), Arc::clone(broker)))
    }

    fn measure(&self, source: &Source) {
        let now = self.customers.clock.wall_now();
        let lacks = self.credentials.configuration_problem(source);
        let state = self.activity.with(&source.id, |seen| {
            let partitions = || seen.partitions.values();
            let is_recent = |loss: &RecordLoss| now.duration_since(loss.at) < LOSS_TOLD_FOR;
            SourceState {
                is_failing: lacks.is_some() || seen.signature_problem(now).is_some() || !seen.problems().is_empty(),
                lag: partitions().filter_map(|seen| Some(seen.end?.saturating_sub(seen.next?))).sum(),
                // What a recreated topic has lost is unknown. It counts as one record, so that the alert fires.
                lost: partitions().filter_map(|seen| seen.loss.filter(is_recent)).map(|loss| loss.records.max(1)).sum(),
            }
        });
        self.metrics.sources.set(&source.id, state);
    }
}

fn names_topic(definitions: &Definitions, source: &SourceId, topic: &Topic) -> bool {
    definitions
        .event_sources
        .get(source)
        .is_some_and(|source| matches!(&source.origin, Origin::Topic(named) if named.name == topic.name))
}

/// One topic, as one source reads it.
#[derive(Clone)]
pub(super) struct TopicReading {
    pub(super) sources: Arc<Sources>,
    pub(super) source: SourceId,
    pub(super) topic: Topic,
    pub(super) broker: Arc<dyn Broker>,
}

/// How many partitions a topic had when its source started, and how many it has.
#[derive(Clone, Copy)]
struct Partitions {
    at_first: u32,
    now: u32,
}

impl TopicReading {
    async fn run(self) {
        let partitions = watch::Sender::new(None);
        tokio::join!(self.ask_broker(&partitions), self.follow_leadership(&partitions));
    }

    async fn ask_broker(&self, partitions: &watch::Sender<Option<Partitions>>) {
        let seen = &self.sources.activity;
        loop {
            let counted = self.broker.partitions(&self.topic.name).await;
            let problem = counted.as_ref().err().map(ToString::to_string);
            if seen.with(&self.source, |seen| std::mem::replace(&mut seen.problem, problem.clone())).is_none()
                && let Some(problem) = problem
            {
                tracing::warn!(source = %self.source, problem, "cannot read the topic of a source");
            }
            if let Ok(now) = counted
                && let Some(first) = self.first_count(now).await
            {
                partitions.send_modify(|known| {
                    *known = Some(Partitions { at_first: known.map_or(first, |known| known.at_first), now });
                });
                for number in seen.with(&self.source, |seen| seen.partitions.keys().copied().collect::<Vec<_>>()) {
                    let end = self.broker.offset_range(&self.topic.name, number).await.ok().map(|extent| extent.end);
                    seen.with(&self.source, |seen| seen.partitions.get_mut(&number).map(|seen| seen.end = end));
                }
            }
            sleep(ASK_EVERY).await;
        }
    }

    /// The number of partitions to which `start: latest` applies. It is stored, because a node that was down cannot tell which are new.
    async fn first_count(&self, now: u32) -> Option<u32> {
        let system = &self.sources.customers.system;
        if self.topic.start == Start::Earliest || system.format() < DataFormat::JOB_RUNS {
            return Some(now);
        }
        let instance = format!("{} {}", self.source, self.topic.path());
        if let Some(first) = system.topology().job_run(FIRST_START, &instance) {
            return first.occasion.parse().ok();
        }
        system.record_job_run(FIRST_START, &instance, &now.to_string()).await.ok().map(|()| now)
    }

    /// Has one reader for each partition whose shard decides here, and a new one with each epoch.
    async fn follow_leadership(&self, partitions: &watch::Sender<Option<Partitions>>) {
        let sources = &self.sources;
        let mut readers = BTreeMap::<u32, (Epoch, AbortOnDropHandle<()>)>::new();
        loop {
            let Partitions { at_first, now } = partitions.borrow().unwrap_or(Partitions { at_first: 0, now: 0 });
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
                    let start = if number < at_first { self.topic.start } else { Start::Earliest };
                    sources.activity.with(&self.source, |seen| {
                        seen.partitions.entry(number).or_default();
                    });
                    let reader = Reader { reading: self.clone(), id, start, served, epoch: status.epoch };
                    (status.epoch, AbortOnDropHandle::new(tokio::spawn(reader.run())))
                };
                readers.insert(number, known.unwrap_or_else(begin));
            }
            drop(before);
            sources
                .activity
                .with(&self.source, |seen| seen.partitions.retain(|number, _| readers.contains_key(number)));
            sleep(LOOK_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_go_round_the_shards_from_one_that_never_changes() {
        let id =
            |number| PartitionId { source: SourceId::new("orders").unwrap(), topic: "shop/orders".to_owned(), number };
        let shards: Vec<u32> = (0..5).map(|number| id(number).initial_shard(4).0).collect();
        assert_eq!(shards, [0, 1, 2, 3, 0]);
    }
}
