//! The work that a leader finds in its rows: requests, erasures, sends and timers. It repeats the logic of
//! `actors/src/shard`.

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

use super::fault::MergeBug;
use super::node::{MergeNode, SimCallError};
use super::shard::{MergeShard, ProtocolStep, SimBatch, shard_of};

pub(super) const RETRY_WAIT_MS: i64 = 150;
const PROVIDER_LATENCY_MS_MAX: usize = 100;

/// Small, so that an erasure takes several batches.
const ROWS_PER_BATCH: usize = 8;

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

impl MergeShard {
    pub fn ignore_requests(&mut self) {
        let requests = merges::requests(&self.rows).unwrap();
        self.leader.running.extend(requests.iter().map(|request| JobId::Request(request_write(request).key)));
    }
}

impl MergeNode {
    /// Starts a job for each row that needs one.
    pub fn start_jobs(&self, shard_index: usize) {
        let cluster = self.cluster();
        let rows = &cluster.shards[shard_index].rows;
        let epoch = cluster.shards[shard_index].epoch();
        let requests = merges::requests(rows).unwrap();
        let pending = erasures::pending(rows).unwrap();
        let sends = records::outbox(rows, usize::MAX).unwrap();
        let timers =
            records::timers_between(rows, Timestamp::MIN, cluster.customer_time() + HORIZON, usize::MAX).unwrap();
        drop(cluster);
        for request in requests {
            self.start(
                shard_index,
                JobId::Request(request_write(&request).key),
                self.clone().run_request(request, epoch),
            );
        }
        for (id, tombstone) in pending {
            self.start(shard_index, JobId::Erasure(id.clone()), self.clone().run_erasure(id, tombstone, epoch));
        }
        for (send, id) in sends {
            self.start(shard_index, JobId::Send(send), self.clone().deliver(id, send, epoch));
        }
        for timer in timers {
            self.start(shard_index, JobId::Timer(timer.clone()), self.clone().wake(timer, epoch));
        }
    }

    /// Records an erasure, and returns when its last row is gone.
    ///
    /// `into` is the customer whose alias the caller has found the id to be. If the id was sealed since, the caller
    /// must check again.
    pub async fn erase_at_shard(
        &self,
        id: &CustomerId,
        into: Option<&CustomerId>,
        tombstone: &Tombstone,
    ) -> Result<(), SimCallError> {
        let seal = self.cluster().shard(id).customer(id).sections().identity.seal.clone();
        if seal.is_some_and(|seal| Some(&seal.into) != into) && !self.has_bug(MergeBug::ErasesNewAliases) {
            self.record_case("a seal overtakes an erasure");
            return Err(SimCallError);
        }
        let epoch = self.cluster().shard(id).epoch();
        if self.cluster().shard(id).leader.erasing.insert(id.clone()) {
            let writes = vec![erasures::pending_write(id, tombstone)];
            self.propose(SimBatch::from_rows(id, writes, Some(ProtocolStep::RecordErasure))).await?;
        }
        while self.cluster().shard(id).leader.erasing.contains(id) {
            self.sleep(RETRY_WAIT_MS).await;
            self.still_leads(id, epoch)?;
        }
        self.still_leads(id, epoch)
    }

    fn start(&self, shard_index: usize, id: JobId, job: impl Future<Output = Result<(), SimCallError>> + 'static) {
        if !self.cluster().shards[shard_index].leader.running.insert(id.clone()) {
            return;
        }
        let node = self.clone();
        let epoch = self.cluster().shards[shard_index].epoch();
        self.spawn(Some((shard_index, epoch)), 0, async move {
            if job.await.is_err() {
                node.sleep(RETRY_WAIT_MS).await;
            }
            if node.cluster().shards[shard_index].epoch() == epoch {
                node.cluster().shards[shard_index].leader.running.remove(&id);
                node.start_jobs(shard_index);
            }
        });
    }

    fn still_leads(&self, id: &CustomerId, epoch: Epoch) -> Result<(), SimCallError> {
        if self.cluster().shards[shard_of(id)].epoch() == epoch { Ok(()) } else { Err(SimCallError) }
    }

    async fn run_request(self, request: CrossCustomerRequest, epoch: Epoch) -> Result<(), SimCallError> {
        self.carry_out(&request).await?;
        self.still_leads(&request.customer, epoch)
            .inspect_err(|_| self.record_case("a deposed leader finishes a request"))?;
        let writes = vec![RowWrite { value: None, ..request_write(&request) }];
        self.propose(SimBatch::from_rows(&request.customer, writes, Some(ProtocolStep::DeleteRequest))).await
    }

    async fn run_erasure(self, id: CustomerId, tombstone: Tombstone, epoch: Epoch) -> Result<(), SimCallError> {
        self.still_leads(&id, epoch)?;
        self.command(&id, CustomerCommand::Erase(Box::new(tombstone.clone()))).await?;
        loop {
            let (mut writes, mut is_last) =
                self.read(&id, |rows| erasures::next_deletions(rows, &id, ROWS_PER_BATCH)).await;
            if self.has_bug(MergeBug::LeavesRecords)
                && writes.iter().all(|row| records::customer_row(&row.key).is_none())
            {
                writes = vec![RowWrite { value: None, ..erasures::pending_write(&id, &tombstone) }];
                is_last = true;
            }
            self.still_leads(&id, epoch)?;
            let step = if is_last { ProtocolStep::EndErasure } else { ProtocolStep::DeleteHistory };
            self.propose(SimBatch::from_rows(&id, writes, Some(step))).await?;
            self.still_leads(&id, epoch)?;
            if is_last {
                self.cluster().shard(&id).leader.erasing.remove(&id);
                return Ok(());
            }
        }
    }

    async fn deliver(self, id: CustomerId, send: SendId, epoch: Epoch) -> Result<(), SimCallError> {
        self.still_leads(&id, epoch)?;
        let CommandResponse::Permit(PermitResponse::Given(permitted)) =
            self.command(&id, CustomerCommand::Permit { send, epoch }).await?
        else {
            return Ok(());
        };
        let takes = self.cluster().random_ms(PROVIDER_LATENCY_MS_MAX);
        self.sleep(takes).await;
        let outcome = if self.cluster().should_fail(6) {
            AttemptOutcome::Failed(Reason::new(ReasonCode::Internal, "the provider is down"))
        } else {
            self.cluster().oracle.delivered.insert(send);
            AttemptOutcome::Accepted
        };
        let settle = CustomerCommand::Settle {
            send,
            attempt: Some(permitted.attempt),
            outcome,
            provider_reply: ProviderReply::default(),
        };
        self.command(&id, settle).await.map(drop)
    }

    async fn wake(self, timer: ArmedTimer, epoch: Epoch) -> Result<(), SimCallError> {
        let (due, id, _) = &timer;
        let millis = due.as_millisecond() - self.cluster().customer_time().as_millisecond();
        self.sleep(millis).await;
        if self.read(id, |rows| records::has_timer(rows, &timer)).await {
            self.still_leads(id, epoch)?;
            self.command(id, CustomerCommand::Wake).await?;
        }
        Ok(())
    }
}
