//! `baton journey`

mod audience;
mod end;
mod import;
mod preview;
mod simulate;
mod stats;

use super::kind::advise_if_deleted;
use crate::{Answer, Connection, Failure};

/// Inspect, simulate and import journeys.
#[derive(Debug, clap::Subcommand)]
pub enum JourneyVerb {
    /// Replay a customer's history against draft documents (dry run)
    Simulate(simulate::Simulate),
    /// Show journey statistics by version, step, variant, day or hour
    Stats(stats::Stats),
    /// Show who would receive a message (dry run)
    ///
    /// Evaluates every customer as if they reached the message step now. Nothing is sent.
    Audience(audience::Audience),
    /// Show how publishing documents would affect enrolments (dry run)
    ///
    /// Counts the immediate effects on enrolled customers. Nothing is published.
    Preview(preview::Preview),
    /// End a journey for one customer
    ///
    /// Pending messages of the journey are cancelled. Messages that a provider has already accepted are not affected.
    End(end::End),
    /// Convert Dittofeed journeys and PostHog workflows to Baton documents
    ///
    /// Prints the documents, with notes on everything that could not be converted.
    Import(import::Import),
}

impl JourneyVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let answer = match self {
            Self::Simulate(verb) => verb.run(connection).await,
            Self::Stats(verb) => verb.run(connection).await,
            Self::Audience(verb) => verb.run(connection).await,
            Self::Preview(verb) => verb.run(connection).await,
            Self::End(verb) => verb.run(connection).await,
            Self::Import(verb) => verb.run(),
        };
        answer.map_err(advise_if_deleted)
    }
}
