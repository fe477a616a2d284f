//! Login through an identity provider with OIDC: the authorization code flow with PKCE.
//!
//! The state of a login is a sealed cookie, so any node can complete it. The provider's metadata and keys are fetched
//! for each login, so a rotation of its keys needs no care.

mod claims;

use std::collections::BTreeSet;
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use baton_model::access::{Role, SsoUser};
use baton_model::printable::one_line;
use claims::OidcClaims;
use jiff::SignedDuration;
use maud::html;
use openidconnect::core::{
    CoreAuthenticationFlow, CoreClient, CoreGenderClaim, CoreJweContentEncryptionAlgorithm, CoreJwsSigningAlgorithm,
    CoreProviderMetadata,
};
use openidconnect::{
    AdditionalClaims, AuthorizationCode, ClientId, ClientSecret, CsrfToken, EndpointMaybeSet, EndpointNotSet,
    EndpointSet, HttpRequest, HttpResponse, IdToken, IssuerUrl, Nonce, OAuth2TokenResponse, PkceCodeChallenge,
    PkceCodeVerifier, RedirectUrl, Scope, TokenResponse, UserInfoClaims,
};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use tokio::sync::Semaphore;

use crate::page_url::PageUrl;
use crate::visitor::{HttpCaller, SESSION_COOKIE};
use crate::{frame, login};

/// The cookie of a login in progress, what it is sealed as, and how long the user has.
const PENDING_COOKIE: &str = "baton-login";
const PENDING_KIND: &str = "console logins";
const PENDING_MAX: SignedDuration = SignedDuration::from_mins(15);

/// A request to the provider fails if it takes longer, or if its response is larger.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// Anyone can begin a login, so further ones wait while this many call the provider.
static LOGIN_PERMITS: Semaphore = Semaphore::const_new(8);

/// A login that has waited this long for its turn is refused, so that a slow provider does not build up a queue.
const TURN_WAIT_MAX: Duration = Duration::from_secs(5);

/// Baton's registration at an identity provider.
#[expect(missing_docs, reason = "each field is the configuration key of its name in the section `oidc`")]
pub struct SingleSignOn {
    pub issuer: String,
    pub client_id: String,
    pub client_secret: String,
    pub redirect_url: String,
    pub scopes: Vec<String>,
    pub audiences: Vec<String>,
    pub groups_claim: String,
    pub session_hours: u32,
    pub roles: Vec<(Role, Vec<String>)>,
}

type LoginError = Box<dyn Error + Send + Sync>;
type OidcClient =
    CoreClient<EndpointSet, EndpointNotSet, EndpointNotSet, EndpointNotSet, EndpointMaybeSet, EndpointMaybeSet>;

/// The claims that the standard does not define, such as groups.
#[derive(Debug, Serialize, Deserialize)]
struct OtherClaims {
    #[serde(flatten)]
    all: Map<String, Value>,
}

impl AdditionalClaims for OtherClaims {}

/// Serves `sso`, which leads to the provider, and `callback`, to which the provider leads back.
pub(crate) async fn serve(provider: &SingleSignOn, caller: &HttpCaller, address: &PageUrl) -> Response {
    let Ok(_turn) = tokio::time::timeout(TURN_WAIT_MAX, LOGIN_PERMITS.acquire()).await else {
        let content = html! { p.note.bad role="alert" { "Too many logins are waiting for the identity provider." } a href=(address) { "Try again" } };
        return frame::standalone_page(StatusCode::SERVICE_UNAVAILABLE, "Login failed", &content);
    };
    let served = if address.page == "sso" {
        provider.begin(caller, address).await
    } else {
        provider.complete(caller, address).await
    };
    served.unwrap_or_else(|failure| {
        let causes = std::iter::successors(Some(&*failure as &dyn Error), |error| (*error).source());
        let reason = one_line(&causes.map(ToString::to_string).collect::<Vec<_>>().join(": "), 500);
        // Anyone can call the callback, so only logins that began here are logged.
        if address.page == "sso" || caller.open_cookie(PENDING_COOKIE, PENDING_KIND).is_some() {
            tracing::warn!(reason, "a single sign-on was refused");
        }
        let content =
            html! { p.note.bad role="alert" { bdi { (reason) } } a href=(PageUrl::new("overview")) { "Try again" } };
        frame::standalone_page(StatusCode::UNAUTHORIZED, "Login failed", &content)
    })
}

impl SingleSignOn {
    /// The name and the person of a caller's session. Groups are mapped each time, so a change of `roles` applies to
    /// existing logins.
    pub(crate) fn session(&self, caller: &HttpCaller) -> Option<(String, Arc<SsoUser>)> {
        let (name, id, groups): (_, _, BTreeSet<String>) =
            serde_json::from_str(&caller.open_cookie(SESSION_COOKIE, &self.session_kind())?).ok()?;
        let roles = self.roles.iter().filter(|(_, having)| having.iter().any(|group| groups.contains(group)));
        Some((name, Arc::new(SsoUser { id, roles: roles.map(|(role, _)| *role).collect() })))
    }

    async fn begin(&self, caller: &HttpCaller, address: &PageUrl) -> Result<Response, LoginError> {
        let client = self.client().await?;
        let (challenge, verifier) = PkceCodeChallenge::new_random_sha256();
        let (url, state, nonce) = client
            .authorize_url(CoreAuthenticationFlow::AuthorizationCode, CsrfToken::new_random, Nonce::new_random)
            .add_scopes(self.scopes.iter().cloned().map(Scope::new))
            .set_pkce_challenge(challenge)
            .url();
        let pending = json!([state, nonce, verifier, address.get("back")]).to_string();
        let cookie = caller
            .seal_cookie(PENDING_COOKIE, PENDING_KIND, &pending, PENDING_MAX)
            .ok_or("The cluster is not ready yet.")?;
        Ok(([(SET_COOKIE, cookie)], Redirect::to(url.as_str())).into_response())
    }

