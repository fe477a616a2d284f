//! Delivers emails through an SMTP relay, with one transaction per attempt over a pooled connection.
//!
//! The outcome is unknown only if the connection is lost between the first byte of the message and the relay's reply.
//! To tell the phases apart, the transaction is driven command by command:
//!
//! ```text
//! connect, TLS, EHLO, AUTH │ MAIL, RCPT, DATA │ message …… reply
//! any failure: retry       │ 4xx, lost: retry │ 4xx: retry
//!                          │                  │ lost or silent: unknown
//! ```
//!
//! A 5xx is a permanent failure if it concerns the message, its recipient or a template's own sender. It is an account
//! problem if it clearly concerns the account, and is otherwise retried ([`refusal`]). Likewise, a 4xx either postpones
//! one recipient, as with greylisting, or indicates a problem with the relay.

use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use baton_mail::reference;
use baton_model::ids::SendId;
use baton_model::send::Category;
use baton_net::TrustedCas;
use baton_ports::callbacks::CallbackReferences;
use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage};
use futures::future::BoxFuture;
use jiff::Timestamp;
use lettre::address::{Address, Envelope};
use lettre::message::Mailbox;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::client::AsyncSmtpConnection;
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::{Response, Severity};
use rustls::pki_types::{InvalidDnsNameError, ServerName};
use tokio::time::{Instant, timeout};

use crate::mail_login::MailLogin;
use connections::{PooledConnection, SmtpConnectionPool};
use connector::SmtpConnector;
use refusal::{EnvelopeSender, SmtpCommand};
use reply::{describe, describe_acceptance, describe_io, describe_unexpected, text};

mod connections;
mod connector;
mod email;
mod html_body;
mod message_data;
mod refusal;
mod reply;
mod shared_stream;

pub use email::{HEADER_ATTEMPT, HEADER_EPOCH, HEADER_SEND_ID};

/// How long a relay may take to greet us, and for a command before the message (RFC 5321 §4.5.3.2).
const COMMAND_TIMEOUT: Duration = Duration::from_mins(5);

/// How many connections one attempt may find closed. The second is a new one, unless the relay refuses that.
const CONNECTIONS_PER_ATTEMPT_MAX: usize = 5;

/// How long an attempt waits for a free connection. It has passed the last check of opt-outs already, and no request
/// may begin more than a second after one. So the message then goes back to the outbox.
const CONNECTION_WAIT_MAX: Duration = Duration::from_millis(200);

/// How long an attempt may take to get a working connection, unless its message is transactional. A later transaction
/// could follow an opt-out, so the connection is kept for the next attempt, which checks again.
const TRANSACTION_DELAY_MAX: Duration = Duration::from_secs(1);

/// How many such messages are remembered. Each goes back only once, because a relay that closes the kept connection in
/// the meantime would otherwise never get it.
const SENT_BACK_MAX: usize = 4_096;

/// The longest local part of a `return_path`. With `+` and a short reference, it has the 64 bytes that SMTP allows.
pub const RETURN_PATH_USER_MAX: usize = 63 - reference::SHORT_DIGITS;

/// The settings of an [`SmtpProvider`].
#[derive(Debug, Clone)]
pub struct SmtpConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// The relay's host name; its certificate must name it.
    pub host: String,
    /// Its port: 465 for [`SmtpTlsMode::Tls`], 587 for [`SmtpTlsMode::StartTls`].
    pub port: u16,
    /// How the connection is protected.
    pub security: SmtpTlsMode,
    /// The login, if the relay asks for one.
    pub credentials: Option<MailLogin>,
    /// The default sender, such as `Shop <hello@shop.example>`.
    pub from: String,
    /// The name to send in EHLO. Defaults to the machine's host name.
    pub hello_name: Option<String>,
    /// The address for bounces, to which each email adds its reference. By default, bounces go to the sender.
    pub return_path: Option<String>,
    /// A PEM file with CAs to trust in addition to the machine's.
    pub ca: Option<PathBuf>,
    /// How long the relay's host may take to accept a connection.
    pub connect_timeout: Duration,
    /// The timeout from sending the message to the relay's reply. Giving up before the relay does duplicates the email,
    /// so RFC 5321 §4.5.3.2 recommends 10 minutes. Capped at [`COMMAND_TIMEOUT`], it also applies to each earlier
    /// command, to the wait for a connection, and to greeting, TLS and login together.
    pub timeout: Duration,
}

