//! Reads a mailbox over IMAP with TLS (RFC 3501, RFC 8314). It opens the folder read-only, and so changes nothing.
//!
//! `async-imap` returns an empty result for a `SEARCH` or a `FETCH` that the server refuses or never finishes. A caller
//! must therefore not conclude from an empty result that an email is gone.

use std::fmt::Debug;
use std::time::Duration;

use async_imap::error::Error;
use async_imap::{Authenticator, Client, Session};
use baton_mail::EMAIL_BYTES_MAX;
use baton_model::printable::one_line;
use baton_net::{TlsStream, TrustedCas};
use baton_ports::channel::ProviderOutcome;
use futures::TryStreamExt;
use jiff::Timestamp;
use jiff::civil::Date;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::mail_login::{LoginProof, MailLogin, MailTokens, TOKENS_PER_LOGIN_MAX};

mod folder_name;

/// How long a command may take, including the download of the largest email.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// How long connecting and logging in may take together.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A folder of an IMAP account.
#[derive(Clone)]
pub struct ImapMailbox {
    /// The server's host name; its certificate must name it.
    pub host: String,
    /// Its port for implicit TLS.
    pub port: u16,
    /// The user, and their password or tokens.
    pub login: MailLogin,
    /// The folder's name, not encoded.
    pub folder: String,
    /// The CAs that may have issued the server's certificate.
    pub cas: TrustedCas,
}

/// Why a mailbox cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImapError {
    /// There is no TLS connection.
    #[error("cannot connect to the IMAP server with TLS ({0}): check `imap_host`, `imap_port` and `ca`")]
    Connect(String),
    /// The server has refused the password.
    #[error("the IMAP server refused the login ({0}): check `imap_user` and `imap_password`, or use OAuth")]
    Login(String),
    /// The server has refused a new token.
    #[error("the IMAP server refused the OAuth login ({0}): check that the OAuth client may read this user's mailbox")]
    TokenRefused(String),
    /// The token endpoint has refused the credentials.
    #[error("the IMAP login failed: {0}")]
    GrantRefused(String),
    /// The token endpoint is unavailable.
    #[error("the IMAP login failed ({0}): check that this node can reach the token endpoint")]
    TokenUnavailable(String),
    /// The server has refused to open the folder.
    #[error(
        "the IMAP server cannot open the folder ({0}): check `imap_folder`, which takes the name without any encoding"
    )]
    Folder(String),
    /// The connection has broken.
    #[error("the IMAP connection failed: {0}")]
    Lost(String),
}

impl ImapError {
    /// Whether the credentials were refused, so that the next login will probably fail too.
    pub fn is_refused_login(&self) -> bool {
        matches!(self, Self::Login(_) | Self::TokenRefused(_) | Self::GrantRefused(_))
    }
}

/// The state of a folder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FolderState {
    /// Changes when the server numbers the emails anew.
    pub uid_validity: u32,
    /// No email has a higher UID.
    pub last_uid: u32,
    /// The number of emails.
    pub emails: u32,
}

/// A connection on which the user is logged in.
pub struct ImapSession {
    session: Session<TlsStream<TcpStream>>,
    mailbox: ImapMailbox,
    /// When its login is about to expire, if it does.
    renew_at: Option<Instant>,
}

impl ImapMailbox {
    /// Identifies the folder, without any secret.
    pub fn name(&self) -> String {
        format!("{} at {} in {}", self.login.user, self.host, self.folder)
    }

    /// Connects and logs in. `now` dates a request for a token.
    pub async fn connect(&self, now: Timestamp) -> Result<ImapSession, ImapError> {
        let login = async {
            match &self.login.proof {
                LoginProof::Password(password) => {
                    let refused = |text: String| ImapError::Login(text.replace(password.expose(), "(hidden)"));
                    let session = self.greeted().await?.login(&self.login.user, password.expose()).await;
                    let session = session.map_err(|(error, _)| classify(error, refused))?;
                    Ok(ImapSession { session, mailbox: self.clone(), renew_at: None })
                }
                LoginProof::OAuth(tokens) => self.log_in_with(tokens, now).await,
            }
        };
        let timed_out = |_| ImapError::Connect(format!("no login within {LOGIN_TIMEOUT:?}"));
        timeout(LOGIN_TIMEOUT, login).await.map_err(timed_out)?
    }

    async fn log_in_with(&self, tokens: &MailTokens, now: Timestamp) -> Result<ImapSession, ImapError> {
        let mut refusal = String::new();
        for _ in 0..TOKENS_PER_LOGIN_MAX {
            let response = tokens.response(now).await.map_err(|outcome| match outcome {
                ProviderOutcome::AccountProblem { reason } => ImapError::GrantRefused(reason),
                outcome => ImapError::TokenUnavailable(outcome.reason().to_owned()),
            })?;
            let session = self.greeted().await?.authenticate("XOAUTH2", Xoauth2(response.message.expose())).await;
            match session.map_err(|(error, _)| classify(error, ImapError::TokenRefused)) {
                Ok(session) => {
                    return Ok(ImapSession { session, mailbox: self.clone(), renew_at: Some(response.renew_at()) });
                }
                Err(ImapError::TokenRefused(text)) => refusal = response.redact(&text),
                Err(error) => return Err(error),
            }
            tokens.invalidate(&response).await;
        }
        Err(ImapError::TokenRefused(refusal))
    }

