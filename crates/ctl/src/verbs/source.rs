//! `baton source`

pub(super) mod status;
mod trial;

use crate::{Answer, Connection, Failure};

/// Ask how sources do, and try a payload.
#[derive(Debug, clap::Subcommand)]
pub enum SourceVerb {
    /// The sources, and what became of what they got
    List,
    /// One source: its partitions, what keeps it from working, and the last payloads that are no events
    Show {
        /// Which
        source: String,
    },
    /// What a payload would become; nothing is taken
    Try(trial::Trial),
}

impl SourceVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        match self {
            Self::List => status::list(connection).await,
            Self::Show { source } => status::show(connection, source).await,
            Self::Try(verb) => verb.run(connection).await,
        }
    }
}
