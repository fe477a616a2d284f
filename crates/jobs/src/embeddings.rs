//! This node's use of the embeddings endpoint: its deadline, the cached embeddings of the classifiers' label
//! descriptions, and health warnings.
//!
//! After a timeout, events skip the endpoint until a background check gets a response in time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use baton_config::EmbeddingsConfig;
use baton_control::definitions::DefinitionStore;
use baton_learning::classifier::embedding::{Embedding, LabelDescriptions, ModelIdentity, normalised};
use baton_learning::fit::FitTable;
use baton_model::printable::one_line;
use baton_providers::embeddings::{EmbeddingsClient, EmbeddingsError};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::lock;

/// Small models take 512 tokens, and refuse a longer text.
const TEXT_CHARS_MAX: usize = 500;

/// With the probe text that identifies the model, a request has 32 texts, which is the limit of some servers.
const TEXTS_PER_REQUEST: usize = 31;

/// How often new descriptions and a failing endpoint are checked, and how often a working endpoint is.
const RETRY_EVERY: Duration = Duration::from_secs(2);
const CHECK_EVERY: Duration = Duration::from_mins(1);

/// How long an upload of examples waits in all for an endpoint that answers 429, and how long without `Retry-After`.
const THROTTLED_MAX: Duration = Duration::from_mins(2);
const THROTTLED_PAUSE: Duration = Duration::from_secs(1);

/// For how long health mentions that a text was labelled without the endpoint.
const FALLBACK_SHOWN_FOR: Duration = Duration::from_mins(10);

/// The endpoint, if one is configured.
pub struct EmbeddingsEndpoint {
    client: Result<EmbeddingsClient, EmbeddingsUnavailableError>,
    deadline: Duration,
    definitions: Arc<DefinitionStore>,
    state: Mutex<EndpointState>,
}

/// The embeddings of the published descriptions.
#[derive(Default, Clone)]
pub struct DescriptionEmbeddings {
    /// The model that made them.
    pub model: ModelIdentity,
    /// The embeddings, by description.
    pub embeddings: BTreeMap<String, Embedding>,
}

/// The embeddings of texts and of a classifier's descriptions, all from one model.
#[derive(Default)]
pub struct TextEmbeddings {
    /// Those of the descriptions.
    pub described: Arc<DescriptionEmbeddings>,
    /// Those of the texts, in their order.
    pub embeddings: Vec<Embedding>,
}

/// Why texts are labelled by their words instead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EmbeddingsUnavailableError {
    /// There is no endpoint.
    #[error("no embeddings endpoint is configured: set `embeddings.url`, or give the classifier `embeddings: false`")]
    NotConfigured,
    /// The endpoint missed this deadline.
    #[error(
        "the embeddings endpoint did not answer within {0:?}: give it more capacity, or raise `embeddings.timeout_ms`"
    )]
    Slow(Duration),
    /// The request failed.
    #[error(transparent)]
    Failed(#[from] EmbeddingsError),
    /// The examples were embedded by the model of this name.
    #[error(
        "the embeddings endpoint now serves another model than `{0}`: serve that one, or upload the examples again"
    )]
    OtherModel(String),
}

#[derive(Default)]
struct EndpointState {
    described: Arc<DescriptionEmbeddings>,
    /// Events skip the endpoint while this is set.
    outage: Option<EmbeddingsUnavailableError>,
    last_fallback: Option<(Instant, EmbeddingsUnavailableError)>,
    warnings: Vec<String>,
}

impl EmbeddingsEndpoint {
    /// Creates the client without making a request.
    pub fn new(config: &EmbeddingsConfig, definitions: Arc<DefinitionStore>) -> Self {
        let client = config
            .url
            .as_ref()
            .ok_or(EmbeddingsUnavailableError::NotConfigured)
            .and_then(|url| Ok(EmbeddingsClient::new(url, &config.model, config.api_key.clone())?));
        Self { client, deadline: Duration::from_millis(config.timeout_ms.into()), definitions, state: Mutex::default() }
    }

    /// Whether there is an endpoint.
    pub fn is_configured(&self) -> bool {
        self.client.is_ok()
    }