impl SmtpConfig {
    fn command_timeout(&self) -> Duration {
        self.timeout.min(COMMAND_TIMEOUT)
    }
}

/// How a connection is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SmtpTlsMode {
    /// TLS from the first byte.
    Tls,
    /// Mandatory STARTTLS. The attempt fails if the relay does not offer it.
    StartTls,
    /// No encryption, for a relay on this machine.
    Plaintext,
}

/// Sends through one relay.
pub struct SmtpProvider {
    name: String,
    from: Mailbox,
    return_path: Option<Address>,
    references: Option<Arc<dyn CallbackReferences>>,
    timeout: Duration,
    command_timeout: Duration,
    connections: SmtpConnectionPool,
    /// The messages that have gone back to the outbox after a slow connection, oldest first.
    sent_back: Mutex<VecDeque<SendId>>,
}

/// Why an [`SmtpConfig`] cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SmtpConfigError {
    /// The sender is not a valid mailbox.
    #[error("from `{from}` is not a valid email address: expected `Name <user@host>` or `user@host`")]
    From {
        /// The configured sender.
        from: String,
    },
    /// The return path is not an address, or leaves no room for a reference.
    #[error("return_path is not an address with at most {RETURN_PATH_USER_MAX} characters before the `@`")]
    ReturnPath,
    /// The file with further CAs cannot be used.
    #[error("ca cannot be read: {0}")]
    Ca(String),
    /// The host is not a name that a certificate can have.
    #[error("cannot set up TLS for `{host}`")]
    Tls {
        /// The configured host.
        host: String,
        /// The underlying error.
        #[source]
        source: InvalidDnsNameError,
    },
}

impl SmtpProvider {
    /// Checks the configuration and loads the machine's roots of trust. Opens no connection yet.
    pub fn new(config: SmtpConfig) -> Result<Self, SmtpConfigError> {
        let Ok(from) = config.from.parse::<Mailbox>() else { return Err(SmtpConfigError::From { from: config.from }) };
        let parse = |text: &String| {
            let address = text.parse::<Address>().ok().filter(|it| it.user().len() <= RETURN_PATH_USER_MAX);
            address.ok_or(SmtpConfigError::ReturnPath)
        };
        let return_path = config.return_path.as_ref().map(parse).transpose()?;
        let cas = (config.security != SmtpTlsMode::Plaintext).then(|| trusted_cas(&config)).transpose()?;
        let name = config.name.clone();
        let timeout = config.timeout;
        let command_timeout = config.command_timeout();
        let connections = SmtpConnectionPool::new(SmtpConnector::new(config, from.email.domain(), cas));
        Ok(Self {
            name,
            from,
            return_path,
            references: None,
            timeout,
            command_timeout,
            connections,
            sent_back: Mutex::default(),
        })
    }

    /// Makes emails carry references, with which bounces and replies identify their send.
    #[must_use]
    pub fn with_references(self, references: Option<Arc<dyn CallbackReferences>>) -> Self {
        Self { references, ..self }
    }

    /// Returns the address to which the bounces of a send go, if one is configured.
    fn return_path_of(&self, delivery: &DeliveryAttempt) -> Option<Address> {
        let plain = self.return_path.as_ref()?;
        let short = self.references.as_ref().and_then(|references| references.short_reference(delivery.send_id));
        let signed = short.and_then(|it| Address::new(reference::return_path(plain.user(), &it), plain.domain()).ok());
        Some(signed.unwrap_or_else(|| plain.clone()))
    }

