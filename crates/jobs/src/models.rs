//! Fits models to the counts of the shards, and publishes or proposes the resulting *fits* (learned parameters). This
//! runs on the leader of the system group.

mod engagement;

pub mod publishing;
mod recommenders;
mod schedule;
mod scores;
pub mod splits;

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::definitions::requests::{ApplyReport, ApplyRequest};
use baton_journey::classifier::ClassifierDefinition;
use baton_journey::definitions::Definitions;
use baton_journey::journey::Journey;
use baton_journey::recommender::RecommenderDefinition;
use baton_journey::score::ScorePrediction;
use baton_journey::step::split::{SplitAdaptation, SplitStep};
use baton_learning::Fit;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{FitId, StepId};
use baton_ports::errors::{DefinitionsError, QueryError};
use baton_rpc::deadline::CallDeadline;
use baton_rpc::forward::Forwarder;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::LocalCustomers;
use futures::future::BoxFuture;
use jiff::Timestamp;

use crate::unknown_id_error;

/// What fitting needs of the services.
pub trait FitBackend: Send + Sync {
    /// The statistics of all shards.
    fn stats<'a>(
        &'a self,
        deadline: CallDeadline,
        request: &'a pb::StatsRequest,
    ) -> BoxFuture<'a, Result<pb::StatsResponse, RpcError>>;

    /// Publishes documents.
    fn publish(&self, request: ApplyRequest) -> BoxFuture<'_, Result<ApplyReport, DefinitionsError>>;

    /// Fails while the disk is almost full.
    fn check_disk(&self) -> Result<(), DefinitionsError>;
}

/// Fits the models of the published documents.
pub struct ModelFitter {
    /// The customers on this node.
    pub customers: Arc<LocalCustomers>,
    /// Reaches the customers on other nodes.
    pub forwarder: Forwarder,
    /// Statistics and publishing.
    pub backend: Box<dyn FitBackend>,
    /// When the schedule last fitted each model on this node, even without a result.
    pub attempts: tokio::sync::Mutex<BTreeMap<FitId, Timestamp>>,
}

/// A model that Baton learns, as one version of the documents defines it.
#[derive(Clone)]
pub struct LearnedModel<'d> {
    /// Its id.
    pub id: FitId,
    /// The documents.
    pub definitions: &'d Definitions,
    /// Its kind and settings.
    pub learner: ModelKind<'d>,
}

