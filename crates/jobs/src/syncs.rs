//! Keeps external lists equal to segments.
//!
//! This runs on the leader of the suppression list, whose Raft group stores the members. Unlike the system group, it
//! can hold millions of rows, and scrubs remove deleted addresses from its files.
//!
//! Syncs compare states instead of queueing changes in the customers' outboxes. An erasure deletes the outbox,
//! customers of different shards can share an address, and one request changes thousands of members.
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

use self::plan::SyncPreview;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_delivery::provider_health::ProviderHealth;
use baton_journey::sync::ListSync;
use baton_model::ids::DefinitionsVersion;
use baton_model::sync::{BrakeState, ExternalList};
use baton_ports::errors::ClusterError;
use baton_rpc::forward::Forwarder;
use baton_storage::records::syncs::{self as rows, SyncedListRecord};
use baton_telemetry::Metrics;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;
use jiff::Timestamp;
use tokio::sync::Semaphore;

use plan::SyncCounts;

use crate::feed::ChangeFeed;

pub use self::control::SyncCommand;
pub use self::erasures::outstanding_removals;

/// The syncs of the published documents.
#[derive(Clone)]
#[expect(missing_docs, reason = "each field is described by its type")]
pub struct SyncRunner {
    pub customers: Arc<LocalCustomers>,
    pub system: Arc<SystemGroup>,
    pub store: Arc<SuppressionList>,
    pub definitions: Arc<DefinitionStore>,
    pub providers: Arc<ProviderHealth>,
    pub progress: Arc<SyncProgress>,
    pub default_country: Option<String>,
    pub metrics: Arc<Metrics>,
    pub feed: ChangeFeed,
    /// Must be able to forward calls to other nodes.
    pub forwarder: Forwarder,
}

/// The in-memory state that this node's passes share. A pass is one round of comparing a list with its segment and
/// sending the differences.
pub struct SyncProgress {
    reports: Mutex<BTreeMap<ExternalList, PassReport>>,
    /// The lists as last seen, for health.
    statuses: Mutex<Vec<pb::SyncStatus>>,
    /// Passes that hold a whole list in memory take turns.
    planning: Semaphore,
    /// Held from reading to writing the controls of a list, or the paused syncs.
    control_lock: tokio::sync::Mutex<()>,
}

/// The results of the latest pass over a list.
#[derive(Clone, Default)]
struct PassReport {
    counts: SyncCounts,
    preview: SyncPreview,
    checked_at: Option<Timestamp>,
    /// How long it took to find its changes.
    check_time: Duration,
    /// The [revision](ListSync::revision) that it read.
    revision: u64,
    brake: BrakeState,
    /// Some queue is backing off, because the provider refuses all its changes.
    is_backing_off: bool,
    /// The cluster was restored since the last resync.
    is_unverified: bool,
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
struct SyncedList {
    record: SyncedListRecord,
    /// `None` for a former list.
    sync: Option<Arc<ListSync>>,
    /// For a former list, the sync that has moved to another one.
    successor: Option<Arc<ListSync>>,
    /// The [revision](ListSync::revision) of `sync` or `successor`.
    revision: u64,
    is_paused: bool,
    is_stored: bool,
}

impl SyncRunner {
    /// Returns all current and former lists, except those that are newer than this node's documents.
    async fn lists(&self) -> Result<BTreeMap<ExternalList, SyncedList>, ClusterError> {
        let (stored, paused) =
            self.store.read(|records, _| Ok((rows::lists(records)?, rows::paused(records)?))).await?;
        let library = self.definitions.newest();
        let former = |record: SyncedListRecord| {
            let successor = library.current().syncs.get(&record.sync).cloned();
            let revision = successor.as_ref().map_or(0, |sync| sync.revision(library.current()));
            let is_paused = successor.is_some() && paused.contains(&record.sync);
            SyncedList { record, sync: None, successor, revision, is_paused, is_stored: true }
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
                SyncedList { sync: Some(Arc::clone(sync)), successor: None, is_stored, ..former(record) },
            );
        }
        lists.retain(|_, list| list.record.version <= library.current().version);
        Ok(lists)
    }
}

impl SyncedList {
    /// Returns the sync whose rules determine the list's members.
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
    fn update<T>(&self, target: &ExternalList, change: impl FnOnce(&mut PassReport) -> T) -> T {
        change(self.reports().entry(target.clone()).or_default())
    }

    fn reports(&self) -> MutexGuard<'_, BTreeMap<ExternalList, PassReport>> {
        crate::lock(&self.reports)
    }
}

/// Converts an error of a pass to the string that the sync's status shows.
fn error_text(error: impl std::fmt::Display) -> String {
    format!("{error}")
}
