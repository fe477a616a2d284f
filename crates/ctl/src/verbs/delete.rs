//! `baton delete`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use tonic::Status;
use tonic_types::StatusExt;

use super::apply::text;
use super::by::by;
use super::kind::{advise, kind};
use crate::{CliError, ClusterConnection, CommandOutput};

/// Delete documents.
#[derive(Debug, clap::Args)]
pub struct DeleteArgs {
    /// Kind of the documents, such as `journey`
    #[arg(value_parser = kind)]
    kind: String,
    /// IDs of the documents
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    /// What happens to customers who are enrolled in a deleted journey [default: finish, or exit for a broadcast]
    #[arg(long, value_name = "ACTION", value_enum)]
    running: Option<EnrolmentAction>,
    /// Show what would change, without deleting anything
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until every shard uses the new version
    #[arg(long)]
    no_wait: bool,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// What happens to the enrolments of a deleted journey.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum EnrolmentAction {
    /// Let them finish the journey and receive its remaining messages
    #[default]
    Finish,
    /// Remove them from the journey now, and cancel their pending messages
    Exit,
}

impl From<EnrolmentAction> for i32 {
    fn from(running: EnrolmentAction) -> Self {
        match running {
            EnrolmentAction::Finish => pb::Running::Pin.into(),
            EnrolmentAction::Exit => pb::Running::Exit.into(),
        }
    }
}

impl DeleteArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { kind, ids, running, dry_run, no_wait, by } = self;
        let names = ids.iter().map(|id| format!("{kind}/{id}")).collect();
        let request = pb::DeleteDefinitionsRequest {
            workspace: 0,
            names,
            running: running.map_or(0, i32::from),
            dry_run,
            no_wait,
            by,
            tool: "baton delete".to_owned(),
        };
        let response =
            connection.client().ask(request, async |node, request| node.definitions().delete(request).await).await;
        let response = response.map_err(|status| advise(&kind, failure(status)))?;
        let text = if response.deleted.is_empty() {
            format!("already deleted; the current version is still {}", response.version)
        } else {
            text(&response, dry_run, running.unwrap_or_default())
        };
        Ok(CommandOutput::new(json::from_pb(&response), text))
    }
}

/// The failure of a publish or a deletion, with advice.
pub(super) fn failure(status: Status) -> CliError {
    let advice = match status.get_details_error_info().map(|info| info.reason).as_deref() {
        Some("EDITED_MEANWHILE") => "run `baton get -o json` to see the current text and the version for --edited",
        Some("UNSEEN_EDITS") => "run `baton diff` to see the edits",
        Some("STILL_REFERENCED") => {
            "change or delete those documents first; enrolments must finish, follow a newer version, or exit, and pending messages must be sent or dropped"
        }
        _ => return status.into(),
    };
    CliError { advice: advice.to_owned(), ..status.into() }
}
