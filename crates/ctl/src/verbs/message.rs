//! `baton message`

mod dead;
mod list;
mod opt_out;
mod report;
mod resend;
mod retry;
mod show;

use crate::{Answer, Connection, Failure};

/// Ask about messages.
#[derive(Debug, clap::Subcommand)]
pub enum MessageVerb {
    /// Messages that match, the newest first, with every attempt to deliver them
    List(list::ListMessages),
    /// What a message says, as the customer got it
    Show(show::ShowMessage),
    /// Report what became of a message that was sent
    Report(report::ReportMessage),
    /// Whether a phone number has said stop; or say it for the number
    OptOut(opt_out::OptOut),
    /// Send a message again that had been accepted, as a new one
    Resend(resend::ResendMessage),
    /// Retry a failed or dead message, or all that match a filter
    Retry(retry::RetryMessages),
    /// Give a message up whose retries are exhausted
    Drop(dead::DeadMessage),
}

impl MessageVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        match self {
            Self::List(verb) => verb.run(connection).await,
            Self::Show(verb) => verb.run(connection).await,
            Self::Report(verb) => verb.run(connection).await,
            Self::OptOut(verb) => verb.run(connection).await,
            Self::Resend(verb) => verb.run(connection).await,
            Self::Retry(verb) => verb.run(connection).await,
            Self::Drop(verb) => verb.drop(connection).await,
        }
    }
}
