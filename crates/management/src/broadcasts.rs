//! `baton.v1.BroadcastService`. A pause is the journey's kill switch, and a cancellation is a publish.

mod progress;
mod report;

use std::sync::Arc;

use baton_api::not_found::no_journey;
use baton_control::definitions::requests::{ApplyRequest, BroadcastAction, DeleteSelection};
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_journey::document::DocumentKind;
use baton_journey::journey::Journey;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_model::text_id::JourneyId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CALL_TIMEOUT_MAX;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, invalid_field, validate_reason};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::broadcast_service_client::BroadcastServiceClient;
use futures::FutureExt;
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;
use crate::journeys::rows::remove_examples;

pub(crate) struct BroadcastService(pub(crate) DefinitionService);

#[baton_macros::grpc_service]
impl pb::broadcast_service_server::BroadcastService for BroadcastService {
    async fn list(
        &self,
        request: Request<pb::ListBroadcastsRequest>,
    ) -> Result<Response<pb::ListBroadcastsResponse>, Status> {
        grpc_response(async {
            let pb::ListBroadcastsRequest { workspace, id } = request.into_inner();
            check_workspace(workspace)?;
            let broadcasts = if id.is_empty() {
                self.0.journeys.broadcasts().await
            } else {
                vec![self.0.journeys.broadcast(&self.find(&id).await?).await]
            };
            let zone = self.0.journeys.customers.calendar().zone.iana_name().unwrap_or("UTC").to_owned();
            Ok(pb::ListBroadcastsResponse { broadcasts, zone, currency: self.currency() })
        })
        .await
    }

    async fn get_report(
        &self,
        request: Request<pb::GetBroadcastReportRequest>,
    ) -> Result<Response<pb::BroadcastReport>, Status> {
        grpc_response(async {
            check_workspace(request.get_ref().workspace)?;
            let deadline = self.0.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
            let mut report = self.report(deadline, request.get_ref()).boxed().await?;
            if AdmittedCall::key_without_read(&request).is_some() {
                report.figures.iter_mut().for_each(remove_examples);
            }
            Ok(report)
        })
        .await
    }

    async fn pause(
        &self,
        request: Request<pb::ChangeBroadcastRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Broadcast>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, request| self.pause_here(request, by).boxed();
        self.0.forwarder.serve_long_call_on_system_leader(request, here, method!(BroadcastServiceClient::pause)).await
    }

    async fn resume(
        &self,
        request: Request<pb::ChangeBroadcastRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Broadcast>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, request| self.resume_here(request, by).boxed();
        self.0.forwarder.serve_long_call_on_system_leader(request, here, method!(BroadcastServiceClient::resume)).await
    }

    async fn cancel(
        &self,
        request: Request<pb::ChangeBroadcastRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Broadcast>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, request| self.cancel_here(request, by).boxed();
        self.0.forwarder.serve_long_call_on_system_leader(request, here, method!(BroadcastServiceClient::cancel)).await
    }
}

impl BroadcastService {
    async fn pause_here(
        &self,
        request: pb::ChangeBroadcastRequest,
        by: &AuditActor,
    ) -> Result<pb::Broadcast, RpcError> {
        let journey = self.find(&request.id).await?;
        let since = self.0.clock.now();
        let pause = SendingPause { by: by.owner()?, reason: validate_reason(request.reason)?, since, until: None };
        self.set_kill_switch(&journey.id, Some(pause), by).await?;
        Ok(self.0.journeys.broadcast(&journey).await)
    }

    async fn resume_here(
        &self,
        request: pb::ChangeBroadcastRequest,
        by: &AuditActor,
    ) -> Result<pb::Broadcast, RpcError> {
        let journey = self.find(&request.id).await?;
        let is_paused = self.0.journeys.pause_of(&journey.id).is_some();
        if !is_paused && !self.is_published(&journey.id) {
            return Err(no_journey(&self.0.definitions.newest(), &journey.id).into());
        }
        // Even if it changes nothing, this waits until every shard has a correction that was just published.
        self.0.publish(apply_request(&journey.id, BroadcastAction::Resume, by)).await?;
        if is_paused {
            self.set_kill_switch(&journey.id, None, by).await?;
        }
        Ok(self.0.journeys.broadcast(&journey).await)
    }

    async fn cancel_here(
        &self,
        request: pb::ChangeBroadcastRequest,
        by: &AuditActor,
    ) -> Result<pb::Broadcast, RpcError> {
        let journey = self.find(&request.id).await?;
        let known = self.0.journeys.broadcast(&journey).await;
        if known.state == progress::FINISHED {
            return Err(invalid_field(
                "id",
                format!("broadcast `{}` has finished, so there is nothing to cancel", journey.id),
            )
            .into());
        }
        // A deletion may have let the enrolments of a cancelled broadcast continue.
        if known.state == progress::CANCELLED && known.progress.is_some_and(|progress| progress.waiting == 0) {
            return Ok(known);
        }
        let mut request = apply_request(&journey.id, BroadcastAction::Cancel, by);
        if !self.is_published(&journey.id) {
            request.delete = DeleteSelection::Named(vec![(DocumentKind::Journey.to_string(), journey.id.to_string())]);
            request.exit = true;
        }
        self.0.publish(request).await?;
        Ok(self.0.journeys.broadcast(&journey).await)
    }

    /// Returns the newest version of a broadcast, even if it has been deleted.
    async fn find(&self, id: &str) -> Result<Arc<Journey>, RpcError> {
        let id = JourneyId::new(id).map_err(|error| invalid_field("id", error))?;
        let (_, journey) = self.0.journeys.journey_at(id, None).await?;
        if journey.entry.broadcast().is_none() {
            return Err(invalid_field(
                "id",
                format!("`{}` is not a broadcast: pause other journeys with a kill switch", journey.id),
            )
            .into());
        }
        Ok(journey)
    }

    fn currency(&self) -> String {
        baton_jobs::string_or_empty(
            self.0.definitions.newest().current().revenue.as_ref().map(|revenue| &revenue.currency),
        )
    }

    fn is_published(&self, id: &JourneyId) -> bool {
        self.0.definitions.newest().current().journeys.contains_key(id)
    }

    async fn set_kill_switch(
        &self,
        id: &JourneyId,
        pause: Option<SendingPause>,
        by: &AuditActor,
    ) -> Result<(), RpcError> {
        let call = AuditedCall::new(format!("broadcast {} {id}", if pause.is_some() { "pause" } else { "resume" }), by);
        let now = self.0.clock.now();
        let set = |placing: &mut TopologyUpdate| {
            placing.set_kill_switch(&KillSwitchScope::Journey(id.clone()), pause, now);
            Ok(())
        };
        self.0.system.administer(call, set).await?;
        self.0.system.refresh().await.map_err(ClusterError::unavailable)?;
        Ok(())
    }
}

fn apply_request(id: &JourneyId, action: BroadcastAction, by: &AuditActor) -> ApplyRequest {
    ApplyRequest { broadcast: Some((id.clone(), action)), wait: true, by: by.clone(), ..ApplyRequest::default() }
}
