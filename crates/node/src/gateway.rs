//! What the outside may ask, answered over this node's shards.

mod access;
mod addresses;
mod approvals;
mod audience;
mod backups;
mod bad_addresses;
mod catalogs;
mod catch_up;
mod check;
mod closing;
mod cluster;
mod customers;
mod definitions;
mod events;
mod experiments;
mod explain;
mod figures;
mod inboxes;
mod journeys;
mod membership;
mod message_content;
mod message_list;
mod messages;
mod opt_outs;
mod outlines;
mod placement;
mod replicas;
mod search;
mod segments;
mod sources;
pub(crate) mod suppressions;
mod templates;

use std::sync::Arc;

use baton_actors::CommandError;
use baton_consensus::group::leadership::Leadership;
use baton_customer::{Answer, Command};
use baton_model::format::Format;
use baton_model::ids::{ClusterId, ShardId, Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_ports::gateway::{Aged, AskError, Configured, ReadLevel, RetryReason, Staleness};
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_ports::routing::{PeerNode, RETRY_WITHOUT_LEADER};
use baton_rpc::PeerChannels;
use baton_storage::records::ReadError;
use baton_telemetry::Metrics;

use crate::access::Guard;
use crate::clock::TestClock;
use crate::config::Config;
use crate::courier::NodeCourier;
use crate::definitions::DefinitionStore;
use crate::event_warnings::EventWarnings;
use crate::incarnations::Incarnations;
use crate::items::CatalogItems;
use crate::leadership::ShardLeadership;
use crate::links::Links;
use crate::operations::Waits;
use crate::provider_health::ProviderHealth;
use crate::readiness::NodeReadiness;
use crate::shards::{ServedShard, Shards};
use crate::sources::{Means, Seen};
use crate::suppression::SuppressionList;
use crate::system::SystemGroup;
use crate::vitals::Vitals;

/// A node's answers.
pub(crate) struct Gateway {
    pub(crate) cluster: ClusterId,
    pub(crate) here: PeerNode,
    pub(crate) shard_count: u32,
    /// The newest format that this node reads.
    pub(crate) format: Format,
    pub(crate) configured: Configured,
    pub(crate) incarnations: Arc<Incarnations>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) shards: Arc<Shards>,
    pub(crate) leadership: ShardLeadership,
    /// What operations wait for.
    pub(crate) waits: Arc<Waits>,
    pub(crate) definitions: Arc<DefinitionStore>,
    /// The way to other nodes, for what only they have.
    pub(crate) peers: PeerChannels,
    pub(crate) clock: Arc<dyn Clock>,
    /// Lets callers in.
    pub(crate) guard: Arc<Guard>,
    pub(crate) links: Links,
    pub(crate) items: Arc<CatalogItems>,
    pub(crate) test_clock: Option<Arc<TestClock>>,
    pub(crate) readiness: Arc<NodeReadiness>,
    /// How this node is.
    pub(crate) vitals: Vitals,
    /// What this node was started with.
    pub(crate) config: Config,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) event_warnings: EventWarnings,
    /// Who delivers messages, and how that goes.
    pub(crate) providers: Arc<ProviderHealth>,
    pub(crate) courier: NodeCourier,
    pub(crate) list: Arc<SuppressionList>,
    /// What this node has for sources, and what it has seen of them.
    pub(crate) source_means: Arc<Means>,
    pub(crate) sources_seen: Seen,
    /// Held while the test clock is stepped, so that two callers do not step it at once.
    pub(crate) stepping: tokio::sync::Mutex<()>,
}

impl Gateway {
    /// The settings of decisions, as shards have them.
    fn decision_settings(&self) -> baton_customer::Settings {
        crate::settings::decision_settings(
            &self.system.topology(),
            &self.providers.unkeyed,
            self.config.delivery.default_country.as_deref(),
        )
    }

    fn shard_of(&self, customer: &CustomerId) -> ShardId {
        Slot::of(WorkspaceId(0), customer).shard(self.shard_count)
    }

    fn served(&self, customer: &CustomerId) -> Result<Arc<ServedShard>, AskError> {
        let shard = self.shard_of(customer);
        self.shards.get(shard).ok_or_else(|| unavailable(shard, "it is not on this node"))
    }

