//! Opens a connection to an SMTP relay: TCP, TLS, greeting and login.

use baton_ports::channel::ProviderOutcome;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::reply::{describe, describe_io};
use super::{SmtpConfig, SmtpTlsMode};

pub(super) struct SmtpConnector {
    pub(super) config: SmtpConfig,
    hello_name: ClientId,
    tls: Option<TlsParameters>,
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

    /// Opens a new connection. No failure here is attributed to the message, not even a 5xx.
    pub(super) async fn open(&self) -> Result<AsyncSmtpConnection, OpenError> {
        let wait = self.config.command_timeout();
        let timed_out = |_| OpenError::Failed(retry(format!("the SMTP handshake did not complete within {wait:?}")));
        timeout(wait, self.handshake()).await.map_err(timed_out)?
    }

    async fn handshake(&self) -> Result<AsyncSmtpConnection, OpenError> {
        let mut connection = self.connect().await?;
        let Self { config, hello_name, tls } = self;
        if let (SmtpTlsMode::StartTls, Some(tls)) = (config.security, tls.clone()) {
            connection.starttls(tls, hello_name).await?;
        }
        if let Some((user, password)) = &config.credentials {
            let credentials = Credentials::new(user.clone(), password.expose().to_owned());
            connection.auth(DEFAULT_MECHANISMS, &credentials).await.map_err(|error| {
                if error.is_permanent() {
                    OpenError::Failed(ProviderOutcome::AccountProblem { reason: describe(&error) })
                } else {
                    error.into()
                }
            })?;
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
