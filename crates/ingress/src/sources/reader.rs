//! Reads one broker partition during one epoch (a leader's activation) of the shard that stores its offset.
//!
//! Invariants:
//!
//! * The offset advances only past records whose events are durable.
//! * Before an event is sent, a row *pins* the version of the documents that produced it and the customer who was found
//!   for it. Rereading the record therefore gives the same event, which is a duplicate.
//! * Rows are written in the reader's epoch or not at all, so a replaced reader sends nothing that its successor does
//!   not know of.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_api::sources::activity::LocalPartitionState;
use baton_api::sources::batch::SourceBatch;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::source::{
    PartitionId, PartitionProgress, PartitionWatermark, RecordLoss, RecordStamp, ReplayPin, ResolvedCustomers,
    SkippedItem, SourceCounts, SourcePayload,
};
use baton_ports::broker::{BrokerPartition, ReaderSpec};
use baton_ports::record_store::Records;
use baton_source::{Source, SourceOrigin, StartPosition};
use baton_storage::records;
use baton_storage::records::scrubs::{ScrubId, ScrubStage};
use baton_worker::shards::ServedShard;
use tokio::time::{Instant, sleep};

use super::SourceRuntime;
use super::recreation::is_recreated;
use super::topics::TopicReader;

/// The wait before a partition is opened again.
const REOPEN_WAIT: Duration = Duration::from_secs(1);

/// A partition without records counts as healthy once it has been open for this long.
const HEALTHY_AFTER: Duration = Duration::from_secs(3);

pub(super) struct PartitionReader {
    pub(super) reading: TopicReader,
    pub(super) id: PartitionId,
    /// Where to start if the partition has never been read.
    pub(super) start: StartPosition,
    pub(super) served: Arc<ServedShard>,
    pub(super) epoch: Epoch,
}

/// The persistent state of a partition: its progress, and the items that produced no event.
#[derive(Clone, PartialEq)]
struct PartitionRows {
    progress: PartitionProgress,
    skipped_items: Vec<SkippedItem>,
}

/// An open partition, with its current and its last stored rows.
struct OpenPartition {
    partition: Box<dyn BrokerPartition>,
    rows: PartitionRows,
    stored: PartitionRows,
    /// The value of [`PartitionReader::last_sweep`] when the skipped items were last known to be current.
    last_sweep: Option<ScrubId>,
}

impl PartitionReader {
    /// Reads until it is dropped.
    pub(super) async fn run(self) {
        loop {
            if let Err(problem) = self.read().await {
                self.report_problem(Some(problem));
                sleep(REOPEN_WAIT).await;
            }
        }
    }

    /// Reads until a restored cluster is released, which the broker's reader must learn.
    async fn read(&self) -> Result<(), String> {
        let is_catching_up = || self.sources().customers.system.topology().catch_up().is_some();
        let was_catching_up = is_catching_up();
        let mut open = self.open(was_catching_up).await?;
        let opened = Instant::now();
        while !was_catching_up || is_catching_up() {
            let fetched = open.partition.fetch().await.map_err(|error| error.0)?;
            if fetched.has_reconnected && self.is_recreated(&open.rows.progress, &self.extent().await?).await? {
                return Err("the topic was recreated".to_owned());
            }
            let is_idle = fetched.records.is_empty();
            let mut waiting = VecDeque::from(fetched.records);
            while !waiting.is_empty() {
                waiting = self.process_batch(&mut open, waiting).await?;
            }
            open.rows.advance_to(fetched.next);
            // Otherwise the progress is stored with the pin of the next batch.
            if is_idle {
                self.store(&mut open).await?;
            }
            if !is_idle || opened.elapsed() >= HEALTHY_AFTER {
                self.report_problem(None);
            }
        }
        self.store(&mut open).await
    }

