//! Fetches OAuth 2.0 access tokens, one at a time, and caches each until shortly before it expires.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::AccountError;
use jiff::Timestamp;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Url};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::AccountSettings;
use super::jwt::JwtSigner;
use crate::webhook::response::reason;
use crate::webhook::{RESPONSE_BYTES_MAX, read_bounded, transport_failure};

/// The default and maximum lifetime of a token, and the lifetime that Google allows for an assertion.
const TOKEN_LIFETIME_SECONDS: u32 = 3_600;

/// The audience of an assertion for Google, whichever URL it is posted to.
const GOOGLE_TOKEN_URL: &str = "https://oauth2.googleapis.com/token";

/// The parameters of a token request.
pub(super) struct OAuthGrant {
    url: Url,
    scope: Option<String>,
    credentials: GrantCredentials,
}

enum GrantCredentials {
    /// Client credentials (RFC 6749 §4.4).
    Client { id: String, secret: String },
    /// A signed JWT (RFC 7523).
    Assertion { signer: Box<JwtSigner>, issuer: String },
}

/// The relevant fields of a Google service account's key file.
#[derive(Deserialize)]
struct ServiceAccount {
    client_email: String,
    private_key: String,
    private_key_id: String,
    token_uri: Option<String>,
}

impl OAuthGrant {
    pub(super) fn for_client(
        keys: AccountSettings<'_>,
        [url, id, secret]: [&String; 3],
        scope: Option<&str>,
    ) -> Result<Self, AccountError> {
        // The id and the secret are encoded before they are joined (RFC 6749 §2.3.1).
        let encoded = |key: &String| Ok(form_urlencoded::byte_serialize(keys.get(key)?.as_bytes()).collect());
        let credentials = GrantCredentials::Client { id: encoded(id)?, secret: encoded(secret)? };
        let url =
            Url::parse(keys.get(url)?).map_err(|_| AccountError::new(url, "is not a URL: expected `https://…`"))?;
        Ok(Self { url, scope: scope.map(str::to_owned), credentials })
    }

    pub(super) fn for_service_account(keys: AccountSettings<'_>, key: &str, scope: &str) -> Result<Self, AccountError> {
        let grant = serde_json::from_str(keys.get(key)?).ok().and_then(|file: ServiceAccount| {
            let signer = Box::new(JwtSigner::from_rsa(&file.private_key, &file.private_key_id)?);
            let url = Url::parse(file.token_uri.as_deref().unwrap_or(GOOGLE_TOKEN_URL)).ok()?;
            Some(Self {
                url,
                scope: Some(scope.to_owned()),
                credentials: GrantCredentials::Assertion { signer, issuer: file.client_email },
            })
        });
        grant.ok_or_else(|| {
            AccountError::new(key, "is not a service account key: expected the contents of its JSON file")
        })
    }
}

/// Fetches and caches the access token of one account.
pub(in crate::http) struct OAuthTokenSource {
    grant: OAuthGrant,
    client: Client,
    timeout: Duration,
    /// The token and when to renew it. The lock is held during a fetch, so that concurrent attempts wait for it.
    cached: Mutex<Option<(Arc<str>, Instant)>>,
}

impl OAuthTokenSource {
    pub(super) fn new(grant: OAuthGrant, client: Client, timeout: Duration) -> Self {
        Self { grant, client, timeout, cached: Mutex::new(None) }
    }

    /// Returns a valid token. The error is the attempt's outcome.
    pub(super) async fn token(&self, now: Timestamp) -> Result<Arc<str>, ProviderOutcome> {
        let get = async {
            let mut cached = self.cached.lock().await;
            let held = cached.take().filter(|(_, until)| Instant::now() < *until);
            let (token, _) = cached.insert(match held {
                Some(held) => held,
                None => self.fetch(now).await?,
            });
            Ok(Arc::clone(token))
        };
        timeout(self.timeout, get).await.unwrap_or_else(|_| Err(token_unavailable("the request timed out")))
    }

    /// Discards the cached token, unless a fetch is in progress.
    pub(super) fn invalidate(&self) {
        if let Ok(mut cached) = self.cached.try_lock() {
            *cached = None;
        }
    }

    async fn fetch(&self, now: Timestamp) -> Result<(Arc<str>, Instant), ProviderOutcome> {
        let began = Instant::now();
        let response =
            self.request(now)?.send().await.map_err(|error| token_unavailable(transport_failure(&error).reason()))?;
        let status = response.status().as_u16();
        let body = read_bounded(response, RESPONSE_BYTES_MAX).await;
        let json: Json = serde_json::from_slice(&body).unwrap_or_default();
        match (status, json["access_token"].as_str()) {
            (200, Some(token)) if !token.is_empty() => {
                // Some endpoints send the number as a string.
                let lifetime =
                    json["expires_in"].to_string().trim_matches('"').parse().unwrap_or(TOKEN_LIFETIME_SECONDS);
                Ok((token.into(), began + Duration::from_secs(lifetime.min(TOKEN_LIFETIME_SECONDS).into()) * 9 / 10))
            }
            (200, _) => Err(token_unavailable("the response has no `access_token`")),
            (400..=404, _) => Err(ProviderOutcome::AccountProblem {
                reason: format!("cannot get a token: {}", reason(status, &body)),
            }),
            _ => Err(token_unavailable(&reason(status, &body))),
        }
    }

    fn request(&self, now: Timestamp) -> Result<reqwest::RequestBuilder, ProviderOutcome> {
        let OAuthGrant { url, scope, credentials } = &self.grant;
        let mut request = self.client.post(url.clone()).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = form_urlencoded::Serializer::new(String::new());
        match credentials {
            GrantCredentials::Client { id, secret } => {
                request = request.basic_auth(id, Some(secret));
                form.append_pair("grant_type", "client_credentials")
                    .extend_pairs(scope.iter().map(|scope| ("scope", scope)));
            }
            GrantCredentials::Assertion { signer, issuer } => {
                let iat = now.as_second();
                let exp = now.as_second() + i64::from(TOKEN_LIFETIME_SECONDS);
                let assertion = signer
                    .sign(&json!({"iss": issuer, "scope": scope, "aud": GOOGLE_TOKEN_URL, "iat": iat, "exp": exp}))?;
                form.append_pair("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
                    .append_pair("assertion", &assertion);
            }
        }
        Ok(request.body(form.finish()))
    }
}

fn token_unavailable(why: &str) -> ProviderOutcome {
    ProviderOutcome::NotAttempted { reason: format!("cannot get a token: {why}"), after: None }
}
