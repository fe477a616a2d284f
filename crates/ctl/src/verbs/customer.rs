//! `baton customer`

mod explain;
mod find;
mod get;
mod pause;
mod resume;
mod staleness;
mod timeline;

use crate::{Answer, Connection, Failure};

/// Inspect, pause and resume customers.
#[derive(Debug, clap::Subcommand)]
pub enum CustomerVerb {
    /// Show a customer's profile, segments, enrolments and pending messages
    Get(get::GetCustomer),
    /// Find customers by email address or phone number
    Find(find::Find),
    /// Show a customer's events and the decisions that they caused
    Timeline(timeline::Timeline),
    /// Explain a decision about a message, a segment or a journey
    ///
    /// Shows why a message was or was not sent, why the customer is or is not in a segment, or why they did or did not
    /// enter a journey.
    Explain(explain::Explain),
    /// Pause a customer's messages and journey steps
    ///
    /// Events, profile updates and exits are still processed while the customer is paused.
    Pause(pause::Pause),
    /// Resume a paused customer
    ///
    /// Timers that became due during the pause fire in order.
    Resume(resume::Resume),
}

impl CustomerVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        match self {
            Self::Get(verb) => verb.run(connection).await,
            Self::Find(verb) => verb.run(connection).await,
            Self::Timeline(verb) => verb.run(connection).await,
            Self::Explain(verb) => verb.run(connection).await,
            Self::Pause(verb) => verb.run(connection).await,
            Self::Resume(verb) => verb.run(connection).await,
        }
    }
}
