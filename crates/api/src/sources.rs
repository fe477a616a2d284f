//! `baton.v1.SourceService`: the status of event sources, merged from all nodes, and local dry runs of a payload.

pub mod activity;
pub mod batch;
mod dry_run;
pub mod status;
mod strangers;

use std::sync::Arc;
use std::time::Duration;

use baton_control::definitions::DefinitionStore;
use baton_control::source_credentials::SourceCredentials;
use baton_jobs::unknown_id_error;
use baton_journey::definitions::Definitions;
use baton_model::text_id::SourceId;
use baton_ports::clock::Clock;
use baton_ports::errors::QueryError;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, parse_optional_id};
use baton_rpc::status::grpc_response;
use baton_source::Source;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::source_service_client::SourceServiceClient;
use baton_worker::customers::LocalCustomers;
use tonic::{Request, Response, Status};

use self::activity::SourceActivity;
use crate::customers::CustomerService;

/// How long another node may take to report the status of its sources.
const PEER_CALL_MAX: Duration = Duration::from_secs(2);

/// Reports on event sources.
pub struct SourceService {
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) credentials: Arc<SourceCredentials>,
    pub(crate) activity: Arc<SourceActivity>,
    /// Finds customers by address.
    pub(crate) finder: CustomerService,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::source_service_server::SourceService for SourceService {
    async fn list(
        &self,
        request: Request<pb::ListSourcesRequest>,
    ) -> Result<Response<pb::ListSourcesResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            check_workspace(request.get_ref().workspace)?;
            let only = parse_optional_id("source", &request.get_ref().source, SourceId::new)?;
            let here = async { Ok(deadline.run(self.list_here(only)).await??) };
            if !self.forwarder.may_forward() {
                return here.await;
            }
            let there = method!(SourceServiceClient::list);
            status::merge(
                self.forwarder.query_all_nodes(deadline.at_most(PEER_CALL_MAX), request.get_ref(), here, there).await,
            )
        })
        .await
    }

    async fn r#try(&self, request: Request<pb::TrySourceRequest>) -> Result<Response<pb::TrySourceResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            deadline.run(self.try_payload(request.into_inner())).await?
        })
        .await
    }
}

fn find_source<'a>(definitions: &'a Definitions, id: &SourceId) -> Result<&'a Arc<Source>, QueryError> {
    definitions.event_sources.get(id).ok_or_else(|| {
        let known: Vec<&str> = definitions.event_sources.keys().map(SourceId::as_str).collect();
        unknown_id_error("source", id.as_str(), &known)
    })
}
