//! The handle through which the rest of the node calls a shard's actor. The actor's mailbox is bounded, and every call
//! completes.
//!
//! An *epoch* is one activation of the shard by a leader. A delivery attempt is *settled* once its outcome is
//! committed. A *decision* is a customer's reaction to one event, timer or command. It follows the published
//! *documents* (journeys, segments and so on), whose compiled form is called *definitions*.

use std::collections::BTreeMap;
use std::time::Duration;

use actix::{Actor, Addr, Message};
use actix_rt::ArbiterHandle;
use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::erasure::Tombstone;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::attempts::UnsettledAttempt;
use baton_ports::clock::MachineTime;
use baton_ports::events::{DecisionPosition, EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_shard_protocol::entry::RowWrite;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::config::ActorsConfig;
use crate::ports::ShardPorts;
use crate::shard::ShardReadError;
use crate::shard::in_flight::CommandOutcome;
use crate::shard::leadership_transfer::PrepareTransfer;
use crate::shard::{
    AdoptDocuments, EraseCustomer, FollowLeadership, ForgetExamples, IngestCall, ListUnsettledAttempts, PauseDelivery,
    RunCommand, ShardActor, StepShardClock, StopShard, WriteRows, retry,
};
use crate::stall::WorkStage;

/// How long [`ShardHandle::submit_or_wait`] waits for a busy shard. Other messages fail at once if the mailbox is full.
const MAILBOX_WAIT_MAX: Duration = Duration::from_secs(1);

/// A handle to the actor of one shard on this node.
#[derive(Clone)]
pub struct ShardHandle {
    shard: ShardId,
    address: Addr<ShardActor>,
    status: watch::Receiver<ShardStatus>,
}

/// The state of a shard on this node, as of its last housekeeping tick.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct ShardStatus {
    /// Whether this node leads the shard and has activated it.
    pub leading: bool,
    /// The current epoch; 0 unless `leading`.
    pub epoch: Epoch,
    /// The last batch applied in that epoch.
    pub seq: Seq,
    /// The version of the published documents that decisions use.
    pub definitions_version: DefinitionsVersion,
    /// The number of customers in memory.
    pub active_customers: usize,
    /// Whether customers are being evicted because the node is above its memory limit.
    pub memory_pressure: bool,
    /// The number of customers that the warm standby has yet to read. The standby is the cache of a follower that is
    /// next in line to lead.
    pub customers_to_read: usize,
    /// The number of customers that the warm standby has cached.
    pub standby_customers: usize,
    /// The number of messages in memory that wait for delivery.
    pub outbox: usize,
    /// When the oldest unfinished request to another customer was made. Such a request is a step in merging two
    /// customers, or in erasing an id that was merged.
    pub oldest_request: Option<Timestamp>,
    /// Whether the shard is still applying newly published documents to its idle customers.
    pub adopting: bool,
    /// Whether the shard is catching up after a restore: storing events, or applying the stored ones.
    pub catching_up: bool,
    /// Since when each stage has had work without finishing any. Empty unless `leading`.
    pub stalled_since: BTreeMap<WorkStage, MachineTime>,
}

/// Why a command was not carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// The command was certainly not applied.
    #[error("temporarily unavailable: {}", .0.as_str())]
    Retry(RetryReason),
    /// The command may or may not have been applied.
    #[error("the outcome is unknown")]
    Unknown,
    /// The decision failed.
    #[error("{0}")]
    Failed(String),
}

/// A guard that keeps a shard from starting delivery attempts until it is dropped.
#[derive(Debug)]
pub struct DeliveryPause {
    /// Whether the attempts in flight were settled in time, so that the next leader knows their outcomes.
    pub all_settled: bool,
    _resume_on_drop: oneshot::Sender<()>,
}

impl ShardHandle {
    /// Starts the actor of a shard on an arbiter thread. The actor makes decisions while its replica leads.
    pub fn start(shard: ShardId, arbiter: &ArbiterHandle, config: ActorsConfig, ports: ShardPorts) -> Self {
        let (sender, status) = watch::channel(ShardStatus::default());
        let address = ShardActor::start_in_arbiter(arbiter, move |_| ShardActor::new(shard, config, ports, sender));
        if address.try_send(FollowLeadership).is_err() {
            tracing::error!(%shard, "the shard's actor did not start");
        }
        Self { shard, address, status }
    }

    /// Returns the shard's id.
    pub fn shard(&self) -> ShardId {
        self.shard
    }

    /// Returns the most recently published status.
    pub fn status(&self) -> ShardStatus {
        self.status.borrow().clone()
    }

    /// Ingests events of this shard's customers. Returns one result per event, once all are applied or rejected.
    /// `parked` selects what happens to the events of a customer who is suspended after repeated failures.
    pub async fn ingest(&self, events: Vec<IngestEvent>, parked: ParkedEventPolicy) -> Vec<EventOutcome> {
        let count = events.len();
        let (done, results) = oneshot::channel();
        match self.submit(IngestCall { events, parked, trace: Trace::current(), done }) {
            Ok(()) => results.await.unwrap_or_else(|_| vec![EventOutcome::Unknown; count]),
            Err(reason) => vec![retry(reason); count],
        }
    }