    async fn open(&self, is_catching_up: bool) -> Result<OpenPartition, String> {
        let TopicReader { broker, topic, .. } = &self.reading;
        let id = self.id.clone();
        let last_sweep = self.last_sweep();
        let read = move |rows: &dyn Records| {
            Ok((
                records::progress(rows, &id)?,
                records::skipped_records(rows, &id)?,
                records::restored_backup_id(rows)?.is_some(),
            ))
        };
        let (known, skipped_items, is_restored) = self.served.read(read).await.map_err(|error| error.to_string())?;
        if let Some(known) = &known {
            self.report_progress(known);
        }
        let extent = self.extent().await?;
        if known.is_none()
            && self.start == StartPosition::Latest
            && broker.deletes_skipped(&topic.name).await.map_err(|error| error.0)?
        {
            return Err(format!(
                "`{}` is a work queue, so `start: latest` would delete its messages unread: use `start: earliest`, and purge the stream first if they are not needed",
                topic.name
            ));
        }
        let rows = PartitionRows { progress: self.resume_progress(known.clone(), &extent).await?, skipped_items };
        if known.as_ref() != Some(&rows.progress) {
            self.write(&rows, false).await?;
        }
        self.update_activity(|activity| activity.end = Some(extent.end));

        let reading = ReaderSpec {
            cluster: self.sources().short_cluster_id(),
            source: self.id.source.clone(),
            is_restored,
            is_catching_up,
            epoch: self.epoch,
            topic: topic.name.clone(),
            partition: self.id.number,
            from: rows.progress.next,
        };
        let partition = broker.open(reading).await.map_err(|error| error.0)?;
        Ok(OpenPartition { partition, stored: rows.clone(), rows, last_sweep })
    }

    /// Returns where to resume in a partition with the offsets `extent`. Records a loss if the topic was recreated or
    /// unread records were removed.
    async fn resume_progress(
        &self,
        known: Option<PartitionProgress>,
        extent: &Range<u64>,
    ) -> Result<PartitionProgress, String> {
        let source = &self.id.source;
        let partition = self.id.number;
        let mut progress = known.unwrap_or_else(|| PartitionProgress {
            partition: self.id.clone(),
            next: if self.start == StartPosition::Earliest { extent.start } else { extent.end },
            pin: None,
            counts: SourceCounts::default(),
            loss: None,
            mark: None,
        });
        let loss = |records| Some(RecordLoss { at: self.sources().customers.clock.wall_now(), records });
        if self.is_recreated(&progress, extent).await? {
            tracing::error!(%source, partition, "the topic was recreated; reading the partition from the beginning");
            progress = PartitionProgress { next: extent.start, pin: None, mark: None, loss: loss(0), ..progress };
        } else if progress.next < extent.start {
            let records = extent.start - progress.next;
            tracing::error!(%source, partition, records, "the broker removed records before they were read");
            progress.next = extent.start;
            progress.loss = loss(records);
        } else if progress.mark.is_none() && progress.next > extent.start {
            progress.mark = self.sample(progress.next - 1).await?.map(|record| PartitionWatermark::after(None, record));
        }
        Ok(progress)
    }

    async fn is_recreated(&self, progress: &PartitionProgress, extent: &Range<u64>) -> Result<bool, String> {
        is_recreated(progress, extent, |from| self.sample(from)).await
    }

    async fn extent(&self) -> Result<Range<u64>, String> {
        self.reading.broker.offset_range(&self.reading.topic.name, self.id.number).await.map_err(|error| error.0)
    }

    async fn sample(&self, from: u64) -> Result<Option<RecordStamp>, String> {
        self.reading.broker.sample(&self.reading.topic.name, self.id.number, from).await.map_err(|error| error.0)
    }

    /// Processes one batch from the front of `waiting`, and returns the remaining records.
    async fn process_batch(
        &self,
        open: &mut OpenPartition,
        mut waiting: VecDeque<SourcePayload>,
    ) -> Result<VecDeque<SourcePayload>, String> {
        let sources = &self.reading.sources;
        open.rows.advance_to(waiting.front().map_or(0, |first| first.offset));
        let pin = open.rows.progress.pin.take();
        let (version, source) = self.source(pin.as_ref().map(|pin| pin.version))?;
        let until = pin.as_ref().map_or(u64::MAX, |pin| pin.until);
        let (mut batch, waiting) =
            sources.run_blocking(move || (SourceBatch::map(&source, &mut waiting, until), waiting)).await?;
        let mut pin = pin.unwrap_or(ReplayPin { until: batch.end(), version, found: ResolvedCustomers::new() });
        batch.resolve_customers(&sources.calls, &mut pin.found).await.map_err(|error| error.to_string())?;
        open.rows.progress.pin = Some(pin);
        open.rows.progress.mark = batch.mark(open.rows.progress.mark);
        self.store(open).await?;
        while let Err(problem) = sources.send(&mut batch).await {
            self.report_problem(Some(problem));
        }
        open.rows.advance_to(batch.end());
        open.rows.progress.counts += batch.counts();
        SkippedItem::add_samples(
            &mut open.rows.skipped_items,
            batch.skipped_items(self.sources().customers.clock.wall_now(), true),
        );
        self.sources().metrics.sources.count(&self.id.source, batch.counts(), 0);
        Ok(waiting)
    }

