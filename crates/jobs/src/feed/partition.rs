//! Reads one page of one partition: of a shard at its leader, or of this node's copy of the suppression list.
//!
//! A page continues the snapshot only once it has reached the end of the feed, in the same view of the rows. So the
//! snapshot has every change that was delivered before it and none that follows, and a consumer never sees a state go
//! back.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_customer::FeedItem;
use baton_model::feed::{FeedCursorError, FeedOrigin, FeedPosition, PartitionCursor};
use baton_model::ids::Slot;
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::record_store::Records;
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::feed::consumers::{self as rows};
use baton_storage::records::feed::customers::{self, CustomerFeedEntry, FeedSubject};
use baton_storage::records::feed::{self, FeedBatch};
use baton_storage::records::suppression_list::feed::{self as list_feed, SuppressionFeedEntry};
use baton_storage::records::suppression_list::{self, ListKey};
use baton_storage::records::{ReadRowError, unread};
use baton_wire::hidden_links::without_links;
use baton_wire::limits::encoded_bytes;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::{FeedMode, FeedPage, FeedQuery};
use baton_wire::pb::v1 as pb;
use baton_worker::shards::ServedShard;
use futures::future::BoxFuture;
use tokio::time::Instant;
use tonic::Request;

use super::ChangeFeed;
use super::changes::ChangeReader;

/// A page ends once it has this many bytes, or has read this many entries.
const PAGE_BYTES: usize = 128 << 10;
const PAGE_ENTRIES: usize = 20_000;

/// How long a read waits for a new entry. A graceful shutdown waits for it.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// After this long, a leader that does not respond has been replaced.
const READ_MAX: Duration = Duration::from_secs(5);

pub(super) fn query(FeedOrigin { incarnation, recovery, generation }: FeedOrigin, mode: FeedMode) -> FeedQuery {
    FeedQuery { mode: mode.into(), incarnation, recovery, generation, ..Default::default() }
}

impl ChangeFeed {
    /// The next page, and the cursor after it.
    pub(super) fn read_partition(
        &self,
        cursor: PartitionCursor,
        query: FeedQuery,
    ) -> BoxFuture<'_, Result<(PartitionCursor, FeedPage), RpcError>> {
        Box::pin(async move {
            if query.recovery != self.recovery() {
                return Err(RpcError::Feed(FeedCursorError::Restored));
            }
            let query = FeedQuery { cursor: rows::encode_partition(&cursor), ..query };
            let page = if let Some(slots) = cursor.slots {
                let shard = self.customers.system.topology().slots.owner(slots.start);
                let mut request = Request::new(query);
                request.set_timeout(READ_MAX);
                let read = self.forwarder.serve_on_shard_leader(
                    shard,
                    request,
                    |query| self.read_here(query),
                    method!(PeerServiceClient::read_feed),
                );
                read.await.map_err(|status| PeerError::Remote(Box::new(status)))?.into_inner()
            } else {
                self.read_here(query).await?
            };
            if page.is_expired {
                return Err(RpcError::Feed(FeedCursorError::Expired));
            }
            Ok((rows::decode_partition(&page.cursor).map_err(QueryError::internal)?, page))
        })
    }

    /// Answers a query about a partition that this node serves.
    pub fn read_here(&self, query: FeedQuery) -> BoxFuture<'_, Result<FeedPage, RpcError>> {
        Box::pin(async move {
            let cursor = rows::decode_partition(&query.cursor).map_err(QueryError::internal)?;
            let served = cursor.slots.as_ref().map(|slots| self.shard_with(slots)).transpose()?;
            if query.recovery != self.recovery() {
                return Err(ClusterError::unavailable("a shard has just been restored or rebuilt").into());
            }
            if matches!(query.mode(), FeedMode::Open | FeedMode::OpenAtStart) {
                let mut position = self.turn_on(served.as_deref()).await?;
                if query.mode() == FeedMode::OpenAtStart {
                    position = self.read_rows(served.as_deref(), feed::start).await?;
                }
                return Ok(FeedPage {
                    cursor: rows::encode_partition(&PartitionCursor { position, ..cursor }),
                    ..Default::default()
                });
            }
            let mut applied = self.group_of(served.as_deref())?.applied();
            let deadline = Instant::now() + WAIT_MAX;
            loop {
                applied.mark_unchanged();
                let page = self.read_page(served.as_deref(), cursor.clone(), query.clone()).await?;
                let waits = query.wait && page.cursor == query.cursor;
                if !waits || !matches!(tokio::time::timeout_at(deadline, applied.changed()).await, Ok(Ok(()))) {
                    return Ok(without_links(&self.links, page).map_err(QueryError::internal)?);
                }
            }
        })
    }

    /// The Raft group of a shard, or else of the suppression list.
    pub(super) fn group_of(&self, served: Option<&ServedShard>) -> Result<GroupHandle, ClusterError> {
        let group = served.map(|served| served.group.clone()).or_else(|| self.list.group());
        group.ok_or_else(|| ClusterError::unavailable("the suppression list has not started"))
    }

    fn shard_with(&self, slots: &Range<Slot>) -> Result<Arc<ServedShard>, QueryError> {
        let topology = self.customers.system.topology();
        let shard = topology.slots.owner(slots.start);
        if topology.slots.slots(shard).as_ref() != Some(slots) {
            return Err(QueryError::unavailable(shard, "it has just been split"));
        }
        self.customers.served(shard)
    }

    async fn read_page(
        &self,
        served: Option<&ServedShard>,
        cursor: PartitionCursor,
        query: FeedQuery,
    ) -> Result<FeedPage, RpcError> {
        let hasher = self.list.hasher().map_err(ClusterError::from)?;
        let now = self.customers.clock.now();
        self.read_rows(served, move |records| {
            let changes = ChangeReader { records, hasher: &hasher, query: &query, now };
            PageBuilder { changes, cursor, page: FeedPage::default(), bytes: 0, entries: 0 }.build()
        })
        .await
    }

    /// Reads the committed rows of a shard, or else of the suppression list.
    pub(super) async fn read_rows<T: Send + 'static>(
        &self,
        served: Option<&ServedShard>,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, RpcError> {
        Ok(match served {
            Some(served) => served.read(read).await?,
            None => self.read_list(read).await?,
        })
    }
}

