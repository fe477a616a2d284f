//! A mail relay as a channel: one SMTP transaction per attempt, over a connection that is kept for the next.
//!
//! Only between the first byte of the message and the relay's answer can contact be lost with an unknown outcome; before
//! that the relay has nothing to deliver, after it we know. So the transaction is driven command by command:
//!
//! ```text
//! connect, TLS, EHLO, AUTH │ MAIL, RCPT, DATA │ message …… answer
//! any failure: retry       │ 4xx, lost: retry │ 4xx: retry
//!                          │                  │ lost or silent: unknown
//! ```
//!
//! A 5xx is *failed for good* where it speaks of the message, its recipient or a template's own sender, *our fault* where it clearly
//! speaks of the account, and otherwise *retry* ([`refusal`]). In the same way a 4xx says that a recipient's side asks for patience, as
//! with greylisting, or that the relay is in trouble.

use std::time::Duration;

use baton_ports::channel::{DeliveryAttempt, Provider, ProviderOutcome, RenderedMessage};
use futures::future::BoxFuture;
use lettre::address::{Address, Envelope};
use lettre::message::Mailbox;
use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::client::{AsyncSmtpConnection, TlsParameters};
use lettre::transport::smtp::commands::{Data, Mail, Rcpt};
use lettre::transport::smtp::extension::{Extension, MailBodyParameter, MailParameter};
use lettre::transport::smtp::response::Response;
use tokio::time::timeout;

use crate::Secret;
use answer::{describe, taken, text};
use connections::Connections;
use refusal::{Said, Sender};

mod answer;
mod connections;
mod mail;
mod refusal;

pub use mail::{HEADER_ATTEMPT, HEADER_EPOCH, HEADER_SEND_ID};

/// How long a relay may take to greet us, and for a command before the message (RFC 5321 §4.5.3.2).
const COMMAND_TIMEOUT: Duration = Duration::from_mins(5);

/// Which relay, and how to speak to it.
#[derive(Debug, Clone)]
pub struct SmtpConfig {
    /// The provider's name in configuration, logs and metrics.
    pub name: String,
    /// The relay's host name; its certificate must name it.
    pub host: String,
    /// Its port: 465 for [`Security::Tls`], 587 for [`Security::StartTls`].
    pub port: u16,
    /// How the connection is protected.
    pub security: Security,
    /// User and password, if the relay asks for them.
    pub credentials: Option<(String, Secret)>,
    /// The mailbox that mails come from unless they name one, such as `Shop <hello@shop.example>`.
    pub from: String,
    /// Our name, which EHLO says; that of the machine if there is none.
    pub hello_name: Option<String>,
    /// How long the relay's host may take to accept a connection.
    pub connect_timeout: Duration,
    /// How long the message may take up to its answer. Whoever gives up on that sooner than the relay sends the mail twice: RFC 5321 §4.5.3.2
    /// asks for 10 minutes. Each command before it may take as long, and so may greeting, TLS and login together, but for at most
    /// [`COMMAND_TIMEOUT`].
    pub timeout: Duration,
}

impl SmtpConfig {
    fn command_timeout(&self) -> Duration {
        self.timeout.min(COMMAND_TIMEOUT)
    }
}

/// How a connection is protected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Security {
    /// TLS from the first byte.
    Tls,
    /// STARTTLS, required: without it nothing is said.
    StartTls,
    /// None; for a relay on this machine.
    Plaintext,
}

/// Sends through one relay.
pub struct SmtpProvider {
    name: String,
    from: Mailbox,
    timeout: Duration,
    command_timeout: Duration,
    connections: Connections,
}

/// Why a relay cannot serve as a channel.
#[derive(Debug, thiserror::Error)]
pub enum SmtpConfigError {
    /// The sender's mailbox cannot be read.
    #[error("from `{from}` is not a valid email address: expected `Name <user@host>` or `user@host`")]
    From {
        /// As configured.
        from: String,
    },
    /// The roots of trust cannot be loaded, or the host is not a name that a certificate can have.
    #[error("cannot set up TLS for `{host}`")]
    Tls {
        /// As configured.
        host: String,
        /// What is wrong.
        #[source]
        source: SmtpError,
    },
}

