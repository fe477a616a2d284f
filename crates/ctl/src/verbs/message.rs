//! `baton message`

mod dead;
mod list;
mod opt_out;
mod report;
mod resend;
mod retry;
mod send;
mod show;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Send, inspect, retry and resend messages.
#[derive(Debug, clap::Subcommand)]
pub enum MessageVerb {
    /// Send a transactional message from a template
    Send(send::SendMessageArgs),
    /// List messages and their delivery attempts, newest first
    List(list::ListMessagesArgs),
    /// Show the content of a message as the customer received it
    Show(show::ShowMessageArgs),
    /// Report the outcome of a sent message, such as a delivery or a bounce
    Report(report::ReportMessageArgs),
    /// Show or change whether a phone number has opted out
    OptOut(opt_out::OptOutArgs),
    /// Send a message again as a new message, or all that match `--state unknown`
    Resend(resend::ResendMessageArgs),
    /// Retry a failed or dead message, or all messages that match a filter
    Retry(retry::RetryMessagesArgs),
    /// Drop a dead message (one whose retries are exhausted)
    Drop(dead::DropMessageArgs),
}

impl MessageVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Send(verb) => verb.run(connection).await,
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
