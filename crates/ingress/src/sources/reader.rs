//! The reader of one partition, for one epoch of the shard that keeps its offset.
//!
//! Invariants: the offset moves only behind records whose events are durable. No event is sent before a row pins the documents that made it
//! and the customer who was found for it; so whoever reads the record again sends the same event, which is a repeat. Rows are written in
//! the reader's epoch or not at all, so a reader that was replaced sends nothing that its successor does not know of.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_api::sources::activity::LocalPartitionState;
use baton_api::sources::batch::SourceBatch;
use baton_model::format::DataFormat;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::source::{
    PartitionId, PartitionProgress, PartitionWatermark, RecordLoss, RecordStamp, ReplayPin, ResolvedCustomers,
    SkippedItem, SourceCounts, SourcePayload,
};
use baton_ports::broker::{BrokerPartition, ReaderSpec};
use baton_ports::record_store::Records;
use baton_source::{Origin, Source, Start};
use baton_storage::records;
use baton_storage::records::scrubs::{ScrubId, ScrubStage};
use baton_worker::shards::ServedShard;
use tokio::time::{Instant, sleep};

use super::Sources;
use super::recreation::is_recreated;
use super::topics::TopicReading;

/// The wait before a partition is opened again.
const OPEN_AGAIN_AFTER: Duration = Duration::from_secs(1);

/// A partition without records counts as read once it has been open for so long.
const SOUND_AFTER: Duration = Duration::from_secs(3);

pub(super) struct Reader {
    pub(super) reading: TopicReading,
    pub(super) id: PartitionId,
    /// Where to begin if it was never read.
    pub(super) start: Start,
    pub(super) served: Arc<ServedShard>,
    pub(super) epoch: Epoch,
}

/// What the rows of a partition say, or are to say.
#[derive(Clone, PartialEq)]
struct Rows {
    progress: PartitionProgress,
    leftovers: Vec<SkippedItem>,
}

/// A partition that is open.
struct Open {
    partition: Box<dyn BrokerPartition>,
    rows: Rows,
    stored: Rows,
    /// [`Reader::last_sweep`] when the leftovers were last known to be current.
    last_sweep: Option<ScrubId>,
}

impl Reader {
    /// Reads until it is dropped.
    pub(super) async fn run(self) {
        loop {
            let Err(problem) = self.read().await;
            self.tell(Some(problem));
            sleep(OPEN_AGAIN_AFTER).await;
        }
    }

    async fn read(&self) -> Result<Infallible, String> {
        let mut open = self.open().await?;
        let opened = Instant::now();
        loop {
            let fetched = open.partition.fetch().await.map_err(|error| error.0)?;
            if fetched.has_reconnected && self.is_recreated(&open.rows.progress, &self.extent().await?).await? {
                return Err("the topic was recreated".to_owned());
            }
            let is_idle = fetched.records.is_empty();
            let mut waiting = VecDeque::from(fetched.records);
            while !waiting.is_empty() {
                waiting = self.take_some(&mut open, waiting).await?;
            }
            open.rows.move_to(fetched.next);
            // Otherwise it is stored with the pin of the next records.
            if is_idle {
                self.store(&mut open).await?;
            }
            if !is_idle || opened.elapsed() >= SOUND_AFTER {
                self.tell(None);
            }
        }
    }

    async fn open(&self) -> Result<Open, String> {
        let TopicReading { broker, topic, .. } = &self.reading;
        let id = self.id.clone();
        let last_sweep = self.last_sweep();
        let read = move |rows: &dyn Records| {
            Ok((
                records::progress(rows, &id)?,
                records::skipped_records(rows, &id)?,
                records::restored_backup_id(rows)?.is_some(),
            ))
        };
        let (known, leftovers, is_restored) = self.served.read(read).await.map_err(|error| error.to_string())?;
        if let Some(known) = &known {
            self.see(known);
        }
        let extent = self.extent().await?;
        if known.is_none()
            && self.start == Start::Latest
            && broker.deletes_skipped(&topic.name).await.map_err(|error| error.0)?
        {
            return Err(format!(
                "`{}` is a work queue, so `start: latest` would delete its messages unread: use `start: earliest`, and purge the stream first if they are not needed",
                topic.name
            ));
        }
        let rows = Rows { progress: self.within(known.clone(), &extent).await?, leftovers };
        if known.as_ref() != Some(&rows.progress) {
            self.write(&rows, false).await?;
        }
        self.seen(|seen| seen.end = Some(extent.end));

        let reading = ReaderSpec {
            cluster: self.sources().short_cluster_id(),
            source: self.id.source.clone(),
            is_restored,
            epoch: self.epoch,
            topic: topic.name.clone(),
            partition: self.id.number,
            from: rows.progress.next,
        };
        let partition = broker.open(reading).await.map_err(|error| error.0)?;
        Ok(Open { partition, stored: rows.clone(), rows, last_sweep })
    }

