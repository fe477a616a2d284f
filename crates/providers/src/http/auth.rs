//! The ways to authenticate that recipes name.

mod aws;
mod fetched;
mod jwt;
mod web_push;

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::value::Fields;
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::{Account, AccountError, Auth};
use jiff::{SignedDuration, Timestamp};
use reqwest::header::{AUTHORIZATION, HeaderName, HeaderValue};
use reqwest::{Client, Request};
use serde_json::json;

use aws::Aws;
use fetched::Fetched;
use jwt::{Signer, Tokens};
use web_push::Vapid;

/// Apple takes a token for an hour, and no new one within twenty minutes.
const APNS_TOKEN_KEPT: SignedDuration = SignedDuration::from_mins(40);

/// One account's credentials, ready to be used.
pub(super) enum Authenticator {
    None,
    Header(HeaderName, HeaderValue),
    Fetched(Box<Fetched>),
    Aws(Aws),
    Apns { team_id: String, tokens: Box<Tokens> },
    Vapid(Box<Vapid>),
}

impl Authenticator {
    /// Refuses credentials that could never work. `client` fetches tokens, each within `timeout`.
    pub(super) fn new(account: &Account, client: &Client, timeout: Duration) -> Result<Self, AccountError> {
        let keys = Keys(account);
        let header =
            |name, text: String, key: &str| Ok(Self::Header(name, sensitive(&text).ok_or_else(|| no_header(key))?));
        let fetched = |grant| Ok(Self::Fetched(Box::new(Fetched::new(grant, client.clone(), timeout))));
        match &account.recipe.auth {
            None => Ok(Self::None),
            Some(Auth::Bearer(token)) => header(AUTHORIZATION, format!("Bearer {}", keys.get(token)?), token),
            Some(Auth::Basic([user, password])) => {
                let login = format!("{}:{}", keys.get(user)?, account.value(password).unwrap_or_default());
                header(AUTHORIZATION, format!("Basic {}", BASE64_STANDARD.encode(login)), password)
            }
            Some(Auth::Header { name, prefix, value }) => {
                let name = HeaderName::try_from(name).map_err(|_| {
                    AccountError::new("recipe", format!("uses `{name}`, which is not a valid header name"))
                })?;
                header(name, format!("{prefix}{}", keys.get(value)?), value)
            }
            Some(Auth::Oauth { url, id, secret, scope }) => {
                fetched(fetched::Grant::of_client(keys, [url, id, secret], scope.as_deref())?)
            }
            Some(Auth::Google { key, scope }) => fetched(fetched::Grant::of_service_account(keys, key, scope)?),
            Some(Auth::Aws { service, region, id, secret, session }) => {
                Aws::new(keys, service, [region, id, secret], session.as_deref()).map(Self::Aws)
            }
            Some(Auth::Apns { key, key_id, team_id }) => {
                let signer = Signer::of_p8(keys.get(key)?, keys.get(key_id)?);
                let signer = signer.ok_or_else(|| {
                    AccountError::new(key, "is not an APNs private key: expected the contents of its `.p8` file")
                })?;
                Ok(Self::Apns {
                    team_id: keys.get(team_id)?.to_owned(),
                    tokens: Box::new(Tokens::new(signer, APNS_TOKEN_KEPT)),
                })
            }
            Some(Auth::Vapid { public_key, private_key, subject }) => {
                Vapid::new(keys, [public_key, private_key, subject]).map(|vapid| Self::Vapid(Box::new(vapid)))
            }
        }
    }

    /// Makes a request the account's, and gives the token that was made or fetched for it. The error is how the attempt ends.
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
            Self::Fetched(fetched) => bearer(fetched.token(now).await?),
            Self::Apns { team_id, tokens } => {
                bearer(tokens.get("", now, || json!({"iss": team_id, "iat": now.as_second()}))?)
            }
            Self::Vapid(vapid) => vapid.seal(request, message, now)?,
        };
        let unfit =
            || ProviderOutcome::AccountProblem { reason: "the token is not a valid HTTP header value".to_owned() };
        request.headers_mut().insert(AUTHORIZATION, sensitive(&text).ok_or_else(unfit)?);
        Ok(Some(token))
    }

    /// The provider did not know the token: one that is fetched is fetched again.
    pub(super) fn forget(&self) {
        if let Self::Fetched(fetched) = self {
            fetched.forget();
        }
    }
}

/// The keys of an account that `auth` names.
#[derive(Clone, Copy)]
struct Keys<'a>(&'a Account);

impl<'a> Keys<'a> {
    /// Without the spaces that a copy brings along.
    fn get(self, key: &str) -> Result<&'a str, AccountError> {
        self.0
            .value(key)
            .map(str::trim)
            .ok_or_else(|| AccountError::new(key, "is missing: the recipe requires it for authentication"))
    }
}

fn bearer(token: Arc<str>) -> (Arc<str>, String) {
    let text = format!("Bearer {token}");
    (token, text)
}

fn sensitive(text: &str) -> Option<HeaderValue> {
    let mut value = HeaderValue::try_from(text).ok()?;
    value.set_sensitive(true);
    Some(value)
}

fn no_header(key: &str) -> AccountError {
    AccountError::new(
        key,
        "contains characters that are not allowed in an HTTP header, such as a line break: remove them",
    )
}
