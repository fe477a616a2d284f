//! `baton erasure`

use std::path::PathBuf;

use baton_model::plural::counted;
use baton_wire::json;
use baton_wire::limits::PAGE_SIZE_MAX;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::paging::{self, Limit};
use crate::reading::when;
use crate::table::table;
use crate::{Answer, Connection, Exit, Failure, private_file};

/// List and export the records of erased customers.
#[derive(Debug, clap::Subcommand)]
pub enum ErasureVerb {
    /// List erasures, newest first
    ///
    /// Customer IDs are not stored, so each erasure is listed under a keyed hash.
    List(List),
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
pub struct List {
    /// List the erasures that have started but are not complete
    #[arg(long)]
    in_progress: bool,
    #[command(flatten)]
    limit: Limit,
}

impl ErasureVerb {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        match self {
            Self::List(List { in_progress, limit }) => {
                let mut erasures =
                    all(connection, pb::ListErasuresRequest { in_progress, ..Default::default() }).await?;
                erasures.sort_by_key(|erasure| std::cmp::Reverse(erasure.erase_time.map(|at| (at.seconds, at.nanos))));
                let count = erasures.len();
                let is_cut = limit.is_reached(&mut erasures) && erasures.len() < count;
                let text = if erasures.is_empty() { "no erasures".to_owned() } else { listed(&erasures) };
                let value = paging::list("erasures", erasures.iter().map(json::from_pb), is_cut);
                Ok(Answer::new(value, text + &limit.note(is_cut, "erasures")))
            }
            Self::Show { customer_id } => {
                let missing =
                    Failure::new(Exit::NotFound, format!("customer `{customer_id}` was never erased"), "check the ID");
                let request = pb::ListErasuresRequest { customer_id: customer_id.clone(), ..Default::default() };
                let erasures = if customer_id.is_empty() { Vec::new() } else { all(connection, request).await? };
                Ok(Answer::new(json::from_pb(erasures.first().ok_or(missing)?), listed(&erasures)))
            }
            Self::Export { file } => {
                let erasures = all(connection, pb::ListErasuresRequest::default()).await?;
                private_file::write(&file, &lines(&erasures), private_file::SECRET)?;
                let text = format!("{} written to {}", counted(erasures.len(), "erasure"), file.display());
                Ok(Answer::new(json!({"erasures": erasures.len()}), text))
            }
        }
    }
}

/// All pages of a list.
pub(super) async fn all(
    connection: &Connection,
    mut request: pb::ListErasuresRequest,
) -> Result<Vec<pb::Erasure>, Failure> {
    request.page_size = PAGE_SIZE_MAX.try_into().unwrap_or_default();
    let mut erasures = Vec::new();
    loop {
        let call = async |node: baton_client::Node, request| node.customers().list_erasures(request).await;
        let page = connection.client().ask(request.clone(), call).await?;
        erasures.extend(page.erasures);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(erasures);
        }
    }
}

/// The erasures as an export and a backup have them.
pub(super) fn lines(erasures: &[pb::Erasure]) -> String {
    erasures.iter().map(|erasure| json::as_set(erasure).to_string() + "\n").collect()
}

fn listed(erasures: &[pb::Erasure]) -> String {
    let row = |erasure: &pb::Erasure| {
        let pb::Erasure { id, erase_time, by, reason, suppress_time, allow_time, .. } = erasure.clone();
        [
            id,
            when(erase_time),
            by,
            reason,
            if suppress_time.is_some() { "yes" } else { "no" }.to_owned(),
            when(allow_time),
            match erasure.removal_time {
                None if !erasure.outstanding_removals.is_empty() => format!(
                    "not yet: {}",
                    erasure.outstanding_removals.iter().map(outstanding).collect::<Vec<_>>().join("; ")
                ),
                None => format!("not yet, due by {}", when(erasure.removal_deadline_time)),
                time => when(time),
            },
        ]
    };
    table(
        ["ID", "ERASED", "BY", "REASON", "SUPPRESSED", "ALLOWED AGAIN", "REMOVED FROM DISK"],
        erasures.iter().map(row),
    )
}

fn outstanding(pb::OutstandingRemoval { sync, provider, list, state, reason }: &pb::OutstandingRemoval) -> String {
    format!("the removal from {provider}/{list} (sync {sync}) is {state}: {reason}")
        .trim_end_matches([':', ' '])
        .to_owned()
}