    /// Where to go on in a partition that has these offsets.
    async fn within(&self, known: Option<PartitionProgress>, extent: &Range<u64>) -> Result<PartitionProgress, String> {
        let source = &self.id.source;
        let partition = self.id.number;
        let mut progress = known.unwrap_or_else(|| PartitionProgress {
            partition: self.id.clone(),
            next: if self.start == Start::Earliest { extent.start } else { extent.end },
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
        } else if progress.mark.is_none() && progress.next > extent.start && self.writes_marks() {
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

    fn writes_marks(&self) -> bool {
        self.sources().customers.system.format() >= DataFormat::SOURCE_IDENTITIES
    }

    /// Takes as many of the first records as make a batch, and gives the others back.
    async fn take_some(
        &self,
        open: &mut Open,
        mut waiting: VecDeque<SourcePayload>,
    ) -> Result<VecDeque<SourcePayload>, String> {
        let sources = &self.reading.sources;
        open.rows.move_to(waiting.front().map_or(0, |first| first.offset));
        let pin = open.rows.progress.pin.take();
        let (version, source) = self.source(pin.as_ref().map(|pin| pin.version))?;
        let until = pin.as_ref().map_or(u64::MAX, |pin| pin.until);
        let format = self.sources().customers.system.format();
        let (mut batch, waiting) =
            sources.aside(move || (SourceBatch::map(&source, &mut waiting, until, format), waiting)).await?;
        let mut pin = pin.unwrap_or(ReplayPin { until: batch.end(), version, found: ResolvedCustomers::new() });
        batch.resolve_customers(&sources.calls, &mut pin.found).await?;
        open.rows.progress.pin = Some(pin);
        open.rows.progress.mark = batch.mark(open.rows.progress.mark).filter(|_| self.writes_marks());
        self.store(open).await?;
        while let Err(problem) = sources.send(&mut batch).await {
            self.tell(Some(problem));
        }
        open.rows.move_to(batch.end());
        open.rows.progress.counts += batch.counts();
        SkippedItem::add_samples(
            &mut open.rows.leftovers,
            batch.skipped_items(self.sources().customers.clock.wall_now(), true),
        );
        self.sources().metrics.sources.count(&self.id.source, batch.counts(), 0);
        Ok(waiting)
    }

    /// The source as of that version, or the newest if it still reads this topic.
    fn source(&self, pinned: Option<DefinitionsVersion>) -> Result<(DefinitionsVersion, Arc<Source>), String> {
        let library = self.sources().customers.definitions.newest();
        let version = pinned.unwrap_or(library.current().version);
        let definitions =
            library.version(version).ok_or_else(|| format!("this node does not have version {version} yet"))?;
        let reads_it = |source: &Arc<Source>| {
            !source.is_paused && matches!(&source.origin, Origin::Topic(topic) if topic.path() == self.id.topic)
        };
        let source = definitions.event_source(self.id.source.as_str()).filter(reads_it);
        Ok((version, source.ok_or("the source has just changed")?))
    }

    /// The last scrub that has deleted all leftovers, or `None` while one is doing so. A reader must not write its copy of them back.
    fn last_sweep(&self) -> Option<ScrubId> {
        let topology = self.sources().customers.system.topology();
        let Some(scrub) = &topology.scrubs.last else { return Some(ScrubId::default()) };
        (scrub.stage != ScrubStage::Sweeping).then_some(scrub.id)
    }

    /// Makes the rows durable, and tells the broker.
    async fn store(&self, open: &mut Open) -> Result<(), String> {
        let last_sweep = self.last_sweep();
        if std::mem::replace(&mut open.last_sweep, last_sweep) != last_sweep || last_sweep.is_none() {
            open.rows.leftovers.clear();
        }
        if open.rows != open.stored {
            self.write(&open.rows, open.rows.leftovers != open.stored.leftovers).await?;
            open.stored = open.rows.clone();
        }
        open.partition.acknowledge(open.stored.progress.next).await.map_err(|error| error.0)
    }

    async fn write(&self, Rows { progress, leftovers }: &Rows, with_leftovers: bool) -> Result<(), String> {
        if self.sources().customers.readiness.disk_is_low() {
            return Err("the disk is almost full".to_owned());
        }
        let mut writes = vec![records::progress_write(progress)];
        writes.extend(with_leftovers.then(|| records::skipped_records_write(&self.id, leftovers)));
        if !self.served.handle.write(self.epoch, writes).await {
            return Err(format!("shard {} cannot store the offset right now", self.served.shard));
        }
        self.see(progress);
        Ok(())
    }

    fn see(&self, progress: &PartitionProgress) {
        self.seen(|seen| (seen.next, seen.loss) = (Some(progress.next), progress.loss));
    }

    /// Says why the partition is not read on, or that it is. The log has the first of several reasons in a row.
    fn tell(&self, problem: Option<String>) {
        self.seen(|seen| {
            if let (None, Some(problem)) = (&seen.problem, &problem) {
                tracing::warn!(
                    source = %self.id.source,
                    partition = self.id.number,
                    problem,
                    "cannot continue reading a partition"
                );
            }
            seen.problem = problem;
        });
    }

    fn seen(&self, note: impl FnOnce(&mut LocalPartitionState)) {
        self.sources().activity.with(&self.id.source, |seen| seen.partitions.get_mut(&self.id.number).map(note));
    }

    fn sources(&self) -> &Sources {
        &self.reading.sources
    }
}

impl Rows {
    /// Everything before that offset is done with.
    fn move_to(&mut self, next: u64) {
        let progress = &mut self.progress;
        progress.next = progress.next.max(next);
        progress.pin.take_if(|pin| pin.until <= progress.next);
    }
}