struct PageBuilder<'a> {
    changes: ChangeReader<'a>,
    cursor: PartitionCursor,
    page: FeedPage,
    bytes: usize,
    entries: usize,
}

impl PageBuilder<'_> {
    fn build(mut self) -> Result<FeedPage, ReadRowError> {
        let records = self.changes.records;
        let position = self.cursor.position;
        if !feed::state(records)?.covers(position) {
            return Ok(FeedPage { is_expired: true, ..Default::default() });
        }
        let is_at_end = if self.cursor.slots.is_some() {
            self.add_batches(customers::batches(records, position), Self::add_customer_entry)?
                && self.add_customers()?
        } else {
            self.add_batches(list_feed::batches(records, position), Self::add_list_entry)? && self.add_addresses()?
        };
        self.cursor.snapshot_after.take_if(|_| is_at_end);
        Ok(FeedPage { cursor: rows::encode_partition(&self.cursor), is_at_end, ..self.page })
    }

    /// Returns whether it reached the end.
    fn add_batches<E>(
        &mut self,
        batches: impl Iterator<Item = Result<FeedBatch<E>, ReadRowError>>,
        add: fn(&mut Self, E) -> Result<(), ReadRowError>,
    ) -> Result<bool, ReadRowError> {
        let start = self.cursor.position;
        for batch in batches {
            let FeedBatch { position, written_at, entries } = batch?;
            self.page.oldest_unix_ms.get_or_insert(written_at.as_millisecond());
            let placed = (0..).map(|index| FeedPosition { index, ..position }).zip(entries);
            for (position, entry) in placed.filter(|(position, _)| *position >= start) {
                self.cursor.position = position;
                if !self.try_reserve_entry() {
                    return Ok(false);
                }
                add(self, entry)?;
            }
            self.cursor.position = position.next_batch();
        }
        Ok(true)
    }

    fn add_customer_entry(&mut self, entry: CustomerFeedEntry) -> Result<(), ReadRowError> {
        let mode = self.changes.query.mode();
        let is_relevant = mode != FeedMode::SyncSubjects || entry.items.iter().any(FeedItem::affects_syncs);
        if !is_relevant || !self.cursor.slots.as_ref().is_some_and(|slots| slots.contains(&entry.subject.slot())) {
            return Ok(());
        }
        let (subjects, id) = match &entry.subject {
            _ if mode == FeedMode::Changes => {
                self.add(self.changes.entry_changes(self.cursor.position, entry)?);
                return Ok(());
            }
            FeedSubject::Customer(id) => (&mut self.page.customers, id.to_string()),
            FeedSubject::Redacted(id) => (&mut self.page.erasures, id.to_string()),
        };
        self.bytes += id.len();
        subjects.push(id);
        Ok(())
    }

    fn add_list_entry(&mut self, entry: SuppressionFeedEntry) -> Result<(), ReadRowError> {
        match entry {
            SuppressionFeedEntry::Address { key, at, entries } if self.changes.query.mode() == FeedMode::Changes => {
                self.add(self.changes.list_entry_change(self.cursor.position, key, at, entries)?);
            }
            SuppressionFeedEntry::Address { key, .. } | SuppressionFeedEntry::NationalDigits(key) => {
                self.page.address_tags.push(key.tag());
            }
        }
        Ok(())
    }

    /// Continues the snapshot of a shard, and returns whether that is complete.
    fn add_customers(&mut self) -> Result<bool, ReadRowError> {
        let Some(after) = &self.cursor.snapshot_after else { return Ok(true) };
        for id in unread::customers_after(self.changes.records, after.parse().ok().as_ref()) {
            let id = id?;
            // Loading a customer costs as much as reading many entries.
            self.entries += PAGE_ENTRIES / 500;
            if !self.try_reserve_entry() {
                return Ok(false);
            }
            self.add(self.changes.customer_snapshot(self.cursor.position, &id)?);
            self.cursor.snapshot_after = Some(id.to_string());
        }
        Ok(true)
    }

    /// Continues the snapshot of the suppression list, and returns whether it is complete.
    fn add_addresses(&mut self) -> Result<bool, ReadRowError> {
        let Some(after) = &self.cursor.snapshot_after else { return Ok(true) };
        for row in suppression_list::records(self.changes.records, after.parse().ok().map(ListKey)) {
            let (key, record) = row?;
            if !self.try_reserve_entry() {
                return Ok(false);
            }
            self.add(self.changes.address_snapshot(self.cursor.position, key, record));
            self.cursor.snapshot_after = Some(key.0.to_string());
        }
        Ok(true)
    }

    fn try_reserve_entry(&mut self) -> bool {
        self.entries += 1;
        self.changes.query.mode() != FeedMode::Lag && self.bytes < PAGE_BYTES && self.entries <= PAGE_ENTRIES
    }

    fn add(&mut self, changes: impl IntoIterator<Item = pb::Change>) {
        for change in changes {
            self.bytes += encoded_bytes(&change);
            self.page.changes.push(change);
        }
    }
}
