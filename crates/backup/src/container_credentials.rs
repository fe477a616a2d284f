//! Fetches S3 credentials from `AWS_CONTAINER_CREDENTIALS_FULL_URI`, with `AWS_CONTAINER_AUTHORIZATION_TOKEN` or
//! without a token. `object_store` uses that endpoint only if the token is in a file.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use reqwest::header::AUTHORIZATION;
use serde::Deserialize;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// How long credentials are used before they are fetched again. An endpoint replaces them minutes before they expire.
const CACHED_FOR: Duration = Duration::from_mins(1);

/// The endpoint runs beside the container.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) struct ContainerCredentials {
    url: String,
    token: Option<String>,
    /// The credentials, and when they were last requested.
    cached: Mutex<Option<(Arc<AwsCredential>, Instant)>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct EndpointResponse {
    access_key_id: String,
    secret_access_key: String,
    token: Option<String>,
}

#[derive(Debug, thiserror::Error)]
enum FetchError {
    #[error("check `AWS_CONTAINER_CREDENTIALS_FULL_URI` and `AWS_CONTAINER_AUTHORIZATION_TOKEN`: {0}")]
    Request(#[from] reqwest::Error),
    /// The parser's own error may quote a secret.
    #[error("the response of `AWS_CONTAINER_CREDENTIALS_FULL_URI` has no credentials: check that URL")]
    Response,
}

impl ContainerCredentials {
    pub(crate) fn new(url: String, token: Option<String>) -> Self {
        Self { url, token, cached: Mutex::new(None) }
    }

    async fn current(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut cached = self.cached.lock().await;
        if let Some((credential, _)) = cached.as_ref().filter(|(_, at)| at.elapsed() < CACHED_FOR) {
            return Ok(Arc::clone(credential));
        }
        let credential = match (self.fetch().await, cached.as_ref()) {
            (Ok(fetched), _) => Arc::new(fetched),
            // They probably outlast a restart of the endpoint. If they have expired, S3 refuses them.
            (Err(_), Some((earlier, _))) => Arc::clone(earlier),
            (Err(error), None) => return Err(object_store::Error::Generic { store: "S3", source: error.into() }),
        };
        *cached = Some((Arc::clone(&credential), Instant::now()));
        Ok(credential)
    }

    async fn fetch(&self) -> Result<AwsCredential, FetchError> {
        let mut request = reqwest::Client::builder().no_proxy().timeout(REQUEST_TIMEOUT).build()?.get(&self.url);
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, token);
        }
        let body = request.send().await?.error_for_status()?.bytes().await?;
        let response: EndpointResponse = serde_json::from_slice(&body).map_err(|_| FetchError::Response)?;
        Ok(AwsCredential {
            key_id: response.access_key_id,
            secret_key: response.secret_access_key,
            token: response.token,
        })
    }
}

impl CredentialProvider for ContainerCredentials {
    type Credential = AwsCredential;

    // The signature that `async_trait` gives the method.
    fn get_credential<'s: 'f, 'f>(&'s self) -> BoxFuture<'f, object_store::Result<Arc<AwsCredential>>>
    where
        Self: 'f,
    {
        Box::pin(self.current())
    }
}

/// Omits the token and the credentials.
impl fmt::Debug for ContainerCredentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ContainerCredentials").finish_non_exhaustive()
    }
}
