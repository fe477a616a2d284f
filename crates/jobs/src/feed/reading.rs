//! Reads all partitions of the change feed: once, as a stream, or to list the customers and addresses that have
//! changed.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_model::erasure::ErasureId;
use baton_model::feed::{FeedCursor, FeedCursorError, PartitionCursor};
use baton_model::taxonomy::Taxonomy;
use baton_ports::errors::ClusterError;
use baton_rpc::request::RequestError;
use baton_rpc::status::RpcError;
use baton_wire::limits::encoded_bytes;
use baton_wire::pb::peer::v1::{FeedMode, FeedPage, FeedQuery};
use baton_wire::pb::v1 as pb;
use futures::stream::{self, BoxStream, StreamExt};
use tokio::time::{Instant, sleep};

use super::ChangeFeed;
use super::partition::query;

/// A read takes no further page once it has this many bytes, so that it fits into the 4 MiB that gRPC clients accept by
/// default.
const READ_BYTES: usize = 1 << 20;
const PAGES_AT_ONCE: usize = 6;

/// The pause after the end of a partition, in which further changes gather, and after a failed read.
pub(super) const READ_PAUSE: Duration = Duration::from_millis(200);

/// How often a stream checks that its consumer still exists, and sends a batch even if that is empty.
const HEARTBEAT_EVERY: Duration = Duration::from_secs(5);

/// A stream ends if it cannot read a partition for this long. Another node may be able to.
const FAILING_MAX: Duration = Duration::from_secs(15);

/// The customers and addresses that have changed.
#[derive(Default)]
pub struct ChangedSubjects {
    pub(crate) customers: BTreeSet<String>,
    /// Erased customers whose ids a scrub has removed.
    pub(crate) erasures: BTreeSet<ErasureId>,
    pub(crate) address_tags: BTreeSet<u32>,
    pub(crate) is_at_end: bool,
}

/// The index of a partition, its next cursor and its page.
type IndexedPage = (usize, PartitionCursor, FeedPage);

impl ChangeFeed {
    /// The next changes of a consumer.
    pub async fn read(&self, request: pb::ReadFeedRequest) -> Result<pb::ChangeBatch, RpcError> {
        let (mut cursor, query) = self.start(&request).await?;
        let (pages, caught_up) = self.read_all(&mut cursor, &query).await?;
        Ok(pb::ChangeBatch {
            changes: pages.into_iter().flat_map(|page| page.changes).collect(),
            cursor: self.encrypt(&cursor)?,
            caught_up,
        })
    }