    /// Embeds as many of the texts, from the first, as the deadline of events that arrived at `since` allows. If that
    /// is not all, it also returns why.
    pub async fn embed_within_deadline(
        &self,
        texts: &[&str],
        descriptions: &LabelDescriptions,
        since: Instant,
    ) -> (TextEmbeddings, Option<EmbeddingsUnavailableError>) {
        let mut finished = TextEmbeddings::default();
        let outage = lock(&self.state).outage.clone();
        let result = match outage {
            Some(outage) => Err(outage),
            None => timeout_at(since + self.deadline, self.embed_more(texts, descriptions, &mut finished))
                .await
                .unwrap_or(Err(EmbeddingsUnavailableError::Slow(self.deadline))),
        };
        if let Err(error) = &result {
            let mut state = lock(&self.state);
            state.last_fallback = Some((Instant::now(), error.clone()));
            // An error status or a slow batch may be specific to these texts, so the next background check decides
            // whether there is an outage.
            let has_status = matches!(
                error,
                EmbeddingsUnavailableError::Failed(EmbeddingsError::Status(_) | EmbeddingsError::Throttled(_))
            );
            if texts.len() == 1 && !has_status {
                state.outage = Some(error.clone());
            }
        }
        (finished, result.err())
    }

    /// Embeds all of the texts, and waits while the endpoint limits the rate.
    pub async fn embed(
        &self,
        texts: &[&str],
        descriptions: &LabelDescriptions,
    ) -> Result<TextEmbeddings, EmbeddingsUnavailableError> {
        let mut finished = TextEmbeddings::default();
        let mut waited = Duration::ZERO;
        loop {
            match self.embed_more(texts, descriptions, &mut finished).await {
                Err(error @ EmbeddingsUnavailableError::Failed(EmbeddingsError::Throttled(after))) => {
                    let pause = after.unwrap_or_default().max(THROTTLED_PAUSE);
                    waited = waited.saturating_add(pause);
                    if waited > THROTTLED_MAX {
                        return Err(error);
                    }
                    sleep(pause).await;
                }
                result => return result.map(|()| finished),
            }
        }
    }

    /// Adds the texts that `finished` lacks, one request after the other.
    async fn embed_more(
        &self,
        texts: &[&str],
        descriptions: &LabelDescriptions,
        finished: &mut TextEmbeddings,
    ) -> Result<(), EmbeddingsUnavailableError> {
        for some in texts[finished.embeddings.len()..].chunks(TEXTS_PER_REQUEST) {
            let (model, embeddings) = self.request(some).await?;
            if finished.embeddings.is_empty() {
                let described = descriptions.texts().map(String::as_str).collect();
                finished.described = self.embed_descriptions(model, described).await?;
            } else {
                check_model(&finished.described.model, &model)?;
            }
            finished.embeddings.extend(embeddings);
        }
        Ok(())
    }

    /// Returns the warnings about the endpoint for the cluster's health report.
    pub fn warnings(&self) -> Vec<String> {
        lock(&self.state).warnings.clone()
    }

    /// Checks the endpoint while a classifier needs it, and embeds new descriptions before an event has to wait for
    /// them.
    pub async fn keep_checking(self: Arc<Self>) {
        let mut due = Instant::now();
        loop {
            let library = self.definitions.newest();
            let users: Vec<_> = library
                .current()
                .classifiers
                .iter()
                .filter_map(|(id, classifier)| Some((id.as_str(), classifier.labelling.descriptions.as_ref()?)))
                .collect();
            let texts: BTreeSet<_> =
                users.iter().flat_map(|(_, descriptions)| descriptions.texts()).map(String::as_str).collect();
            let is_current = {
                let state = lock(&self.state);
                state.outage.is_none()
                    && state.last_fallback.as_ref().is_none_or(|(at, _)| at.elapsed() > 2 * RETRY_EVERY)
                    && state.described.embeddings.keys().eq(&texts)
            };
            if !users.is_empty() && (!is_current || due <= Instant::now()) {
                let outage = self.check(texts).await.err();
                lock(&self.state).outage = outage;
                due = Instant::now() + CHECK_EVERY;
            }
            let mut warnings = Vec::new();
            for (id, _) in users {
                warnings.extend(self.warning(id).await);
            }
            lock(&self.state).warnings = warnings;
            sleep(RETRY_EVERY).await;
        }
    }