    async fn attempt(&self, transaction: Transaction<'_>) -> ProviderOutcome {
        let (mut connection, refused_copies) = match self.prepare(transaction).await {
            Ok(prepared) => prepared,
            Err(outcome) => return outcome,
        };
        let exchange = async {
            connection.session.write_email(transaction.message.as_bytes()).await?;
            Ok(connection.session.smtp.read_response().await)
        };
        match timeout(self.timeout, exchange).await {
            Ok(Ok(Ok(response))) if response.code().severity != Severity::PositiveCompletion => {
                ProviderOutcome::Unknown { reason: describe_unexpected(&response) }
            }
            Ok(Ok(Ok(response))) => {
                self.connections.put_back(connection);
                ProviderOutcome::Accepted {
                    provider_message_id: Some(describe_acceptance(&response) + &refused_copies.concat()),
                }
            }
            Ok(Err(error)) => ProviderOutcome::Unknown { reason: describe_io(&error) },
            Ok(Ok(Err(error))) => {
                if !is_closed(&error) {
                    self.connections.put_back(connection);
                }
                self.outcome_from_reply(SmtpCommand::Message, &error, transaction)
                    .unwrap_or_else(|| ProviderOutcome::Unknown { reason: describe(&error) })
            }
            Err(_) => {
                ProviderOutcome::TimedOut { reason: format!("no response to the message within {:?}", self.timeout) }
            }
        }
    }

    /// Returns a connection on which the relay is ready for the message, and a note for each copy (Cc or Bcc) that it
    /// refused.
    async fn prepare(
        &self,
        transaction: Transaction<'_>,
    ) -> Result<(PooledConnection<'_>, Vec<String>), ProviderOutcome> {
        let mut closed = None;
        for _ in 0..CONNECTIONS_PER_ATTEMPT_MAX {
            let mut connection =
                self.connections.take(closed.take(), transaction.began_at, transaction.waits_until).await?;
            if transaction.expires_at.is_some_and(|at| at < Instant::now()) && self.may_send_back(transaction.send) {
                self.connections.put_back(connection);
                let reason = "the SMTP relay was slow to connect".to_owned();
                return Err(ProviderOutcome::Throttled { reason, after: Duration::ZERO });
            }
            match self.send_envelope(&mut connection.session.smtp, transaction).await {
                Ok(refused_copies) => return Ok((connection, refused_copies)),
                // The relay closed the connection while it was idle.
                Err(EnvelopeError::Smtp(_, error)) if connection.is_reused && is_closed(&error) => {
                    closed = Some(connection);
                }
                Err(EnvelopeError::Smtp(stage, error)) => {
                    if !is_closed(&error) {
                        self.connections.abort_transaction(connection).await;
                    }
                    let lost = || ProviderOutcome::RetryLater { reason: describe(&error), after: None };
                    return Err(self.outcome_from_reply(stage, &error, transaction).unwrap_or_else(lost));
                }
                Err(EnvelopeError::CopyDeferred(error)) => {
                    self.connections.abort_transaction(connection).await;
                    return Err(ProviderOutcome::Postponed {
                        reason: format!("the relay deferred a copy: {}", describe(&error)),
                    });
                }
                Err(EnvelopeError::Unsupported(reason)) => {
                    self.connections.put_back(connection);
                    return Err(ProviderOutcome::FailedPermanently { reason: reason.to_owned() });
                }
                Err(EnvelopeError::Unexpected(response)) => {
                    return Err(ProviderOutcome::RetryLater { reason: describe_unexpected(&response), after: None });
                }
                Err(EnvelopeError::TimedOut) => {
                    let reason =
                        format!("the SMTP relay did not accept the envelope within {:?}", self.command_timeout);
                    return Err(ProviderOutcome::RetryLater { reason, after: None });
                }
            }
        }
        Err(ProviderOutcome::RetryLater { reason: "the SMTP relay keeps closing connections".to_owned(), after: None })
    }

