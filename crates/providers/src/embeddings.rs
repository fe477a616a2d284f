//! A client of an OpenAI-compatible embeddings endpoint.

use std::time::Duration;

use reqwest::header::{CONTENT_TYPE, RETRY_AFTER};
use reqwest::{Client, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::Secret;
use crate::webhook::{client, read_bounded};

/// The timeout of one request. A caller may give up earlier.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// The allowed response size per input: enough for 4,096 dimensions in indented JSON.
const BYTES_PER_TEXT_MAX: usize = 160 << 10;

/// Requests embeddings from one endpoint and model.
pub struct EmbeddingsClient {
    client: Client,
    url: String,
    model: String,
    api_key: Option<Secret>,
}

/// Why there are no embeddings. It never quotes a response, which may repeat a customer's text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EmbeddingsError {
    /// No response came.
    #[error("cannot reach the embeddings endpoint: check `embeddings.url`")]
    Unreachable,
    /// The response has this status.
    #[error("the embeddings endpoint answered {0}: check `embeddings.url`, `model` and `api_key`, and its log")]
    Status(u16),
    /// The response is 429, perhaps with how long to wait.
    #[error(
        "the embeddings endpoint answered 429, too many requests: raise its rate limit or quota, or try again later"
    )]
    Throttled(Option<Duration>),
    /// The response does not contain one vector per input.
    #[error(
        "the embeddings endpoint did not answer with one vector for each text: check that `embeddings.url` is \
         OpenAI-compatible, and ends with `/v1`"
    )]
    Malformed,
}

#[derive(Deserialize)]
struct Response {
    #[serde(default)]
    model: String,
    data: Vec<Item>,
}

#[derive(Deserialize)]
struct Item {
    #[serde(default)]
    index: usize,
    embedding: Vec<f32>,
}

impl EmbeddingsClient {
    /// `url` may or may not end with `/embeddings`. An empty `model` leaves the choice to the server.
    pub fn new(url: &str, model: &str, api_key: Option<Secret>) -> Result<Self, EmbeddingsError> {
        let client = client(REQUEST_TIMEOUT, REQUEST_TIMEOUT).build().map_err(|_| EmbeddingsError::Unreachable)?;
        Ok(Self {
            client,
            url: format!("{}/embeddings", url.trim_end_matches("/embeddings")),
            model: model.to_owned(),
            api_key,
        })
    }

    /// Returns the name of the model that was used, and a vector for each input. No input may be empty.
    pub async fn embed(&self, texts: &[String]) -> Result<(String, Vec<Vec<f32>>), EmbeddingsError> {
        let mut body = json!({"input": texts});
        if !self.model.is_empty() {
            body["model"] = Value::from(self.model.as_str());
        }
        let mut request = self.client.post(&self.url).header(CONTENT_TYPE, "application/json").body(body.to_string());
        if let Some(key) = &self.api_key {
            request = request.bearer_auth(key.expose());
        }
        let response = request.send().await.map_err(|_| EmbeddingsError::Unreachable)?;
        if response.status() == StatusCode::TOO_MANY_REQUESTS {
            let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
            return Err(EmbeddingsError::Throttled(seconds.map(Duration::from_secs)));
        }
        if !response.status().is_success() {
            return Err(EmbeddingsError::Status(response.status().as_u16()));
        }
        let body = read_bounded(response, texts.len() * BYTES_PER_TEXT_MAX).await;
        let Response { model, mut data } = serde_json::from_slice(&body).map_err(|_| EmbeddingsError::Malformed)?;
        if data.len() != texts.len() || data.iter().any(|item| item.embedding.len() != data[0].embedding.len()) {
            return Err(EmbeddingsError::Malformed);
        }
        data.sort_by_key(|item| item.index);
        Ok((
            if model.is_empty() { self.model.clone() } else { model },
            data.into_iter().map(|item| item.embedding).collect(),
        ))
    }
}
