//! Describes each model: what is in effect, and its latest fits.

use baton_control::definitions::requests::DocumentView;
use baton_jobs::models::publishing::{FITS_MAX, proposals_of};
use baton_jobs::models::{AdaptiveSplit, LearnedModel, ModelKind};
use baton_jobs::string_or_empty;
use baton_journey::score::ScorePrediction;
use baton_learning::fit::FitQuality;
use baton_learning::{Fit, FitTable, to_share};
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::proposal::OPEN;

use super::ModelService;

impl ModelService {
    pub(super) async fn list_here(&self, only: &str) -> Result<pb::ListModelsResponse, RpcError> {
        let library = self.store().newest();
        let proposals = self.store().proposals().await?;
        let mut models = Vec::new();
        let all = if only.is_empty() {
            LearnedModel::all(library.current())
        } else {
            vec![LearnedModel::find(library.current(), only)?]
        };
        for model in all {
            let fits = self.store().fits(model.id.as_str(), FITS_MAX).await?;
            let open = proposals_of(&model, &proposals).into_iter().find(|proposal| proposal.state == OPEN);
            models.push(pb::Model {
                id: model.id.to_string(),
                kind: model.kind().to_owned(),
                every: string_or_empty(model.fit_interval().map(|every| every.short_form())),
                is_automatic: model.is_automatic(),
                fits: fits.iter().filter_map(|(view, document)| Some(summary(view, document.fit()?))).collect(),
                proposal: open.map_or(0, |proposal| proposal.number),
                ..match model.learner {
                    ModelKind::Split(adaptive) => split(&model, adaptive),
                    ModelKind::Engagement => engagement(&model),
                    ModelKind::Score(prediction) => score(&model, prediction),
                    ModelKind::Classifier(classifier)
                        if classifier.labelling.descriptions.is_some() && self.embeddings.is_configured() =>
                    {
                        self.with_table(&model, "its descriptions and word lists").await?
                    }
                    ModelKind::Classifier(_) => self.with_table(&model, "its word lists").await?,
                    ModelKind::Recommender(_) => self.with_table(&model, "the items in its `fallback`").await?,
                }
            });
        }
        Ok(pb::ListModelsResponse { models })
    }

    async fn with_table(&self, model: &LearnedModel<'_>, fallback: &str) -> Result<pb::Model, RpcError> {
        let table = self.store().table_in_effect(model.id.as_str()).await?;
        Ok(match (table.as_ref().map(|(_, table)| &**table), model.learner) {
            (Some(FitTable::Classifier(learned)), ModelKind::Classifier(_)) => pb::Model {
                labels: learned.labels.iter().map(|it| (it.name.clone(), it.examples)).collect(),
                ..Default::default()
            },
            (Some(FitTable::Embeddings { examples, .. }), ModelKind::Classifier(_)) => pb::Model {
                labels: examples.labels.iter().map(|(name, (count, _))| (name.clone(), *count)).collect(),
                embedding_model: examples.model.name.clone(),
                ..Default::default()
            },
            (Some(FitTable::Recommender(_)), ModelKind::Recommender(_)) => pb::Model::default(),
            _ => pb::Model { fallback: fallback.to_owned(), ..Default::default() },
        })
    }
}

fn summary(view: &DocumentView, fit: &Fit) -> pb::FitSummary {
    let quality = |FitQuality { metric, fit, baseline, baseline_method, cases }| pb::FitQuality {
        metric,
        fit,
        baseline,
        baseline_method,
        cases,
    };
    pb::FitSummary {
        number: fit.number,
        version: view.version.0,
        publish_time: Some(instant::to_pb(view.published_at)),
        observations: fit.observations,
        quality: fit.quality.iter().cloned().map(quality).collect(),
    }
}

fn engagement(model: &LearnedModel<'_>) -> pb::Model {
    let Some((_, fit)) = model.definitions.engagement() else {
        return pb::Model { fallback: "each customer's own history".to_owned(), ..Default::default() };
    };
    let channels = fit.channels.iter().map(|(channel, rate)| (channel.to_string(), to_share(*rate))).collect();
    pb::Model { hours: fit.hours.iter().copied().map(to_share).collect(), channels, ..Default::default() }
}

fn split(model: &LearnedModel<'_>, AdaptiveSplit { journey, split, .. }: AdaptiveSplit<'_>) -> pb::Model {
    let fit = split.fit(model.definitions);
    let mut weights = Vec::new();
    let stops = split.stops(fit);
    for group in split.learn().into_iter().flat_map(|learn| &learn.by).map(Some).chain([None]) {
        let learned = split.learned_weights(fit, group).unwrap_or_default();
        for (index, (variant, weight)) in split.variants.iter().zip(split.weights(fit, group)).enumerate() {
            let own = learned.get(index).filter(|learned| learned.segment.as_ref() == group);
            weights.push(pb::VariantWeight {
                segment: string_or_empty(group),
                variant: variant.id.clone(),
                weight,
                units: own.map_or(0, |own| own.units),
                outcome: own.map(|own| own.outcome),
                chance_best: own.map(|own| own.chance_best),
                stopped: string_or_empty(
                    stops.iter().find(|stop| stop.variant == variant.id).map(|stop| stop.reason()),
                ),
            });
        }
    }
    let fallback = string_or_empty(split.learned_weights(fit, None).is_none().then_some("the weights in the document"));
    pb::Model { journey: journey.id.to_string(), fallback, weights, ..Default::default() }
}

fn score(model: &LearnedModel<'_>, prediction: &ScorePrediction) -> pb::Model {
    let learned = prediction.points(model.fit());
    let signals = learned.into_iter().flat_map(|_| &model.definitions.scores[model.id.as_str()].rule.signals);
    let fallback = if model.fit().is_some() {
        "no points, because the score has changed since its last fit, so rules on it are false"
    } else {
        "no points yet, so rules on the score are false"
    };
    pb::Model {
        fallback: string_or_empty(learned.is_none().then_some(fallback)),
        signals: signals.map(|it| pb::SignalPoints { name: it.name.clone(), points: it.points }).collect(),
        ..Default::default()
    }
}