    /// Whether a message has not gone back to the outbox for a slow connection yet. It then counts as having done so.
    fn may_send_back(&self, send: SendId) -> bool {
        let mut sent_back = self.sent_back.lock().unwrap_or_else(PoisonError::into_inner);
        let is_first = !sent_back.contains(&send);
        if is_first {
            sent_back.push_back(send);
        }
        if sent_back.len() > SENT_BACK_MAX {
            sent_back.pop_front();
        }
        is_first
    }

    /// Sends `MAIL`, `RCPT` and `DATA`. Returns a note for each copy that the relay refused.
    async fn send_envelope(
        &self,
        connection: &mut AsyncSmtpConnection,
        transaction: Transaction<'_>,
    ) -> Result<Vec<String>, EnvelopeError> {
        let Transaction { envelope, return_path, waits_for_copies, .. } = transaction;
        let parameters = parameters(connection, transaction)?;
        let sender = Mail::new(return_path.or(envelope.from()).cloned(), parameters);
        self.await_reply(SmtpCommand::Sender, connection.command(sender)).await?;
        let mut refused_copies = Vec::new();
        for (index, recipient) in envelope.to().iter().enumerate() {
            match self
                .await_reply(SmtpCommand::Recipient, connection.command(Rcpt::new(recipient.clone(), Vec::new())))
                .await
            {
                Err(EnvelopeError::Smtp(_, error))
                    if index > 0 && waits_for_copies && error.is_transient() && !is_closed(&error) =>
                {
                    return Err(EnvelopeError::CopyDeferred(error));
                }
                // A copy must neither stop the first recipient's email nor count as their bounce.
                Err(EnvelopeError::Smtp(_, error)) if index > 0 && !is_closed(&error) => {
                    refused_copies.push(format!("; no copy to {recipient}: {}", describe(&error)));
                }
                result => drop(result?),
            }
        }
        let reply = self.await_reply(SmtpCommand::Recipient, connection.command(Data)).await?;
        if reply.has_code(354) { Ok(refused_copies) } else { Err(EnvelopeError::Unexpected(reply)) }
    }

    /// Classifies the relay's error reply. Returns `None` if the relay did not reply.
    fn outcome_from_reply(
        &self,
        stage: SmtpCommand,
        error: &SmtpError,
        Transaction { envelope, return_path, .. }: Transaction<'_>,
    ) -> Option<ProviderOutcome> {
        // Until it has the message, the relay knows only the return path.
        let configured = return_path.filter(|_| stage != SmtpCommand::Message);
        let from = configured.or(envelope.from()).unwrap_or(&self.from.email);
        let is_default = configured.is_some() || is_same_sender(from, &self.from.email);
        let sender = EnvelopeSender { address: from.as_ref(), is_default };
        Some(refusal::outcome(stage, error.status()?.into(), &text(error), sender, describe(error)))
    }

    /// Waits for the reply to a command.
    async fn await_reply(
        &self,
        stage: SmtpCommand,
        command: impl Future<Output = Result<Response, SmtpError>>,
    ) -> Result<Response, EnvelopeError> {
        match timeout(self.command_timeout, command).await {
            Ok(result) => result.map_err(|error| EnvelopeError::Smtp(stage, error)),
            Err(_) => Err(EnvelopeError::TimedOut),
        }
    }
}

impl Provider for SmtpProvider {
    fn name(&self) -> &str {
        &self.name
    }

    fn concurrency_limit(&self) -> Option<u32> {
        self.connections.limit()
    }

