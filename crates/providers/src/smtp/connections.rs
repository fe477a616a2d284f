//! A pool of connections to one SMTP relay.
//!
//! lettre's own pool hides the phase in which a transaction failed, which determines whether the outcome is *retry* or
//! *unknown*.

use std::sync::{Arc, Mutex, Once, PoisonError, Weak};
use std::time::Duration;

use baton_ports::channel::ProviderOutcome;
use lettre::transport::smtp::authentication::{Credentials, DEFAULT_MECHANISMS};
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::Rset;
use lettre::transport::smtp::extension::ClientId;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::reply::{describe, describe_io};
use super::{SmtpConfig, SmtpTlsMode};

/// A connection that was idle for longer is discarded. A firewall may have dropped it silently, and an attempt would
/// then wait for a reply that never comes.
const IDLE_FOR_MAX: Duration = Duration::from_mins(1);

pub(super) struct SmtpConnectionPool {
    config: SmtpConfig,
    hello_name: ClientId,
    tls: Option<TlsParameters>,
    idle: Arc<Mutex<Vec<IdleConnection>>>,
    expiry_task: Once,
}

struct IdleConnection {
    connection: AsyncSmtpConnection,
    since: Instant,
}

impl SmtpConnectionPool {
    pub(super) fn new(config: SmtpConfig, sender_domain: &str, tls: Option<TlsParameters>) -> Self {
        let own = || default_hello_name(ClientId::default(), sender_domain);
        let hello_name = config.hello_name.clone().map_or_else(own, ClientId::Domain);
        Self { config, hello_name, tls, idle: Arc::default(), expiry_task: Once::new() }
    }

    /// A connection that is ready for a transaction, and whether it was idle before.
    pub(super) async fn take(&self) -> Result<(AsyncSmtpConnection, bool), ProviderOutcome> {
        if let Some(connection) = self.take_idle() {
            return Ok((connection, true));
        }
        let wait = self.config.command_timeout();
        let opened = timeout(wait, self.open()).await;
        Ok((opened.map_err(|_| retry(format!("the SMTP handshake did not complete within {wait:?}")))??, false))
    }

    fn take_idle(&self) -> Option<AsyncSmtpConnection> {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.retain(|idle| idle.since.elapsed() <= IDLE_FOR_MAX);
        idle.pop().map(|idle| idle.connection)
    }

    /// Keeps a connection whose transaction has ended. The provider's slots bound the pool, because a connection is
    /// opened only when none is idle.
    pub(super) fn put_back(&self, connection: AsyncSmtpConnection) {
        let mut idle = self.idle.lock().unwrap_or_else(PoisonError::into_inner);
        idle.push(IdleConnection { connection, since: Instant::now() });
        self.expiry_task.call_once(|| drop(tokio::spawn(close_expired(Arc::downgrade(&self.idle)))));
    }

    /// Resets a refused transaction and returns the connection to the pool, because relays reject clients that open too
    /// many.
    pub(super) async fn abort_transaction(&self, mut connection: AsyncSmtpConnection) {
        if let Ok(Ok(_)) = timeout(self.config.connect_timeout, connection.command(Rset)).await {
            self.put_back(connection);
        }
    }

    /// Opens a new connection. No failure here is attributed to the message, not even a 5xx.
    async fn open(&self) -> Result<AsyncSmtpConnection, ProviderOutcome> {
        let mut connection = self.connect().await.map_err(retry)?;
        let Self { config, hello_name, tls, .. } = self;
        if let (SmtpTlsMode::StartTls, Some(tls)) = (config.security, tls.clone()) {
            connection.starttls(tls, hello_name).await.map_err(|error| retry(describe(&error)))?;
        }
        if let Some((user, password)) = &config.credentials {
            let credentials = Credentials::new(user.clone(), password.expose().to_owned());
            connection.auth(DEFAULT_MECHANISMS, &credentials).await.map_err(|error| {
                let reason = describe(&error);
                if error.is_permanent() { ProviderOutcome::AccountProblem { reason } } else { retry(reason) }
            })?;
        }
        Ok(connection)
    }

    /// Connects within the short connect timeout. The relay's greeting may take longer.
    async fn connect(&self) -> Result<AsyncSmtpConnection, String> {
        let Self { config, hello_name, tls, .. } = self;
        let server = (config.host.as_str(), config.port);
        let wait = config.connect_timeout;
        if let (SmtpTlsMode::Tls, Some(tls)) = (config.security, tls.clone()) {
            // lettre opens this socket itself, so its options cannot be set.
            let connected = AsyncSmtpConnection::connect_tokio1(server, Some(wait), hello_name, Some(tls), None).await;
            return connected.map_err(|error| describe(&error));
        }
        let connected = timeout(wait, TcpStream::connect(server)).await;
        let connected = connected.map_err(|_| format!("no connection within {wait:?}"))?;
        let stream = connected.map_err(|error| describe_io(&error))?;
        // Without this, the last packet of an email can wait about 40 ms for the relay's delayed ACK.
        stream.set_nodelay(true).map_err(|error| describe_io(&error))?;
        let greeted = AsyncSmtpConnection::connect_with_transport(Box::new(stream), hello_name).await;
        greeted.map_err(|error| describe(&error))
    }
}

/// Closes expired connections until the pool is dropped, because they count towards the relay's limit.
async fn close_expired(pool: Weak<Mutex<Vec<IdleConnection>>>) {
    loop {
        sleep(IDLE_FOR_MAX / 4).await;
        let Some(idle) = pool.upgrade() else { return };
        idle.lock().unwrap_or_else(PoisonError::into_inner).retain(|idle| idle.since.elapsed() <= IDLE_FOR_MAX);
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
    use crate::sink::SmtpSink;
    use crate::testing::relay::{LOOPBACK, config};

    #[tokio::test]
    async fn idle_connection_is_closed_without_a_further_email() {
        let sink = SmtpSink::start(LOOPBACK).await.unwrap();
        let pool = SmtpConnectionPool::new(config(sink.address()), "shop.example", None);
        pool.put_back(pool.take().await.unwrap().0);
        tokio::time::pause();
        sleep(2 * IDLE_FOR_MAX).await;
        assert!(pool.idle.lock().unwrap().is_empty());
    }

    #[test]
    fn default_hello_name_is_never_localhost() {
        for (machine, expected) in
            [("node-1", "node-1"), ("localhost", "shop.example"), ("localhost.localdomain", "shop.example")]
        {
            assert_eq!(default_hello_name(ClientId::Domain(machine.to_owned()), "shop.example").to_string(), expected);
        }
    }
}
