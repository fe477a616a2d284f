//! `baton source`

pub(super) mod status;
mod trial;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Inspect sources and test payloads.
#[derive(Debug, clap::Subcommand)]
pub enum SourceVerb {
    /// List sources with their state and counters
    List,
    /// Show a source's partitions, problems and recent unusable payloads
    Show {
        /// ID of the source
        source: String,
    },
    /// Show the events that a payload would produce (dry run)
    Try(trial::SourceTryArgs),
}

impl SourceVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::List => status::list(connection).await,
            Self::Show { source } => status::show(connection, source).await,
            Self::Try(verb) => verb.run(connection).await,
        }
    }
}
