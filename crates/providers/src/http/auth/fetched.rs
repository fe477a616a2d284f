//! Access tokens from a token endpoint of OAuth 2.0: one is fetched at a time, and used until shortly before it ends.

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

use super::Keys;
use super::jwt::Signer;
use crate::webhook::answer::reason;
use crate::webhook::{ANSWER_BYTES_MAX, lost, read_bounded};

/// How long a token lasts whose endpoint does not say, the longest that one is used, and what Google lets an assertion last.
const LASTS_SECONDS: u32 = 3_600;

/// Whom an assertion for Google is for, wherever it is posted.
const GOOGLE: &str = "https://oauth2.googleapis.com/token";

/// What a token is asked for with.
pub(super) struct Grant {
    url: Url,
    scope: Option<String>,
    proof: Proof,
}

enum Proof {
    /// RFC 6749 §4.4.
    Client { id: String, secret: String },
    /// RFC 7523.
    Assertion { signer: Box<Signer>, issuer: String },
}

/// The fields of a key file that count.
#[derive(Deserialize)]
struct ServiceAccount {
    client_email: String,
    private_key: String,
    private_key_id: String,
    token_uri: Option<String>,
}

impl Grant {
    pub(super) fn of_client(
        keys: Keys<'_>,
        [url, id, secret]: [&String; 3],
        scope: Option<&str>,
    ) -> Result<Self, AccountError> {
        // Each is encoded before they are joined (RFC 6749 §2.3.1).
        let encoded = |key: &String| Ok(form_urlencoded::byte_serialize(keys.get(key)?.as_bytes()).collect());
        let proof = Proof::Client { id: encoded(id)?, secret: encoded(secret)? };
        let url =
            Url::parse(keys.get(url)?).map_err(|_| AccountError::new(url, "is not a URL: expected `https://…`"))?;
        Ok(Self { url, scope: scope.map(str::to_owned), proof })
    }

    pub(super) fn of_service_account(keys: Keys<'_>, key: &str, scope: &str) -> Result<Self, AccountError> {
        let grant = serde_json::from_str(keys.get(key)?).ok().and_then(|file: ServiceAccount| {
            let signer = Box::new(Signer::of_rsa(&file.private_key, &file.private_key_id)?);
            let url = Url::parse(file.token_uri.as_deref().unwrap_or(GOOGLE)).ok()?;
            Some(Self {
                url,
                scope: Some(scope.to_owned()),
                proof: Proof::Assertion { signer, issuer: file.client_email },
            })
        });
        grant.ok_or_else(|| {
            AccountError::new(key, "is not a service account key: expected the contents of its JSON file")
        })
    }
}

/// The token of one account.
pub(in crate::http) struct Fetched {
    grant: Grant,
    client: Client,
    timeout: Duration,
    /// Held while one is fetched, so that the others wait for it.
    kept: Mutex<Option<(Arc<str>, Instant)>>,
}

impl Fetched {
    pub(super) fn new(grant: Grant, client: Client, timeout: Duration) -> Self {
        Self { grant, client, timeout, kept: Mutex::new(None) }
    }

    /// A token that holds; the error is how an attempt without one ends.
    pub(super) async fn token(&self, now: Timestamp) -> Result<Arc<str>, ProviderOutcome> {
        let get = async {
            let mut kept = self.kept.lock().await;
            let held = kept.take().filter(|(_, until)| Instant::now() < *until);
            let (token, _) = kept.insert(match held {
                Some(held) => held,
                None => self.fetch(now).await?,
            });
            Ok(Arc::clone(token))
        };
        timeout(self.timeout, get).await.unwrap_or_else(|_| Err(not_asked("the request timed out")))
    }

    /// Nothing happens while one is being fetched.
    pub(super) fn forget(&self) {
        if let Ok(mut kept) = self.kept.try_lock() {
            *kept = None;
        }
    }

    async fn fetch(&self, now: Timestamp) -> Result<(Arc<str>, Instant), ProviderOutcome> {
        let began = Instant::now();
        let response = self.request(now)?.send().await.map_err(|error| not_asked(lost(&error).reason()))?;
        let status = response.status().as_u16();
        let body = read_bounded(response, ANSWER_BYTES_MAX).await;
        let answer: Json = serde_json::from_slice(&body).unwrap_or_default();
        match (status, answer["access_token"].as_str()) {
            (200, Some(token)) if !token.is_empty() => {
                // Some write the number as a text.
                let lasts = answer["expires_in"].to_string().trim_matches('"').parse().unwrap_or(LASTS_SECONDS);
                Ok((token.into(), began + Duration::from_secs(lasts.min(LASTS_SECONDS).into()) * 9 / 10))
            }
            (200, _) => Err(not_asked("the response has no `access_token`")),
            (400..=404, _) => Err(ProviderOutcome::AccountProblem {
                reason: format!("cannot get a token: {}", reason(status, &body)),
            }),
            _ => Err(not_asked(&reason(status, &body))),
        }
    }

    fn request(&self, now: Timestamp) -> Result<reqwest::RequestBuilder, ProviderOutcome> {
        let Grant { url, scope, proof } = &self.grant;
        let mut request = self.client.post(url.clone()).header(CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = form_urlencoded::Serializer::new(String::new());
        match proof {
            Proof::Client { id, secret } => {
                request = request.basic_auth(id, Some(secret));
                form.append_pair("grant_type", "client_credentials")
                    .extend_pairs(scope.iter().map(|scope| ("scope", scope)));
            }
            Proof::Assertion { signer, issuer } => {
                let iat = now.as_second();
                let exp = now.as_second() + i64::from(LASTS_SECONDS);
                let assertion =
                    signer.sign(&json!({"iss": issuer, "scope": scope, "aud": GOOGLE, "iat": iat, "exp": exp}))?;
                form.append_pair("grant_type", "urn:ietf:params:oauth:grant-type:jwt-bearer")
                    .append_pair("assertion", &assertion);
            }
        }
        Ok(request.body(form.finish()))
    }
}

fn not_asked(why: &str) -> ProviderOutcome {
    ProviderOutcome::NotAttempted { reason: format!("cannot get a token: {why}"), after: None }
}
