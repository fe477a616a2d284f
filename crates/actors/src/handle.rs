//! How the rest of the node talks to a shard's actor: bounded, and every call has an end.

use std::time::Duration;

use actix::{Actor, Addr, Message};
use actix_rt::ArbiterHandle;
use baton_customer::{CommandResponse, CustomerCommand};
use baton_model::erasure::Tombstone;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::attempts::HeldAttempt;
use baton_ports::events::{EventAnswer, IngestEvent, Position, RetryReason, WhenParked};
use baton_shard_protocol::entry::RowWrite;
use baton_telemetry::trace::Trace;
use jiff::Timestamp;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::config::ActorsConfig;
use crate::ports::ShardPorts;
use crate::shard::decided::Fate;
use crate::shard::leadership_transfer::PrepareTransfer;
use crate::shard::{
    Adopt, AdvanceClock, Ask, BeginRest, Erase, FollowLeadership, ForgetExamples, Ingest, ShardActor, Stop,
    TellAttempts, Write, retry,
};

/// How long a busy shard may take to listen to what must not be refused.
const LISTENS_WITHIN: Duration = Duration::from_secs(1);

/// A shard of this node.
#[derive(Clone)]
pub struct ShardHandle {
    shard: ShardId,
    address: Addr<ShardActor>,
    status: watch::Receiver<ShardStatus>,
}

/// Where a shard stands on this node, as of its last housekeeping tick.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub struct ShardStatus {
    /// It decides here.
    pub leading: bool,
    /// Its activation; 0 if it does not decide here.
    pub epoch: Epoch,
    /// The last batch applied in it.
    pub seq: Seq,
    /// The documents it decides under.
    pub definitions_version: DefinitionsVersion,
    /// Customers in memory.
    pub active_customers: usize,
    /// Some of them were evicted because the node has no memory for all.
    pub crowded: bool,
    /// Customers whom the warm standby is still to read, because this replica is the preferred successor.
    pub customers_to_read: usize,
    /// Those whom it has cached.
    pub standby_customers: usize,
    /// Sends that wait for delivery.
    pub outbox: usize,
    /// Since when the oldest merge, or erasure of an alias, has been waiting.
    pub oldest_request: Option<Timestamp>,
    /// Not every customer has looked at its documents yet, and these concern everybody.
    pub adopting: bool,
    /// It stores events after a restore, or applies them.
    pub catching_up: bool,
}

/// Why a command was not carried out.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    /// Certainly nothing of it was.
    #[error("temporarily unavailable: {}", .0.as_str())]
    Retry(RetryReason),
    /// It may have been.
    #[error("the outcome is unknown")]
    Unknown,
    /// The decision failed.
    #[error("{0}")]
    Failed(String),
}

/// While it lives, a shard begins no attempt at a message.
#[derive(Debug)]
pub struct Rest {
    /// Those that were in flight have ended, and whoever decides next knows what became of them.
    pub all_ended: bool,
    _until: oneshot::Sender<()>,
}

impl ShardHandle {
    /// Starts the actor of a shard on an arbiter. It decides when its replica leads.
    pub fn start(shard: ShardId, arbiter: &ArbiterHandle, config: ActorsConfig, ports: ShardPorts) -> Self {
        let (sender, status) = watch::channel(ShardStatus::default());
        let address = ShardActor::start_in_arbiter(arbiter, move |_| ShardActor::new(shard, config, ports, sender));
        if address.try_send(FollowLeadership).is_err() {
            tracing::error!(%shard, "the shard's actor did not start");
        }
        Self { shard, address, status }
    }

    /// Which shard.
    pub fn shard(&self) -> ShardId {
        self.shard
    }

    /// Where it stands.
    pub fn status(&self) -> ShardStatus {
        self.status.borrow().clone()
    }

    /// Takes events of this shard's customers, and answers each when it is applied.
    pub async fn ingest(&self, events: Vec<IngestEvent>, parked: WhenParked) -> Vec<EventAnswer> {
        let count = events.len();
        let (done, answers) = oneshot::channel();
        match self.submit(Ingest { events, parked, trace: Trace::current(), done }) {
            Ok(()) => answers.await.unwrap_or_else(|_| vec![EventAnswer::Unknown; count]),
            Err(reason) => vec![retry(reason); count],
        }
    }