    async fn check(&self, texts: BTreeSet<&str>) -> Result<(), EmbeddingsUnavailableError> {
        Arc::make_mut(&mut lock(&self.state).described).embeddings.retain(|text, _| texts.contains(text.as_str()));
        let (model, _) = timeout(self.deadline, self.request(&[]))
            .await
            .unwrap_or(Err(EmbeddingsUnavailableError::Slow(self.deadline)))?;
        self.embed_descriptions(model, texts).await.map(drop)
    }

    async fn warning(&self, id: &str) -> Option<String> {
        let table = self.definitions.table_in_effect(id).await.ok().flatten();
        let state = lock(&self.state);
        let other_model = match table.as_ref().map(|(_, table)| &**table) {
            Some(FitTable::Classifier(_)) => return None,
            Some(FitTable::Embeddings { examples, .. }) => check_model(&examples.model, &state.described.model).err(),
            _ => None,
        };
        if let Some(cause) = state.outage.clone().or(other_model) {
            return Some(format!("classifier {id} labels only by words, because {cause}"));
        }
        let (_, cause) = state.last_fallback.as_ref().filter(|(at, _)| at.elapsed() < FALLBACK_SHOWN_FOR)?;
        Some(format!("classifier {id} may have labelled recent texts only by words, because {cause}"))
    }

    /// Embeds those of the descriptions that this model has not embedded yet.
    async fn embed_descriptions(
        &self,
        model: ModelIdentity,
        texts: BTreeSet<&str>,
    ) -> Result<Arc<DescriptionEmbeddings>, EmbeddingsUnavailableError> {
        let mut described = Arc::clone(&lock(&self.state).described);
        let is_same = described.model.is_same(&model);
        let missing: Vec<_> =
            texts.into_iter().filter(|text| !is_same || !described.embeddings.contains_key(*text)).collect();
        if is_same && missing.is_empty() {
            return Ok(described);
        }
        let (answering, embeddings) = self.request(&missing).await?;
        check_model(&model, &answering)?;
        if !is_same {
            described = Arc::new(DescriptionEmbeddings { model, embeddings: BTreeMap::new() });
        }
        Arc::make_mut(&mut described).embeddings.extend(missing.into_iter().map(str::to_owned).zip(embeddings));
        lock(&self.state).described = Arc::clone(&described);
        Ok(described)
    }

    /// Embeds the texts. Each request includes the probe text, so that a change of model is always noticed.
    async fn request(&self, texts: &[&str]) -> Result<(ModelIdentity, Vec<Embedding>), EmbeddingsUnavailableError> {
        let client = self.client.as_ref().map_err(Clone::clone)?;
        let mut first = None;
        let mut all = Vec::new();
        loop {
            let some = texts[all.len()..].iter().take(TEXTS_PER_REQUEST).chain([&ModelIdentity::PROBE]);
            let some: Vec<String> = some.map(|text| text.trim().chars().take(TEXT_CHARS_MAX).collect()).collect();
            let (name, vectors) = client.embed(&some).await?;
            all.extend(
                vectors.into_iter().map(normalised).collect::<Option<Vec<_>>>().ok_or(EmbeddingsError::Malformed)?,
            );
            let model = ModelIdentity { name: one_line(&name, 200), probe: all.pop().unwrap_or_default() };
            check_model(first.get_or_insert_with(|| model.clone()), &model)?;
            if all.len() == texts.len() {
                return Ok((model, all));
            }
        }
    }
}

/// Fails unless the embeddings of both models can be compared.
pub fn check_model(expected: &ModelIdentity, answering: &ModelIdentity) -> Result<(), EmbeddingsUnavailableError> {
    if expected.is_same(answering) {
        Ok(())
    } else {
        Err(EmbeddingsUnavailableError::OtherModel(expected.name.clone()))
    }
}
