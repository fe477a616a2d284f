//! Access to the customers of the shards on this node: reads their committed rows, and sends them commands.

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
use baton_stats::StatsCalendar;
use baton_storage::records::merged_into;
use baton_storage::records::{ReadRowError, load_customer};
use futures::{FutureExt, StreamExt, TryStreamExt};
use jiff::Timestamp;

use crate::health::readiness::NodeReadiness;
use crate::shards::{LocalShards, ServedShard};

/// The consistency that a read requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadLevel {
    /// The read sees everything that was acknowledged before it. Only the leader can serve it.
    Linearizable,
    /// Any replica serves the read from its own rows, and reports how stale they may be.
    Stale,
}

/// How stale the result of a read may be.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Staleness {
    /// The result includes everything that was acknowledged longer ago than this.
    AtMost(Duration),
    /// The replica has had no contact with a leader since it started, so anything may be missing.
    Unknown,
}

/// The result of a read, with its staleness.
#[derive(Debug, Clone, PartialEq)]
pub struct AgedRead<T> {
    /// The value that was read.
    pub value: T,
    /// How stale the value may be. `None` for a linearizable read.
    pub staleness: Option<Staleness>,
}

/// An owned copy of a decision's inputs other than the customer, taken at one moment. It can move to another thread.
#[derive(Clone)]
pub struct EnvironmentSnapshot {
    /// The documents.
    pub library: Arc<DefinitionsLibrary>,
    /// The settings of decisions.
    pub settings: DecisionSettings,
    /// The cluster.
    pub cluster: ClusterId,
    /// Customer time.
    pub at: Timestamp,
}

impl EnvironmentSnapshot {
    /// Borrows the snapshot to evaluate a customer outside any leader's epoch.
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
    pub shards: Arc<LocalShards>,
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

    /// Returns the calendar of the cluster's time zone, which statistics and daily jobs use.
    pub fn calendar(&self) -> StatsCalendar {
        self.settings().calendar(self.clock.now())
    }

    /// Returns the environment that a decision would have now.
    pub fn environment_snapshot(&self) -> EnvironmentSnapshot {
        EnvironmentSnapshot {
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

    /// Returns a shard, or an error if it has no replica on this node.
    pub fn served(&self, shard: ShardId) -> Result<Arc<ServedShard>, QueryError> {
        self.shards.get(shard).ok_or_else(|| QueryError::unavailable(shard, "it is not on this node"))
    }

    /// Returns a customer's shard, or an error if it has no replica on this node.
    pub fn served_for(&self, customer: &CustomerId) -> Result<Arc<ServedShard>, QueryError> {
        self.served(self.shard_of(customer))
    }

    /// The shards that this node leads, in order.
    pub fn led(&self) -> Vec<Arc<ServedShard>> {
        let leads =
            |served: &Arc<ServedShard>| matches!(*served.group.leadership().borrow(), GroupLeadership::Leading { .. });
        self.shards.all().into_iter().filter(leads).collect()
    }

    /// Scans all shards that this node leads, several at a time. The results are in the order of the shards.
    pub async fn scan_led<T: Send + 'static>(
        &self,
        scan: impl Fn(&dyn Records) -> Result<T, ReadRowError> + Send + Sync + 'static,
    ) -> Result<Vec<T>, QueryError> {
        let scan = Arc::new(scan);
        let mut scans = Vec::new();
        for served in self.led() {
            let scan = Arc::clone(&scan);
            scans.push(async move { served.scan(move |records| scan(records)).await }.boxed());
        }
        futures::stream::iter(scans).buffered(baton_consensus::config::parallel_scans()).try_collect().await
    }

    /// Reads committed rows of the customer's shard, after a check that this node still leads it. Fails for an alias.
    pub async fn read<T: Send + 'static>(
        &self,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let id = customer.clone();
        self.served_for(customer)?.read(move |records| unless_alias(records, &id, read)).await?
    }

    /// Reads rows of the customer's shard at the given consistency level.
    pub async fn read_at<T: Send + 'static>(
        &self,
        level: ReadLevel,
        customer: &CustomerId,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<AgedRead<T>, QueryError> {
        if level == ReadLevel::Linearizable {
            return Ok(AgedRead { value: self.read(customer, read).await?, staleness: None });
        }
        let served = self.served_for(customer)?;
        let as_of = served.replica.fresh_as_of().await;
        if served.group.gate().is_sealed() {
            return Err(QueryError::unavailable(served.shard, "it has just been split"));
        }
        let id = customer.clone();
        let value = served.read_applied(move |records| unless_alias(records, &id, read)).await??;
        let staleness = as_of.map_or(Staleness::Unknown, |as_of| Staleness::AtMost(as_of.elapsed()));
        Ok(AgedRead { value, staleness: Some(staleness) })
    }

    /// Loads a customer with a linearizable read.
    pub async fn customer(&self, customer: &CustomerId) -> Result<Customer, QueryError> {
        self.customer_at(ReadLevel::Linearizable, customer).await.map(|found| found.value)
    }

    /// Loads a customer at the given consistency level.
    pub async fn customer_at(&self, level: ReadLevel, customer: &CustomerId) -> Result<AgedRead<Customer>, QueryError> {
        let id = customer.clone();
        let found = self.read_at(level, customer, move |records| load_customer(records, &id)).await?;
        let AgedRead { value, staleness } = found;
        let value = value.ok_or_else(|| no_customer(customer))?;
        Ok(AgedRead { value, staleness })
    }

    /// Sends a command to a customer, and returns its result.
    pub async fn command(&self, customer: CustomerId, command: CustomerCommand) -> Result<CommandResponse, QueryError> {
        let shard = self.shard_of(&customer);
        if self.readiness.disk_is_low() {
            return Err(QueryError::unavailable(shard, "the disk is almost full"));
        }
        let outcome = self.served(shard)?.handle.command(customer, command).await;
        match outcome.map_err(|error| command_error(shard, error))? {
            (CommandResponse::Moved(into), _) => Err(QueryError::Merged { into }),
            (response, _) => Ok(response),
        }
    }

    /// Erases a customer, and returns when all their rows are deleted. `alias_of` is the primary, if the caller found
    /// the id to be an alias.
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
            .map_err(|error| command_error(shard, error))
    }

    /// Sends a command that returns no data.
    pub async fn execute(&self, customer: CustomerId, command: CustomerCommand) -> Result<(), QueryError> {
        match self.command(customer, command).await? {
            CommandResponse::Done | CommandResponse::Unknown => Ok(()),
            // Only commands about a message can be refused.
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

    /// Reads the rows that this replica has applied, without checking leadership.
    pub async fn read_applied<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        let found = read_rows(Arc::clone(&self.replica), read).await;
        found.map_err(|error| QueryError::unavailable(self.shard, error))?.map_err(QueryError::internal)
    }

    /// Reads many committed rows at a low priority. Dropping the future stops the scan.
    pub async fn scan<T: Send + 'static>(
        &self,
        scan: impl FnOnce(&dyn Records) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, QueryError> {
        self.confirm_leadership().await?;
        let found = self.group.scan(|records| Ok(scan(records))).await;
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

fn command_error(shard: ShardId, error: CommandError) -> QueryError {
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
