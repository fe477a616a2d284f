//! Counts the addresses that would get a message more than once. The customers who share an address are on different
//! pages, so it is counted with the recipient who has the second-lowest id.

use std::collections::BTreeSet;

use baton_model::text_id::{CustomerId, JourneyId, StepId};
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
        mut request: pb::GetAudienceRequest,
    ) -> Result<AudiencePage, RpcError> {
        let recipients = std::mem::take(&mut page.recipients);
        let addresses = recipients.iter().map(|(_, address)| address.clone()).collect();
        let mut earlier = self.customer_service.find_all(addresses).await.map_err(ClusterError::unavailable)?;
        for (holders, (id, _)) in earlier.iter_mut().zip(&recipients) {
            holders.0.retain(|holder| holder < id);
        }
        let candidates: Vec<_> = earlier.iter().flat_map(|holders| &holders.0).map(ToString::to_string).collect();
        let mut reached = BTreeSet::new();
        for some in candidates.chunks(PAGE_SIZE_MAX) {
            request.customer_ids = some.to_vec();
            let audience = self.recipients_among(&self.forwarder.for_new_call(), &request).await?;
            reached.extend(audience.sent.into_iter().flat_map(|count| count.customer_ids));
        }
        for (holders, (id, address)) in earlier.iter().zip(&recipients) {
            if holders.0.iter().filter(|holder| reached.contains(holder.as_str())).count() == 1 {
                page.add(DUPLICATES, address.kind().name(), id);
            }
        }
        Ok(page)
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
                reached.extend(Box::pin(page).await?.recipients.iter().map(|(id, _)| id.to_string()));
            }
        }
        Ok(naming(reached))
    }
}

fn naming(customer_ids: Vec<String>) -> pb::Audience {
    let sent = pb::Count { count: customer_ids.len() as u64, customer_ids, ..Default::default() };
    pb::Audience { sent: vec![sent], ..Default::default() }
}
