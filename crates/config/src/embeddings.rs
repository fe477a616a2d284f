//! The section `embeddings`: the endpoint with which classifiers compare texts by their meaning.

use baton_providers::Secret;
use serde::{Deserialize, Serialize};

use super::delivery::masked_if_set;

/// An OpenAI-compatible embeddings endpoint. It is off without a `url`.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct EmbeddingsConfig {
    /// Its base URL, such as `http://127.0.0.1:8080/v1`.
    #[serde(deserialize_with = "crate::public::url")]
    pub url: Option<String>,
    /// The model to ask for.
    pub model: String,
    /// A bearer token.
    #[serde(serialize_with = "masked_if_set", deserialize_with = "super::non_empty_secret")]
    pub api_key: Option<Secret>,
    /// How long an event waits for it.
    pub timeout_ms: u32,
}

impl Default for EmbeddingsConfig {
    fn default() -> Self {
        Self { url: None, model: String::new(), api_key: None, timeout_ms: 1_000 }
    }
}
