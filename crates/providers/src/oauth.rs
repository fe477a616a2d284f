//! Fetches OAuth 2.0 access tokens, one at a time, and caches each until shortly before it expires.

use std::sync::Arc;
use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use jiff::Timestamp;
use reqwest::header::CONTENT_TYPE;
use reqwest::{Client, Url};
use serde::Deserialize;
use serde_json::{Value as Json, json};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use crate::jwt::JwtSigner;
use crate::webhook::response::reason;
use crate::webhook::{RESPONSE_BYTES_MAX, read_bounded, transport_failure};

/// The default and maximum lifetime of a token, and the lifetime that Google allows for an assertion.
const TOKEN_LIFETIME_SECONDS: u32 = 3_600;

/// The audience of an assertion for Google, whichever URL it is posted to.
const GOOGLE_TOKEN_URL: &str = "https://oauth2.googleapis.com/token";

/// The parameters of a token request.
pub(crate) struct OAuthGrant {
    url: Url,
    scope: Option<String>,
    credentials: GrantCredentials,
}

enum GrantCredentials {
    /// Client credentials, alone (RFC 6749 §4.4) or with a user's refresh token (§6).
    Client { id: String, secret: String, refresh_token: Option<String> },
    /// A signed JWT (RFC 7523). `subject` is the user for whom the issuer acts.
    Assertion { signer: Box<JwtSigner>, issuer: String, subject: Option<String> },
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
    pub(crate) fn for_client(
        url: Url,
        id: &str,
        secret: &str,
        refresh_token: Option<&str>,
        scope: Option<&str>,
    ) -> Self {
        // The id and the secret are encoded before they are joined (RFC 6749 §2.3.1).
        let encoded = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect();
        let refresh_token = refresh_token.map(str::to_owned);
        let credentials = GrantCredentials::Client { id: encoded(id), secret: encoded(secret), refresh_token };
        Self { url, scope: scope.map(str::to_owned), credentials }
    }

    /// Returns `None` unless `key_file` is the JSON key of a service account.
    pub(crate) fn for_service_account(key_file: &str, subject: Option<&str>, scope: &str) -> Option<Self> {
        let file: ServiceAccount = serde_json::from_str(key_file).ok()?;
        let signer = Box::new(JwtSigner::from_rsa(&file.private_key, &file.private_key_id)?);
        Some(Self {
            url: Url::parse(file.token_uri.as_deref().unwrap_or(GOOGLE_TOKEN_URL)).ok()?,
            scope: Some(scope.to_owned()),
            credentials: GrantCredentials::Assertion {
                signer,
                issuer: file.client_email,
                subject: subject.map(str::to_owned),
            },
        })
    }
}

/// An access token.
#[derive(Clone)]
pub(crate) struct AccessToken {
    pub(crate) text: Arc<str>,
    /// Shortly before it expires.
    pub(crate) renew_at: Instant,
}

/// Fetches and caches the access token of one account.
pub(crate) struct OAuthTokenSource {
    grant: OAuthGrant,
    client: Client,
    timeout: Duration,
    /// The lock is held during a fetch, so that concurrent attempts wait for it.
    cached: Mutex<Option<AccessToken>>,
}

impl OAuthTokenSource {
    pub(crate) fn new(grant: OAuthGrant, client: Client, timeout: Duration) -> Self {
        Self { grant, client, timeout, cached: Mutex::new(None) }
    }

    /// Returns a valid token. The error is the attempt's outcome.
    pub(crate) async fn token(&self, now: Timestamp) -> Result<AccessToken, ProviderOutcome> {
        let get = async {
            let mut cached = self.cached.lock().await;
            let token = match cached.take().filter(|held| Instant::now() < held.renew_at) {
                Some(held) => held,
                None => self.fetch(now).await?,
            };
            Ok(cached.insert(token).clone())
        };
        timeout(self.timeout, get).await.unwrap_or_else(|_| Err(token_unavailable("the request timed out")))
    }

    /// Discards a token that was refused, unless another attempt has replaced it already.
    pub(crate) async fn invalidate(&self, refused: &str) {
        self.cached.lock().await.take_if(|held| *held.text == *refused);
    }

    async fn fetch(&self, now: Timestamp) -> Result<AccessToken, ProviderOutcome> {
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
                let renew_at = began + Duration::from_secs(lifetime.min(TOKEN_LIFETIME_SECONDS).into()) * 9 / 10;
                Ok(AccessToken { text: token.into(), renew_at })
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
            GrantCredentials::Client { id, secret, refresh_token } => {
                request = request.basic_auth(id, Some(secret));
                match refresh_token {
                    Some(token) => form.append_pair("grant_type", "refresh_token").append_pair("refresh_token", token),
                    None => form.append_pair("grant_type", "client_credentials"),
                };
                form.extend_pairs(scope.iter().map(|scope| ("scope", scope)));
            }
            GrantCredentials::Assertion { signer, issuer, subject } => {
                let iat = now.as_second();
                let exp = now.as_second() + i64::from(TOKEN_LIFETIME_SECONDS);
                let mut claims =
                    json!({"iss": issuer, "scope": scope, "aud": GOOGLE_TOKEN_URL, "iat": iat, "exp": exp});
                if let Some(subject) = subject {
                    claims["sub"] = json!(subject);
                }
                let assertion = signer.sign(&claims)?;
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