    async fn complete(&self, caller: &HttpCaller, address: &PageUrl) -> Result<Response, LoginError> {
        let pending: Option<(String, Nonce, PkceCodeVerifier, String)> =
            caller.open_cookie(PENDING_COOKIE, PENDING_KIND).and_then(|pending| serde_json::from_str(&pending).ok());
        let (_, nonce, verifier, back) = pending
            .filter(|(state, ..)| state == address.get("state"))
            .ok_or("This login has expired, or began in another browser or under another host name.")?;
        if !address.get("error").is_empty() {
            return Err(format!(
                "The identity provider refused: {} {}",
                address.get("error"),
                address.get("error_description")
            )
            .into());
        }
        let claims = self.claims(AuthorizationCode::new(address.get_owned("code")), verifier, &nonce).await?;
        let grantees = self.roles.iter().flat_map(|(_, grantees)| grantees);
        let matched: BTreeSet<_> = grantees.filter(|grantee| claims.matches(grantee, &self.groups_claim)).collect();
        if matched.is_empty() {
            return Err(claims.refusal(&self.groups_claim).into());
        }
        let session = json!([one_line(claims.name(), login::NAME_CHARS_MAX), claims.id(), matched]).to_string();
        let lasts = SignedDuration::from_hours(self.session_hours.into());
        Ok(login::redirect_with_cookie(
            caller.seal_cookie(SESSION_COOKIE, &self.session_kind(), &session, lasts),
            &PageUrl::parse_local(&back),
        ))
    }

    /// The claims of the verified ID token. Some providers report groups or the address only at their user info
    /// endpoint.
    async fn claims(
        &self,
        code: AuthorizationCode,
        verifier: PkceCodeVerifier,
        nonce: &Nonce,
    ) -> Result<OidcClaims, LoginError> {
        let client = self.client().await?;
        let tokens = client.exchange_code(code)?.set_pkce_verifier(verifier).request_async(&fetch).await?;
        let token: IdToken<OtherClaims, CoreGenderClaim, CoreJweContentEncryptionAlgorithm, CoreJwsSigningAlgorithm> =
            tokens.id_token().ok_or("The identity provider sent no ID token.")?.to_string().parse()?;
        let verifier =
            client.id_token_verifier().set_other_audience_verifier_fn(|audience| self.audiences.contains(audience));
        let claims = token.into_claims(&verifier, nonce)?;
        if claims.audiences().len() > 1 && claims.authorized_party().is_some_and(|party| **party != self.client_id) {
            return Err("The ID token was issued to another client.".into());
        }
        let subject = claims.subject().clone();
        let claims = OidcClaims(serde_json::to_value(claims)?);
        let needs_email = self
            .roles
            .iter()
            .flat_map(|(_, grantees)| grantees)
            .any(|grantee| claims::is_by_email(grantee, &self.groups_claim));
        let is_complete =
            claims.get(&self.groups_claim).is_some() && (!needs_email || claims.get("email_verified").is_some());
        if is_complete || client.user_info_url().is_none() {
            return Ok(claims);
        }
        let info: UserInfoClaims<OtherClaims, CoreGenderClaim> =
            client.user_info(tokens.access_token().clone(), Some(subject))?.request_async(&fetch).await?;
        Ok(claims.with(serde_json::to_value(info)?))
    }

    async fn client(&self) -> Result<OidcClient, LoginError> {
        let metadata = CoreProviderMetadata::discover_async(IssuerUrl::new(self.issuer.clone())?, &fetch).await?;
        let id = ClientId::new(self.client_id.clone());
        let secret = ClientSecret::new(self.client_secret.clone());
        Ok(CoreClient::from_provider_metadata(metadata, id, Some(secret))
            .set_redirect_uri(RedirectUrl::new(self.redirect_url.clone())?))
    }

    /// Returns the kind under which sessions are sealed. It includes the client secret, because the cluster's sealing
    /// key is in every backup. A backup therefore cannot forge a login, and a new secret ends all logins.
    pub(crate) fn session_kind(&self) -> String {
        format!("console users {} {}", self.issuer, self.client_secret)
    }
}

/// Sends a request to the provider. Follows no redirects, which could send the client secret elsewhere.
async fn fetch(request: HttpRequest) -> io::Result<HttpResponse> {
    let exchange = async {
        // This fails only if it is installed already.
        #[expect(
            deprecated,
            reason = "TLS uses ring like all other cryptography, so it has no post-quantum key exchange"
        )]
        let _ = rustls::crypto::ring::default_provider().install_default();
        let client =
            reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).timeout(REQUEST_TIMEOUT).build()?;
        let mut response = client.execute(request.try_into()?).await?;
        let mut whole = HttpResponse::default();
        *whole.status_mut() = response.status();
        *whole.headers_mut() = response.headers().clone();
        while let Some(chunk) = response.chunk().await? {
            if whole.body().len() + chunk.len() > RESPONSE_BYTES_MAX {
                return Err(LoginError::from("the response is too large"));
            }
            whole.body_mut().extend(chunk);
        }
        Ok(whole)
    };
    exchange.await.map_err(io::Error::other)
}
