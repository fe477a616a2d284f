//! `baton.v1.InboxService`. The key names the customer; each node on the way reads it anew.

use std::sync::Arc;
use std::time::Duration;

use baton_model::ids::SendId;
use baton_model::inbox::InboxMessage;
use baton_model::send::{MessageStatus, Send};
use baton_ports::gateway::{InboxAct, InboxHolder, Inboxes};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::inbox_service_client::InboxServiceClient;
use baton_wire::{fields, instant};
use tonic::{Request, Response, Status};

use crate::deadline::Deadline;
use crate::forward::{Way, method};
use crate::request::{RequestError, check_workspace, customer, wrong};
use crate::server::pass::Pass;
use crate::status::{Failure, answer};

/// The most bytes of a request, which anybody may send: each message of an inbox, named three times.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 * 1024;

/// For how long a key opens, unless somebody says, and at most.
const LIFETIME: Duration = Duration::from_hours(24);
const LIFETIME_MAX: Duration = Duration::from_hours(30 * 24);

/// The service.
pub(crate) struct InboxService {
    pub(crate) inboxes: Arc<dyn Inboxes>,
    pub(crate) way: Way,
}

#[tonic::async_trait]
impl pb::inbox_service_server::InboxService for InboxService {
    async fn create_key(&self, request: Request<pb::CreateInboxKeyRequest>) -> Result<Response<pb::InboxKey>, Status> {
        answer(async {
            let pass = request.extensions().get::<Arc<Pass>>().cloned();
            let pb::CreateInboxKeyRequest { workspace, customer_id, lifetime_seconds } = request.into_inner();
            check_workspace(workspace)?;
            let lifetime = if lifetime_seconds == 0 { LIFETIME } else { Duration::from_secs(lifetime_seconds.into()) };
            if lifetime > LIFETIME_MAX {
                return Err(wrong("lifetime_seconds", format!("write at most {}", LIFETIME_MAX.as_secs())).into());
            }
            let issuer = pass.as_deref().and_then(Pass::secret);
            let (inbox_key, end) = self.inboxes.key(&customer(&customer_id)?, lifetime, issuer)?;
            Ok(pb::InboxKey { inbox_key, expire_time: Some(instant::to_pb(end)) })
        })
        .await
    }

    async fn list(&self, request: Request<pb::ListInboxRequest>) -> Result<Response<pb::Inbox>, Status> {
        self.update(request.map(|asked| pb::UpdateInboxRequest { inbox_key: asked.inbox_key, ..Default::default() }))
            .await
    }

    async fn update(&self, request: Request<pb::UpdateInboxRequest>) -> Result<Response<pb::Inbox>, Status> {
        let InboxHolder { customer, has_links } =
            self.inboxes.holder(&request.get_ref().inbox_key).map_err(Failure::InboxKey)?;
        let here = |request, customer, deadline: Deadline| async move {
            let inbox =
                deadline.bound(self.inboxes.inbox(InboxHolder { customer, has_links }, acts(&request)?)).await??;
            let messages: Vec<pb::InboxMessage> = inbox.into_iter().map(to_pb).collect();
            Ok(pb::Inbox { unseen_count: messages.iter().map(|message| u32::from(!message.seen)).sum(), messages })
        };
        self.way.ask_leader_of(customer, request, here, method!(InboxServiceClient::update)).await
    }
}

fn acts(request: &pb::UpdateInboxRequest) -> Result<Vec<(SendId, InboxAct)>, RequestError> {
    let lists = [
        ("seen", &request.seen, InboxAct::Seen),
        ("clicked", &request.clicked, InboxAct::Seen),
        ("clicked", &request.clicked, InboxAct::Clicked),
        ("dismissed", &request.dismissed, InboxAct::Dismissed),
    ];
    let all = lists.into_iter().flat_map(|(field, ids, act)| ids.iter().map(move |id| (field, id, act)));
    all.map(|(field, id, act)| Ok((id.parse().map_err(|error| wrong(field, error))?, act))).collect()
}

fn to_pb((send, InboxMessage { title, text, data }): (Send, InboxMessage)) -> pb::InboxMessage {
    let data = data.to_fields();
    pb::InboxMessage {
        id: send.id.to_string(),
        channel: send.kind.channel.to_string(),
        time: send.counted_at().map(instant::to_pb),
        title,
        text,
        data: Some(fields::to_pb(&data)),
        data_json: fields::exact_text(&data),
        seen: send.reached(MessageStatus::Opened).is_some(),
    }
}
