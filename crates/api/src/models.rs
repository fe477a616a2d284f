//! `baton.v1.ModelService`. The leader of the system group fits models from what the shards count, and publishes or proposes the fits.

mod classifiers;
mod engagement;
mod listing;
mod publishing;
mod recommenders;
mod schedule;
mod scores;
mod splits;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_journey::classifier::Classifier;
use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_journey::recommender::Recommender;
use baton_journey::score::Prediction;
use baton_journey::step::split::{Adaptation, Split};
use baton_learning::Fit;
use baton_model::format::Format;
use baton_model::span::Span;
use baton_model::text_id::{FitId, StepId};
use baton_ports::errors::AskError;
use baton_rpc::deadline::{Deadline, WALK_MAX};
use baton_rpc::method;
use baton_rpc::request::{check_workspace, who, wrong};
use baton_rpc::status::{Failure, answer};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use tonic::{Request, Response, Status};

use crate::definitions::DefinitionService;
use crate::journeys::JourneyService;
use crate::missing::unknown;

pub(crate) struct ModelService {
    pub(crate) publisher: DefinitionService,
    /// Asks all nodes, also for a call that was forwarded to this one.
    pub(crate) journeys: JourneyService,
}

/// Something that Baton learns, as one version of the documents has it.
#[derive(Clone)]
struct Model<'d> {
    id: FitId,
    definitions: &'d Definitions,
    learner: Learner<'d>,
}

