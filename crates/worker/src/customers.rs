//! The customers of the shards on this node: reads their committed rows, and has them carry out commands.

use std::sync::Arc;
use std::time::Duration;

use baton_actors::CommandError;
use baton_consensus::group::leadership::GroupLeadership;
use baton_control::definitions::DefinitionStore;
use baton_control::settings::SettingsUpdater;
use baton_control::system::SystemGroup;
use baton_customer::{CommandResponse, Customer, CustomerCommand, DecisionEnvironment, DecisionSettings};
use baton_journey::library::DefinitionsLibrary;
use baton_model::erasure::Tombstone;
use baton_model::ids::{ClusterId, Epoch, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_ports::errors::QueryError;
use baton_ports::events::RetryReason;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_ports::routing::RETRY_WITHOUT_LEADER;
use baton_stats::Calendar;
use baton_storage::records::merged_into;
use baton_storage::records::{ReadRowError, load_customer};
use futures::{FutureExt, StreamExt, TryStreamExt};
use jiff::Timestamp;

use crate::health::readiness::NodeReadiness;
use crate::shards::{ServedShard, Shards};

/// How new an answer has to be.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadLevel {
    /// Everything that was acknowledged before the question is in it: only who leads can answer.
    Linearizable,
    /// Whoever has a replica answers from what it has, and says how old that may be.
    Stale,
}

/// How old an answer may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Staleness {
    /// Everything that was acknowledged longer ago than this is in it.
    AtMost(Duration),
    /// The replica has heard of no leader since it was started: anything may be missing.
    Unknown,
}

/// An answer with its age.
#[derive(Debug, Clone, PartialEq)]
pub struct Aged<T> {
    /// The answer.
    pub answer: T,
    /// How old it may be. `None` if it was asked to be linearizable, and is.
    pub staleness: Option<Staleness>,
}

/// What a decision would see beside its customer, at one moment. It can move to another thread.
pub struct World {
    /// The documents.
    pub library: Arc<DefinitionsLibrary>,
    /// The settings of decisions.
    pub settings: DecisionSettings,
    /// The cluster.
    pub cluster: ClusterId,
    /// Customer time.
    pub at: Timestamp,
}

impl World {
    /// For looking at a customer, outside any epoch.
    pub fn environment(&self) -> DecisionEnvironment<'_> {
        let Self { library, settings, cluster, at } = self;
        DecisionEnvironment { library, cluster: *cluster, settings, epoch: Epoch(0), at: *at }
    }
}

/// The customers whose shards have a replica on this node.
pub struct LocalCustomers {
    /// The cluster.
    pub cluster: ClusterId,

    /// This node's replica of the system group.
    pub system: Arc<SystemGroup>,
    /// The shards that are here.
    pub shards: Arc<Shards>,
    /// The documents under which they decide.
    pub definitions: Arc<DefinitionStore>,
    /// The settings under which they decide.
    pub settings: Arc<SettingsUpdater>,
    /// The clock by which they decide.
    pub clock: Arc<dyn Clock>,
    /// Commands are refused while the disk is almost full.
    pub readiness: Arc<NodeReadiness>,
}

impl LocalCustomers {
    /// The settings of decisions.
    pub fn settings(&self) -> DecisionSettings {
        self.settings.current()
    }

    /// The cluster's days, by which statistics and daily jobs go.
    pub fn calendar(&self) -> Calendar {
        Calendar { zone: self.settings().fallback_zone, now: self.clock.now() }
    }

    /// What a decision would see now.
    pub fn world(&self) -> World {
        World {
            library: self.definitions.newest(),
            settings: self.settings(),
            cluster: self.cluster,
            at: self.clock.now(),
        }
    }

    /// The shard that holds a customer.
    pub fn shard_of(&self, customer: &CustomerId) -> ShardId {
        self.system.shard_of(customer)
    }

    /// A shard that must have a replica here.
    pub fn served(&self, shard: ShardId) -> Result<Arc<ServedShard>, QueryError> {
        self.shards.get(shard).ok_or_else(|| QueryError::unavailable(shard, "it is not on this node"))
    }

    /// The same for the shard that holds an id.
    pub fn shard_with(&self, customer: &CustomerId) -> Result<Arc<ServedShard>, QueryError> {
        self.served(self.shard_of(customer))
    }

