//! `baton event`

pub(super) mod import;
mod names;
mod send;

use crate::{CliError, ClusterConnection, CommandOutput};

pub(super) use send::{object, pair, with_warnings};

/// Send events.
#[derive(Debug, clap::Subcommand)]
pub enum EventVerb {
    /// Send one event and show the result
    Send(Box<send::SendEventArgs>),
    /// Import events from a JSON, CSV or Excel file
    Import(Box<import::ImportEventsArgs>),
    /// List the events, properties and traits that have arrived
    Names,
}

impl EventVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Send(verb) => verb.run(connection).await,
            Self::Names => names::run(connection).await,
            Self::Import(verb) => verb.run(connection).await,
        }
    }
}
