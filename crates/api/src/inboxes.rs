//! `baton.v1.InboxService`: in-app inboxes. An inbox key identifies the customer, and every node that handles the call
//! verifies it.

pub(crate) mod keys;

use std::sync::Arc;
use std::time::Duration;

use baton_customer::CustomerCommand;
use baton_model::access::{AccessRequirement, Role};
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::ids::SendId;
use baton_model::inbox::{DISMISSED, DISMISSED_ID, InboxMessage, InboxPosition};
use baton_model::redaction::SignedLinks;
use baton_model::send::{MessageStatus, OutboundMessage};
use baton_model::text_id::CustomerId;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::clock::Clock;
use baton_ports::errors::{InboxKeyError, QueryError};
use baton_ports::events::{EventIngester, EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::inbox::InboxError;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field, parse_customer_id};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::{RpcError, grpc_response};
use baton_storage::records::{erasures, rebuilds};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::inbox_service_client::InboxServiceClient;
use baton_wire::pb::v1::inbox_service_server::InboxService as _;
use baton_wire::{fields, instant};
use baton_worker::customers::LocalCustomers;
use futures::future::try_join_all;
use jiff::Timestamp;
use tonic::{Request, Response, Status};

use self::keys::{InboxGrant, InboxKeys};
use crate::events::LocalEvents;
use baton_rpc::forward::ALIAS_HOPS_MAX;
use baton_rpc::status::merged_into;
use tonic::Extensions;
use tonic::metadata::MetadataValue;

/// The most bytes of a request, which needs no API key. It is enough to name every message of an inbox three times.
pub(crate) const REQUEST_BYTES_MAX: usize = 16 * 1024;

/// The default and the maximum lifetime of an inbox key.
const LIFETIME_DEFAULT: Duration = Duration::from_hours(24);
const LIFETIME_MAX: Duration = Duration::from_hours(30 * 24);

/// The metadata key under which a forwarding node names the inbox's customer, because the inbox key may name an alias.
const PRIMARY_KEY: &str = "baton-customer-bin";

/// The most actions that are queued for a customer at once. This leaves room in the queue for events.
const ACTIONS_AT_ONCE: usize = 16;

type InboxItem = (OutboundMessage, InboxMessage, InboxPosition);

pub(crate) struct InboxService {
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) keys: InboxKeys,
    pub(crate) events: Arc<LocalEvents>,
    pub(crate) links: SignedLinks,
    pub(crate) forwarder: Forwarder,
}

/// What a customer does with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum InboxAction {
    /// Marks the message as `opened`.
    Seen,
    /// Marks the message as `clicked`.
    Clicked,
    /// Removes the message from the inbox.
    Dismissed,
}

#[baton_macros::grpc_service]
impl pb::inbox_service_server::InboxService for InboxService {
    async fn create_key(&self, request: Request<pb::CreateInboxKeyRequest>) -> Result<Response<pb::InboxKey>, Status> {
        grpc_response(async {
            let pass = request.extensions().get::<Arc<AdmittedCall>>().cloned();
            let may_ingest = AdmittedCall::allows(&request, AccessRequirement::OneOf(&[Role::Ingest]));
            let pb::CreateInboxKeyRequest { workspace, customer_id, lifetime_seconds, preferences } =
                request.into_inner();
            check_workspace(workspace)?;
            let lifetime =
                if lifetime_seconds == 0 { LIFETIME_DEFAULT } else { Duration::from_secs(lifetime_seconds.into()) };
            if lifetime > LIFETIME_MAX {
                return Err(
                    invalid_field("lifetime_seconds", format!("must be at most {}", LIFETIME_MAX.as_secs())).into()
                );
            }
            if preferences && !may_ingest {
                return Err(invalid_field("preferences", "needs an API key that also has the role `ingest`").into());
            }
            let issuer = pass.as_deref().and_then(AdmittedCall::secret);
            let (inbox_key, end) = self.keys.issue(&parse_customer_id(&customer_id)?, lifetime, issuer, preferences)?;
            Ok(pb::InboxKey { inbox_key, expire_time: Some(instant::to_pb(end)) })
        })
        .await
    }

