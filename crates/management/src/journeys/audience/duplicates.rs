//! Finds the recipients who share an address. They are on different pages, so each looks at those with lower ids. An
//! address that would get a message more than once is counted with its second recipient, and a broadcast is assumed to
//! reach it through the first.

use std::collections::BTreeSet;

use baton_model::address::LookupAddress;
use baton_model::suppression::CanonicalAddress;
use baton_model::text_id::{CustomerId, JourneyId, StepId};
use baton_ports::courier::BroadcastCopy;
use baton_ports::errors::ClusterError;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{invalid_field, parse_optional_id};
use baton_rpc::status::RpcError;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;

use super::delivery::ForecastScope;
use super::{AudiencePage, DUPLICATES, find_journey};
use crate::journeys::JourneyService;

impl JourneyService {
    pub(super) async fn count_duplicates(
        &self,
        mut page: AudiencePage,
        request: &pb::GetAudienceRequest,
    ) -> Result<AudiencePage, RpcError> {
        let recipients = std::mem::take(&mut page.recipients);
        for (earlier, (id, address)) in
            self.earlier_recipients(&recipients, request).await?.into_iter().zip(&recipients)
        {
            if earlier == 1 {
                page.add(DUPLICATES, address.kind().name(), id);
            }
        }
        Ok(page)
    }

    /// Returns for each message of a broadcast whether that has reached its address through another customer, or would.
    pub(super) async fn further_copies(
        &self,
        copies: Vec<(BroadcastCopy, CanonicalAddress)>,
        request: &pb::GetAudienceRequest,
    ) -> Result<Vec<bool>, RpcError> {
        if copies.is_empty() {
            return Ok(Vec::new());
        }
        let customers: Vec<_> = copies.iter().map(|(copy, _)| (copy.customer.clone(), copy.address.clone())).collect();
        // Any message takes the broadcast, also that of another variant.
        let request = pb::GetAudienceRequest { step: String::new(), ..request.clone() };
        let earlier = self.earlier_recipients(&customers, &request).await?;
        let taken = self.list.taken_addresses(copies).await.map_err(ClusterError::from)?;
        Ok(taken.into_iter().zip(earlier).map(|(is_taken, earlier)| is_taken.unwrap_or(earlier > 0)).collect())
    }

    /// Returns for each customer how many others with that address and a lower id would get the message.
    async fn earlier_recipients(
        &self,
        customers: &[(CustomerId, LookupAddress)],
        request: &pb::GetAudienceRequest,
    ) -> Result<Vec<usize>, RpcError> {
        let addresses = customers.iter().map(|(_, address)| address.clone()).collect();
        let mut earlier = self.customer_service.find_all(addresses).await.map_err(ClusterError::unavailable)?;
        for (holders, (id, _)) in earlier.iter_mut().zip(customers) {
            holders.0.retain(|holder| holder < id);
        }
        let candidates: Vec<_> = earlier.iter().flat_map(|holders| &holders.0).map(ToString::to_string).collect();
        let mut reached = BTreeSet::new();
        for some in candidates.chunks(PAGE_SIZE_MAX) {
            let request = pb::GetAudienceRequest { customer_ids: some.to_vec(), ..request.clone() };
            let audience = self.recipients_among(&self.forwarder.for_new_call(), &request).await?;
            reached.extend(audience.sent.into_iter().flat_map(|count| count.customer_ids));
        }
        let is_reached = |holder: &&CustomerId| reached.contains(holder.as_str());
        Ok(earlier.iter().map(|holders| holders.0.iter().filter(is_reached).count()).collect())
    }

    /// Names those of the request's customers who would get the message.
    pub(super) async fn recipients_among(
        &self,
        forwarder: &Forwarder,
        request: &pb::GetAudienceRequest,
    ) -> Result<pb::Audience, RpcError> {
        let merge = |parts: Vec<pb::Audience>| {
            Ok(naming(parts.into_iter().flat_map(|part| part.sent).flat_map(|sent| sent.customer_ids).collect()))
        };
        let deadline = CallDeadline::after(CALL_TIMEOUT_MAX);
        let there = method!(JourneyServiceClient::get_audience);
        forwarder.query_all_leaders(deadline, request, self.recipients_here(request), there, merge).await
    }

    async fn recipients_here(&self, request: &pb::GetAudienceRequest) -> Result<pb::Audience, RpcError> {
        let id = JourneyId::new(&request.journey).map_err(|error| invalid_field("journey", error))?;
        let step = parse_optional_id("step", &request.step, StepId::new)?;
        let snapshot = self.snapshot_for(&request.files).await?;
        let journey = find_journey(&snapshot, &id, step.as_ref())?;
        let ids: BTreeSet<CustomerId> = request.customer_ids.iter().filter_map(|id| id.parse().ok()).collect();
        let mut reached = Vec::new();
        for served in self.customers.led() {
            let own: Vec<_> = ids.iter().filter(|id| self.customers.shard_of(id) == served.shard).cloned().collect();
            if !own.is_empty() {
                let page = self.forecast(
                    served.shard,
                    ForecastScope::Only(own),
                    snapshot.clone(),
                    journey.clone(),
                    step.clone(),
                );
                reached.extend(page.await?.recipients.iter().map(|(id, _)| id.to_string()));
            }
        }
        Ok(naming(reached))
    }
}

fn naming(customer_ids: Vec<String>) -> pb::Audience {
    let sent = pb::Count { count: customer_ids.len() as u64, customer_ids, ..Default::default() };
    pb::Audience { sent: vec![sent], ..Default::default() }
}
