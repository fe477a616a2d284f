//! Opens a connection to an SMTP relay: TCP, TLS, greeting and login.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_ports::channel::ProviderOutcome;
use jiff::Timestamp;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::reply::{describe, describe_io};
use super::{SmtpConfig, SmtpTlsMode};
use crate::mail_login::{LoginProof, MailLogin, MailTokens, TOKENS_PER_LOGIN_MAX};

pub(super) struct SmtpConnector {
    pub(super) config: SmtpConfig,
    hello_name: ClientId,
    tls: Option<TlsParameters>,
}

/// A connection that is ready for transactions.
pub(super) struct SmtpSession {
    pub(super) smtp: AsyncSmtpConnection,
    /// When its login is about to expire, if it does.
    pub(super) renew_at: Option<Instant>,
}

/// Why there is no new connection.
pub(super) enum OpenError {
    /// The relay has refused or closed it, for this reason. Relays have no common reply for too many connections, so
    /// any refusal may mean that.
    Refused(String),
    /// The relay is silent, or rejects the account. The attempt ends with this outcome.
    Failed(ProviderOutcome),
}

impl From<SmtpError> for OpenError {
    fn from(error: SmtpError) -> Self {
        let reason = describe(&error);
        if error.is_timeout() { Self::Failed(retry(reason)) } else { Self::Refused(reason) }
    }
}

impl SmtpConnector {
    pub(super) fn new(config: SmtpConfig, sender_domain: &str, tls: Option<TlsParameters>) -> Self {
        let own = || default_hello_name(ClientId::default(), sender_domain);
        let hello_name = config.hello_name.clone().map_or_else(own, ClientId::Domain);
        Self { config, hello_name, tls }
    }

    /// Opens a new connection. No failure here is attributed to the message, not even a 5xx. `now` dates a request for
    /// a token.
    pub(super) async fn open(&self, now: Timestamp) -> Result<SmtpSession, OpenError> {
        let wait = self.config.command_timeout();
        let timed_out = |_| OpenError::Failed(retry(format!("the SMTP handshake did not complete within {wait:?}")));
        timeout(wait, self.log_in(now)).await.map_err(timed_out)?
    }

    async fn log_in(&self, now: Timestamp) -> Result<SmtpSession, OpenError> {
        let smtp = match &self.config.credentials {
            None => self.connect_securely().await?,
            Some(MailLogin { user, proof: LoginProof::Password(password) }) => {
                let mut smtp = self.connect_securely().await?;
                let credentials = Credentials::new(user.clone(), password.expose().to_owned());
                match smtp.auth(DEFAULT_MECHANISMS, &credentials).await {
                    Ok(_) => smtp,
                    Err(error) if error.is_permanent() => return Err(account_problem(describe(&error))),
                    Err(error) => return Err(error.into()),
                }
            }
            Some(MailLogin { proof: LoginProof::OAuth(tokens), .. }) => return self.log_in_with(tokens, now).await,
        };
        Ok(SmtpSession { smtp, renew_at: None })
    }

    /// Logs in with `XOAUTH2`. lettre's own exchange fails at the challenge with which Gmail and Dovecot begin a
    /// refusal.
    async fn log_in_with(&self, tokens: &MailTokens, now: Timestamp) -> Result<SmtpSession, OpenError> {
        let mut refusal = String::new();
        for _ in 0..TOKENS_PER_LOGIN_MAX {
            let response = tokens.response(now).await.map_err(OpenError::Failed)?;
            let mut smtp = self.connect_securely().await?;
            if !smtp.server_info().supports_auth_mechanism(Mechanism::Xoauth2) {
                let reason = "the SMTP relay does not offer XOAUTH2: check `host` and `security`, or set `password`";
                return Err(account_problem(reason.to_owned()));
            }
            let encoded = BASE64_STANDARD.encode(response.message.expose());
            let reply = match smtp.command(format!("AUTH XOAUTH2 {encoded}\r\n")).await {
                Ok(challenge) if challenge.has_code(334) => smtp.command("\r\n").await,
                reply => reply,
            };
            match reply {
                Ok(reply) if reply.has_code(235) => {
                    return Ok(SmtpSession { smtp, renew_at: Some(response.renew_at()) });
                }
                Ok(reply) => return Err(OpenError::Refused(format!("{} in reply to the login", reply.code()))),
                Err(error) if error.is_permanent() => refusal = response.redact(&describe(&error)),
                Err(error) => return Err(OpenError::Refused(response.redact(&describe(&error)))),
            }
            tokens.invalidate(&response).await;
        }
        Err(account_problem(format!("check that the OAuth client may send as `user`: a new token got {refusal}")))
    }

    async fn connect_securely(&self) -> Result<AsyncSmtpConnection, OpenError> {
        let mut connection = self.connect().await?;
        if let (SmtpTlsMode::StartTls, Some(tls)) = (self.config.security, self.tls.clone()) {
            connection.starttls(tls, &self.hello_name).await?;
        }
        Ok(connection)
    }

    /// Connects within the short connect timeout. The relay's greeting may take longer.
    async fn connect(&self) -> Result<AsyncSmtpConnection, OpenError> {
        let Self { config, hello_name, tls } = self;
        let server = (config.host.as_str(), config.port);
        let wait = config.connect_timeout;
        if let (SmtpTlsMode::Tls, Some(tls)) = (config.security, tls.clone()) {
            // lettre opens this socket itself, so its options cannot be set.
            return Ok(AsyncSmtpConnection::connect_tokio1(server, Some(wait), hello_name, Some(tls), None).await?);
        }
        let connected = timeout(wait, TcpStream::connect(server)).await;
        let connected = connected.map_err(|_| OpenError::Failed(retry(format!("no connection within {wait:?}"))))?;
        let stream = connected.map_err(|error| OpenError::Refused(describe_io(&error)))?;
        // Without this, the last packet of an email can wait about 40 ms for the relay's delayed ACK.
        stream.set_nodelay(true).map_err(|error| OpenError::Refused(describe_io(&error)))?;
        Ok(AsyncSmtpConnection::connect_with_transport(Box::new(stream), hello_name).await?)
    }
}

fn account_problem(reason: String) -> OpenError {
    OpenError::Failed(ProviderOutcome::AccountProblem { reason })
}

fn retry(reason: String) -> ProviderOutcome {
    ProviderOutcome::RetryLater { reason, after: None }
}

/// Returns the machine's name, or the sender's domain if it has none, because relays reject clients that claim to be
/// `localhost`.
fn default_hello_name(machine: ClientId, sender_domain: &str) -> ClientId {
    match machine {
        ClientId::Domain(name) if name.split('.').next() != Some("localhost") => ClientId::Domain(name),
        _ => ClientId::Domain(sender_domain.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_hello_name_is_never_localhost() {
        for (machine, expected) in
            [("node-1", "node-1"), ("localhost", "shop.example"), ("localhost.localdomain", "shop.example")]
        {
            assert_eq!(default_hello_name(ClientId::Domain(machine.to_owned()), "shop.example").to_string(), expected);
        }
    }
}
