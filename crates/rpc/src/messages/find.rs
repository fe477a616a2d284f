//! Messages by the ids that their provider gave them: each shard knows its own.

use baton_ports::gateway::FoundSends;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;

use super::MessageService;
use crate::deadline::Deadline;
use crate::forward::fan_out::{Whom, whole};
use crate::forward::method;
use crate::request::{check_workspace, wrong};
use crate::status::Failure;

impl MessageService {
    pub(super) async fn find_within(
        &self,
        request: &pb::FindMessagesRequest,
        deadline: Deadline,
    ) -> Result<pb::FindMessagesResponse, Failure> {
        let pb::FindMessagesRequest { workspace, provider, provider_ids } = request.clone();
        check_workspace(workspace)?;
        if provider.is_empty() || provider.contains(char::is_control) {
            return Err(wrong("provider", "is none: write its name in the configuration").into());
        }
        let here = async {
            let FoundSends { sends, shards } = deadline.bound(self.messages.find(provider, provider_ids)).await??;
            let messages = sends.into_iter().map(|(provider_id, (customer, send))| pb::FoundMessage {
                provider_id,
                customer_id: customer.to_string(),
                message_id: send.to_string(),
            });
            Ok(pb::FindMessagesResponse {
                messages: messages.collect(),
                shards: shards.into_iter().map(|shard| shard.0).collect(),
            })
        };
        if !self.way.forwards() {
            return here.await;
        }
        let mut all = pb::FindMessagesResponse::default();
        for part in whole(
            self.way.ask_each(Whom::Leaders, deadline, request, here, method!(MessageServiceClient::find)).await?,
        )? {
            all.messages.extend(part.messages);
            all.shards.extend(part.shards);
        }
        self.way.check_searched(|shard| all.shards.contains(&shard.0))?;
        Ok(all)
    }
}
