//! Fits a classifier to uploaded examples, and tries it on a text.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_api::events::labels::Labeller;
use baton_jobs::blocking;
use baton_jobs::models::{FitOutcome, LearnedModel};
use baton_jobs::unknown_id_error;
use baton_journey::classifier::{ClassifierDefinition, LABELS_MAX, check_label};
use baton_learning::classifier::embedding::{self, ExampleSums, LabelSimilarity};
use baton_learning::classifier::{LabellingConfig, TrainingExample, is_clearly_better, train};
use baton_learning::fit::FitQuality;
use baton_learning::{Fit, FitTable};
use baton_model::email_reply::strip_quotations;
use baton_ports::errors::QueryError;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use tokio::time::Instant;

use super::ModelService;

/// The most examples times labels. The time of a fit grows with both.
const WORK_MAX: usize = 5_000_000;

impl ModelService {
    pub(super) async fn train_here(&self, request: pb::TrainRequest) -> Result<pb::FitModelResponse, RpcError> {
        let library = self.store().newest();
        let classifier = self.classifier(&request.id)?;
        let model = LearnedModel::find(library.current(), &request.id)?;
        let examples = parse_examples(request.examples, &classifier.labelling)?;
        let mut fit = Box::new(Fit { observations: examples.len() as u64, ..model.next_fit() });
        let by_embeddings = self.fit_embeddings(&examples, &classifier).await?;
        let is_required =
            classifier.labelling.descriptions.as_ref().is_some_and(|descriptions| descriptions.is_required);
        let learn = move || {
            let table;
            (table, fit.quality) = match (train(examples, &classifier.labelling), by_embeddings) {
                (Ok((words, quality)), other)
                    if other
                        .as_ref()
                        .is_none_or(|(_, other)| !is_required && is_clearly_better(&quality[0], other[0].fit)) =>
                {
                    (FitTable::Classifier(words), quality)
                }
                (words, Some((examples, quality))) => {
                    fit.embedding_model = Some(examples.model.name.clone());
                    (FitTable::Embeddings { examples, fallback: words.ok().map(|(words, _)| words) }, quality)
                }
                (words, None) => {
                    return FitOutcome::TooLittleData(words.err().map_or_default(|error| error.to_string()));
                }
            };
            FitOutcome::WithTable { fit, table: table.encode() }
        };
        let fitted = blocking(learn).await?;
        self.models.submit(&model, fitted).await
    }

    async fn fit_embeddings(
        &self,
        examples: &[TrainingExample],
        classifier: &Arc<ClassifierDefinition>,
    ) -> Result<Option<(ExampleSums, Vec<FitQuality>)>, RpcError> {
        let descriptions = classifier
            .labelling
            .descriptions
            .as_ref()
            .filter(|descriptions| descriptions.is_required || self.embeddings.is_configured());
        let Some(descriptions) = descriptions.filter(|_| examples.iter().any(|example| !example.labels.is_empty()))
        else {
            return Ok(None);
        };
        let sample = embedding::sample(examples);
        let texts: Vec<_> = sample.iter().map(|example| example.text.as_str()).collect();
        let baton_jobs::embeddings::TextEmbeddings { described, embeddings } = self
            .embeddings
            .embed(&texts, descriptions)
            .await
            .map_err(|cause| QueryError::FailedPrecondition { reason: cause.to_string() })?;
        let cases: Vec<_> = sample.into_iter().zip(embeddings).collect();
        let classifier = Arc::clone(classifier);
        Ok(Some(
            blocking(move || {
                embedding::train(&cases, &classifier.labelling, &described.embeddings, described.model.clone())
            })
            .await?,
        ))
    }

    pub(super) async fn classify_here(&self, request: &pb::ClassifyRequest) -> Result<pb::ClassifyResponse, RpcError> {
        let classifier = self.classifier(&request.id)?;
        let labeller = Labeller::load(self.store(), &request.id, &classifier.labelling).await?;
        let result = labeller
            .label(&[strip_quotations(&request.text)], Some(&self.embeddings), Instant::now())
            .await
            .pop()
            .unwrap_or_default();
        let labels = result.labels.into_iter().map(|given| pb::GivenLabel {
            name: given.label,
            words: given.words,
            similarity: given.similarity.map(|LabelSimilarity { value, runner_up, runner_up_value }| {
                pb::LabelSimilarity { value, runner_up, runner_up_value }
            }),
        });
        Ok(pb::ClassifyResponse {
            fit: result.fit,
            labels: labels.collect(),
            embedding_model: result.model.unwrap_or_default(),
            fallback_reason: baton_jobs::string_or_empty(result.fallback),
        })
    }

    fn classifier(&self, id: &str) -> Result<Arc<ClassifierDefinition>, RpcError> {
        let library = self.store().newest();
        let all = &library.current().classifiers;
        let known: Vec<_> = all.keys().map(baton_model::text_id::ClassifierId::as_str).collect();
        Ok(all.get(id).cloned().ok_or_else(|| unknown_id_error("classifier", id, &known))?)
    }
}

/// The examples, or what is wrong with the first bad one.
fn parse_examples(
    uploaded: Vec<pb::Example>,
    labelling: &LabellingConfig,
) -> Result<Vec<TrainingExample>, RequestError> {
    let mut examples = Vec::new();
    let mut names = BTreeSet::new();
    for (pb::Example { text, labels, line }, position) in uploaded.into_iter().zip(1..) {
        let bad = |message: String| {
            invalid_field("examples", format!("line {}: {message}", if line > 0 { line } else { position }))
        };
        let labels: BTreeSet<_> = labels.into_iter().collect();
        if text.trim().is_empty() {
            return Err(bad("the text is empty: remove the example".to_owned()));
        }
        if labelling.is_exclusive && labels.len() > 1 {
            return Err(bad(
                "the classifier is `exclusive`: give one label at most, and write `_` for a space in it".to_owned()
            ));
        }
        for label in &labels {
            check_label(label).map_err(|error| bad(error.to_string()))?;
            if !labelling.phrases.is_empty() && !labelling.phrases.contains_key(label) {
                return Err(bad(format!("the classifier has no label `{label}`: correct it, or add it to `labels`")));
            }
            names.insert(label.clone());
        }
        if names.len() > LABELS_MAX {
            return Err(bad(format!("there are more than {LABELS_MAX} labels: combine some")));
        }
        examples.push(TrainingExample {
            labels,
            text: Some(strip_quotations(&text)).filter(|own| !own.is_empty()).unwrap_or(text),
        });
    }
    if examples.len() * names.len() > WORK_MAX {
        return Err(invalid_field(
            "examples",
            format!("are too many for {} labels: upload at most {}", names.len(), WORK_MAX / names.len()),
        ));
    }
    Ok(examples)
}