    /// The shards that this node leads, in order.
    pub fn led(&self) -> Vec<Arc<ServedShard>> {
        let leads =
            |served: &Arc<ServedShard>| matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. });
        self.shards.all().into_iter().filter(leads).collect()
    }

    /// Scans all shards that this node leads, several at a time. The results are in the order of the shards.
    pub async fn walk_led<T: Send + 'static>(
        &self,
        walk: impl Fn(&dyn Records) -> Result<T, ReadRowError> + Send + Sync + 'static,
    ) -> Result<Vec<T>, QueryError> {
        let walk = Arc::new(walk);
        let mut walks = Vec::new();
        for served in self.led() {
            let walk = Arc::clone(&walk);
            walks.push(async move { served.walk(move |records| walk(records)).await }.boxed());
        }
        futures::stream::iter(walks).buffered(baton_consensus::config::parallel_scans()).try_collect().await
    }

    /// Reads committed rows of the customer's shard, after a check that this node still leads it. Fails for an alias.
    pub async fn read<T: Send + 'static>(
        &self,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let id = customer.clone();
        self.shard_with(customer)?.read(move |records| unless_alias(records, &id, read)).await?
    }

    /// Reads rows of the customer's shard: what is committed, or what this node has of it and how old that may be.
    pub async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<Aged<T>, QueryError> {
        if level == ReadLevel::Linearizable {
            return Ok(Aged { answer: self.read(customer, read).await?, staleness: None });
        }
        let served = self.shard_with(customer)?;
        let as_of = served.replica.fresh_as_of().await;
        if served.group.gate().is_sealed() {
            return Err(QueryError::unavailable(served.shard, "it has just been split"));
        }
        let id = customer.clone();
        let answer = served.read_applied(move |records| unless_alias(records, &id, read)).await??;
        let staleness = as_of.map_or(Staleness::Unknown, |as_of| Staleness::AtMost(as_of.elapsed()));
        Ok(Aged { answer, staleness: Some(staleness) })
    }

    /// The customer as the committed rows say.
    pub async fn customer(&self, customer: &CustomerId) -> Result<Customer, QueryError> {
        self.customer_at(ReadLevel::Linearizable, customer).await.map(|found| found.answer)
    }

    /// The customer as the rows say that are asked for.
    pub async fn customer_at(&self, level: ReadLevel, customer: &CustomerId) -> Result<Aged<Customer>, QueryError> {
        let id = customer.clone();
        let found = self.read_at(level, customer, move |records| load_customer(records, &id)).await?;
        let Aged { answer, staleness } = found;
        let answer = answer.ok_or_else(|| no_customer(customer))?;
        Ok(Aged { answer, staleness })
    }

    /// Has a customer carry a command out.
    pub async fn command(&self, customer: CustomerId, command: CustomerCommand) -> Result<CommandResponse, QueryError> {
        let shard = self.shard_of(&customer);
        if self.readiness.disk_is_low() {
            return Err(QueryError::unavailable(shard, "the disk is almost full"));
        }
        let answer = self.served(shard)?.handle.command(customer, command).await;
        match answer.map_err(|error| not_carried_out(shard, error))? {
            (CommandResponse::Moved(into), _) => Err(QueryError::Merged { into }),
            (answer, _) => Ok(answer),
        }
    }

    /// Erases a customer, and returns when all their rows are deleted. `alias_of` is whose alias the caller has found the id to be.
    pub async fn erase(
        &self,
        customer: CustomerId,
        alias_of: Option<CustomerId>,
        tombstone: Tombstone,
    ) -> Result<(), QueryError> {
        let shard = self.shard_of(&customer);
        self.served(shard)?
            .handle
            .erase(customer, alias_of, tombstone)
            .await
            .map_err(|error| not_carried_out(shard, error))
    }

    /// Has a command carried out that answers nothing else.
    pub async fn done(&self, customer: CustomerId, command: CustomerCommand) -> Result<(), QueryError> {
        match self.command(customer, command).await? {
            CommandResponse::Done | CommandResponse::Unknown => Ok(()),
            // Only what is asked about a message.
            CommandResponse::Refused(message) => Err(QueryError::Invalid { field: "message_id", message }),
            other => Err(QueryError::Internal { detail: format!("unexpected response to the command: {other:?}") }),
        }
    }
}

impl ServedShard {
    /// Reads committed rows, after a check that this node still leads the shard.
    pub async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.confirm_leadership().await?;
        self.read_applied(read).await
    }

    /// Reads what is applied here.
    pub async fn read_applied<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let found = read_rows(Arc::clone(&self.replica), read).await;
        found.map_err(|error| QueryError::unavailable(self.shard, error))?.map_err(QueryError::internal)
    }

    /// Reads many committed rows, at a low priority. When the caller goes away, it reads no further.
    pub async fn walk<T: Send + 'static>(
        &self,
        walk: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.confirm_leadership().await?;
        let found = self.group.scan(|records| Ok(walk(records))).await;
        found.map_err(|error| QueryError::unavailable(self.shard, error))?.map_err(QueryError::internal)
    }

    async fn confirm_leadership(&self) -> Result<(), QueryError> {
        self.replica.confirm_leadership().await.map(drop).map_err(|error| QueryError::unavailable(self.shard, error))
    }
}

/// The error for a customer who does not exist.
pub fn no_customer(customer: &CustomerId) -> QueryError {
    QueryError::NotFound { what: "customer", id: customer.to_string() }
}

fn unless_alias<T>(
    records: &dyn Records,
    id: &CustomerId,
    read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError>,
) -> Result<Result<T, QueryError>, ReadRowError> {
    Ok(match merged_into(records, id)? {
        None => Ok(read(records)?),
        Some((into, true)) => Err(QueryError::Merged { into }),
        Some((_, false)) => Err(QueryError::Merging),
    })
}

fn exhausted(bound: &'static str) -> QueryError {
    QueryError::Exhausted { bound, after: RETRY_WITHOUT_LEADER }
}

fn not_carried_out(shard: ShardId, error: CommandError) -> QueryError {
    match error {
        CommandError::Retry(RetryReason::CustomerBusy) => exhausted("customer_queue"),
        CommandError::Retry(RetryReason::ShardBusy) => exhausted("shard_queue"),
        CommandError::Retry(RetryReason::CustomerParked) => {
            QueryError::unavailable(shard, "the customer is parked: publish a fix, or resume the customer")
        }
        CommandError::Retry(RetryReason::Predecessor) => QueryError::FailedPrecondition {
            reason: "the shard is catching up after a restore or a rebuild: try again when the catch-up has finished"
                .to_owned(),
        },
        CommandError::Retry(reason) => QueryError::unavailable(shard, reason.as_str()),
        CommandError::Unknown => QueryError::Unknown,
        CommandError::Failed(detail) => QueryError::Internal { detail },
    }
}
