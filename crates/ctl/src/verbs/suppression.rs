//! `baton suppression`

mod export;
mod import;
mod undo;

use baton_wire::json;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;

use super::by::by;
use super::paging::{self, LimitArgs, Pages};
use crate::display::format_time;
use crate::table::table;
use crate::{CliError, ClusterConnection, CommandOutput};

const TYPES: [&str; 4] = ["email", "sms", "whatsapp", "chat"];
const CAUSES: [&str; 5] = ["stop", "bounce", "complaint", "unsubscribe", "manual"];

/// Manage the suppression list.
#[derive(Debug, clap::Subcommand)]
pub enum SuppressionVerb {
    /// List the entries for one address or for all addresses
    List(SuppressionListArgs),
    /// Stop messages to an address, whichever customer has it
    Add(SuppressionAddArgs),
    /// Allow messages to an address again
    Lift(SuppressionLiftArgs),
    /// Import addresses from a file, such as an export from another provider
    Import(import::SuppressionImportArgs),
    /// Remove the entries that an import added, unless another statement has touched them
    Undo(undo::SuppressionUndoArgs),
    /// Export all active entries to a CSV file that `import` can read
    Export(export::SuppressionExportArgs),
}

/// Which entries are meant.
#[derive(Debug, clap::Args)]
struct EntryFilter {
    /// Only entries for this channel type
    #[arg(long = "type", value_name = "TYPE", value_parser = TYPES)]
    channel_type: Option<String>,
    /// Only entries with this cause
    #[arg(long, value_parser = CAUSES)]
    cause: Option<String>,
}

/// Who asks.
#[derive(Debug, clap::Args)]
struct OperatorArgs {
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// List entries.
#[derive(Debug, clap::Args)]
pub struct SuppressionListArgs {
    /// Email address or phone number, in any format
    address: Option<String>,
    #[command(flatten)]
    filter: EntryFilter,
    /// Include entries that were lifted
    #[arg(long)]
    lifted: bool,
    #[command(flatten)]
    limit: LimitArgs,
}

/// Add an entry.
#[derive(Debug, clap::Args)]
pub struct SuppressionAddArgs {
    /// Email address, or phone number with its country code
    address: String,
    /// Channel type [default: email if the address contains @, otherwise sms and whatsapp]
    #[arg(long = "type", value_name = "TYPE", value_parser = TYPES)]
    channel_type: Option<String>,
    /// Cause of the suppression; a later subscription lifts only `unsubscribe`
    #[arg(long, value_parser = CAUSES, default_value = "manual")]
    cause: String,
    /// Messages to stop: `everything`, `marketing`, `topic:ID` or `purpose:ID` [default: marketing for an unsubscribe,
    /// otherwise everything]
    #[arg(long)]
    scope: Option<String>,
    /// Reason, stored with the entry and in the audit log
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    #[command(flatten)]
    by: OperatorArgs,
}

/// Lift entries.
#[derive(Debug, clap::Args)]
pub struct SuppressionLiftArgs {
    /// Email address or phone number, in any format
    address: String,
    #[command(flatten)]
    filter: EntryFilter,
    /// Only entries with this scope: `everything`, `marketing`, `topic:ID` or `purpose:ID`
    ///
    /// Without it, the entries count as mistakes, and no longer follow former holders of the address either.
    #[arg(long)]
    scope: Option<String>,
    /// ID of the customer who has the address; required only with `--type chat`
    #[arg(long, value_name = "ID")]
    customer: Option<String>,
    /// Reason, stored with the entry and in the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    by: OperatorArgs,
}

impl SuppressionVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::List(verb) => verb.run(connection).await,
            Self::Add(verb) => verb.run(connection).await,
            Self::Lift(verb) => verb.run(connection).await,
            Self::Import(verb) => verb.run(connection).await,
            Self::Undo(verb) => verb.run(connection).await,
            Self::Export(verb) => verb.run(connection).await,
        }
    }
}

impl EntryFilter {
    fn request(self) -> pb::ListSuppressionsRequest {
        let channel_type = self.channel_type.unwrap_or_default();
        let cause = self.cause.unwrap_or_default();
        pb::ListSuppressionsRequest {
            channel_type,
            cause,
            page_size: PAGE_SIZE_MAX.try_into().unwrap_or_default(),
            ..Default::default()
        }
    }
}

impl SuppressionListArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let address = self.address.unwrap_or_default();
        let include_lifted = self.lifted;
        let request = pb::ListSuppressionsRequest { address, include_lifted, ..self.filter.request() };
        let mut found = 0;
        let listed = Pages::new(connection, request).collect(&self.limit, |page| {
            found += page.suppressions.len();
            page.suppressions
        });
        let (entries, has_more_pages) = listed.await?;
        let is_truncated = has_more_pages || found > entries.len();
        let row = |entry: &pb::Suppression| {
            let pb::Suppression { address, channel_type, cause, scope, time, by, detail, lifted, .. } = entry.clone();
            [
                if address.is_empty() { "(erased)".to_owned() } else { address },
                channel_type,
                if lifted { format!("{cause} (lifted)") } else { cause },
                scope,
                format_time(time),
                by,
                detail,
            ]
        };
        let heading = ["ADDRESS", "TYPE", "CAUSE", "SCOPE", "SINCE", "BY", "DETAIL"];
        let text = if entries.is_empty() { "no entries".to_owned() } else { table(heading, entries.iter().map(row)) };
        let value = paging::list("suppressions", entries.iter().map(json::from_pb), is_truncated);
        Ok(CommandOutput::new(value, text + &self.limit.note(is_truncated, "entries")))
    }
}

impl SuppressionAddArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let suppression = pb::Suppression {
            address: self.address,
            channel_type: self.channel_type.unwrap_or_default(),
            cause: self.cause,
            scope: self.scope.unwrap_or_default(),
            id: new_id(),
            detail: self.reason.unwrap_or_default(),
            ..Default::default()
        };
        let request = pb::AddSuppressionRequest { workspace: 0, suppression: Some(suppression), by: self.by.by };
        let added =
            connection.client().ask(request, async |node, request| node.suppressions().add(request).await).await?;
        Ok(CommandOutput::new(json::from_pb(&added), if added.changed { "suppressed" } else { "already suppressed" }))
    }
}

impl SuppressionLiftArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::LiftSuppressionRequest {
            workspace: 0,
            address: self.address,
            channel_type: self.filter.channel_type.unwrap_or_default(),
            cause: self.filter.cause.unwrap_or_default(),
            scope: self.scope.unwrap_or_default(),
            by: self.by.by,
            reason: self.reason,
            customer_id: self.customer.unwrap_or_default(),
            id: new_id(),
        };
        let lifted =
            connection.client().ask(request, async |node, request| node.suppressions().lift(request).await).await?;
        Ok(CommandOutput::new(
            json::from_pb(&lifted),
            if lifted.changed { "lifted" } else { "no matching active entry" },
        ))
    }
}

/// Generates the id that makes a request idempotent, because the client may repeat it.
fn new_id() -> String {
    uuid::Uuid::new_v4().simple().to_string()
}