    /// Sends a command to one customer, and returns the result once the decision is applied.
    pub async fn command(
        &self,
        customer: CustomerId,
        command: CustomerCommand,
    ) -> Result<(CommandResponse, DecisionPosition), CommandError> {
        let (done, outcome) = oneshot::channel();
        self.submit(RunCommand { customer, command, trace: Trace::current(), done }).map_err(CommandError::Retry)?;
        match outcome.await {
            Ok(CommandOutcome::Applied(response, position)) => Ok((response, position)),
            Ok(CommandOutcome::Retry(reason)) => Err(CommandError::Retry(reason)),
            Ok(CommandOutcome::Failed(detail)) => Err(CommandError::Failed(detail)),
            Ok(CommandOutcome::Unknown(_)) | Err(_) => Err(CommandError::Unknown),
        }
    }

    /// Erases a customer, and returns once all their rows are deleted. If their erasure is already in progress, it
    /// waits for that one. Fails if the id was merged into a customer other than `alias_of`.
    pub async fn erase(
        &self,
        customer: CustomerId,
        alias_of: Option<CustomerId>,
        tombstone: Tombstone,
    ) -> Result<(), CommandError> {
        let (done, erased) = oneshot::channel();
        self.submit(EraseCustomer { customer, alias_of, tombstone, done }).map_err(CommandError::Retry)?;
        erased.await.map_err(|_| CommandError::Unknown)?.map_err(CommandError::Retry)
    }

    /// Removes the ids of erased customers from the statistics, which keep a few ids as examples. Call it again until
    /// it returns `true`.
    pub async fn forget_examples(&self) -> Result<bool, ShardReadError> {
        let (done, forgotten) = oneshot::channel();
        // If the shard is busy, `done` is dropped.
        let _ = self.submit(ForgetExamples { done });
        forgotten.await.unwrap_or(Ok(false))
    }

    /// Writes rows that belong to no customer, and returns whether they are known to be applied. Nothing is written
    /// unless `epoch` is current.
    pub async fn write(&self, epoch: Epoch, rows: Vec<RowWrite>) -> bool {
        let (done, applied) = oneshot::channel();
        self.submit(WriteRows { epoch, rows, done }).is_ok() && applied.await.unwrap_or(false)
    }

    /// Switches the shard to the newest documents, and returns whether it now uses at least `version`.
    pub async fn adopt(&self, version: DefinitionsVersion) -> bool {
        let (done, adopted) = oneshot::channel();
        self.submit(AdoptDocuments { version, done }).is_ok() && adopted.await.unwrap_or(false)
    }

    /// Steps the test clock, and returns whether the shard reached `to`.
    pub async fn advance_clock(&self, to: Timestamp) -> bool {
        let (done, arrived) = oneshot::channel();
        self.submit(StepShardClock { to, done }).is_ok() && arrived.await.unwrap_or(false)
    }

    /// Stops new delivery attempts until the guard is dropped, and waits up to `wait_max` for those in flight to be
    /// settled. Returns `None` if the shard is too busy to handle the request.
    pub async fn pause_delivery(&self, wait_max: Duration) -> Option<DeliveryPause> {
        let (settled, are_settled) = oneshot::channel();
        let (resume_on_drop, resume) = oneshot::channel();
        self.submit_or_wait(PauseDelivery { settled, resume }).await?;
        // A dropped sender also counts as settled: a stopped actor has no attempts.
        let all_settled = timeout(wait_max, are_settled).await.is_ok();
        Some(DeliveryPause { all_settled, _resume_on_drop: resume_on_drop })
    }

    /// Returns this node's unsettled delivery attempts to the leader of `epoch`. If the shard still decides here in an
    /// earlier epoch, it stops. Returns `None` if the shard is too busy to handle the request.
    pub async fn unsettled_attempts(&self, epoch: Epoch) -> Option<Vec<UnsettledAttempt>> {
        let (done, attempts) = oneshot::channel();
        self.submit_or_wait(ListUnsettledAttempts { epoch, done }).await?;
        attempts.await.ok()
    }

    /// Stops deciding, waits until nothing is in flight, runs `transfer`, and resumes if this node still leads. Returns
    /// `None` without running `transfer` if the node does not lead, or the work in flight takes too long.
    pub async fn transfer_leadership<T>(&self, _pause: DeliveryPause, transfer: impl Future<Output = T>) -> Option<T> {
        let (drained, is_drained) = oneshot::channel();
        let (ended, resume) = oneshot::channel();
        self.submit(PrepareTransfer { drained, resume }).ok()?;
        is_drained.await.ok()?;
        let result = transfer.await;
        // If the actor has stopped, there is nothing to resume.
        let _ = ended.send(());
        Some(result)
    }

    /// Stops the actor. Commands whose decisions were not proposed yet fail with a retryable error.
    pub async fn stop(&self) {
        // An error means that the actor has already stopped.
        let _ = self.address.send(StopShard).await;
    }

    /// Sends a message, waiting if the mailbox is full. Returns `None` unless the actor handles it within
    /// [`MAILBOX_WAIT_MAX`].
    async fn submit_or_wait<M>(&self, message: M) -> Option<()>
    where
        M: Message<Result = ()> + Send + 'static,
        ShardActor: actix::Handler<M>,
        <ShardActor as Actor>::Context: actix::dev::ToEnvelope<ShardActor, M>,
    {
        timeout(MAILBOX_WAIT_MAX, self.address.send(message)).await.ok()?.ok()
    }

    fn submit<M>(&self, message: M) -> Result<(), RetryReason>
    where
        M: Message + Send + 'static,
        M::Result: Send,
        ShardActor: actix::Handler<M>,
        <ShardActor as Actor>::Context: actix::dev::ToEnvelope<ShardActor, M>,
    {
        use actix::prelude::SendError;
        self.address.try_send(message).map_err(|error| match error {
            SendError::Full(_) => RetryReason::ShardBusy,
            SendError::Closed(_) => RetryReason::NoLeader,
        })
    }
}