/// A kind of model, with its settings.
#[derive(Clone, Copy)]
#[expect(missing_docs, reason = "each variant is the kind of that name")]
pub enum ModelKind<'d> {
    Split(AdaptiveSplit<'d>),
    Engagement,
    Score(&'d ScorePrediction),
    Classifier(&'d ClassifierDefinition),
    Recommender(&'d RecommenderDefinition),
}

/// A split that learns or has guardrails.
#[derive(Clone, Copy)]
pub struct AdaptiveSplit<'d> {
    /// Its journey.
    pub journey: &'d Journey,
    step: &'d StepId,
    /// Its variants.
    pub split: &'d SplitStep,
    adaptation: &'d SplitAdaptation,
}

/// The result of fitting a model.
#[expect(missing_docs, reason = "each variant describes its fields")]
pub enum FitOutcome {
    /// A fit, and whether it differs enough from what is in effect to be worth a scheduled publish.
    New { fit: Box<Fit>, is_different: bool },
    /// A fit, and the encoded table that it will refer to.
    WithTable { fit: Box<Fit>, table: Vec<u8> },
    /// There is too little data. The string says what is missing.
    TooLittleData(String),
    /// The split only has guardrails.
    NotLearning,
}

impl ModelFitter {
    fn store(&self) -> &Arc<DefinitionStore> {
        &self.customers.definitions
    }

    /// Computes a new fit, without publishing it.
    pub async fn fit_model(&self, deadline: CallDeadline, model: &LearnedModel<'_>) -> Result<FitOutcome, RpcError> {
        match model.learner {
            ModelKind::Split(split) => Box::pin(self.fit_split(deadline, model, split)).await,
            ModelKind::Score(prediction) => Box::pin(self.fit_score(deadline, model, prediction)).await,
            ModelKind::Recommender(_) => Box::pin(self.fit_recommender(deadline, model)).await,
            ModelKind::Classifier(_) => Err(invalid_field(
                "id",
                format!("is a classifier, which learns from examples: run `baton model upload {} FILE`", model.id),
            )
            .into()),
            ModelKind::Engagement => Box::pin(self.fit_engagement(deadline, model)).await,
        }
    }
}

impl<'d> LearnedModel<'d> {
    /// The models that the documents of a version use, by id.
    pub fn all(definitions: &'d Definitions) -> Vec<Self> {
        let mut all = Vec::new();
        for journey in definitions.journeys.values() {
            all.extend(journey.splits().filter_map(|(step, split)| {
                let adaptation = split.adaptation.as_deref()?;
                let learner = ModelKind::Split(AdaptiveSplit { journey, step, split, adaptation });
                Some(Self { id: adaptation.id.clone(), definitions, learner })
            }));
        }
        let engagement = engagement::journeys_using(definitions)
            .next()
            .map(|_| (baton_learning::engagement::ID, ModelKind::Engagement));
        let scores = definitions
            .scores
            .iter()
            .filter_map(|(id, it)| Some((id.as_str(), ModelKind::Score(it.prediction.as_ref()?))));
        let classifiers = definitions.classifiers.iter().map(|(id, it)| (id.as_str(), ModelKind::Classifier(it)));
        let recommenders = definitions.recommenders.iter().map(|(id, it)| (id.as_str(), ModelKind::Recommender(it)));
        let others = engagement.into_iter().chain(scores).chain(classifiers).chain(recommenders);
        all.extend(others.filter_map(|(id, learner)| Some(Self { id: FitId::new(id).ok()?, definitions, learner })));
        all.sort_by(|one, other| one.id.cmp(&other.id));
        all
    }

    /// The model with that id.
    pub fn find(definitions: &'d Definitions, id: &str) -> Result<Self, QueryError> {
        let all = Self::all(definitions);
        let known: Vec<_> = all.iter().map(|model| model.id.as_str()).collect();
        all.iter().find(|model| model.id.as_str() == id).cloned().ok_or_else(|| unknown_id_error("model", id, &known))
    }

    fn split(&self) -> Option<AdaptiveSplit<'d>> {
        if let ModelKind::Split(split) = self.learner { Some(split) } else { None }
    }

    /// The time between its fits, if it learns.
    pub fn fit_interval(&self) -> Option<CalendarSpan> {
        match self.learner {
            ModelKind::Split(adaptive) => adaptive.split.learn().map(|learn| learn.every),
            ModelKind::Engagement => Some(engagement::fit_interval()),
            ModelKind::Score(prediction) => Some(prediction.every),
            ModelKind::Classifier(_) => None,
            ModelKind::Recommender(recommender) => Some(recommender.every),
        }
    }

    /// Whether its fits are published without an approval.
    pub fn is_automatic(&self) -> bool {
        match self.learner {
            ModelKind::Split(adaptive) => adaptive.split.learn().is_some_and(|learn| learn.is_automatic),
            ModelKind::Engagement => false,
            ModelKind::Score(prediction) => prediction.is_automatic,
            ModelKind::Classifier(classifier) => classifier.is_automatic,
            ModelKind::Recommender(recommender) => recommender.is_automatic,
        }
    }

    /// Its kind, as the API calls it.
    pub fn kind(&self) -> &'static str {
        match self.learner {
            ModelKind::Split(_) => "split",
            ModelKind::Engagement => "engagement",
            ModelKind::Score(_) => "score",
            ModelKind::Classifier(_) => "classifier",
            ModelKind::Recommender(_) => "recommender",
        }
    }

    /// Its latest fit, which may not match its documents.
    pub fn fit(&self) -> Option<&'d Fit> {
        self.definitions.fits.get(&self.id).map(Arc::as_ref)
    }

    /// Its next fit, which has not learned anything yet.
    pub fn next_fit(&self) -> Fit {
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
            embedding_model: None,
        }
    }

    /// Returns the document name of the model's fit.
    fn name(&self) -> String {
        format!("Fit/{}", self.id)
    }
}
