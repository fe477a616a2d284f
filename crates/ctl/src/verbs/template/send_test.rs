//! `baton template send-test`

use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::render_args;
use crate::verbs::by::by;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Send a test message.
#[derive(Debug, clap::Args)]
pub struct SendTestArgs {
    #[command(flatten)]
    which: render_args::TemplateRenderArgs,
    /// Recipient: an email address, or the kind of address that the channel uses
    #[arg(long, value_name = "ADDRESS")]
    to: String,
    /// Send the message even if values are missing; their names appear in their place
    #[arg(long)]
    allow_missing: bool,
    /// Your name, for the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl SendTestArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { which, to, allow_missing: with_holes, by } = self;
        let request = pb::SendTestRequest { template: Some(which.read()?), to: to.clone(), with_holes, by };
        let call = async |node: baton_client::Node, request| node.definitions().send_test(request).await;
        Ok(build_output(&to, &connection.client().tell(request, call).await?))
    }
}

fn build_output(to: &str, tested: &pb::SendTestResponse) -> CommandOutput {
    let pb::SendTestResponse { outcome, answer } = tested;
    let detail = if answer.is_empty() { String::new() } else { format!(": {answer}") };
    let (exit, text) = match outcome.as_str() {
        "accepted" => (CliExit::Success, format!("sent to {to}{detail}")),
        "unknown" => (CliExit::Failed, format!("may have been sent to {to}{detail}")),
        _ => (CliExit::Failed, format!("not sent to {to}{detail}")),
    };
    CommandOutput { exit, ..CommandOutput::new(json::from_pb(tested), text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn provider_response_is_shown() {
        let check = |outcome: &str, detail: &str, exit: CliExit, expected: &str| {
            let tested = pb::SendTestResponse { outcome: outcome.to_owned(), answer: detail.to_owned() };
            let output = build_output("me@shop.example", &tested);
            assert_eq!((output.exit, output.text.as_str()), (exit, expected));
        };
        check("accepted", "2.0.0 Ok: queued", CliExit::Success, "sent to me@shop.example: 2.0.0 Ok: queued");
        check("accepted", "", CliExit::Success, "sent to me@shop.example");
        check("failed", "answered 550", CliExit::Failed, "not sent to me@shop.example: answered 550");
        check("unknown", "no answer", CliExit::Failed, "may have been sent to me@shop.example: no answer");
    }
}
