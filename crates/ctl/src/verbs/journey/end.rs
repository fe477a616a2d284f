//! `baton journey end`

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput};

/// End a journey for one customer.
#[derive(Debug, clap::Args)]
pub struct JourneyEndArgs {
    /// ID of the customer
    customer_id: String,
    /// ID of the journey
    journey: String,
    /// Correlation key of the enrolment to end [default: all of the customer's enrolments in the journey]
    #[arg(long, default_value = "", hide_default_value = true)]
    key: String,
    /// Reason for ending the journey
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl JourneyEndArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { customer_id, journey, key, reason, by } = self;
        let what = if key.is_empty() { journey.clone() } else { format!("{journey} with correlation key {key}") };
        let about = customer_id.clone();
        let request = pb::EndJourneyRequest { workspace: 0, customer_id, journey, key, by, reason };
        let call = async |node: baton_client::Node, request| node.journeys().end_journey(request).await;
        let ended = connection.client().ask_about(&about, request, call).await?.enrolments;
        let text = match ended.len() {
            0 => format!("{about} is not enrolled in {what}, so there is nothing to end"),
            1 => format!("{what} has ended for {about}"),
            several => format!("{what} has ended for {about} ({several} enrolments)"),
        };
        Ok(CommandOutput::new(json!({"customer_id": about, "ended": ended}), text))
    }
}