    /// The shards that this node leads, in order.
    pub(crate) fn led(&self) -> Vec<Arc<ServedShard>> {
        let leads =
            |served: &Arc<ServedShard>| matches!(*served.group.leadership().borrow(), Leadership::Leading { .. });
        self.shards.all().into_iter().filter(leads).collect()
    }

    /// Reads committed rows of the customer's shard, after a check that this node still leads it.
    async fn read<T: Send + 'static>(
        &self,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<T, AskError> {
        let shard = self.shard_of(customer);
        read_shard(shard, &*self.served(customer)?, read).await
    }

    /// Reads rows of the customer's shard: what is committed, or what this node has of it and how old that may be.
    async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadError> + Send + 'static,
    ) -> Result<Aged<T>, AskError> {
        if level == ReadLevel::Linearizable {
            return Ok(Aged { answer: self.read(customer, read).await?, staleness: None });
        }
        let served = self.served(customer)?;
        let as_of = served.replica.fresh_as_of().await;
        let answer = read_applied(&served, read).await?;
        let staleness = as_of.map_or(Staleness::Unknown, |as_of| Staleness::AtMost(as_of.elapsed()));
        Ok(Aged { answer, staleness: Some(staleness) })
    }

    /// Whether all nodes read what is about to be written.
    fn check_format(&self, needed: Format) -> Result<(), AskError> {
        if self.system.topology().format().is_some_and(|format| format >= needed) {
            return Ok(());
        }
        let reason = "some nodes run a release that does not know this: upgrade all of them first, and let cluster.format_max go";
        Err(AskError::NotYet { reason: reason.to_owned() })
    }

    /// Has a customer carry a command out.
    async fn command(&self, customer: CustomerId, command: Command) -> Result<Answer, AskError> {
        let shard = self.shard_of(&customer);
        if self.readiness.disk_is_low() {
            return Err(unavailable(shard, "the disk is almost full"));
        }
        let answer = self.served(&customer)?.handle.command(customer, command).await;
        answer.map(|(answer, _)| answer).map_err(|error| match error {
            CommandError::Retry(RetryReason::CustomerBusy) => exhausted("customer_queue"),
            CommandError::Retry(RetryReason::ShardBusy) => exhausted("shard_queue"),
            CommandError::Retry(RetryReason::CustomerParked) => {
                unavailable(shard, "the customer is parked: publish what mends it, or resume the customer")
            }
            CommandError::Retry(RetryReason::Predecessor) => AskError::NotYet {
                reason: "the cluster is catching up after a restore: try again when the catch-up has finished"
                    .to_owned(),
            },
            CommandError::Retry(reason) => unavailable(shard, reason.as_str()),
            CommandError::Unknown => AskError::Unknown,
            CommandError::Failed(detail) => AskError::Internal { detail },
        })
    }
}

/// Reads committed rows of one shard.
pub(crate) async fn read_shard<T: Send + 'static>(
    shard: ShardId,
    served: &ServedShard,
    read: impl FnOnce(&dyn Records) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, AskError> {
    served.replica.confirm_leadership().await.map_err(|error| unavailable(shard, &error.to_string()))?;
    read_applied(served, read).await
}

/// Reads what is applied here of one shard.
async fn read_applied<T: Send + 'static>(
    served: &ServedShard,
    read: impl FnOnce(&dyn Records) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, AskError> {
    let found = read_rows(Arc::clone(&served.replica), read).await;
    let found = found.map_err(|error| unavailable(served.shard, &error.to_string()))?;
    found.map_err(|error| AskError::Internal { detail: error.to_string() })
}

/// Reads many committed rows of one shard, at a low priority. When the caller goes away, it reads no further.
async fn walk_shard<T: Send + 'static>(
    served: &ServedShard,
    walk: impl FnOnce(&dyn Records) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, AskError> {
    let unavailable = |reason: String| unavailable(served.shard, &reason);
    served.replica.confirm_leadership().await.map_err(|error| unavailable(error.to_string()))?;
    let found = served.group.walk(|records| Ok(walk(records))).await.map_err(|error| unavailable(error.to_string()))?;
    found.map_err(|error| AskError::Internal { detail: error.to_string() })
}

fn unavailable(shard: ShardId, reason: &str) -> AskError {
    AskError::Unavailable { shard, reason: reason.to_owned(), after: RETRY_WITHOUT_LEADER }
}

fn exhausted(bound: &'static str) -> AskError {
    AskError::Exhausted { bound, after: RETRY_WITHOUT_LEADER }
}
