//! `baton.v1.InsightService`: reports that are computed from the statistics of all shards.

mod budgets;
pub(crate) mod conflicts;
mod earnings;
mod measures;
mod period;
mod segment_history;
mod trials;

use baton_rpc::deadline::{CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::request::check_workspace;
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};

use crate::journeys::JourneyService;

pub(crate) struct InsightService(pub(crate) JourneyService);

#[baton_macros::grpc_service]
impl pb::insight_service_server::InsightService for InsightService {
    async fn get_insights(&self, request: Request<pb::GetInsightsRequest>) -> Result<Response<pb::Insights>, Status> {
        let (metadata, _, request) = request.into_parts();
        grpc_response(async { self.earnings(self.check_request(&metadata, request.workspace)?, &request).await }).await
    }

    async fn get_measures(
        &self,
        request: Request<pb::GetMeasuresRequest>,
    ) -> Result<Response<pb::GetMeasuresResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        grpc_response(async { self.measures(self.check_request(&metadata, request.workspace)?, &request).await }).await
    }

    async fn get_segment_history(
        &self,
        request: Request<pb::GetSegmentHistoryRequest>,
    ) -> Result<Response<pb::SegmentHistory>, Status> {
        let (metadata, _, request) = request.into_parts();
        grpc_response(async { self.segment_history(self.check_request(&metadata, request.workspace)?, &request).await })
            .await
    }

    async fn get_trials(
        &self,
        request: Request<pb::GetTrialsRequest>,
    ) -> Result<Response<pb::GetTrialsResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        grpc_response(async { self.trials(self.check_request(&metadata, request.workspace)?, &request).await }).await
    }

    async fn list_event_names(
        &self,
        request: Request<pb::ListEventNamesRequest>,
    ) -> Result<Response<pb::ListEventNamesResponse>, Status> {
        let (metadata, _, request) = request.into_parts();
        grpc_response(async { self.0.event_names(self.check_request(&metadata, request.workspace)?).await }).await
    }

    async fn get_conflicts(
        &self,
        request: Request<pb::GetConflictsRequest>,
    ) -> Result<Response<pb::Conflicts>, Status> {
        let counts_withheld = AdmittedCall::key_without_read(&request).is_some() && !request.get_ref().files.is_empty();
        let (metadata, _, request) = request.into_parts();
        grpc_response(async {
            self.conflicts(self.check_request(&metadata, request.workspace)?, &request, counts_withheld).await
        })
        .await
    }
}

impl InsightService {
    /// Checks the workspace, and returns the call's deadline.
    fn check_request(&self, metadata: &MetadataMap, workspace: u32) -> Result<CallDeadline, RpcError> {
        check_workspace(workspace)?;
        self.0.forwarder.deadline_as_leader(metadata, SCAN_TIMEOUT_MAX)
    }
}
