//! `baton journey`

pub(super) mod audience;
mod conflicts;
mod end;
mod import;
pub(super) mod preview;
mod roll_out;
mod simulate;
pub(super) mod stats;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Inspect, simulate and import journeys.
#[derive(Debug, clap::Subcommand)]
pub enum JourneyVerb {
    /// Replay a customer's history against draft documents (dry run)
    Simulate(simulate::JourneySimulateArgs),
    /// Show journey statistics by version, step, variant, channel, segment, day or hour
    Stats(stats::JourneyStatsArgs),
    /// Show who would receive a message (dry run)
    ///
    /// Renders it for every customer, at its send time if the journey has a schedule, and otherwise as if they reached
    /// the step now. Nothing is sent.
    Audience(audience::JourneyAudienceArgs),
    /// Show how publishing documents would affect enrolments (dry run)
    ///
    /// Counts the immediate effects on enrolled customers, and lists the campaigns that would share recipients within
    /// 30 days. Nothing is published.
    Preview(preview::JourneyPreviewArgs),
    /// Show which journeys hold back each other's messages, and which will share recipients
    Conflicts(conflicts::JourneyConflictsArgs),
    /// Roll out the winner of an A/B test
    ///
    /// Publishes the journey with `winner` set. This also applies to enrolled customers who have not reached the split.
    RollOut(roll_out::RollOutArgs),
    /// End a journey for one customer
    ///
    /// Pending messages of the journey are cancelled. Messages that a provider has already accepted are not affected.
    End(end::JourneyEndArgs),
    /// Convert Dittofeed journeys and PostHog workflows to Baton documents
    ///
    /// Prints the documents, with notes on everything that could not be converted.
    Import(import::JourneyImportArgs),
}

impl JourneyVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Simulate(verb) => verb.run(connection).await,
            Self::Stats(verb) => verb.run(connection).await,
            Self::Audience(verb) => verb.run(connection).await,
            Self::Preview(verb) => verb.run(connection).await,
            Self::Conflicts(verb) => verb.run(connection).await,
            Self::RollOut(verb) => verb.run(connection).await,
            Self::End(verb) => verb.run(connection).await,
            Self::Import(verb) => verb.run(),
        }
    }
}