impl SmtpProvider {
    /// Checks the configuration and loads the machine's roots of trust. Opens no connection yet.
    pub fn new(config: SmtpConfig) -> Result<Self, SmtpConfigError> {
        let Ok(from) = config.from.parse::<Mailbox>() else { return Err(SmtpConfigError::From { from: config.from }) };
        let tls = match config.security {
            Security::Plaintext => None,
            Security::Tls | Security::StartTls => Some(
                TlsParameters::new_rustls(config.host.clone())
                    .map_err(|source| SmtpConfigError::Tls { host: config.host.clone(), source })?,
            ),
        };
        let name = config.name.clone();
        let timeout = config.timeout;
        let command_timeout = config.command_timeout();
        let connections = Connections::new(config, from.email.domain(), tls);
        Ok(Self { name, from, timeout, command_timeout, connections })
    }

    async fn attempt(&self, envelope: &Envelope, message: &[u8], waits_for_copies: bool) -> ProviderOutcome {
        let (mut connection, refused_copies) = match self.prepare(envelope, message, waits_for_copies).await {
            Ok(prepared) => prepared,
            Err(outcome) => return outcome,
        };
        match timeout(self.timeout, connection.message(message)).await {
            Ok(Ok(response)) => {
                self.connections.put_back(connection);
                ProviderOutcome::Accepted { provider_message_id: Some(taken(&response) + &refused_copies.concat()) }
            }
            Ok(Err(error)) => {
                if !is_closed(&error) {
                    self.connections.put_back(connection);
                }
                self.answered(Said::Message, &error, envelope)
                    .unwrap_or_else(|| ProviderOutcome::Unknown { reason: describe(&error) })
            }
            Err(_) => {
                ProviderOutcome::Unknown { reason: format!("no response to the message within {:?}", self.timeout) }
            }
        }
    }

    /// A connection on which the relay waits for the message, and notes about the copies that it refused.
    async fn prepare(
        &self,
        envelope: &Envelope,
        message: &[u8],
        waits_for_copies: bool,
    ) -> Result<(AsyncSmtpConnection, Vec<String>), ProviderOutcome> {
        loop {
            let (mut connection, reused) = self.connections.take().await?;
            match self.announce(&mut connection, envelope, message, waits_for_copies).await {
                Ok(refused_copies) => return Ok((connection, refused_copies)),
                // The relay closed it while it was idle. Each turn uses up one idle connection, so this ends.
                Err(Refusal::Smtp(_, error)) if reused && is_closed(&error) => {}
                Err(Refusal::Smtp(said, error)) => {
                    if !is_closed(&error) {
                        self.connections.give_up(connection).await;
                    }
                    let lost = || ProviderOutcome::RetryLater { reason: describe(&error), after: None };
                    return Err(self.answered(said, &error, envelope).unwrap_or_else(lost));
                }
                Err(Refusal::Copy(error)) => {
                    self.connections.give_up(connection).await;
                    return Err(ProviderOutcome::Postponed {
                        reason: format!("the relay deferred a copy: {}", describe(&error)),
                    });
                }
                Err(Refusal::Unsupported(reason)) => {
                    self.connections.put_back(connection);
                    return Err(ProviderOutcome::FailedPermanently { reason: reason.to_owned() });
                }
                Err(Refusal::Silent) => {
                    let reason =
                        format!("the SMTP relay did not accept the envelope within {:?}", self.command_timeout);
                    return Err(ProviderOutcome::RetryLater { reason, after: None });
                }
            }
        }
    }

    /// Says who sends and who receives, up to where the relay waits for the message.
    async fn announce(
        &self,
        connection: &mut AsyncSmtpConnection,
        envelope: &Envelope,
        message: &[u8],
        waits_for_copies: bool,
    ) -> Result<Vec<String>, Refusal> {
        let parameters = parameters(connection, envelope, message)?;
        let sender = Mail::new(envelope.from().cloned(), parameters);
        self.say(Said::Sender, connection.command(sender)).await?;
        let mut refused_copies = Vec::new();
        for (place, recipient) in envelope.to().iter().enumerate() {
            match self.say(Said::Recipient, connection.command(Rcpt::new(recipient.clone(), Vec::new()))).await {
                Err(Refusal::Smtp(_, error))
                    if place > 0 && waits_for_copies && error.is_transient() && !is_closed(&error) =>
                {
                    return Err(Refusal::Copy(error));
                }
                // A copy must neither stop the first recipient's email nor count as their bounce.
                Err(Refusal::Smtp(_, error)) if place > 0 && !is_closed(&error) => {
                    refused_copies.push(format!("; no copy to {recipient}: {}", describe(&error)));
                }
                answer => answer?,
            }
        }
        self.say(Said::Recipient, connection.command(Data)).await.map(|()| refused_copies)
    }

