//! Opens a connection to an SMTP relay: TCP, TLS, greeting and login.

use std::fmt::Debug;
use std::io;
use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_net::TrustedCas;
use baton_ports::channel::ProviderOutcome;
use jiff::Timestamp;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS, Mechanism};
use lettre::transport::smtp::client::{AsyncSmtpConnection, AsyncTokioStream};
use lettre::transport::smtp::commands::Starttls;
use lettre::transport::smtp::extension::ClientId;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use super::reply::{describe, describe_io};
use super::shared_stream::SharedStream;
use super::{SmtpConfig, SmtpTlsMode, message_data};
use crate::mail_login::{LoginProof, MailLogin, MailTokens, TOKENS_PER_LOGIN_MAX};

/// lettre begins each session by reading a greeting, which a relay does not repeat after `STARTTLS`.
const GREETING_AFTER_STARTTLS: &[u8] = b"220 ready\r\n";

pub(super) struct SmtpConnector {
    pub(super) config: SmtpConfig,
    hello_name: ClientId,
    /// `None` without TLS.
    cas: Option<TrustedCas>,
}

/// A connection that is ready for transactions.
pub(super) struct SmtpSession {
    pub(super) smtp: AsyncSmtpConnection,
    /// Another handle to the stream of `smtp`.
    stream: Box<dyn AsyncTokioStream>,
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

impl From<io::Error> for OpenError {
    fn from(error: io::Error) -> Self {
        let reason = describe_io(&error);
        if error.kind() == io::ErrorKind::TimedOut { Self::Failed(retry(reason)) } else { Self::Refused(reason) }
    }
}

impl SmtpSession {
    /// Writes a formatted email, after the relay has accepted `DATA`.
    pub(super) async fn write_email(&mut self, email: &[u8]) -> io::Result<()> {
        self.stream.write_all(&message_data::encode(email)).await?;
        self.stream.flush().await
    }
}

impl SmtpConnector {
    pub(super) fn new(config: SmtpConfig, sender_domain: &str, cas: Option<TrustedCas>) -> Self {
        let own = || default_hello_name(ClientId::default(), sender_domain);
        let hello_name = config.hello_name.clone().map_or_else(own, ClientId::Domain);
        Self { config, hello_name, cas }
    }

    /// Opens a new connection. No failure here is attributed to the message, not even a 5xx. `now` dates a request for
    /// a token.
    pub(super) async fn open(&self, now: Timestamp) -> Result<SmtpSession, OpenError> {
        let wait = self.config.command_timeout();
        let timed_out = |_| OpenError::Failed(retry(format!("the SMTP handshake did not complete within {wait:?}")));
        timeout(wait, self.log_in(now)).await.map_err(timed_out)?
    }

    async fn log_in(&self, now: Timestamp) -> Result<SmtpSession, OpenError> {
        match &self.config.credentials {
            None => self.connect_securely().await,
            Some(MailLogin { user, proof: LoginProof::Password(password) }) => {
                let mut session = self.connect_securely().await?;
                let credentials = Credentials::new(user.clone(), password.expose().to_owned());
                match session.smtp.auth(DEFAULT_MECHANISMS, &credentials).await {
                    Ok(_) => Ok(session),
                    Err(error) if error.is_permanent() => Err(account_problem(describe(&error))),
                    Err(error) => Err(error.into()),
                }
            }
            Some(MailLogin { proof: LoginProof::OAuth(tokens), .. }) => self.log_in_with(tokens, now).await,
        }
    }

    /// Logs in with `XOAUTH2`. lettre's own exchange fails at the challenge with which Gmail and Dovecot begin a
    /// refusal.
    async fn log_in_with(&self, tokens: &MailTokens, now: Timestamp) -> Result<SmtpSession, OpenError> {
        let mut refusal = String::new();
        for _ in 0..TOKENS_PER_LOGIN_MAX {
            let response = tokens.response(now).await.map_err(OpenError::Failed)?;
            let SmtpSession { mut smtp, stream, .. } = self.connect_securely().await?;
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
                    return Ok(SmtpSession { smtp, stream, renew_at: Some(response.renew_at()) });
                }
                Ok(reply) => return Err(OpenError::Refused(format!("{} in reply to the login", reply.code()))),
                Err(error) if error.is_permanent() => refusal = response.redact(&describe(&error)),
                Err(error) => return Err(OpenError::Refused(response.redact(&describe(&error)))),
            }
            tokens.invalidate(&response).await;
        }
        Err(account_problem(format!("check that the OAuth client may send as `user`: a new token got {refusal}")))
    }

    async fn connect_securely(&self) -> Result<SmtpSession, OpenError> {
        let mut stream = self.connect().await?;
        let peer = stream.peer_addr()?;
        let Some(cas) = &self.cas else { return self.greet(SharedStream::new(stream, peer), b"").await };
        let mut greeting: &[u8] = b"";
        if self.config.security == SmtpTlsMode::StartTls {
            stream = self.request_tls(stream, peer).await?;
            greeting = GREETING_AFTER_STARTTLS;
        }
        self.greet(SharedStream::new(cas.secure(&self.config.host, stream).await?, peer), greeting).await
    }

    /// Connects within the short connect timeout. The relay's greeting may take longer.
    async fn connect(&self) -> Result<TcpStream, OpenError> {
        let wait = self.config.connect_timeout;
        let connected = timeout(wait, TcpStream::connect((self.config.host.as_str(), self.config.port))).await;
        let stream = connected.map_err(|_| OpenError::Failed(retry(format!("no connection within {wait:?}"))))??;
        // Without this, the last packet of an email can wait about 40 ms for the relay's delayed ACK.
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    /// Sends `STARTTLS` in a session of its own. Anyone could have written what that session has read, so all of it is
    /// discarded, including any bytes after the last reply (RFC 3207 §4.2).
    async fn request_tls(&self, stream: TcpStream, peer: SocketAddr) -> Result<TcpStream, OpenError> {
        let stream = SharedStream::new(stream, peer);
        let handle = Box::new(stream.handle(b""));
        let mut smtp = AsyncSmtpConnection::connect_with_transport(handle, &self.hello_name).await?;
        if !smtp.can_starttls() {
            return Err(OpenError::Refused("the SMTP relay does not offer STARTTLS: check `security`".to_owned()));
        }
        smtp.command(Starttls).await?;
        drop(smtp);
        Ok(stream.into_inner().expect("the session had the only other handle"))
    }

    /// Reads the relay's greeting, unless `greeting` stands in for it, and sends `EHLO`.
    async fn greet<S>(&self, stream: SharedStream<S>, greeting: &'static [u8]) -> Result<SmtpSession, OpenError>
    where
        S: AsyncRead + AsyncWrite + Debug + Send + Unpin + 'static,
    {
        let handle = Box::new(stream.handle(greeting));
        let smtp = AsyncSmtpConnection::connect_with_transport(handle, &self.hello_name).await?;
        Ok(SmtpSession { smtp, stream: Box::new(stream), renew_at: None })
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