    fn sender(&self) -> Option<String> {
        Some(self.from.to_string())
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move {
            let RenderedMessage::Email(email) = &delivery.message else {
                return ProviderOutcome::FailedPermanently { reason: "an SMTP relay can only send email".to_owned() };
            };
            let reference =
                self.references.as_ref().and_then(|it| it.reference(&delivery.customer_id, delivery.send_id));
            match email::build(email, &delivery, &self.from, reference.as_deref()) {
                Ok(message) => {
                    let text =
                        String::from_utf8(message.formatted()).expect("headers are text, and bodies are encoded");
                    let return_path = self.return_path_of(&delivery);
                    self.attempt(Transaction {
                        send: delivery.send_id,
                        envelope: message.envelope(),
                        return_path: return_path.as_ref(),
                        message: &text,
                        waits_for_copies: delivery.attempt <= COPY_ATTEMPTS_MAX,
                        began_at: delivery.attempted_at,
                        waits_until: Instant::now() + CONNECTION_WAIT_MAX,
                        expires_at: (delivery.category != Category::Transactional)
                            .then(|| Instant::now() + TRANSACTION_DELAY_MAX),
                    })
                    .await
                }
                Err(error) => ProviderOutcome::FailedPermanently { reason: error.to_string() },
            }
        })
    }
}

/// How many attempts are postponed because the relay deferred a copy. They span a few minutes and outlast most
/// greylisting. The next attempt omits that copy.
const COPY_ATTEMPTS_MAX: u32 = 9;

/// What one attempt gives the relay.
#[derive(Clone, Copy)]
struct Transaction<'a> {
    send: SendId,
    /// The sender and the recipients, as the headers name them.
    envelope: &'a Envelope,
    /// Replaces that sender in `MAIL`.
    return_path: Option<&'a Address>,
    message: &'a str,
    waits_for_copies: bool,
    began_at: Timestamp,
    /// When the wait for a free connection ends.
    waits_until: Instant,
    /// After this, the transaction must not begin.
    expires_at: Option<Instant>,
}

/// Why a transaction ended before its message.
enum EnvelopeError {
    Smtp(SmtpCommand, SmtpError),
    /// The relay refused a copy temporarily.
    CopyDeferred(SmtpError),
    Unsupported(&'static str),
    /// The relay did not ask for the message after `DATA`, so it would read the email's lines as commands.
    Unexpected(Response),
    TimedOut,
}

fn trusted_cas(config: &SmtpConfig) -> Result<TrustedCas, SmtpConfigError> {
    let host = &config.host;
    ServerName::try_from(host.as_str()).map_err(|source| SmtpConfigError::Tls { host: host.clone(), source })?;
    let Some(path) = &config.ca else { return Ok(TrustedCas::from_system()) };
    TrustedCas::from_system_and_file(path).map_err(|error| SmtpConfigError::Ca(error.to_string()))
}

/// Returns the `MAIL` parameters that the email needs. Fails if the relay does not support them.
fn parameters(
    connection: &AsyncSmtpConnection,
    Transaction { envelope, return_path, message, .. }: Transaction<'_>,
) -> Result<Vec<MailParameter>, EnvelopeError> {
    let mut parameters = Vec::new();
    let addresses = envelope.to().iter().chain(envelope.from()).chain(return_path);
    if !addresses.map(AsRef::<str>::as_ref).all(str::is_ascii) {
        if !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            return Err(EnvelopeError::Unsupported(
                "the address is not ASCII and the SMTP relay does not support SMTPUTF8",
            ));
        }
        parameters.push(MailParameter::SmtpUtfEight);
    }
    if !message.is_ascii() {
        if !connection.server_info().supports_feature(Extension::EightBitMime) {
            return Err(EnvelopeError::Unsupported(
                "the email is not ASCII and the SMTP relay does not support 8BITMIME",
            ));
        }
        parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    Ok(parameters)
}

/// Whether the relay has closed the connection, silently or with 421 (RFC 5321 §4.2.2).
fn is_closed(error: &SmtpError) -> bool {
    error.status().is_none_or(|code| u16::from(code) == 421)
}

/// Whether two addresses are the same sender. Providers ignore case when they verify one.
pub(crate) fn is_same_sender(one: &Address, other: &Address) -> bool {
    AsRef::<str>::as_ref(one).eq_ignore_ascii_case(other.as_ref())
}

#[cfg(test)]
mod tests;
