//! `baton event`

pub(super) mod import;
mod send;

use crate::{Answer, Connection, Failure};

pub(super) use send::{object, pair};

/// Send events.
#[derive(Debug, clap::Subcommand)]
pub enum EventVerb {
    /// Send one event and show the result
    Send(Box<send::SendEvent>),
    /// Import events from a JSON, CSV or Excel file
    Import(Box<import::ImportEvents>),
}

impl EventVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        match self {
            Self::Send(verb) => verb.run(connection).await,
            Self::Import(verb) => verb.run(connection).await,
        }
    }
}
