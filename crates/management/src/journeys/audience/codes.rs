//! Compares an audience with the pools of single-use codes that its messages use.

use std::collections::BTreeSet;

use baton_ports::errors::QueryError;
use baton_rpc::status::RpcError;
use baton_storage::records::codes::CodePool;
use baton_wire::pb::v1 as pb;

use crate::journeys::JourneyService;

impl JourneyService {
    /// Returns the pools that would run out, each with its available codes.
    pub(super) async fn short_pools(
        &self,
        request: &pb::GetAudienceRequest,
        audience: &pb::Audience,
    ) -> Result<Vec<pb::Count>, RpcError> {
        let library = self.snapshot_for(&request.files).await?.library;
        let documents = library.current();
        let Some(journey) = documents.journeys.get(request.journey.as_str()) else { return Ok(Vec::new()) };
        let messages = journey.messages().filter(|(step, _)| request.step.is_empty() || step.as_str() == request.step);
        let templates = messages.filter_map(|(_, message)| documents.templates.get(&message.template));
        let pools: BTreeSet<_> =
            templates.flat_map(|template| template.codes().map(|(_, pool)| pool.clone())).collect();
        // Only a broadcast goes to its whole audience at once.
        let recipients = audience.sent.iter().chain(&audience.held).map(|count| count.count).sum();
        let needed = if journey.entry.broadcast().is_some() { recipients } else { 1 };
        let mut short = Vec::new();
        for id in pools {
            let pool =
                self.system.read(move |records| CodePool::read(records, &id)).await.map_err(QueryError::internal)?;
            if pool.available() < needed {
                short.push(pb::Count {
                    name: pool.record.id.to_string(),
                    count: pool.available(),
                    ..Default::default()
                });
            }
        }
        Ok(short)
    }
}
