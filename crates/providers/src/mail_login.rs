//! The login at an SMTP or IMAP server: a password, or OAuth 2.0 tokens for the SASL mechanism `XOAUTH2`.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use jiff::Timestamp;
use reqwest::Url;
use tokio::time::Instant;

use crate::Secret;
use crate::courier::redaction::SecretRedactor;
use crate::oauth::{AccessToken, OAuthGrant, OAuthTokenSource};
use crate::webhook::client;

/// How many tokens one login tries. The first may have been revoked since it was fetched.
pub(crate) const TOKENS_PER_LOGIN_MAX: usize = 2;

/// How long a request for a token may take.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(10);

/// The scope of Google's SMTP and IMAP servers.
const GMAIL_SCOPE: &str = "https://mail.google.com/";

/// A user, and the proof of being that user.
#[derive(Debug, Clone)]
pub struct MailLogin {
    /// The user name, which for OAuth is the address of the mailbox.
    pub user: String,
    pub(crate) proof: LoginProof,
}

#[derive(Debug, Clone)]
pub(crate) enum LoginProof {
    Password(Secret),
    OAuth(Arc<MailTokens>),
}

/// The `oauth_` keys of an SMTP provider. They name either a service account or a client.
#[derive(Debug, Clone, Copy, Default)]
pub struct MailOAuthConfig<'a> {
    /// The token endpoint of a client.
    pub token_url: Option<&'a str>,
    /// The client's id.
    pub client_id: Option<&'a str>,
    /// The client's secret.
    pub client_secret: Option<&'a Secret>,
    /// With it, the client acts for the user who has consented. Without it, the client acts for itself.
    pub refresh_token: Option<&'a Secret>,
    /// The JSON key of a Google service account with domain-wide delegation.
    pub service_account: Option<&'a Secret>,
    /// The scope to request. A service account requests Gmail's by default.
    pub scope: Option<&'a str>,
}

/// Why a [`MailOAuthConfig`] cannot be used. It never quotes a value.
#[derive(Debug, thiserror::Error)]
#[error("{key} {reason}")]
pub struct MailOAuthConfigError {
    /// The configuration key.
    pub key: &'static str,
    /// The problem and its fix, worded to follow the key in a sentence.
    pub reason: String,
}

impl MailLogin {
    /// Logs in with a password.
    pub fn with_password(user: &str, password: Secret) -> Self {
        Self { user: user.to_owned(), proof: LoginProof::Password(password) }
    }

    /// Logs in with tokens. Fetches none yet.
    pub fn with_oauth(user: &str, config: MailOAuthConfig<'_>) -> Result<Self, MailOAuthConfigError> {
        let client = client(TOKEN_TIMEOUT, TOKEN_TIMEOUT).build().map_err(|error| {
            config_error("type", &format!("requires an HTTP client for OAuth, which cannot be created: {error}"))
        })?;
        let keys = match (config.service_account, config.refresh_token) {
            (Some(_), _) => "`oauth_service_account` and its domain-wide delegation",
            (None, Some(_)) => "`oauth_refresh_token` and its client",
            (None, None) => "`oauth_client_secret` and the other `oauth_` keys",
        };
        let tokens = MailTokens {
            user: user.to_owned(),
            source: OAuthTokenSource::new(config.grant(user)?, client, TOKEN_TIMEOUT),
            keys,
            secrets: [config.client_secret, config.refresh_token].into_iter().flatten().cloned().collect(),
        };
        Ok(Self { user: user.to_owned(), proof: LoginProof::OAuth(Arc::new(tokens)) })
    }
}

impl MailOAuthConfig<'_> {
    fn grant(self, user: &str) -> Result<OAuthGrant, MailOAuthConfigError> {
        let Self { token_url, client_id, client_secret, refresh_token, service_account, scope } = self;
        if let Some(key_file) = service_account {
            let invalid = |reason| config_error("oauth_service_account", reason);
            if token_url.or(client_id).is_some() || client_secret.or(refresh_token).is_some() {
                return Err(invalid("conflicts with the keys of an OAuth client: keep only `oauth_scope` beside it"));
            }
            return OAuthGrant::for_service_account(key_file.expose(), Some(user), scope.unwrap_or(GMAIL_SCOPE))
                .ok_or_else(|| invalid("is not a service account key: expected the contents of its JSON file"));
        }
        let missing = |key| config_error(key, "is missing: OAuth needs it, unless you set `oauth_service_account`");
        let url = Url::parse(token_url.ok_or_else(|| missing("oauth_token_url"))?).ok();
        let url = url.filter(|url| matches!(url.scheme(), "https" | "http"));
        // Pasting often adds spaces.
        Ok(OAuthGrant::for_client(
            url.ok_or_else(|| config_error("oauth_token_url", "is not a URL: expected `https://…`"))?,
            client_id.ok_or_else(|| missing("oauth_client_id"))?.trim(),
            client_secret.ok_or_else(|| missing("oauth_client_secret"))?.expose().trim(),
            refresh_token.map(|token| token.expose().trim()),
            scope,
        ))
    }
}

fn config_error(key: &'static str, reason: &str) -> MailOAuthConfigError {
    MailOAuthConfigError { key, reason: reason.to_owned() }
}

/// The access tokens of one user.
pub(crate) struct MailTokens {
    user: String,
    source: OAuthTokenSource,
    /// What to check if the token endpoint refuses the grant.
    keys: &'static str,
    secrets: Vec<Secret>,
}

/// What a client sends to log in with `XOAUTH2`.
pub(crate) struct Xoauth2Response {
    /// The message, before it is encoded in base64.
    pub(crate) message: Secret,
    token: AccessToken,
}

impl MailTokens {
    /// Returns a response with a current token. The error is the outcome of an attempt that needed it.
    pub(crate) async fn response(&self, now: Timestamp) -> Result<Xoauth2Response, ProviderOutcome> {
        let token = self.source.token(now).await.map_err(|outcome| {
            // The advice comes first, because a long reason is truncated.
            SecretRedactor::new(&self.secrets).redact_outcome(match outcome {
                ProviderOutcome::AccountProblem { reason } => {
                    ProviderOutcome::AccountProblem { reason: format!("check {}: {reason}", self.keys) }
                }
                outcome => outcome,
            })
        })?;
        let message = Secret::new(format!("user={}\x01auth=Bearer {}\x01\x01", self.user, token.text));
        Ok(Xoauth2Response { message, token })
    }

    /// Discards a token that the server has refused, so that the next response has a new one.
    pub(crate) async fn invalidate(&self, refused: &Xoauth2Response) {
        self.source.invalidate(&refused.token.text).await;
    }
}

impl Xoauth2Response {
    /// When to replace a connection that this has logged in. Exchange Online ends a session when its token expires.
    pub(crate) fn renew_at(&self) -> Instant {
        self.token.renew_at
    }

    /// Removes the token from a server's reply, also if the reply is truncated within it.
    pub(crate) fn redact(&self, reply: &str) -> String {
        let redactor = SecretRedactor::new(&[self.message.clone(), Secret::new(&*self.token.text)]);
        redactor.redact_outcome(ProviderOutcome::AccountProblem { reason: reply.to_owned() }).reason().to_owned()
    }
}

impl fmt::Debug for MailTokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("MailTokens").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
