//! Keeps external lists equal to segments.
//!
//! This runs on the leader of the suppression list, whose Raft group stores the members. Unlike the system group, it can hold millions of
//! rows, and scrubs remove deleted addresses from its files.
//!
//! Syncs compare states instead of queueing changes in the customers' outboxes. An erasure deletes the outbox, customers of different
//! shards can share an address, and one request changes thousands of members.
//!
//! ```text
//! schedule ─▶ pass: change feed ─▶ members of each shard ─▶ holders + what was sent ─▶ plan ─▶ brake ─▶ sending
//! ```

mod control;
mod erasures;
mod inspection;
mod members;
mod pass;
mod plan;
mod schedule;
mod sending;
mod status;
mod tracking;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use self::plan::Preview;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_delivery::provider_health::ProviderHealth;
use baton_journey::sync::ListSync;
use baton_model::ids::DefinitionsVersion;
use baton_model::sync::{BrakeState, ExternalList};
use baton_model::text_id::SegmentId;
use baton_ports::errors::ClusterError;
use baton_rpc::forward::Forwarder;
use baton_storage::records::syncs::{self as rows, SyncedListRecord};
use baton_telemetry::Metrics;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;
use jiff::Timestamp;
use tokio::sync::Semaphore;

use plan::Counts;

use crate::feed::Feed;

pub use self::control::Control;
pub use self::erasures::outstanding_removals;

/// The syncs of the published documents.
#[derive(Clone)]
#[expect(missing_docs, reason = "each field is described by its type")]
pub struct Syncs {
    pub customers: Arc<LocalCustomers>,
    pub system: Arc<SystemGroup>,
    pub store: Arc<SuppressionList>,
    pub definitions: Arc<DefinitionStore>,
    pub providers: Arc<ProviderHealth>,
    pub progress: Arc<SyncProgress>,
    pub default_country: Option<String>,
    pub metrics: Arc<Metrics>,
    pub feed: Feed,
    /// One that forwards.
    pub forwarder: Forwarder,
}

/// What the passes of this node share in memory.
pub struct SyncProgress {
    reports: Mutex<BTreeMap<ExternalList, Report>>,
    /// The lists as last seen, for health.
    statuses: Mutex<Vec<pb::SyncStatus>>,
    /// Passes that hold a whole list in memory take turns.
    planning: Semaphore,
    /// Held from reading to writing the controls of a list, or the paused syncs.
    control_lock: tokio::sync::Mutex<()>,
}

/// The results of the latest pass over a list.
#[derive(Clone, Default)]
struct Report {
    counts: Counts,
    preview: Preview,
    checked_at: Option<Timestamp>,
    /// How long it took to find its changes.
    check_time: Duration,
    /// The [revision](ListSync::revision) that it read.
    revision: u64,
    brake: BrakeState,
    /// The provider refuses everything of some queue.
    is_backing_off: bool,
    /// The cluster was restored since the last resync.
    is_unverified: bool,
    /// The segment that it read.
    segment: Option<SegmentId>,
    error: Option<String>,
    refusal: Option<String>,
    /// The next pass deletes the rows of this former list without any request.
    is_abandoned: bool,
    /// Counts the operators' requests, each of which starts a pass.
    requests: u64,
    /// Counts the requests for a preview, and those that were made before the latest plan.
    previews_requested: u64,
    previews_planned: u64,
}

/// A list that a published sync names, or that still has members from one.
#[derive(Clone)]
struct List {
    record: SyncedListRecord,
    /// `None` for a former list.
    sync: Option<Arc<ListSync>>,
    /// For a former list, the sync that has moved to another one.
    successor: Option<Arc<ListSync>>,
    /// The [revision](ListSync::revision) of either.
    revision: u64,
    is_paused: bool,
    is_stored: bool,
}

impl Syncs {
    /// Leaves out a list that is newer than this node's documents.
    async fn lists(&self) -> Result<BTreeMap<ExternalList, List>, ClusterError> {
        let (stored, paused) =
            self.store.read(|records, _| Ok((rows::lists(records)?, rows::paused(records)?))).await?;
        let library = self.definitions.newest();
        let former = |record: SyncedListRecord| {
            let successor = library.current().syncs.get(&record.sync).cloned();
            let revision = successor.as_ref().map_or(0, |sync| sync.revision(library.current()));
            let is_paused = successor.is_some() && paused.contains(&record.sync);
            List { record, sync: None, successor, revision, is_paused, is_stored: true }
        };
        let mut lists: BTreeMap<_, _> =
            stored.into_iter().map(|record| (record.target.clone(), former(record))).collect();
        for sync in library.current().syncs.values() {
            let stored = lists.get(&sync.target).map(|list| &list.record);
            let record = SyncedListRecord {
                target: sync.target.clone(),
                sync: sync.id.clone(),
                version: library.current().version.max(stored.map_or(DefinitionsVersion(0), |stored| stored.version)),
                repeat_after_seconds: sync.repeat_after.as_secs(),
                behind_since: stored.and_then(|stored| stored.behind_since),
            };
            let is_stored = stored == Some(&record);
            lists.insert(
                sync.target.clone(),
                List { sync: Some(Arc::clone(sync)), successor: None, is_stored, ..former(record) },
            );
        }
        lists.retain(|_, list| list.record.version <= library.current().version);
        Ok(lists)
    }
}

impl List {
    /// The sync by which its customers are judged.
    fn rules(&self) -> Option<&Arc<ListSync>> {
        self.sync.as_ref().or(self.successor.as_ref())
    }
}

impl Default for SyncProgress {
    fn default() -> Self {
        Self {
            reports: Mutex::default(),
            statuses: Mutex::default(),
            control_lock: tokio::sync::Mutex::default(),
            planning: Semaphore::new(1),
        }
    }
}

impl SyncProgress {
    fn update<T>(&self, target: &ExternalList, change: impl FnOnce(&mut Report) -> T) -> T {
        change(self.reports().entry(target.clone()).or_default())
    }

    fn reports(&self) -> MutexGuard<'_, BTreeMap<ExternalList, Report>> {
        crate::lock(&self.reports)
    }
}

/// Errors of a pass are texts for the status of its sync.
fn text(error: impl std::fmt::Display) -> String {
    format!("{error}")
}