    /// Connects and reads the greeting, which the library would take for the end of an `AUTHENTICATE` exchange.
    async fn greeted(&self) -> Result<Client<TlsStream<TcpStream>>, ImapError> {
        let stream = self.cas.connect(&self.host, self.port).await;
        let mut client = Client::new(stream.map_err(|error| ImapError::Connect(error.to_string()))?);
        client.read_response().await.map_err(|error| ImapError::Lost(error.kind().to_string()))?;
        Ok(client)
    }
}

/// Sends its message once. A second challenge describes an error, and expects an empty response.
struct Xoauth2<'a>(&'a str);

impl<'a> Authenticator for Xoauth2<'a> {
    type Response = &'a str;

    fn process(&mut self, _challenge: &[u8]) -> &'a str {
        std::mem::take(&mut self.0)
    }
}

impl ImapSession {
    /// Opens the folder, or opens it again to see new emails. Logs in again first if the token is about to expire.
    pub async fn examine(&mut self, now: Timestamp) -> Result<FolderState, ImapError> {
        if self.renew_at.is_some_and(|at| at <= Instant::now()) {
            *self = self.mailbox.connect(now).await?;
        }
        examine(&mut self.session, &self.mailbox.folder).await
    }

    /// Returns the UIDs above `after` of the emails that the server has received on `since` or later, in order.
    pub async fn search(&mut self, after: u32, since: Date) -> Result<Vec<u32>, ImapError> {
        let query = format!("UID {}:* SINCE {}", after.saturating_add(1), since.strftime("%d-%b-%Y"));
        let found = run(self.session.uid_search(query), ImapError::Lost).await?;
        // A range that ends with `*` always includes the last email.
        let mut uids: Vec<u32> = found.into_iter().filter(|uid| *uid > after).collect();
        uids.sort_unstable();
        Ok(uids)
    }

    /// Downloads as much of an email as Baton reads, and returns it with the time at which the server received it.
    /// Returns `None` if the server does not return it.
    pub async fn fetch(&mut self, uid: u32) -> Result<Option<(Vec<u8>, Option<Timestamp>)>, ImapError> {
        let download = async {
            let query = format!("(UID INTERNALDATE BODY.PEEK[]<0.{EMAIL_BYTES_MAX}>)");
            self.session.uid_fetch(uid.to_string(), query).await?.try_collect::<Vec<_>>().await
        };
        let responses = run(download, ImapError::Lost).await?;
        let mut own = responses.iter().filter(|response| response.uid == Some(uid));
        Ok(own.find_map(|response| {
            let received_at = response.internal_date().and_then(|at| Timestamp::from_second(at.timestamp()).ok());
            Some((response.body()?.to_vec(), received_at))
        }))
    }
}

async fn examine<S>(session: &mut Session<S>, folder: &str) -> Result<FolderState, ImapError>
where
    S: AsyncRead + AsyncWrite + Unpin + Debug + Send,
{
    let folder = run(session.examine(folder_name::encode(folder)), ImapError::Folder).await?;
    let lacks = |what| ImapError::Lost(format!("the server has closed it, or does not report {what}"));
    let uid_validity = folder.uid_validity.ok_or_else(|| lacks("UIDVALIDITY"))?;
    let last_uid = match folder.uid_next {
        Some(next) => next.saturating_sub(1),
        None if folder.exists == 0 => 0,
        // Courier and some other servers send no `UIDNEXT`.
        None => {
            let last = run(session.uid_search("UID *"), ImapError::Lost).await?;
            last.into_iter().max().ok_or_else(|| lacks("the UID of the last email"))?
        }
    };
    Ok(FolderState { uid_validity, last_uid, emails: folder.exists })
}

async fn run<T>(
    command: impl Future<Output = Result<T, Error>>,
    refused: fn(String) -> ImapError,
) -> Result<T, ImapError> {
    let timed_out = |_| ImapError::Lost(format!("no response within {COMMAND_TIMEOUT:?}"));
    timeout(COMMAND_TIMEOUT, command).await.map_err(timed_out)?.map_err(|error| classify(error, refused))
}

fn classify(error: Error, refused: impl Fn(String) -> ImapError) -> ImapError {
    match error {
        Error::No(text) | Error::Bad(text) => refused(server_words(&text)),
        Error::Validate(_) => refused("the value contains a line break".to_owned()),
        // The library's description of a response that it cannot parse may quote an email.
        Error::Io(error) => ImapError::Lost(error.kind().to_string()),
        _ => ImapError::Lost("the server has closed it, or sent an invalid response".to_owned()),
    }
}

/// Takes the server's text out of the library's description of a refusal, which ends with `Some("TEXT")`.
fn server_words(description: &str) -> String {
    let quoted = description.rsplit_once("Some(\"").map_or(description, |(_, text)| text);
    one_line(quoted.rsplit_once('"').map_or(quoted, |(text, _)| text), 200)
}

#[cfg(test)]
mod tests;
