//! Carries out the requests of the shards that this node leads, and reports how merges end.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_actors::MergeWork;
use baton_customer::{CrossCustomerRequest, CrossCustomerTask, CustomerCommand, explain_merge_refusal};
use baton_jobs::rebuilds::copy_tombstone;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::event::EventWarning;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{self, MergeCall, MergeReply};
use baton_telemetry::Metrics;
use futures::{StreamExt, stream};
use jiff::SignedDuration;
use tokio::sync::mpsc::Receiver;
use tonic::Status;

use crate::customers::CustomerService;
use crate::customers::addresses::AddressHolders;
use crate::customers::subscribers::narrow_to_subscriber;
use crate::events::warnings::EventWarnings;
use crate::internal_client::InternalCallError;
use crate::internal_client::batcher::LookupBatcher;

/// A request that still fails after this long is shown in `baton cluster health`.
const REPORTED_AFTER: SignedDuration = SignedDuration::from_mins(10);

/// How long a lookup of subscribers waits, so that those of many new customers collect behind it.
const LOOKUP_DELAY: Duration = Duration::from_millis(20);

pub(crate) struct Merger {
    pub(crate) service: CustomerService,
    pub(crate) warnings: Arc<EventWarnings>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) addresses:
        LookupBatcher<LookupAddress, Result<BTreeMap<LookupAddress, AddressHolders>, InternalCallError>>,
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

    async fn execute(&self, request: &CrossCustomerRequest) -> Result<(), RpcError> {
        if let CrossCustomerTask::LinkSubscribers { emails, phone, .. } = &request.task {
            let emails = emails.iter().map(|email| LookupAddress::new(AddressKind::Email, email));
            // The suppression list has the opt-outs of a phone number, and no claim is about one.
            let phone = phone
                .iter()
                .filter(|_| !self.service.list.has_authors())
                .map(|phone| LookupAddress::new(AddressKind::Phone, phone));
            let holders = self.find(emails.chain(phone).flatten().collect()).await?;
            self.service.list_opt_outs(&request.customer, request.since(), &holders).await?;
            return self.service.absorb_subscribers(&request.customer, &holders).await;
        }
        let CustomerService { customers, list, .. } = &self.service;
        if matches!(&request.task, CrossCustomerTask::Forget { tombstone, .. } if tombstone.expiry.is_none()) {
            // Otherwise an archive could have the erasure of the alias without that of its primary.
            copy_tombstone(customers, list, &request.customer).await?;
        }
        let decide = |step| customers.command(request.customer.clone(), CustomerCommand::Merge(Box::new(step)));
        merges::run_request(request, |call| self.call_other(request, call), decide).await
    }

    async fn find(&self, addresses: Vec<LookupAddress>) -> Result<Vec<AddressHolders>, ClusterError> {
        let fetch = |all: Vec<LookupAddress>| {
            Box::pin(async move {
                tokio::time::sleep(LOOKUP_DELAY).await;
                Ok(all.clone().into_iter().zip(self.service.find_all(all).await?).collect())
            })
        };
        let found = self.addresses.get(addresses.clone(), fetch).await;
        let found = (*found).as_ref().map_err(ClusterError::unavailable)?;
        Ok(addresses
            .iter()
            .filter_map(|address| Some(narrow_to_subscriber(address, found.get(address)?.clone())))
            .collect())
    }

    /// Calls the other customer's shard. If the reply has their state, hands their push tokens and links over to the
    /// primary, and adds the opt-outs that a restore has left only on the suppression list.
    async fn call_other(&self, request: &CrossCustomerRequest, call: MergeCall) -> Result<MergeReply, RpcError> {
        let CrossCustomerRequest { customer, other, .. } = request;
        let mut reply = self.service.call(other, &call).await?;
        if let MergeReply::Piece(piece, _) = &mut reply
            && let Some(state) = &mut Arc::make_mut(piece).state
        {
            let tokens = state.profile.devices.keys().cloned().collect();
            let list = &self.service.list;
            list.hand_over_tokens(tokens, other.clone(), customer.clone()).await.map_err(ClusterError::from)?;
            list.catch_up().await.map_err(ClusterError::from)?;
            let from = list.hasher().map_err(ClusterError::from)?.erasure_id(other);
            list.share_links(from, customer).await.map_err(ClusterError::from)?;
            for (_, listed) in list.records_of_ids(vec![other.clone()]).await.map_err(ClusterError::from)? {
                for opt_out in Vec::from_iter(listed.opt_outs_missing_in(&state.profile)) {
                    Arc::make_mut(state).profile.record(opt_out);
                }
            }
        }
        Ok(reply)
    }

    fn report_refusal(&self, customer: &CustomerId, reason: ReasonCode) {
        self.metrics.refused_merge(reason.as_str());
        let message = format!("a merge was refused ({}): {}", reason.as_str(), explain_merge_refusal(reason));
        self.warnings
            .record_without_metric(&EventWarning::new("merge_refused", "anonymous_id", message), Some(customer));
    }

    fn report_delay(&self, request: &CrossCustomerRequest, status: &Status) {
        tracing::debug!(
            customer = %request.customer.pseudonym(),
            reason = status.message(),
            "a merge step will be retried"
        );
        if self.service.clock.now().duration_since(request.since()) >= REPORTED_AFTER {
            let is_erased = matches!(request.task, CrossCustomerTask::Forget { .. });
            let what = match request.task {
                CrossCustomerTask::Forget { .. } => "the erasure of an alias",
                CrossCustomerTask::LinkSubscribers { .. } => "the update of a customer's addresses",
                _ => "a merge",
            };
            let warning =
                EventWarning::new("merge_delayed", "anonymous_id", format!("{what} is delayed: {}", status.message()));
            self.warnings.record_without_metric(&warning, (!is_erased).then_some(&request.customer));
        }
    }
}
