//! `baton cluster advance-clock`

use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use jiff::Timestamp;
use serde_json::json;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Advance the test clock.
#[derive(Debug, clap::Args)]
pub struct AdvanceClockArgs {
    /// Time to advance the clock to, such as `2026-03-05T10:00:00Z`; the clock never goes back
    #[arg(value_name = "TIME")]
    to: Timestamp,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl AdvanceClockArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let request = admin::AdvanceClockRequest { to: Some(instant::to_pb(self.to)), settle: false, by: self.by };
        connection
            .client()
            .ask_for_long(request, async |node, request| node.cluster().advance_clock(request).await)
            .await?;
        let text = format!("the clock is at or after {}; everything due by then has run", self.to);
        Ok(CommandOutput::new(json!({"to": self.to.to_string()}), text))
    }
}