    /// Asks one customer to do something, and answers when that is applied.
    pub async fn command(
        &self,
        customer: CustomerId,
        command: CustomerCommand,
    ) -> Result<(CommandResponse, Position), CommandError> {
        let (done, fate) = oneshot::channel();
        self.submit(Ask { customer, command, trace: Trace::current(), done }).map_err(CommandError::Retry)?;
        match fate.await {
            Ok(Fate::Applied(answer, position)) => Ok((answer, position)),
            Ok(Fate::Retry(reason)) => Err(CommandError::Retry(reason)),
            Ok(Fate::Failed(detail)) => Err(CommandError::Failed(detail)),
            Ok(Fate::Unknown(_)) | Err(_) => Err(CommandError::Unknown),
        }
    }

    /// Erases a customer, and answers when all their rows are deleted. If an erasure of theirs is in progress, it waits for that one.
    /// It is refused if the id is an alias of another customer than `alias_of`.
    pub async fn erase(
        &self,
        customer: CustomerId,
        alias_of: Option<CustomerId>,
        tombstone: Tombstone,
    ) -> Result<(), CommandError> {
        let (done, erased) = oneshot::channel();
        self.submit(Erase { customer, alias_of, tombstone, done }).map_err(CommandError::Retry)?;
        erased.await.map_err(|_| CommandError::Unknown)?.map_err(CommandError::Retry)
    }

    /// Removes erased customers as examples from the statistics. Call it again until it returns `true`.
    pub async fn forget_examples(&self) -> Result<bool, String> {
        let (done, forgotten) = oneshot::channel();
        // If the shard is busy, `done` is dropped.
        let _ = self.submit(ForgetExamples { done });
        forgotten.await.unwrap_or(Ok(false))
    }

    /// Writes rows that are no customer's; answers whether they are applied. In another epoch than that they certainly are not.
    pub async fn write(&self, epoch: Epoch, rows: Vec<RowWrite>) -> bool {
        let (done, applied) = oneshot::channel();
        self.submit(Write { epoch, rows, done }).is_ok() && applied.await.unwrap_or(false)
    }

    /// Takes over the newest documents; answers whether the shard decides under at least `version` now.
    pub async fn adopt(&self, version: DefinitionsVersion) -> bool {
        let (done, adopted) = oneshot::channel();
        self.submit(Adopt { version, done }).is_ok() && adopted.await.unwrap_or(false)
    }

    /// Steps the test clock; answers whether the shard came to `to`.
    pub async fn advance_clock(&self, to: Timestamp) -> bool {
        let (done, arrived) = oneshot::channel();
        self.submit(AdvanceClock { to, done }).is_ok() && arrived.await.unwrap_or(false)
    }

    /// Lets no attempt at a message begin until the rest is dropped, and waits until those in flight have ended and are settled, `longest` at
    /// most. `None` if the shard has too much to do to listen.
    pub async fn rest(&self, longest: Duration) -> Option<Rest> {
        let (ended, have_ended) = oneshot::channel();
        let (until, over) = oneshot::channel();
        self.say(BeginRest { ended, over }).await?;
        // Without an actor there are no attempts.
        let all_ended = timeout(longest, have_ended).await.is_ok();
        Some(Rest { all_ended, _until: until })
    }

    /// The attempts at messages that this node has begun and could not settle. If it decides in an epoch before this one, it stops. `None` if
    /// the shard has too much to do to listen.
    pub async fn held_attempts(&self, epoch: Epoch) -> Option<Vec<HeldAttempt>> {
        let (done, held) = oneshot::channel();
        self.say(TellAttempts { epoch, done }).await?;
        held.await.ok()
    }

    /// Stops deciding, waits until nothing is in flight, and runs `transfer`; afterwards decides again if it still leads.
    /// `None` if the shard does not lead, or what is in flight takes too long: then nothing was begun.
    pub async fn transfer_leadership<T>(&self, _rest: Rest, transfer: impl Future<Output = T>) -> Option<T> {
        let (quiet, is_quiet) = oneshot::channel();
        let (ended, over) = oneshot::channel();
        self.submit(PrepareTransfer { quiet, over }).ok()?;
        is_quiet.await.ok()?;
        let result = transfer.await;
        // Should the actor be gone, nobody decides again.
        let _ = ended.send(());
        Some(result)
    }

    /// Ends the actor: what was not proposed is answered `retry`.
    pub async fn stop(&self) {
        // An actor that is gone already has stopped.
        let _ = self.address.send(Stop).await;
    }

    /// Has the shard listen also when its mailbox is full; `None` if it does not within a moment.
    async fn say<M>(&self, message: M) -> Option<()>
    where
        M: Message<Result = ()> + Send + 'static,
        ShardActor: actix::Handler<M>,
        <ShardActor as Actor>::Context: actix::dev::ToEnvelope<ShardActor, M>,
    {
        timeout(LISTENS_WITHIN, self.address.send(message)).await.ok()?.ok()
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