#[derive(Clone, Copy)]
enum Learner<'d> {
    Split(AdaptiveSplit<'d>),
    Engagement,
    Score(&'d Prediction),
    Classifier(&'d Classifier),
    Recommender(&'d Recommender),
}

#[derive(Clone, Copy)]
struct AdaptiveSplit<'d> {
    journey: &'d Journey,
    step: &'d StepId,
    split: &'d Split,
    adaptation: &'d Adaptation,
}

/// What fitting a model came to.
enum Fitted {
    /// A fit, and whether it differs enough from what is in effect to be worth a scheduled publish.
    New { fit: Box<Fit>, is_different: bool },
    /// A fit, and the encoded table that it is to name.
    WithTable { fit: Box<Fit>, table: Vec<u8> },
    /// What is missing.
    TooLittleData(String),
    /// The split only has guardrails.
    NotLearning,
}

#[baton_macros::grpc_service]
impl pb::model_service_server::ModelService for ModelService {
    async fn list(&self, request: Request<pb::ListModelsRequest>) -> Result<Response<pb::ListModelsResponse>, Status> {
        answer(async {
            let deadline = self.begin(request.get_ref().workspace, &request)?;
            let here = |request: pb::ListModelsRequest| async move { self.list_here(&request.id).await };
            self.publisher
                .forwarder
                .ask_system(deadline, request.into_inner(), here, method!(ModelServiceClient::list))
                .await
        })
        .await
    }

    async fn fit(&self, request: Request<pb::FitModelRequest>) -> Result<Response<pb::FitModelResponse>, Status> {
        answer(async {
            let deadline = self.begin(request.get_ref().workspace, &request)?;
            let here = |request: pb::FitModelRequest| async move {
                self.guard(deadline, &Model::named(self.store().newest().current(), &request.id)?).await?;
                let library = self.store().newest();
                let model = Model::named(library.current(), &request.id)?;
                self.submit(&model, self.fit_model(deadline, &model).await?).await
            };
            self.publisher
                .forwarder
                .ask_system(deadline, request.into_inner(), here, method!(ModelServiceClient::fit))
                .await
        })
        .await
    }

    async fn restore(&self, request: Request<pb::RestoreFitRequest>) -> Result<Response<pb::FitModelResponse>, Status> {
        answer(async {
            let deadline = self.begin(request.get_ref().workspace, &request)?;
            let here = |pb::RestoreFitRequest { id, number, by, .. }| async move {
                let library = self.store().newest();
                self.restore_fit(&Model::named(library.current(), &id)?, number, who(by)?).await
            };
            self.publisher
                .forwarder
                .ask_system(deadline, request.into_inner(), here, method!(ModelServiceClient::restore))
                .await
        })
        .await
    }

    async fn count_engagement(
        &self,
        request: Request<pb::CountEngagementRequest>,
    ) -> Result<Response<pb::EngagementCounts>, Status> {
        answer(async {
            self.begin(request.get_ref().workspace, &request)?;
            let forwarder = &self.publisher.forwarder;
            self.count(forwarder, forwarder.deadline_as_leader(request.metadata(), WALK_MAX)?, request.get_ref()).await
        })
        .await
    }

    async fn count_signals(
        &self,
        request: Request<pb::CountSignalsRequest>,
    ) -> Result<Response<pb::SignalCounts>, Status> {
        answer(async {
            self.begin(request.get_ref().workspace, &request)?;
            let forwarder = &self.publisher.forwarder;
            self.count_patterns(
                forwarder,
                forwarder.deadline_as_leader(request.metadata(), WALK_MAX)?,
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
        answer(async {
            self.begin(request.get_ref().workspace, &request)?;
            let forwarder = &self.publisher.forwarder;
            self.sample(forwarder, forwarder.deadline_as_leader(request.metadata(), WALK_MAX)?, request.get_ref()).await
        })
        .await
    }

    async fn recommend(
        &self,
        request: Request<pb::RecommendRequest>,
    ) -> Result<Response<pb::RecommendResponse>, Status> {
        self.begin(request.get_ref().workspace, &request)?;
        if request.get_ref().customer_id.is_empty() || !request.get_ref().item_ids.is_empty() {
            return answer(self.recommend_here(request.into_inner(), None)).await;
        }
        let here = |request, customer| self.recommend_here(request, Some(customer));
        self.publisher.forwarder.ask_owner(request, here, method!(ModelServiceClient::recommend)).await
    }

    async fn train(&self, request: Request<pb::TrainRequest>) -> Result<Response<pb::FitModelResponse>, Status> {
        answer(async {
            let (deadline, here) =
                (self.begin(request.get_ref().workspace, &request)?, |request| self.train_here(request));
            self.publisher
                .forwarder
                .ask_system(deadline, request.into_inner(), here, method!(ModelServiceClient::train))
                .await
        })
        .await
    }

    async fn classify(&self, request: Request<pb::ClassifyRequest>) -> Result<Response<pb::ClassifyResponse>, Status> {
        self.begin(request.get_ref().workspace, &request)?;
        answer(self.classify_here(request.get_ref())).await
    }
}

impl ModelService {
    fn store(&self) -> &Arc<DefinitionStore> {
        &self.publisher.definitions
    }

    /// Checks what all methods need, and gives the call's deadline.
    fn begin<Q>(&self, workspace: u32, request: &Request<Q>) -> Result<Deadline, Failure> {
        check_workspace(workspace)?;
        self.publisher.system.check_format(Format::LEARNING)?;
        Ok(Deadline::of(request.metadata(), WALK_MAX)?)
    }

    async fn fit_model(&self, deadline: Deadline, model: &Model<'_>) -> Result<Fitted, Failure> {
        match model.learner {
            Learner::Split(split) => Box::pin(self.fit_split(deadline, model, split)).await,
            Learner::Score(prediction) => Box::pin(self.fit_score(deadline, model, prediction)).await,
            Learner::Recommender(_) => Box::pin(self.fit_recommender(deadline, model)).await,
            Learner::Classifier(_) => Err(wrong(
                "id",
                format!("is a classifier, which learns from examples: run `baton model upload {} FILE`", model.id),
            )
            .into()),
            Learner::Engagement => Box::pin(self.fit_engagement(deadline, model)).await,
        }
    }
}

impl<'d> Model<'d> {
    /// The models that the documents of a version use, by id.
    fn all(definitions: &'d Definitions) -> Vec<Self> {
        let mut all = Vec::new();
        for journey in definitions.journeys.values() {
            all.extend(journey.splits().filter_map(|(step, split)| {
                let adaptation = split.adaptation.as_deref()?;
                let learner = Learner::Split(AdaptiveSplit { journey, step, split, adaptation });
                Some(Self { id: adaptation.id.clone(), definitions, learner })
            }));
        }
        let engagement =
            engagement::users(definitions).next().map(|_| (baton_learning::engagement::ID, Learner::Engagement));
        let scores = definitions
            .scores
            .iter()
            .filter_map(|(id, it)| Some((id.as_str(), Learner::Score(it.prediction.as_ref()?))));
        let classifiers = definitions.classifiers.iter().map(|(id, it)| (id.as_str(), Learner::Classifier(it)));
        let recommenders = definitions.recommenders.iter().map(|(id, it)| (id.as_str(), Learner::Recommender(it)));
        let others = engagement.into_iter().chain(scores).chain(classifiers).chain(recommenders);
        all.extend(others.filter_map(|(id, learner)| Some(Self { id: FitId::new(id).ok()?, definitions, learner })));
        all.sort_by(|one, other| one.id.cmp(&other.id));
        all
    }

    fn named(definitions: &'d Definitions, id: &str) -> Result<Self, AskError> {
        let all = Self::all(definitions);
        let known: Vec<_> = all.iter().map(|model| model.id.as_str()).collect();
        all.iter().find(|model| model.id.as_str() == id).cloned().ok_or_else(|| unknown("model", id, &known))
    }

    fn split(&self) -> Option<AdaptiveSplit<'d>> {
        if let Learner::Split(split) = self.learner { Some(split) } else { None }
    }

    /// The time between its fits, if it learns.
    fn every(&self) -> Option<Span> {
        match self.learner {
            Learner::Split(adaptive) => adaptive.split.learn().map(|learn| learn.every),
            Learner::Engagement => Some(engagement::every()),
            Learner::Score(prediction) => Some(prediction.every),
            Learner::Classifier(_) => None,
            Learner::Recommender(recommender) => Some(recommender.every),
        }
    }

    fn is_automatic(&self) -> bool {
        match self.learner {
            Learner::Split(adaptive) => adaptive.split.learn().is_some_and(|learn| learn.is_automatic),
            Learner::Engagement => false,
            Learner::Score(prediction) => prediction.is_automatic,
            Learner::Classifier(classifier) => classifier.is_automatic,
            Learner::Recommender(recommender) => recommender.is_automatic,
        }
    }

    /// Its kind, as the API calls it.
    fn kind(&self) -> &'static str {
        match self.learner {
            Learner::Split(_) => "split",
            Learner::Engagement => "engagement",
            Learner::Score(_) => "score",
            Learner::Classifier(_) => "classifier",
            Learner::Recommender(_) => "recommender",
        }
    }

    /// Its latest fit, which may not match its documents.
    fn fit(&self) -> Option<&'d Fit> {
        self.definitions.fits.get(&self.id).map(Arc::as_ref)
    }

    /// Its next fit, which has not learned anything yet.
    fn next_fit(&self) -> Fit {
        Fit {
            id: self.id.clone(),
            number: self.fit().map_or(0, |fit| fit.number) + 1,
            based_on: self.definitions.version.0,
            observations: 0,
            quality: Vec::new(),
            split: None,
            engagement: None,
            score: None,
            table: None,
        }
    }

    /// Its fit as a document is named.
    fn name(&self) -> String {
        format!("Fit/{}", self.id)
    }
}
