//! `baton customer`

mod add;
mod edit;
mod erase;
mod explain;
mod export;
mod find;
mod get;
mod import;
mod list;
mod merge;
mod pause;
mod resume;
mod staleness;
mod timeline;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Inspect, add, edit, pause, merge, export and erase customers.
#[derive(Debug, clap::Subcommand)]
pub enum CustomerVerb {
    /// Show a customer's profile, segments, enrolments and pending messages
    Get(get::GetCustomerArgs),
    /// Find customers by email address or phone number
    Find(find::CustomerFindArgs),
    /// List customers with their email status and tags
    List(list::CustomerListArgs),
    /// Add one customer by email address
    ///
    /// It starts no journey and reverses no opt-out. If a customer has the address, nothing changes.
    Add(add::CustomerAddArgs),
    /// Set a customer's traits, and add or remove tags
    ///
    /// Other traits and tags stay. Like an identify event, the change can start a journey.
    Edit(edit::CustomerEditArgs),
    /// Correct a customer's email address or phone number
    ///
    /// The customer's opt-outs also apply to the new address.
    Correct(edit::CustomerCorrectArgs),
    /// Show a customer's events and the decisions that they caused
    Timeline(timeline::CustomerTimelineArgs),
    /// Explain a decision about a message, a segment or a journey
    ///
    /// Shows why a message was or was not sent, why the customer is or is not in a segment, or why they did or did not
    /// enter a journey.
    Explain(explain::CustomerExplainArgs),
    /// Pause a customer's messages and journey steps
    ///
    /// Events, profile updates and exits are still processed while the customer is paused.
    Pause(pause::CustomerPauseArgs),
    /// Resume a paused customer
    ///
    /// Timers that became due during the pause fire in order.
    Resume(resume::CustomerResumeArgs),
    /// Merge one customer into another, or all pairs in a file
    ///
    /// The first ID becomes an alias of the second. A merge cannot be undone, so preview it with `--dry-run`. If the
    /// command is interrupted, run it again.
    Merge(merge::CustomerMergeArgs),
    /// Import contacts with their traits, tags, consent and opt-outs
    ///
    /// Recognises the exports of products such as Mailchimp and Shopify, and suggests columns for other files. An
    /// import starts no journey and reverses no opt-out. If the command is interrupted, run it again.
    Import(Box<import::ImportContactsArgs>),
    /// Write everything that is stored about a customer to a file
    Export(export::CustomerExportArgs),
    /// Delete a customer permanently, or all customers in a file
    ///
    /// Events for an erased ID are rejected until you run `baton customer allow`. Opt-outs survive as keyed hashes. If
    /// the command is interrupted, run it again.
    Erase(erase::CustomerEraseArgs),
    /// Allow events for an erased ID again
    ///
    /// The next event creates a customer who has nothing but the earlier opt-outs.
    Allow(erase::CustomerAllowArgs),
}

impl CustomerVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::Import(verb) => verb.run(connection).await,
            Self::Get(verb) => verb.run(connection).await,
            Self::Find(verb) => verb.run(connection).await,
            Self::List(verb) => verb.run(connection).await,
            Self::Add(verb) => verb.run(connection).await,
            Self::Edit(verb) => verb.run(connection).await,
            Self::Correct(verb) => verb.run(connection).await,
            Self::Timeline(verb) => verb.run(connection).await,
            Self::Explain(verb) => verb.run(connection).await,
            Self::Pause(verb) => verb.run(connection).await,
            Self::Resume(verb) => verb.run(connection).await,
            Self::Merge(verb) => verb.run(connection).await,
            Self::Export(verb) => verb.run(connection).await,
            Self::Erase(verb) => verb.run(connection).await,
            Self::Allow(verb) => verb.run(connection).await,
        }
    }
}
