//! Reads a mailbox over IMAP with TLS (RFC 3501, RFC 8314). It opens the folder read-only, and so changes nothing.
//!
//! `async-imap` returns an empty result for a `SEARCH` or a `FETCH` that the server refuses or never finishes. A caller
//! must therefore not conclude from an empty result that an email is gone.

use std::fmt::Debug;
use std::time::Duration;

use async_imap::error::Error;
use async_imap::{Client, Session};
use baton_mail::EMAIL_BYTES_MAX;
use baton_model::printable::one_line;
use baton_net::{TlsStream, TrustedCas};
use futures::TryStreamExt;
use jiff::Timestamp;
use jiff::civil::Date;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::Secret;

mod folder_name;

/// How long a command may take, including the download of the largest email.
const COMMAND_TIMEOUT: Duration = Duration::from_mins(2);

/// How long connecting and logging in may take together.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(30);

/// A folder of an IMAP account.
pub struct ImapMailbox {
    /// The server's host name; its certificate must name it.
    pub host: String,
    /// Its port for implicit TLS.
    pub port: u16,
    /// The user name.
    pub user: String,
    /// The user's password.
    pub password: Secret,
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
    /// The server has refused the login.
    #[error("the IMAP server refused the login ({0}): check `imap_user` and `imap_password`")]
    Login(String),
    /// The server has refused to open the folder.
    #[error(
        "the IMAP server cannot open the folder ({0}): check `imap_folder`, which takes the name without any encoding"
    )]
    Folder(String),
    /// The connection has broken.
    #[error("the IMAP connection failed: {0}")]
    Lost(String),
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
    folder: String,
}

impl ImapMailbox {
    /// Identifies the folder, without any secret.
    pub fn name(&self) -> String {
        format!("{} at {} in {}", self.user, self.host, self.folder)
    }

    /// Connects and logs in.
    pub async fn connect(&self) -> Result<ImapSession, ImapError> {
        let login = async {
            let stream = self.cas.connect(&self.host, self.port).await;
            let client = Client::new(stream.map_err(|error| ImapError::Connect(error.to_string()))?);
            client.login(&self.user, self.password.expose()).await.map_err(|(error, _)| {
                let refused = |text: String| ImapError::Login(text.replace(self.password.expose(), "(hidden)"));
                classify(error, refused)
            })
        };
        let timed_out = |_| ImapError::Connect(format!("no login within {LOGIN_TIMEOUT:?}"));
        let session = timeout(LOGIN_TIMEOUT, login).await.map_err(timed_out)??;
        Ok(ImapSession { session, folder: self.folder.clone() })
    }
}

impl ImapSession {
    /// Opens the folder, or opens it again to see new emails.
    pub async fn examine(&mut self) -> Result<FolderState, ImapError> {
        examine(&mut self.session, &self.folder).await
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
