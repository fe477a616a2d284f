//! Finds messages by the ids that their provider gave them. Each shard indexes its own messages. An id belongs to one
//! message, so an unavailable shard matters only for ids that no other shard has.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, invalid_field};
use baton_rpc::status::RpcError;
use baton_storage::records::{has_customer, send_for_provider_id};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use futures::future::join_all;
use tokio::time::timeout;

use super::MessageService;

/// Bounds a local search, because a leader without a quorum would never respond. Other nodes get twice as long.
const SEARCH_MAX: Duration = Duration::from_secs(2);

impl MessageService {
    pub(super) async fn find_within(
        &self,
        request: &pb::FindMessagesRequest,
        deadline: CallDeadline,
    ) -> Result<pb::FindMessagesResponse, RpcError> {
        let pb::FindMessagesRequest { workspace, provider, provider_ids } = request.clone();
        check_workspace(workspace)?;
        if provider.is_empty() || provider.contains(char::is_control) {
            return Err(invalid_field(
                "provider",
                "is missing or invalid: expected the name of a provider in the configuration",
            )
            .into());
        }
        if !self.forwarder.may_forward() {
            return Ok(self.find_here(request).await);
        }
        let (found, searched) = deadline.run(self.find_reachable(request)).await?;
        let known: BTreeSet<_> = found.messages.iter().map(|message| &message.provider_id).collect();
        if !provider_ids.iter().all(|id| known.contains(id)) {
            searched?;
        }
        Ok(found)
    }

    /// Returns the matches in the reachable shards, and an error if some shard could not be searched.
    pub(crate) async fn find_reachable(
        &self,
        request: &pb::FindMessagesRequest,
    ) -> (pb::FindMessagesResponse, Result<(), QueryError>) {
        let here = async { Ok(self.find_here(request).await) };
        let parts = self
            .forwarder
            .query_known_leaders(
                CallDeadline::after(2 * SEARCH_MAX),
                request,
                here,
                method!(MessageServiceClient::find),
            )
            .await;
        let found = combine(parts.into_iter().filter_map(|part| part.result.ok()));
        let searched = self.forwarder.check_searched(|shard| found.shards.contains(&shard.0));
        (found, searched)
    }

    async fn find_here(&self, request: &pb::FindMessagesRequest) -> pb::FindMessagesResponse {
        let now = self.clock.now();
        let request = Arc::new(request.clone());
        let searches = self.customers.led().into_iter().map(|served| {
            let request = Arc::clone(&request);
            let search = move |records: &dyn Records| {
                let mut found = Vec::new();
                for id in &request.provider_ids {
                    // The rows of an erased customer stay until they expire.
                    if let Some((customer, send)) = send_for_provider_id(records, &request.provider, id, now)?
                        && has_customer(records, &customer)?
                    {
                        found.push(pb::FoundMessage {
                            provider_id: id.clone(),
                            customer_id: customer.to_string(),
                            message_id: send.to_string(),
                        });
                    }
                }
                Ok(found)
            };
            async move {
                let messages = timeout(SEARCH_MAX, served.read(search)).await.ok()?.ok()?;
                Some(pb::FindMessagesResponse { messages, shards: vec![served.shard.0] })
            }
        });
        combine(join_all(searches).await.into_iter().flatten())
    }
}

fn combine(parts: impl Iterator<Item = pb::FindMessagesResponse>) -> pb::FindMessagesResponse {
    let mut messages = BTreeMap::new();
    let mut shards = Vec::new();
    for part in parts {
        messages.extend(part.messages.into_iter().map(|message| (message.provider_id.clone(), message)));
        shards.extend(part.shards);
    }
    pb::FindMessagesResponse { messages: messages.into_values().collect(), shards }
}
