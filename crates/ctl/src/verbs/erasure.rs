//! `baton erasure`

use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::paging::{self, LimitArgs, Pages};
use crate::display::format_time;
use crate::table::table;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput, private_file};

/// List and export the records of erased customers.
#[derive(Debug, clap::Subcommand)]
pub enum ErasureVerb {
    /// List erasures, newest first
    ///
    /// Customer IDs are not stored, so each erasure is listed under a keyed hash.
    List(ErasureListArgs),
    /// Show when a customer was erased, by whom and why, and when their data was removed from disk
    Show {
        /// ID that the customer had
        customer_id: String,
    },
    /// Write all erasures to a file, for `baton restore --erasures`
    Export {
        /// File to write, with one JSON object per line
        file: PathBuf,
    },
}

/// List erasures, newest first.
#[derive(Debug, clap::Args)]
pub struct ErasureListArgs {
    /// List the erasures that have started but are not complete
    #[arg(long)]
    in_progress: bool,
    #[command(flatten)]
    limit: LimitArgs,
}

impl ErasureVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::List(ErasureListArgs { in_progress, limit }) => {
                let mut erasures =
                    fetch_all(connection, pb::ListErasuresRequest { in_progress, ..Default::default() }).await?;
                erasures.sort_by_key(|erasure| std::cmp::Reverse(erasure.erase_time.map(|at| (at.seconds, at.nanos))));
                let count = erasures.len();
                let is_truncated = limit.truncate_if_reached(&mut erasures) && erasures.len() < count;
                let text = if erasures.is_empty() { "no erasures".to_owned() } else { format_list(&erasures) };
                let value = paging::list("erasures", erasures.iter().map(json::from_pb), is_truncated);
                Ok(CommandOutput::new(value, text + &limit.note(is_truncated, "erasures")))
            }
            Self::Show { customer_id } => {
                let missing = CliError::new(
                    CliExit::NotFound,
                    format!("customer `{customer_id}` was never erased"),
                    "check the ID",
                );
                let request = pb::ListErasuresRequest { customer_id: customer_id.clone(), ..Default::default() };
                let erasures = if customer_id.is_empty() { Vec::new() } else { fetch_all(connection, request).await? };
                Ok(CommandOutput::new(json::from_pb(erasures.first().ok_or(missing)?), format_list(&erasures)))
            }
            Self::Export { file } => {
                let erasures = fetch_all(connection, pb::ListErasuresRequest::default()).await?;
                private_file::write(&file, &to_json_lines(&erasures), private_file::SECRET_MODE)?;
                let text = format!("{} written to {}", counted(erasures.len(), "erasure"), file.display());
                Ok(CommandOutput::new(json!({"erasures": erasures.len()}), text))
            }
        }
    }
}

/// Fetches all pages of erasures.
pub(super) async fn fetch_all(
    connection: &ClusterConnection,
    mut request: pb::ListErasuresRequest,
) -> Result<Vec<pb::Erasure>, CliError> {
    request.page_size = PAGE_SIZE_MAX.try_into().unwrap_or_default();
    let mut erasures = Vec::new();
    let mut pages = Pages::new(connection, request);
    while let Some(page) = pages.try_next().await? {
        erasures.extend(page.erasures);
    }
    Ok(erasures)
}

/// Formats erasures as JSON Lines, as exports and backups store them.
pub(super) fn to_json_lines(erasures: &[pb::Erasure]) -> String {
    erasures.iter().map(|erasure| json::as_set(erasure).to_string() + "\n").collect()
}

fn format_list(erasures: &[pb::Erasure]) -> String {
    let row = |erasure: &pb::Erasure| {
        let pb::Erasure { id, erase_time, by, reason, suppress_time, allow_time, .. } = erasure.clone();
        [
            id,
            format_time(erase_time),
            by,
            reason,
            if suppress_time.is_some() { "yes" } else { "no" }.to_owned(),
            format_time(allow_time),
            match erasure.removal_time {
                None if !erasure.outstanding_removals.is_empty() => format!(
                    "not yet: {}",
                    erasure.outstanding_removals.iter().map(format_outstanding).collect::<Vec<_>>().join("; ")
                ),
                None => format!("not yet, due by {}", format_time(erasure.removal_deadline_time)),
                time => format_time(time),
            },
        ]
    };
    table(
        ["ID", "ERASED", "BY", "REASON", "SUPPRESSED", "ALLOWED AGAIN", "REMOVED FROM DISK"],
        erasures.iter().map(row),
    )
}

fn format_outstanding(
    pb::OutstandingRemoval { sync, provider, list, state, reason }: &pb::OutstandingRemoval,
) -> String {
    format!("the removal from {provider}/{list} (sync {sync}) is {state}: {reason}")
        .trim_end_matches([':', ' '])
        .to_owned()
}
