//! Carries out the requests of the shards that this node leads, and reports how merges end.
//!
//! `testkit/src/simulation/merges/driver.rs` repeats these steps, and those of `calls.rs` and `erasing.rs`. Change it
//! along with them.

use std::sync::Arc;

use baton_actors::MergeWork;
use baton_customer::{
    CommandResponse, CrossCustomerRequest, CrossCustomerTask, CustomerCommand, MergeClaim, MergeStep,
    explain_merge_refusal,
};
use baton_jobs::rebuilds::copy_tombstone;
use baton_model::event::EventWarning;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::{ClusterError, QueryError};
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{MergeCall, MergeReply};
use baton_telemetry::Metrics;
use futures::{StreamExt, stream};
use jiff::SignedDuration;
use tokio::sync::mpsc::Receiver;
use tonic::Status;

use crate::customers::CustomerService;
use crate::events::warnings::EventWarnings;

/// A request that still fails after this long is shown in `baton cluster health`.
const REPORTED_AFTER: SignedDuration = SignedDuration::from_mins(10);

pub(crate) struct Merger {
    pub(crate) service: CustomerService,
    pub(crate) warnings: Arc<EventWarnings>,
    pub(crate) metrics: Arc<Metrics>,
}

impl Merger {
    /// Runs until the node stops.
    pub(crate) async fn run(&self, work: &mut Receiver<MergeWork>) {
        let work = stream::poll_fn(|context| work.poll_recv(context));
        work.for_each_concurrent(None, |work| Box::pin(self.handle_work(work))).await;
    }

    async fn handle_work(&self, work: MergeWork) {
        match work {
            MergeWork::Run(request, done) => match self.execute(&request).await {
                // The shard may have lost its leadership.
                Ok(()) => done.send(()).unwrap_or_default(),
                Err(failure) => self.report_delay(&request, &failure.into()),
            },
            MergeWork::Ended(_, None) => drop(self.metrics.merges.inc()),
            MergeWork::Ended(customer, Some(reason)) => self.report_refusal(&customer, reason),
        }
    }

    async fn execute(
        &self,
        CrossCustomerRequest { customer, other, task }: &CrossCustomerRequest,
    ) -> Result<(), RpcError> {
        match task {
            CrossCustomerTask::Merge(claim) => self.merge(customer, claim).await,
            CrossCustomerTask::Resume(claim) => {
                let step = MergeStep::Claim { secondary: other.clone(), cause: claim.cause.clone() };
                match self.decide(customer, step).await {
                    // The primary was absorbed later, together with this alias.
                    Ok(_) | Err(QueryError::Merged { .. }) => self.merge(customer, claim).await,
                    Err(error) => Err(error.into()),
                }
            }
            CrossCustomerTask::Forget { tombstone, is_open } => {
                // Otherwise an archive could have the erasure of the alias without that of its primary.
                if tombstone.expiry.is_none() {
                    copy_tombstone(&self.service.customers, &self.service.list, customer).await?;
                }
                let call = MergeCall::Forget {
                    tombstone: Arc::clone(tombstone),
                    unless_not_of: is_open.then(|| customer.clone()),
                };
                self.service.call(other, &call).await.map(drop)
            }
            CrossCustomerTask::Seal(_) => Err(QueryError::internal("a shard seals its own customers").into()),
        }
    }

    async fn merge(&self, primary: &CustomerId, claim: &MergeClaim) -> Result<(), RpcError> {
        let secondary = &claim.secondary;
        let mut from = None;
        loop {
            let call = MergeCall::Seal { into: primary.clone(), claim: Some(claim.clone()), from };
            let (piece, next) = match self.service.call(secondary, &call).await? {
                MergeReply::Piece(piece, next) => (Arc::unwrap_or_clone(piece), next),
                MergeReply::Refused(reason) => {
                    let step = MergeStep::Refuse { secondary: secondary.clone(), claim: Some(claim.number), reason };
                    return Ok(self.decide(primary, step).await.map(drop)?);
                }
                MergeReply::Done | MergeReply::OptOuts(_) => {
                    return Err(QueryError::internal("a seal gave no piece").into());
                }
            };
            if let Some(state) = &piece.state {
                let tokens = state.profile.devices.keys().cloned().collect();
                let handed_over = self.service.list.hand_over_tokens(tokens, secondary.clone(), primary.clone());
                handed_over.await.map_err(ClusterError::from)?;
            }
            // Without an open claim, the merge is complete already or the primary was erased.
            let is_open = self.decide(primary, MergeStep::Absorb(piece)).await? != CommandResponse::Unknown;
            from = next.filter(|_| is_open);
            if from.is_none() {
                return self.service.call(secondary, &MergeCall::Confirm).await.map(drop);
            }
        }
    }

    async fn decide(&self, customer: &CustomerId, step: MergeStep) -> Result<CommandResponse, QueryError> {
        self.service.customers.command(customer.clone(), CustomerCommand::Merge(Box::new(step))).await
    }

    fn report_refusal(&self, customer: &CustomerId, reason: ReasonCode) {
        self.metrics.refused_merge(reason.as_str());
        let message = format!("a merge was refused ({}): {}", reason.as_str(), explain_merge_refusal(reason));
        self.warnings
            .record_without_metric(&EventWarning::new("merge_refused", "anonymous_id", message), Some(customer));
    }

    fn report_delay(&self, request: &CrossCustomerRequest, status: &Status) {
        tracing::debug!(customer = %request.customer.pseudonym(), reason = status.message(), "a merge step will be retried");
        if self.service.clock.now().duration_since(request.since()) >= REPORTED_AFTER {
            let is_erased = matches!(request.task, CrossCustomerTask::Forget { .. });
            let what = if is_erased { "the erasure of an alias" } else { "a merge" };
            let warning =
                EventWarning::new("merge_delayed", "anonymous_id", format!("{what} is delayed: {}", status.message()));
            self.warnings.record_without_metric(&warning, Some(&request.customer).filter(|_| !is_erased));
        }
    }
}
