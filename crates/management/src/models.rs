//! `baton.v1.ModelService`. The fitting itself is in `baton-jobs`.

mod classifiers;
mod listing;
mod recommenders;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::definitions::requests::{ApplyReport, ApplyRequest};
use baton_jobs::embeddings::EmbeddingsEndpoint;
use baton_jobs::models::{FitBackend, LearnedModel, ModelFitter};
use baton_ports::errors::DefinitionsError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::method;
use baton_rpc::request::check_workspace;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use futures::future::BoxFuture;
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;

pub(crate) struct ModelService {
    pub(crate) publisher: DefinitionService,
    pub(crate) models: Arc<ModelFitter>,
    pub(crate) embeddings: Arc<EmbeddingsEndpoint>,
}

#[baton_macros::grpc_service]
impl pb::model_service_server::ModelService for ModelService {
    async fn list(&self, request: Request<pb::ListModelsRequest>) -> Result<Response<pb::ListModelsResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, request: pb::ListModelsRequest| async move { self.list_here(&request.id).await };
        self.publisher
            .forwarder
            .serve_long_call_on_system_leader(request, here, method!(ModelServiceClient::list))
            .await
    }

    async fn fit(&self, request: Request<pb::FitModelRequest>) -> Result<Response<pb::FitModelResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |deadline, request: pb::FitModelRequest| async move {
            self.models
                .check_guardrails(deadline, &LearnedModel::find(self.store().newest().current(), &request.id)?)
                .await?;
            let library = self.store().newest();
            let model = LearnedModel::find(library.current(), &request.id)?;
            self.models.submit(&model, self.models.fit_model(deadline, &model).await?).await
        };
        self.publisher.forwarder.serve_long_call_on_system_leader(request, here, method!(ModelServiceClient::fit)).await
    }

    async fn restore(
        &self,
        request: Request<pb::RestoreFitRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::FitModelResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, pb::RestoreFitRequest { id, number, .. }| async move {
            let library = self.store().newest();
            self.models.restore_fit(&LearnedModel::find(library.current(), &id)?, number, by.clone()).await
        };
        self.publisher
            .forwarder
            .serve_long_call_on_system_leader(request, here, method!(ModelServiceClient::restore))
            .await
    }

    async fn count_engagement(
        &self,
        request: Request<pb::CountEngagementRequest>,
    ) -> Result<Response<pb::EngagementCounts>, Status> {
        grpc_response(async {
            check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
            let forwarder = &self.publisher.forwarder;
            self.models
                .count(
                    forwarder,
                    forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?,
                    request.get_ref(),
                )
                .await
        })
        .await
    }

    async fn count_signals(
        &self,
        request: Request<pb::CountSignalsRequest>,
    ) -> Result<Response<pb::SignalCounts>, Status> {
        grpc_response(async {
            check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
            let forwarder = &self.publisher.forwarder;
            self.models
                .count_patterns(
                    forwarder,
                    forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?,
                    request.get_ref(),
                )
                .await
        })
        .await
    }

    async fn sample_baskets(
        &self,
        request: Request<pb::SampleBasketsRequest>,
    ) -> Result<Response<pb::Baskets>, Status> {
        grpc_response(async {
            check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
            let forwarder = &self.publisher.forwarder;
            self.models
                .sample(
                    forwarder,
                    forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?,
                    request.get_ref(),
                )
                .await
        })
        .await
    }

    async fn recommend(
        &self,
        request: Request<pb::RecommendRequest>,
    ) -> Result<Response<pb::RecommendResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        if request.get_ref().customer_id.is_empty() || !request.get_ref().item_ids.is_empty() {
            return grpc_response(self.recommend_here(request.into_inner(), None)).await;
        }
        let here = |request, customer| self.recommend_here(request, Some(customer));
        self.publisher.forwarder.serve_for_customer(request, here, method!(ModelServiceClient::recommend)).await
    }

    async fn train(&self, request: Request<pb::TrainRequest>) -> Result<Response<pb::FitModelResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_, request| self.train_here(request);
        self.publisher
            .forwarder
            .serve_long_call_on_system_leader(request, here, method!(ModelServiceClient::train))
            .await
    }

    async fn classify(&self, request: Request<pb::ClassifyRequest>) -> Result<Response<pb::ClassifyResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        grpc_response(self.classify_here(request.get_ref())).await
    }
}

impl ModelService {
    fn store(&self) -> &Arc<DefinitionStore> {
        &self.publisher.definitions
    }
}

impl FitBackend for DefinitionService {
    fn stats<'a>(
        &'a self,
        deadline: CallDeadline,
        request: &'a pb::StatsRequest,
    ) -> BoxFuture<'a, Result<pb::StatsResponse, RpcError>> {
        Box::pin(self.journeys.stats_across_shards(deadline, request))
    }

    fn publish(&self, request: ApplyRequest) -> BoxFuture<'_, Result<ApplyReport, DefinitionsError>> {
        Box::pin(self.publish(request))
    }

    fn check_disk(&self) -> Result<(), DefinitionsError> {
        self.check_disk()
    }
}
