//! `baton.v1.FanOutService`. The leader of the system group answers all calls, and [runs](runner) the fan-outs.

pub(crate) mod runner;
pub(crate) mod store;

use std::time::Duration;

use baton_model::customer_set::CustomerSet;
use baton_model::event::{Event, EventKind, FAN_OUT};
use baton_model::taxonomy::text_or_number;
use baton_model::value::Value;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{RequestError, invalid_field, parse_customer_set};
use baton_rpc::status::RpcError;
use baton_wire::event::CustomerEvent;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::fan_out_service_client::FanOutServiceClient;
use tokio::time::{Instant, timeout_at};
use tonic::{Request, Response, Status};

use self::store::{CANCELLED, FanOutStore, RUNNING};

/// How long `Start` waits, so that the caller of a small fan-out gets its result and warnings.
const START_WAIT: Duration = Duration::from_secs(1);

/// The most ended fan-outs in a list.
const LISTED_MAX: usize = 100;

pub(crate) struct FanOutService {
    pub(crate) store: FanOutStore,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::fan_out_service_server::FanOutService for FanOutService {
    async fn start(&self, request: Request<pb::StartFanOutRequest>) -> Result<Response<pb::FanOut>, Status> {
        let here = |request| self.start_here(request);
        self.forwarder.serve_on_system_leader(request, here, method!(FanOutServiceClient::start)).await
    }

    async fn get(&self, request: Request<pb::FanOutRequest>) -> Result<Response<pb::FanOut>, Status> {
        let here = |pb::FanOutRequest { id }| async move { self.store.update(&id, |_| {}).await };
        self.forwarder.serve_on_system_leader(request, here, method!(FanOutServiceClient::get)).await
    }

    async fn list(
        &self,
        request: Request<pb::ListFanOutsRequest>,
    ) -> Result<Response<pb::ListFanOutsResponse>, Status> {
        let here = |_| async { Ok(pb::ListFanOutsResponse { fan_outs: self.store.list(LISTED_MAX).await? }) };
        self.forwarder.serve_on_system_leader(request, here, method!(FanOutServiceClient::list)).await
    }

    async fn cancel(&self, request: Request<pb::FanOutRequest>) -> Result<Response<pb::FanOut>, Status> {
        let here = |pb::FanOutRequest { id }| async move {
            self.store.update(&id, |status| self.store.end(status, CANCELLED)).await
        };
        self.forwarder.serve_on_system_leader(request, here, method!(FanOutServiceClient::cancel)).await
    }
}

impl FanOutService {
    async fn start_here(&self, request: pb::StartFanOutRequest) -> Result<pb::FanOut, RpcError> {
        let set = parse_customer_set(&request.list, &request.group_id)?;
        let event = parse_event(request.event, &set)?;
        let end = Instant::now() + START_WAIT;
        let mut writes = self.store.system.group().applied();
        let (mut status, warning) = self.store.start(set, event).await?;
        while status.state == RUNNING && matches!(timeout_at(end, writes.changed()).await, Ok(Ok(()))) {
            status = self.store.read(&status.id).await?.map_or(status, |(newer, _)| newer);
        }
        status.warnings.extend(warning);
        Ok(status)
    }
}

/// Parses an event that is the same for all members. It must not set their traits, such as one email address for all.
fn parse_event(event: Option<pb::Event>, set: &CustomerSet) -> Result<Event, RequestError> {
    let invalid = |message: &str| invalid_field("event", message);
    let event = event.ok_or_else(|| invalid("is required: set its `message_id`, `type` and `name`"))?;
    if !event.customer_id.is_empty() || !event.anonymous_id.is_empty() {
        return Err(invalid("must not name a customer, because every member gets it"));
    }
    let parsed = CustomerEvent::try_from(pb::Event { customer_id: "member".to_owned(), ..event });
    let mut event = parsed.map_err(|error| invalid_field("event", error))?.event;
    match (event.kind, set) {
        (EventKind::Track, _) if event.traits.is_empty() => {}
        (EventKind::Group, CustomerSet::Group(id)) => match event.properties.get("group_id") {
            None => event.properties = event.properties.with("group_id", Value::from(id.as_str())),
            Some(stated) if text_or_number(&stated).as_deref() == Some(id) => {}
            Some(_) => return Err(invalid("`properties.group_id` names another group: remove it")),
        },
        _ => return Err(invalid("expected a track event without traits, or a group event with `group_id`")),
    }
    if let Some(field) = ["device", "locale", "timezone"].into_iter().find(|field| event.context.contains(field)) {
        return Err(invalid(&format!("`context.{field}` would change the profile of every member: remove it")));
    }
    // The origin is set for each member, because the stored fan-out may be read by a node of the last release.
    Ok(Event { context: event.context.with(FAN_OUT, Value::Bool(true)), origin: None, ..event })
}
