//! `baton message report`

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::json;

use crate::{CliError, ClusterConnection, CommandOutput};

/// What can become of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum ReportedOutcome {
    Accepted,
    Delivered,
    Undelivered,
    Opened,
    Clicked,
    Replied,
    Bounced,
    Complained,
    Unsubscribed,
}

/// Report the outcome of a sent message.
#[derive(Debug, clap::Args)]
pub struct ReportMessageArgs {
    /// ID of the customer
    customer_id: String,
    /// ID of the message (32 hexadecimal digits)
    message_id: String,
    /// Outcome to report
    #[arg(value_enum, ignore_case = true)]
    outcome: ReportedOutcome,
    /// Time of the outcome (RFC 3339) [default: now]
    #[arg(long)]
    time: Option<Timestamp>,
    /// Details from the provider
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    detail: String,
    /// For an email with copies, the address that the outcome concerns (repeatable)
    #[arg(long, value_name = "ADDRESS")]
    recipient: Vec<String>,
    /// A scanner or a privacy proxy caused the open or click
    #[arg(long)]
    machine: bool,
}

impl ReportMessageArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let outcome = match self.outcome {
            ReportedOutcome::Delivered => pb::MessageOutcome::Delivered,
            ReportedOutcome::Accepted => pb::MessageOutcome::Accepted,
            ReportedOutcome::Undelivered => pb::MessageOutcome::Undelivered,
            ReportedOutcome::Unsubscribed => pb::MessageOutcome::Unsubscribed,
            ReportedOutcome::Opened => pb::MessageOutcome::Opened,
            ReportedOutcome::Clicked => pb::MessageOutcome::Clicked,
            ReportedOutcome::Replied => pb::MessageOutcome::Replied,
            ReportedOutcome::Bounced => pb::MessageOutcome::Bounced,
            ReportedOutcome::Complained => pb::MessageOutcome::Complained,
        };
        let output = CommandOutput::new(json!({"message_id": self.message_id, "reported": true}), "report accepted");
        let request = pb::ReportOutcomeRequest {
            customer_id: self.customer_id,
            message_id: self.message_id,
            outcome: outcome.into(),
            time: self.time.map(instant::to_pb),
            detail: self.detail,
            recipients: self.recipient,
            machine: self.machine,
            ..Default::default()
        };
        connection
            .client()
            .ask_about(&request.customer_id.clone(), request, async |node, request| {
                node.messages().report_outcome(request).await
            })
            .await?;
        Ok(output)
    }
}
