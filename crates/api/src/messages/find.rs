//! Messages by the ids that their provider gave them: each shard knows its own.

use std::collections::BTreeMap;

use baton_ports::record_store::Records;
use baton_rpc::deadline::Deadline;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, wrong};
use baton_rpc::status::Failure;
use baton_storage::records::{has_customer, send_of};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;

use super::MessageService;

impl MessageService {
    pub(super) async fn find_within(
        &self,
        request: &pb::FindMessagesRequest,
        deadline: Deadline,
    ) -> Result<pb::FindMessagesResponse, Failure> {
        let pb::FindMessagesRequest { workspace, provider, provider_ids } = request.clone();
        check_workspace(workspace)?;
        if provider.is_empty() || provider.contains(char::is_control) {
            return Err(wrong(
                "provider",
                "is missing or invalid: expected the name of a provider in the configuration",
            )
            .into());
        }
        let merge = |parts: Vec<pb::FindMessagesResponse>| {
            let mut all = pb::FindMessagesResponse::default();
            for part in parts {
                all.messages.extend(part.messages);
                all.shards.extend(part.shards);
            }
            self.forwarder.check_searched(|shard| all.shards.contains(&shard.0))?;
            Ok(all)
        };
        let here = self.find_here(provider, provider_ids);
        self.forwarder.ask_leaders(deadline, request, here, method!(MessageServiceClient::find), merge).await
    }

    async fn find_here(&self, provider: String, ids: Vec<String>) -> Result<pb::FindMessagesResponse, Failure> {
        let (mut sends, mut shards, now) = (BTreeMap::new(), Vec::new(), self.clock.now());
        for served in self.customers.led() {
            let (provider, ids) = (provider.clone(), ids.clone());
            let search = move |records: &dyn Records| {
                let mut found = Vec::new();
                for id in ids {
                    // The rows of an erased customer stay until they expire.
                    if let Some(send) = send_of(records, &provider, &id, now)?
                        && has_customer(records, &send.0)?
                    {
                        found.push((id, send));
                    }
                }
                Ok(found)
            };
            sends.extend(served.read(search).await?);
            shards.push(served.shard.0);
        }
        let messages = sends.into_iter().map(|(provider_id, (customer, send))| pb::FoundMessage {
            provider_id,
            customer_id: customer.to_string(),
            message_id: send.to_string(),
        });
        Ok(pb::FindMessagesResponse { messages: messages.collect(), shards })
    }
}