    async fn list(&self, request: Request<pb::ListInboxRequest>) -> Result<Response<pb::Inbox>, Status> {
        self.update(
            request
                .map(|read_request| pb::UpdateInboxRequest { inbox_key: read_request.inbox_key, ..Default::default() }),
        )
        .await
    }

    async fn update(&self, request: Request<pb::UpdateInboxRequest>) -> Result<Response<pb::Inbox>, Status> {
        let InboxGrant { customer, has_links, issued_at, .. } =
            self.keys.verify(&request.get_ref().inbox_key).map_err(RpcError::InboxKey)?;
        let here = |request, customer| async move {
            if self.is_erased_since(&customer, issued_at).await? {
                return Ok(pb::Inbox::default());
            }
            let inbox = self.apply_and_list(customer, has_links, parse_actions(&request)?).await?;
            let messages: Vec<pb::InboxMessage> = inbox.into_iter().map(to_pb).collect();
            Ok(pb::Inbox { unseen_count: messages.iter().map(|message| u32::from(!message.seen)).sum(), messages })
        };
        if !self.forwarder.may_forward() {
            let primary = request.metadata().get_bin(PRIMARY_KEY).and_then(|id| id.to_bytes().ok());
            let primary = primary.and_then(|id| CustomerId::new(str::from_utf8(&id).ok()?).ok());
            return grpc_response(here(request.into_inner(), primary.unwrap_or(customer))).await;
        }
        let (metadata, _, message) = request.into_parts();
        let mut customer = customer;
        for _ in 0..ALIAS_HOPS_MAX {
            let there = |channel, mut request: Request<_>| {
                request.metadata_mut().insert_bin(PRIMARY_KEY, MetadataValue::from_bytes(customer.as_str().as_bytes()));
                method!(InboxServiceClient::update)(channel, request)
            };
            let request = Request::from_parts(metadata.clone(), Extensions::default(), message.clone());
            let reply = self.forwarder.serve_on_customer_leader(customer.clone(), request, here, there).await;
            let Some(primary) = reply.as_ref().err().and_then(merged_into) else { return reply };
            customer = primary;
        }
        Err(RpcError::from(QueryError::Merging).into())
    }
}

impl InboxService {
    /// Returns the customer whose preferences an inbox key opens.
    pub(crate) async fn preferences_owner(&self, key: &str) -> Result<CustomerId, InboxError> {
        let grant = self.keys.verify(key).map_err(|error| match error {
            InboxKeyError::StaleKeyList => InboxError::Unavailable,
            error => InboxError::Key(error.to_string()),
        })?;
        if !grant.has_preferences {
            return Err(InboxError::Key(
                "this key opens only the inbox: create one with `preferences: true`".to_owned(),
            ));
        }
        let customer = grant.customer.clone();
        let list = &self.events.list;
        list.catch_up().await.map_err(|_| InboxError::Unavailable)?;
        let erasure = list.read(move |records, hasher| rebuilds::tombstone_copy(records, hasher.erasure_id(&customer)));
        let erasure = erasure.await.map_err(|_| InboxError::Unavailable)?;
        if erasure.is_some_and(|tombstone| tombstone.erased_at > grant.issued_at) {
            return Err(InboxError::Key("this key is no longer valid: create a new one".to_owned()));
        }
        Ok(grant.customer)
    }

    /// Applies the customer's actions, and returns the resulting inbox, newest first. An unknown customer has an empty
    /// inbox.
    async fn apply_and_list(
        &self,
        customer: CustomerId,
        has_links: bool,
        mut actions: Vec<(SendId, InboxAction)>,
    ) -> Result<Vec<InboxItem>, QueryError> {
        let before = self.read_inbox(&customer, has_links).await?;
        let is_news = |send: &OutboundMessage, action| {
            status_after(action).is_none_or(|status| send.reached_at(status).is_none())
        };
        actions.retain(|(id, action)| before.iter().any(|(send, ..)| send.id == *id && is_news(send, *action)));
        actions.sort_unstable();
        actions.dedup();
        if actions.is_empty() {
            return Ok(before);
        }
        for some in actions.chunks(ACTIONS_AT_ONCE) {
            try_join_all(some.iter().map(|(send, action)| self.apply_action(customer.clone(), *send, *action))).await?;
        }
        self.read_inbox(&customer, has_links).await
    }

