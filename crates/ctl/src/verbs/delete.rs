//! `baton delete`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use tonic::Status;
use tonic_types::StatusExt;

use super::apply::text;
use super::by::by;
use super::kind::{advise, kind};
use crate::{Answer, Connection, Failure};

/// Delete documents.
#[derive(Debug, clap::Args)]
pub struct Delete {
    /// The kind of the documents, such as `journey`
    #[arg(value_parser = kind)]
    kind: String,
    /// The ids of the documents
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    /// What happens to customers who are in a deleted journey
    #[arg(long, value_enum, default_value_t)]
    running: Running,
    /// Report what would happen, and delete nothing
    #[arg(long)]
    dry_run: bool,
    /// Do not wait until every shard uses the new version
    #[arg(long)]
    no_wait: bool,
    /// Your name, for the audit log
    #[arg(long, env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

/// What happens to the enrolments of a deleted journey.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Running {
    /// They finish the journey and get its remaining messages
    #[default]
    Finish,
    /// They exit now, and their waiting messages are cancelled
    Exit,
}

impl From<Running> for i32 {
    fn from(running: Running) -> Self {
        match running {
            Running::Finish => pb::Running::Pin.into(),
            Running::Exit => pb::Running::Exit.into(),
        }
    }
}

impl Delete {
    pub(super) async fn run(self, connection: &Connection) -> Result<Answer, Failure> {
        let Self { kind, ids, running, dry_run, no_wait, by } = self;
        let names = ids.iter().map(|id| format!("{kind}/{id}")).collect();
        let request =
            pb::DeleteDefinitionsRequest { workspace: 0, names, running: running.into(), dry_run, no_wait, by };
        let response =
            connection.client().ask(request, async |node, request| node.definitions().delete(request).await).await;
        let response = response.map_err(|status| advise(&kind, failure(status)))?;
        let text = if response.deleted.is_empty() {
            format!("already deleted; the current version is still {}", response.version)
        } else {
            text(&response, dry_run, running)
        };
        Ok(Answer::new(json::from_pb(&response), text))
    }
}

/// The failure of a publish or a deletion, with advice.
pub(super) fn failure(status: Status) -> Failure {
    let advice = match status.get_details_error_info().map(|info| info.reason).as_deref() {
        Some("EDITED_MEANWHILE") => "`baton get -o json` shows the new text, and the version to name",
        Some("STILL_REFERENCED") => {
            "change or delete those documents first; enrolments must finish, follow a newer version, or exit, and pending messages must be sent or dropped"
        }
        _ => return status.into(),
    };
    Failure { advice: advice.to_owned(), ..status.into() }
}
