//! The work that a leader finds in its rows: requests, erasures, sends and timers. It repeats the logic of `actors/src/shard`.

use baton_customer::{
    AttemptOutcome, CommandResponse, CrossCustomerRequest, CustomerCommand, PermitResponse, ProviderReply,
};
use baton_model::erasure::Tombstone;
use baton_model::ids::{Epoch, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::merges::{self, request_write};
use baton_storage::records::{self, ArmedTimer, erasures};
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};

use super::fault::Fault;
use super::node::{Failed, Node};
use super::shard::{Batch, Shard, Step, shard_of};

/// The wait before anything that has failed is tried again, and the longest that a provider takes, in milliseconds.
pub(super) const RETRY: i64 = 150;
const PROVIDER: usize = 100;

/// Small, so that an erasure takes several batches.
const ROWS_AT_ONCE: usize = 8;

/// Later timers only remove expired rows, and a run does not wait for them.
const HORIZON: SignedDuration = SignedDuration::from_hours(1);

/// The row that a running job is for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum JobId {
    Request(Bytes),
    Erasure(CustomerId),
    Send(SendId),
    Timer(ArmedTimer),
}

impl Shard {
    pub fn ignore_requests(&mut self) {
        let requests = merges::requests(&self.rows).unwrap();
        self.leader.running.extend(requests.iter().map(|request| JobId::Request(request_write(request).key)));
    }
}

impl Node {
    /// Starts a job for each row that needs one.
    pub fn start_jobs(&self, place: usize) {
        let world = self.world();
        let rows = &world.shards[place].rows;
        let epoch = world.shards[place].epoch();
        let requests = merges::requests(rows).unwrap();
        let pending = erasures::pending(rows).unwrap();
        let sends = records::outbox(rows, usize::MAX).unwrap();
        let timers = records::timers_between(rows, Timestamp::MIN, world.at() + HORIZON, usize::MAX).unwrap();
        drop(world);
        for request in requests {
            self.start(place, JobId::Request(request_write(&request).key), self.clone().run_request(request, epoch));
        }
        for (id, tombstone) in pending {
            self.start(place, JobId::Erasure(id.clone()), self.clone().run_erasure(id, tombstone, epoch));
        }
        for (send, id) in sends {
            self.start(place, JobId::Send(send), self.clone().deliver(id, send, epoch));
        }
        for timer in timers {
            self.start(place, JobId::Timer(timer.clone()), self.clone().wake(timer, epoch));
        }
    }

    /// Records an erasure, and returns when its last row is gone.
    ///
    /// `into` is the customer whose alias the caller has found the id to be. If the id was sealed since, the caller must check again.
    pub async fn erase_at_shard(
        &self,
        id: &CustomerId,
        into: Option<&CustomerId>,
        tombstone: &Tombstone,
    ) -> Result<(), Failed> {
        let seal = self.world().shard(id).customer(id).sections().identity.seal.clone();
        if seal.is_some_and(|seal| Some(&seal.into) != into) && !self.breaks(Fault::ErasesNewAliases) {
            self.note("a seal overtakes an erasure");
            return Err(Failed);
        }
        let epoch = self.world().shard(id).epoch();
        if self.world().shard(id).leader.erasing.insert(id.clone()) {
            let writes = vec![erasures::pending_write(id, tombstone)];
            self.propose(Batch::of_rows(id, writes, Some(Step::RecordErasure))).await?;
        }
        while self.world().shard(id).leader.erasing.contains(id) {
            self.sleep(RETRY).await;
            self.still_leads(id, epoch)?;
        }
        self.still_leads(id, epoch)
    }

    fn start(&self, place: usize, id: JobId, job: impl Future<Output = Result<(), Failed>> + 'static) {
        if !self.world().shards[place].leader.running.insert(id.clone()) {
            return;
        }
        let node = self.clone();
        let epoch = self.world().shards[place].epoch();
        self.spawn(Some((place, epoch)), 0, async move {
            if job.await.is_err() {
                node.sleep(RETRY).await;
            }
            if node.world().shards[place].epoch() == epoch {
                node.world().shards[place].leader.running.remove(&id);
                node.start_jobs(place);
            }
        });
    }

    fn still_leads(&self, id: &CustomerId, epoch: Epoch) -> Result<(), Failed> {
        if self.world().shards[shard_of(id)].epoch() == epoch { Ok(()) } else { Err(Failed) }
    }

    async fn run_request(self, request: CrossCustomerRequest, epoch: Epoch) -> Result<(), Failed> {
        self.carry_out(&request).await?;
        self.still_leads(&request.customer, epoch).inspect_err(|_| self.note("a deposed leader finishes a request"))?;
        let writes = vec![RowWrite { value: None, ..request_write(&request) }];
        self.propose(Batch::of_rows(&request.customer, writes, Some(Step::DeleteRequest))).await
    }

    async fn run_erasure(self, id: CustomerId, tombstone: Tombstone, epoch: Epoch) -> Result<(), Failed> {
        self.still_leads(&id, epoch)?;
        self.command(&id, CustomerCommand::Erase(Box::new(tombstone.clone()))).await?;
        loop {
            let (mut writes, mut is_last) =
                self.read(&id, |rows| erasures::next_deletions(rows, &id, ROWS_AT_ONCE)).await;
            if self.breaks(Fault::LeavesRecords) && writes.iter().all(|row| records::customer_row(&row.key).is_none()) {
                writes = vec![RowWrite { value: None, ..erasures::pending_write(&id, &tombstone) }];
                is_last = true;
            }
            self.still_leads(&id, epoch)?;
            let step = if is_last { Step::EndErasure } else { Step::DeleteHistory };
            self.propose(Batch::of_rows(&id, writes, Some(step))).await?;
            self.still_leads(&id, epoch)?;
            if is_last {
                self.world().shard(&id).leader.erasing.remove(&id);
                return Ok(());
            }
        }
    }

    async fn deliver(self, id: CustomerId, send: SendId, epoch: Epoch) -> Result<(), Failed> {
        self.still_leads(&id, epoch)?;
        let CommandResponse::Permit(PermitResponse::Given(permitted)) =
            self.command(&id, CustomerCommand::Permit { send, epoch }).await?
        else {
            return Ok(());
        };
        let takes = self.world().millis(PROVIDER);
        self.sleep(takes).await;
        let outcome = if self.world().goes_wrong(6) {
            AttemptOutcome::Failed(Reason::new(ReasonCode::Internal, "the provider is down"))
        } else {
            self.world().judge.delivered.insert(send);
            AttemptOutcome::Accepted
        };
        let settle = CustomerCommand::Settle {
            send,
            attempt: Some(permitted.attempt),
            outcome,
            asked: ProviderReply::default(),
        };
        self.command(&id, settle).await.map(drop)
    }

    async fn wake(self, timer: ArmedTimer, epoch: Epoch) -> Result<(), Failed> {
        let (due, id, _) = &timer;
        let millis = due.as_millisecond() - self.world().at().as_millisecond();
        self.sleep(millis).await;
        if self.read(id, |rows| records::has_timer(rows, &timer)).await {
            self.still_leads(id, epoch)?;
            self.command(id, CustomerCommand::Wake).await?;
        }
        Ok(())
    }
}