    /// The outcome that the relay's own answer gives; `None` if there was no answer.
    fn answered(&self, said: Said, error: &SmtpError, envelope: &Envelope) -> Option<ProviderOutcome> {
        let from = envelope.from().unwrap_or(&self.from.email);
        let sender = Sender { address: from.as_ref(), is_default: is_same(from, &self.from.email) };
        Some(refusal::outcome(said, error.status()?.into(), &text(error), sender, describe(error)))
    }

    /// Waits for the answer to a command.
    async fn say(&self, said: Said, command: impl Future<Output = Result<Response, SmtpError>>) -> Result<(), Refusal> {
        match timeout(self.command_timeout, command).await {
            Ok(answer) => answer.map(drop).map_err(|error| Refusal::Smtp(said, error)),
            Err(_) => Err(Refusal::Silent),
        }
    }
}

impl Provider for SmtpProvider {
    fn name(&self) -> &str {
        &self.name
    }

    fn sender(&self) -> Option<String> {
        Some(self.from.to_string())
    }

    fn deliver(&self, delivery: DeliveryAttempt) -> BoxFuture<'_, ProviderOutcome> {
        Box::pin(async move {
            let RenderedMessage::Email(email) = &delivery.message else {
                return ProviderOutcome::FailedPermanently { reason: "an SMTP relay can only send email".to_owned() };
            };
            match mail::build(email, &delivery, &self.from) {
                Ok(message) => {
                    self.attempt(message.envelope(), &message.formatted(), delivery.attempt <= COPY_ATTEMPTS_MAX).await
                }
                Err(error) => ProviderOutcome::FailedPermanently { reason: error.to_string() },
            }
        })
    }
}

/// The attempts that wait for a deferred copy, which take a few minutes and outlast most greylisting. The next goes out without it.
const COPY_ATTEMPTS_MAX: u32 = 9;

/// Why a transaction ended before its message.
enum Refusal {
    Smtp(Said, SmtpError),
    /// The relay refused a copy temporarily.
    Copy(SmtpError),
    Unsupported(&'static str),
    Silent,
}

/// What the relay must be able to carry.
fn parameters(
    connection: &AsyncSmtpConnection,
    envelope: &Envelope,
    message: &[u8],
) -> Result<Vec<MailParameter>, Refusal> {
    let mut parameters = Vec::new();
    let addresses = envelope.to().iter().chain(envelope.from());
    if !addresses.map(AsRef::<str>::as_ref).all(str::is_ascii) {
        if !connection.server_info().supports_feature(Extension::SmtpUtfEight) {
            return Err(Refusal::Unsupported("the address is not ASCII and the SMTP relay does not support SMTPUTF8"));
        }
        parameters.push(MailParameter::SmtpUtfEight);
    }
    if !message.is_ascii() {
        if !connection.server_info().supports_feature(Extension::EightBitMime) {
            return Err(Refusal::Unsupported("the email is not ASCII and the SMTP relay does not support 8BITMIME"));
        }
        parameters.push(MailParameter::Body(MailBodyParameter::EightBitMime));
    }
    Ok(parameters)
}

/// Whether the relay is gone: without a word, or with the one for it (421, RFC 5321 §4.2.2).
fn is_closed(error: &SmtpError) -> bool {
    error.status().is_none_or(|code| u16::from(code) == 421)
}

/// Whether two addresses are the same sender. Providers ignore case when they verify one.
pub(crate) fn is_same(one: &Address, other: &Address) -> bool {
    AsRef::<str>::as_ref(one).eq_ignore_ascii_case(other.as_ref())
}

#[cfg(test)]
mod tests;
