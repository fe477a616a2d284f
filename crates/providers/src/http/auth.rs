//! Implements the authentication methods that provider recipes can use.

mod aws;
mod web_push;

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::value::Fields;
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::{AccountError, ProviderAccount, RecipeAuth};
use jiff::{SignedDuration, Timestamp};
use reqwest::header::{AUTHORIZATION, HeaderName, HeaderValue};
use reqwest::{Client, Request, Url};
use serde_json::json;

use crate::jwt::{JwtCache, JwtSigner};
use crate::oauth::{OAuthGrant, OAuthTokenSource};
use aws::AwsSigner;
use web_push::VapidSigner;

/// Apple accepts a token for an hour, and rejects a renewal within twenty minutes.
const APNS_TOKEN_CACHE_TTL: SignedDuration = SignedDuration::from_mins(40);

/// One account's credentials, ready to be used.
pub(super) enum Authenticator {
    None,
    Header(HeaderName, HeaderValue),
    OAuth(Box<OAuthTokenSource>),
    Aws(AwsSigner),
    Apns { team_id: String, tokens: Box<JwtCache> },
    Vapid(Box<VapidSigner>),
}

impl Authenticator {
    /// Refuses credentials that could never work. `client` fetches tokens, each within `timeout`.
    pub(super) fn new(account: &ProviderAccount, client: &Client, timeout: Duration) -> Result<Self, AccountError> {
        let keys = AccountSettings(account);
        let header = |name, text: String, key: &str| {
            Ok(Self::Header(name, sensitive_header(&text).ok_or_else(|| invalid_header_error(key))?))
        };
        let fetched = |grant| Ok(Self::OAuth(Box::new(OAuthTokenSource::new(grant, client.clone(), timeout))));
        match &account.recipe.auth {
            None => Ok(Self::None),
            Some(RecipeAuth::Bearer(token)) => header(AUTHORIZATION, format!("Bearer {}", keys.get(token)?), token),
            Some(RecipeAuth::Basic([user, password])) => {
                let login = format!("{}:{}", keys.get(user)?, account.value(password).unwrap_or_default());
                header(AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(login)), password)
            }
            Some(RecipeAuth::Header { name, prefix, value }) => {
                let name = HeaderName::try_from(name).map_err(|_| {
                    AccountError::new("recipe", format!("uses `{name}`, which is not a valid header name"))
                })?;
                header(name, format!("{prefix}{}", keys.get(value)?), value)
            }
            Some(RecipeAuth::Oauth { url, id, secret, scope }) => {
                let url = Url::parse(keys.get(url)?)
                    .map_err(|_| AccountError::new(url, "is not a URL: expected `https://…`"))?;
                fetched(OAuthGrant::for_client(url, keys.get(id)?, keys.get(secret)?, None, scope.as_deref()))
            }
            Some(RecipeAuth::Google { key, scope }) => {
                fetched(OAuthGrant::for_service_account(keys.get(key)?, None, scope).ok_or_else(|| {
                    AccountError::new(key, "is not a service account key: expected the contents of its JSON file")
                })?)
            }
            Some(RecipeAuth::Aws { service, region, id, secret, session }) => {
                AwsSigner::new(keys, service, [region, id, secret], session.as_deref()).map(Self::Aws)
            }
            Some(RecipeAuth::Apns { key, key_id, team_id }) => {
                let signer = JwtSigner::from_p8(keys.get(key)?, keys.get(key_id)?);
                let signer = signer.ok_or_else(|| {
                    AccountError::new(key, "is not an APNs private key: expected the contents of its `.p8` file")
                })?;
                Ok(Self::Apns {
                    team_id: keys.get(team_id)?.to_owned(),
                    tokens: Box::new(JwtCache::new(signer, APNS_TOKEN_CACHE_TTL)),
                })
            }
            Some(RecipeAuth::Vapid { public_key, private_key, subject }) => {
                VapidSigner::new(keys, [public_key, private_key, subject]).map(|vapid| Self::Vapid(Box::new(vapid)))
            }
        }
    }

    /// Adds the account's credentials to `request`, and returns the token if one was signed or fetched. The error is
    /// the attempt's outcome.
    pub(super) async fn authenticate(
        &self,
        request: &mut Request,
        message: &Fields,
        now: Timestamp,
    ) -> Result<Option<Arc<str>>, ProviderOutcome> {
        let (token, text) = match self {
            Self::None => return Ok(None),
            Self::Header(name, value) => {
                request.headers_mut().insert(name, value.clone());
                return Ok(None);
            }
            Self::Aws(aws) => return aws.sign(request).map(|()| None),
            Self::OAuth(fetched) => bearer(fetched.token(now).await?.text),
            Self::Apns { team_id, tokens } => {
                bearer(tokens.get("", now, || json!({"iss": team_id, "iat": now.as_second()}))?)
            }
            Self::Vapid(vapid) => vapid.seal(request, message, now)?,
        };
        let unfit =
            || ProviderOutcome::AccountProblem { reason: "the token is not a valid HTTP header value".to_owned() };
        request.headers_mut().insert(AUTHORIZATION, sensitive_header(&text).ok_or_else(unfit)?);
        Ok(Some(token))
    }

    /// Discards a cached access token after the provider has rejected it.
    pub(super) async fn invalidate_token(&self, token: &str) {
        if let Self::OAuth(fetched) = self {
            fetched.invalidate(token).await;
        }
    }
}

/// Reads the account settings that a recipe's `auth` refers to.
#[derive(Clone, Copy)]
struct AccountSettings<'a>(&'a ProviderAccount);

impl<'a> AccountSettings<'a> {
    /// Returns a setting without the surrounding whitespace that pasting often adds.
    fn get(self, key: &str) -> Result<&'a str, AccountError> {
        self.0
            .value(key)
            .map(str::trim)
            .ok_or_else(|| AccountError::new(key, "is missing: the recipe requires it for authentication"))
    }
}

/// Returns the token and its `authorization` header value.
fn bearer(token: Arc<str>) -> (Arc<str>, String) {
    let text = format!("Bearer {token}");
    (token, text)
}

fn sensitive_header(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::from_bytes(text.as_bytes()).ok()?;
    value.set_sensitive(true);
    Some(value)
}

fn invalid_header_error(key: &str) -> AccountError {
    AccountError::new(
        key,
        "contains characters that are not allowed in an HTTP header, such as a line break: remove them",
    )
}
