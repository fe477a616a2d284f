//! `baton approval`

use baton_wire::json;
use baton_wire::pb::v1 as pb;
use serde_json::json;

use super::outline::unknown_journey;
use super::paging::{LimitArgs, PAGE_SIZE, Pages, list};
use crate::display::format_time;
use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput, table};

/// List, approve and reject the approval requests of journeys.
#[derive(Debug, clap::Subcommand)]
pub enum ApprovalVerb {
    /// List pending approval requests
    List(ListApprovalsArgs),
    /// Approve a request, so that the journey continues
    Approve(DecideApprovalArgs),
    /// Reject a request
    Reject(DecideApprovalArgs),
}

/// List pending approval requests.
#[derive(Debug, clap::Args)]
pub struct ListApprovalsArgs {
    /// Only requests assigned to this person or team
    #[arg(long, value_name = "NAME", default_value = "", hide_default_value = true)]
    assignee: String,
    /// Only requests from this journey
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    journey: String,
    #[command(flatten)]
    limit: LimitArgs,
}

/// A decision on an approval request.
#[derive(Debug, clap::Args)]
pub struct DecideApprovalArgs {
    /// ID of the customer that the request is about
    customer_id: String,
    /// ID of the request (32 hexadecimal digits), as shown by `baton approval list`
    approval_id: String,
    /// Reason for the decision
    #[arg(long, value_name = "TEXT", default_value = "", hide_default_value = true)]
    reason: String,
    /// Your name, for the customer's timeline
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
    /// Candidate to choose, if the request offers candidates
    #[arg(long, value_name = "CANDIDATE", default_value = "", hide_default_value = true)]
    choice: String,
    /// Your confidence in the choice, from 0 to 1
    #[arg(long, value_name = "NUMBER", default_value_t = 1.0)]
    confidence: f64,
}

impl ApprovalVerb {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        match self {
            Self::List(verb) => verb.run(connection).await,
            Self::Approve(verb) => verb.run(connection, pb::ApprovalAnswer::Approve).await,
            Self::Reject(verb) => verb.run(connection, pb::ApprovalAnswer::Reject).await,
        }
    }
}

impl ListApprovalsArgs {
    async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { assignee: who, journey, limit } = self;
        let request = pb::ListApprovalsRequest { who, journey, page_size: PAGE_SIZE, ..Default::default() };
        let (approvals, is_truncated) =
            Pages::new(connection, request.clone()).collect(&limit, |page| page.approvals).await?;
        let heading = ["ID", "CUSTOMER", "JOURNEY", "STEP", "ASSIGNEE", "REQUESTED", "EXPIRES", "DETAILS"];
        let unknown = if approvals.is_empty() { unknown_journey(connection, &request.journey).await } else { None };
        let text = unknown
            .unwrap_or_else(|| table(heading, approvals.iter().map(row)) + &limit.note(is_truncated, "requests"));
        Ok(CommandOutput::new(list("approvals", approvals.iter().map(json::from_pb), is_truncated), text))
    }
}

fn row(approval: &pb::Approval) -> [String; 8] {
    let pb::Approval { id, customer_id, journey, step, who, show, ask_time, expire_time, .. } = approval.clone();
    let shown = show.unwrap_or_default().fields;
    let shown = shown.iter().map(|(name, value)| format!("{name}: {}", json::from_value(value)));
    let shown = shown.collect::<Vec<_>>().join(", ");
    [id, customer_id, journey, step, who, format_time(ask_time), format_time(expire_time), shown]
}

impl DecideApprovalArgs {
    async fn run(self, connection: &ClusterConnection, answer: pb::ApprovalAnswer) -> Result<CommandOutput, CliError> {
        let Self { customer_id, approval_id, reason, by, choice, confidence } = self;
        let approved = answer == pb::ApprovalAnswer::Approve;
        let value = json!({"approval_id": approval_id, "approved": approved});
        let about = customer_id.clone();
        let answer = answer.into();
        let request = pb::DecideApprovalRequest {
            workspace: 0,
            customer_id,
            approval_id,
            answer,
            by,
            reason,
            choice,
            confidence,
        };
        let call = async |node: baton_client::Node, request| node.approvals().decide(request).await;
        connection.client().ask_about(&about, request, call).await?;
        Ok(CommandOutput::new(value, if approved { "approved: the journey continues" } else { "rejected" }))
    }
}