    /// Returns the source at the `pinned` version, or else at the newest. Fails if it is paused or does not read this
    /// topic.
    fn source(&self, pinned: Option<DefinitionsVersion>) -> Result<(DefinitionsVersion, Arc<Source>), String> {
        let library = self.sources().customers.definitions.newest();
        let version = pinned.unwrap_or(library.current().version);
        let definitions =
            library.version(version).ok_or_else(|| format!("this node does not have version {version} yet"))?;
        let reads_it = |source: &Arc<Source>| {
            !source.is_paused && matches!(&source.origin, SourceOrigin::Topic(topic) if topic.path() == self.id.topic)
        };
        let source = definitions.event_source(self.id.source.as_str()).filter(reads_it);
        Ok((version, source.ok_or("the source has just changed")?))
    }

    /// Returns the last scrub (a purge of erased data) that has deleted all skipped items, or `None` while one is doing
    /// so. A reader must not write its copy of them back.
    fn last_sweep(&self) -> Option<ScrubId> {
        let topology = self.sources().customers.system.topology();
        let Some(scrub) = &topology.scrubs.last else { return Some(ScrubId::default()) };
        (scrub.stage != ScrubStage::Sweeping).then_some(scrub.id)
    }

    /// Makes the rows durable, and acknowledges the records to the broker.
    async fn store(&self, open: &mut OpenPartition) -> Result<(), String> {
        let last_sweep = self.last_sweep();
        if std::mem::replace(&mut open.last_sweep, last_sweep) != last_sweep || last_sweep.is_none() {
            open.rows.skipped_items.clear();
        }
        if open.rows != open.stored {
            self.write(&open.rows, open.rows.skipped_items != open.stored.skipped_items).await?;
            open.stored = open.rows.clone();
        }
        open.partition.acknowledge(open.stored.progress.next).await.map_err(|error| error.0)
    }

    async fn write(
        &self,
        PartitionRows { progress, skipped_items }: &PartitionRows,
        with_skipped_items: bool,
    ) -> Result<(), String> {
        if self.sources().customers.readiness.disk_is_low() {
            return Err("the disk is almost full".to_owned());
        }
        let mut writes = vec![records::progress_write(progress)];
        writes.extend(with_skipped_items.then(|| records::skipped_records_write(&self.id, skipped_items)));
        if !self.served.handle.write(self.epoch, writes).await {
            return Err(format!("shard {} cannot store the offset right now", self.served.shard));
        }
        self.report_progress(progress);
        Ok(())
    }

    fn report_progress(&self, progress: &PartitionProgress) {
        self.update_activity(|activity| (activity.next, activity.loss) = (Some(progress.next), progress.loss));
    }

    /// Publishes why reading is stalled, or `None` if it is not. Only the first of consecutive problems is logged.
    fn report_problem(&self, problem: Option<String>) {
        self.update_activity(|activity| {
            if let (None, Some(problem)) = (&activity.problem, &problem) {
                tracing::warn!(
                    source = %self.id.source,
                    partition = self.id.number,
                    problem,
                    "cannot continue reading a partition"
                );
            }
            activity.problem = problem;
        });
    }

    fn update_activity(&self, update: impl FnOnce(&mut LocalPartitionState)) {
        self.sources()
            .activity
            .with(&self.id.source, |activity| activity.partitions.get_mut(&self.id.number).map(update));
    }

    fn sources(&self) -> &SourceRuntime {
        &self.reading.sources
    }
}

impl PartitionRows {
    /// Marks all records before `next` as processed.
    fn advance_to(&mut self, next: u64) {
        let progress = &mut self.progress;
        progress.next = progress.next.max(next);
        progress.pin.take_if(|pin| pin.until <= progress.next);
    }
}