    /// A key from before an erasure does not open the inbox of a customer who has the same id afterwards.
    async fn is_erased_since(&self, customer: &CustomerId, issued_at: Timestamp) -> Result<bool, QueryError> {
        let Ok(id) = self.events.list.hasher().map(|hasher| hasher.erasure_id(customer)) else { return Ok(false) };
        let tombstone =
            self.customers.served_for(customer)?.read_applied(move |records| erasures::tombstone(records, id)).await?;
        Ok(tombstone.is_some_and(|tombstone| tombstone.erased_at > issued_at))
    }

    async fn read_inbox(&self, customer: &CustomerId, has_links: bool) -> Result<Vec<InboxItem>, QueryError> {
        let known = match self.customers.customer(customer).await {
            Err(QueryError::NotFound { .. }) => return Ok(Vec::new()),
            // Somebody else may be using that browser.
            Err(QueryError::Merged { .. }) if customer.is_visitor() => return Ok(Vec::new()),
            known => known?,
        };
        let mut items = known.sections().ledger.inbox();
        // Hide expired messages, because retention may take some weeks to delete them.
        let now = self.clock.now();
        let retention = self.customers.settings().history_retention;
        items.retain(|(.., position)| position.is_shown(now) && now.duration_since(position.released_at) <= retention);
        items.reverse();
        if !has_links {
            for (_, message, _) in &mut items {
                self.links.hide(&mut message.title);
                self.links.hide(&mut message.text);
            }
        }
        Ok(items)
    }

    async fn apply_action(&self, customer: CustomerId, send: SendId, action: InboxAction) -> Result<(), QueryError> {
        if let Some(status) = status_after(action) {
            let at = self.clock.now();
            let detail = String::new();
            return self
                .customers
                .execute(
                    customer,
                    CustomerCommand::Report {
                        send,
                        status,
                        at,
                        detail,
                        attempted: true,
                        provider: String::new(),
                        spares_profile: false,
                        by_machine: None,
                    },
                )
                .await;
        }
        match self
            .events
            .ingest(vec![IngestEvent { customer, event: dismissal_event(send) }], ParkedEventPolicy::Retry)
            .await
            .pop()
        {
            Some(EventOutcome::Accepted(_) | EventOutcome::Duplicate(_)) => Ok(()),
            _ => Err(QueryError::Unknown),
        }
    }
}

/// Returns the status that an action gives the message, if any.
fn status_after(action: InboxAction) -> Option<MessageStatus> {
    match action {
        InboxAction::Seen => Some(MessageStatus::Opened),
        InboxAction::Clicked => Some(MessageStatus::Clicked),
        InboxAction::Dismissed => None,
    }
}

fn dismissal_event(send: SendId) -> Event {
    Event {
        message_id: format!("dismissed-{send}").parse().expect("the id is valid"),
        former_message_id: None,
        origin: Some(EventOrigin::Recipient),
        kind: EventKind::Track,
        name: DISMISSED.parse().expect("the name is valid"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: [(DISMISSED_ID.to_owned(), Value::String(send.to_string()))].into_iter().collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}

fn parse_actions(request: &pb::UpdateInboxRequest) -> Result<Vec<(SendId, InboxAction)>, RequestError> {
    let lists = [
        ("seen", &request.seen, InboxAction::Seen),
        ("clicked", &request.clicked, InboxAction::Seen),
        ("clicked", &request.clicked, InboxAction::Clicked),
        ("dismissed", &request.dismissed, InboxAction::Dismissed),
    ];
    let all = lists.into_iter().flat_map(|(field, ids, action)| ids.iter().map(move |id| (field, id, action)));
    all.map(|(field, id, action)| Ok((id.parse().map_err(|error| invalid_field(field, error))?, action))).collect()
}

pub(crate) fn to_pb((send, InboxMessage { title, text, data }, position): InboxItem) -> pb::InboxMessage {
    let data = data.to_fields();
    pb::InboxMessage {
        id: send.id.to_string(),
        channel: send.kind.channel.to_string(),
        time: send.counted_at().map(instant::to_pb),
        title,
        text,
        data: Some(fields::to_pb(&data)),
        data_json: fields::exact_text(&data),
        expire_time: position.expires_at.map(instant::to_pb),
        seen: send.reached_at(MessageStatus::Opened).is_some(),
    }
}