    /// The changes of a consumer as they happen. Each partition is read on its own, so an unavailable shard delays no
    /// other.
    pub async fn follow(
        self,
        request: pb::ReadFeedRequest,
    ) -> Result<BoxStream<'static, Result<pb::ChangeBatch, RpcError>>, RpcError> {
        let (cursor, query) = self.start(&request).await?;
        let follower = FeedStream {
            feed: self,
            name: request.consumer,
            cursor,
            query,
            pages: stream::empty().boxed(),
            has_ended: Vec::new(),
            heartbeat_at: Instant::now(),
        };
        Ok(stream::try_unfold(follower, async |mut follower| Ok(Some((follower.next().await?, follower)))).boxed())
    }

    /// Lists the customers and addresses that have changed since an export's cursor. Must run on the leader of the
    /// suppression list.
    pub async fn list_changed(&self, cursor: &str) -> Result<pb::ListChangedResponse, RpcError> {
        self.renew_export().await?;
        let continued = async {
            let mut cursor = self.decrypt(cursor).await?;
            Ok((self.subjects(&mut cursor, FeedMode::Subjects).await?, cursor))
        };
        let continued = continued.await;
        let restarted =
            matches!(continued, Err(RpcError::Feed(_) | RpcError::Request(RequestError::InvalidField { .. })));
        let (subjects, cursor) = if restarted {
            (ChangedSubjects { is_at_end: true, ..ChangedSubjects::default() }, self.open(false).await?)
        } else {
            continued?
        };
        let library = self.customers.definitions.newest();
        let Taxonomy { topics, purposes, channels, .. } = &library.current().taxonomy;
        let country = &self.customers.settings().default_country;
        let rules =
            format!("Taxonomy {{ topics: {topics:?}, purposes: {purposes:?}, channels: {channels:?} }} {country:?}");
        Ok(pb::ListChangedResponse {
            cursor: self.encrypt(&cursor)?,
            restarted,
            caught_up: subjects.is_at_end,
            customer_ids: subjects.customers.into_iter().collect(),
            erased_slots: subjects.erasures.iter().map(|id| id.slot.0.into()).collect(),
            address_tags: subjects.address_tags.into_iter().collect(),
            incarnation: format!("{:016x}", cursor.origin.incarnation),
            rules_digest: format!("{:016x}", xxhash_rust::xxh3::xxh3_64(rules.as_bytes())),
        })
    }

    /// The next subjects after a cursor, which is advanced.
    pub(crate) async fn subjects(&self, cursor: &mut FeedCursor, mode: FeedMode) -> Result<ChangedSubjects, RpcError> {
        let (pages, is_at_end) = self.read_all(cursor, &query(cursor.origin, mode)).await?;
        let mut subjects = ChangedSubjects { is_at_end, ..ChangedSubjects::default() };
        for page in pages {
            subjects.customers.extend(page.customers);
            subjects.erasures.extend(page.erasures.iter().filter_map(|id| id.parse::<ErasureId>().ok()));
            subjects.address_tags.extend(page.address_tags);
        }
        Ok(subjects)
    }

    /// One page of each partition, as far as they fit. Also returns whether all were read to their ends.
    pub(super) async fn read_all(
        &self,
        cursor: &mut FeedCursor,
        query: &FeedQuery,
    ) -> Result<(Vec<FeedPage>, bool), RpcError> {
        cursor.follow_splits(&self.customers.system.topology().slots);
        let reads: Vec<_> =
            cursor.partitions.iter().map(|partition| self.read_partition(partition.clone(), query.clone())).collect();
        let mut reads = stream::iter(reads).buffered(PAGES_AT_ONCE);
        let mut pages = Vec::new();
        let mut bytes = 0;
        while bytes < READ_BYTES
            && let Some(read) = reads.next().await
        {
            let (next, page) = read?;
            cursor.partitions[pages.len()] = next;
            bytes += encoded_bytes(&page);
            pages.push(page);
        }
        let is_at_end = pages.len() == cursor.partitions.len() && pages.iter().all(|page| page.is_at_end);
        // The next read begins with the partitions that did not fit.
        cursor.partitions.rotate_left(pages.len());
        Ok((pages, is_at_end))
    }

    /// The cursor at which a request starts, and the query for its consumer's changes.
    pub(super) async fn start(&self, request: &pb::ReadFeedRequest) -> Result<(FeedCursor, FeedQuery), RpcError> {
        let record = self.consumer(&request.consumer).await?;
        let mut cursor = self.cursor_of(&record).await?;
        let origin = cursor.origin;
        if !request.cursor.is_empty() {
            cursor = match self.decrypt(&request.cursor).await {
                Ok(given) if given.origin == origin => given,
                Ok(_) | Err(RpcError::Feed(_)) => return Err(RpcError::Feed(FeedCursorError::Reset)),
                Err(error) => return Err(error),
            };
        }
        Ok((cursor, FeedQuery { types: record.settings.types, ..query(origin, FeedMode::Changes) }))
    }

    /// The pages of one partition. It ends after an error.
    fn pages(
        self,
        index: usize,
        cursor: PartitionCursor,
        query: FeedQuery,
    ) -> BoxStream<'static, Result<IndexedPage, RpcError>> {
        stream::try_unfold((self, cursor, query), move |(feed, cursor, query)| async move {
            if query.wait {
                sleep(READ_PAUSE).await;
            }
            let mut failing_since = None;
            loop {
                match feed.read_partition(cursor.clone(), query.clone()).await {
                    Ok((next, page)) => {
                        let query = FeedQuery { wait: page.is_at_end, ..query };
                        return Ok(Some(((index, next.clone(), page), (feed, next, query))));
                    }
                    Err(error @ RpcError::Feed(_)) => return Err(error),
                    Err(error) if failing_since.get_or_insert_with(Instant::now).elapsed() > FAILING_MAX => {
                        return Err(ClusterError::unavailable(error).into());
                    }
                    Err(_) => sleep(READ_PAUSE).await,
                }
            }
        })
        .boxed()
    }
}

/// The state of one consumer's stream.
struct FeedStream {
    feed: ChangeFeed,
    name: String,
    cursor: FeedCursor,
    query: FeedQuery,
    pages: BoxStream<'static, Vec<Result<IndexedPage, RpcError>>>,
    /// Whether each partition has been read to its end once.
    has_ended: Vec<bool>,
    heartbeat_at: Instant,
}

impl FeedStream {
    async fn next(&mut self) -> Result<pb::ChangeBatch, RpcError> {
        let was_caught_up = self.is_caught_up();
        let mut changes = Vec::new();
        while changes.is_empty() && self.is_caught_up() == was_caught_up {
            self.follow_partitions();
            if Instant::now() >= self.heartbeat_at {
                self.check_consumer().await?;
                break;
            }
            for page in tokio::time::timeout(READ_PAUSE, self.pages.next()).await.ok().flatten().unwrap_or_default() {
                let (index, next, page) = page?;
                self.cursor.partitions[index] = next;
                self.has_ended[index] |= page.is_at_end;
                changes.extend(page.changes);
            }
        }
        Ok(pb::ChangeBatch { changes, cursor: self.feed.encrypt(&self.cursor)?, caught_up: self.is_caught_up() })
    }

    fn is_caught_up(&self) -> bool {
        !self.has_ended.is_empty() && !self.has_ended.contains(&false)
    }

    /// Starts the reads, and starts them again after a split.
    fn follow_partitions(&mut self) {
        self.cursor.follow_splits(&self.feed.customers.system.topology().slots);
        if self.has_ended.len() != self.cursor.partitions.len() {
            self.has_ended = vec![false; self.cursor.partitions.len()];
            let all = self
                .cursor
                .partitions
                .iter()
                .enumerate()
                .map(|(index, cursor)| self.feed.clone().pages(index, cursor.clone(), self.query.clone()));
            self.pages = stream::select_all(all).ready_chunks(PAGES_AT_ONCE).boxed();
        }
    }

    async fn check_consumer(&mut self) -> Result<(), RpcError> {
        let request =
            pb::ReadFeedRequest { workspace: 0, consumer: self.name.clone(), cursor: self.feed.encrypt(&self.cursor)? };
        let (_, query) = self.feed.start(&request).await?;
        if query != self.query {
            self.query = query;
            self.has_ended.clear();
        }
        self.heartbeat_at = Instant::now() + HEARTBEAT_EVERY;
        Ok(())
    }
}
