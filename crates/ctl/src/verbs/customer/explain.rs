//! `baton customer explain`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;

use jiff::Timestamp;

use super::staleness::{self, StaleArgs};
use crate::{CliError, ClusterConnection, CommandOutput, display};

/// Explain a decision about a message, a segment or a journey.
#[derive(Debug, clap::Args)]
pub struct CustomerExplainArgs {
    /// ID of the customer
    customer_id: String,
    #[command(flatten)]
    about: ExplainSubject,
    /// Point in time to explain (RFC 3339), reconstructed from the stored events
    #[arg(long, value_name = "TIME", conflicts_with = "stale")]
    as_of: Option<Timestamp>,
    /// Show every decision with the documents it used, the checks that passed, and every part of each rule
    #[arg(short, long)]
    verbose: bool,
    #[command(flatten)]
    staleness: StaleArgs,
}

/// Exactly one of these.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
struct ExplainSubject {
    /// ID of the message to explain (32 hexadecimal digits)
    #[arg(long, value_name = "ID")]
    message: Option<String>,
    /// ID of the segment whose membership to explain
    #[arg(long, value_name = "ID")]
    segment: Option<String>,
    /// ID of the journey whose entries, refusals and exits to explain
    #[arg(long, value_name = "ID")]
    journey: Option<String>,
}

impl CustomerExplainArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let ExplainSubject { message, segment, journey } = self.about;
        let subject = message.map(Subject::Message).or(segment.map(Subject::Segment)).or(journey.map(Subject::Journey));
        let request = pb::ExplainRequest {
            workspace: 0,
            customer_id: self.customer_id,
            subject,
            stale: self.staleness.stale,
            as_of: self.as_of.map(baton_wire::instant::to_pb),
        };
        let explained = connection
            .client()
            .ask_about(&request.customer_id.clone(), request, async |node, request| {
                node.customers().explain(request).await
            })
            .await?;
        let text = match display::explanation(&explained, self.verbose) {
            text if text.is_empty() => "no decisions were found".to_owned(),
            text => text,
        };
        let note = display::replay_notes(explained.begins_late, explained.approximate)
            + &staleness::note(explained.staleness.as_ref());
        Ok(CommandOutput::new(json::from_pb(&explained), text + &note))
    }
}
