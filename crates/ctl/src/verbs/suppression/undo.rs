//! `baton suppression undo`

use baton_model::plural::counted;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::OperatorArgs;
use crate::verbs::paging::Pages;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Undo an import.
#[derive(Debug, clap::Args)]
pub struct SuppressionUndoArgs {
    /// Name of the import, as the import and the audit log show it
    name: String,
    /// Reason, for the audit log
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Keep the consents and subscriptions that an import of contacts has granted
    #[arg(long)]
    keep_consent: bool,
    #[command(flatten)]
    by: OperatorArgs,
}

impl SuppressionUndoArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        // First, so that nobody has the consent without the opt-out.
        let revoked = if self.keep_consent { 0 } else { self.revoke_consent(connection).await? };
        let request = pb::UndoSuppressionImportRequest {
            name: self.name.clone(),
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
        if removed + kept == 0 && revoked == 0 {
            let message = format!("nothing is from the import `{}`, so nothing was undone", self.name);
            let advice = "use the full name with its checksum, as `baton cluster audit` shows it";
            return Err(CliError::new(CliExit::NotFound, message, advice));
        }
        let mut text = format!("{removed} removed, {kept} kept because another statement or import has touched them");
        let mut value = json!({"removed": removed, "kept": kept});
        if revoked > 0 {
            value["consent_removed"] = revoked.into();
            text = format!(
                "opt-outs: {text}\n{} lost the consent of this import: repeat any later import that should keep it",
                counted(revoked, "customer")
            );
        }
        Ok(CommandOutput::new(value, text))
    }

    /// Returns the number of customers who have lost a consent or a subscription.
    async fn revoke_consent(&self, connection: &ClusterConnection) -> Result<u64, CliError> {
        let request =
            pb::UndoContactImportRequest { name: self.name.clone(), by: self.by.by.clone(), ..Default::default() };
        let mut pages = Pages::new(connection, request);
        let mut customers = 0;
        while let Some(page) = pages.try_next().await? {
            customers += page.customers;
        }
        Ok(customers)
    }
}
