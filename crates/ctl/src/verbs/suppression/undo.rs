//! `baton suppression undo`

use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::OperatorArgs;
use crate::verbs::paging::Pages;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Undo an import.
#[derive(Debug, clap::Args)]
pub struct SuppressionUndoArgs {
    /// Name of the import, as the import and the audit log show it
    name: String,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
    #[command(flatten)]
    by: OperatorArgs,
}

impl SuppressionUndoArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = pb::UndoSuppressionImportRequest {
            name: self.name,
            by: self.by.by,
            reason: self.reason,
            ..Default::default()
        };
        let mut removed = 0;
        let mut kept = 0;
        let mut pages = Pages::new(connection, request);
        while let Some(page) = pages.try_next().await? {
            removed += page.removed;
            kept += page.kept;
        }
        let text = if removed + kept == 0 {
            "no entry is from this import: `baton cluster audit` shows the full name, with its checksum".to_owned()
        } else {
            format!("{removed} removed, {kept} kept because another statement has touched them")
        };
        Ok(CommandOutput::new(json!({"removed": removed, "kept": kept}), text))
    }
}
