//! `baton cluster init`

use std::time::Duration;

use baton_client::Node;
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;
use tokio::time::{sleep, timeout};
use tonic::{Code, Request, Response};

use crate::verbs::by::by;
use crate::{CliError, ClusterConnection, CommandOutput, FirstContext, ProcessEnv};

/// How long the node may take to listen after its start, and again after it has been initialised.
pub(crate) const START_WAIT_MAX: Duration = Duration::from_secs(30);

/// The pause between two calls to a node that is starting.
const PROBE_EVERY: Duration = Duration::from_millis(50);

/// Initialise a cluster, with the node that is called as its first node.
#[derive(Debug, clap::Args)]
pub struct ClusterInitArgs {
    /// Number of nodes that must be present before the shards are created
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    nodes: u32,
    /// Cluster id of 32 hexadecimal digits [default: random]
    #[arg(long, value_name = "ID", default_value = "", hide_default_value = true)]
    cluster_id: String,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterInitArgs {
    pub(super) async fn run(
        self,
        connection: &ClusterConnection,
        process_env: &ProcessEnv,
    ) -> Result<CommandOutput, CliError> {
        let Self { nodes, cluster_id, by } = self;
        let request = admin::InitRequest { nodes, cluster_id, by };
        // Of several endpoints, only the one that took this call will serve.
        let call = async |node: Node, request: Request<admin::InitRequest>| {
            let response = node.cluster().init(request).await;
            response.map(|response| Response::new((node, response.into_inner())))
        };
        let (node, initialised): (Node, admin::InitResponse) = connection.client().tell(request, call).await?;
        let mut output = build_output(nodes, &initialised);
        // The cluster exists either way, so a timeout must not hide its token.
        if timeout(START_WAIT_MAX, until_serving(&node)).await.is_err() {
            output.text.push_str("\n\nwarning: the node does not respond yet; see its log");
        }
        if super::token::is_complete(&initialised.join_token) {
            let note = match FirstContext::create(connection, process_env).await {
                Ok(context) => context.map_or_default(|context| context.describe()),
                Err(error) => format!("warning: no context was saved: {}; {}", error.message, FirstContext::ADVICE),
            };
            output.text = format!("{}\n\n{note}", output.text);
        }
        Ok(output)
    }
}

/// Waits while the node replaces the server that only accepts `Init`, which refuses other calls and then
/// closes.
///
/// The same connection settings work afterwards: a secured node is initialised through its Unix socket,
/// which never needs TLS or an API key.
async fn until_serving(node: &Node) {
    loop {
        let code = node.cluster().get_settings(admin::GetSettingsRequest {}).await.err().map(|status| status.code());
        // Waiting does not help against an API key that the new cluster does not know.
        if matches!(code, None | Some(Code::Unauthenticated | Code::PermissionDenied)) {
            return;
        }
        sleep(PROBE_EVERY).await;
    }
}

fn build_output(nodes: u32, response: &admin::InitResponse) -> CommandOutput {
    let admin::InitResponse { cluster_id, join_token, seeds } = response;
    let value = json!({"cluster_id": cluster_id, "join_token": join_token, "seeds": seeds});
    let others = match nodes {
        1 => "No other node is needed. To add one later, put this in its configuration:".to_owned(),
        2 => "Add this to the configuration of the other node:".to_owned(),
        _ => format!("Add this to the configuration of the other {} nodes:", nodes - 1),
    };
    let text = format!(
        "cluster {cluster_id} is initialised\n\n{others}\n\n{}\n\n\
         Store the token like a password. Use `baton cluster token` to show it again or to renew it.",
        super::token::configuration(cluster_id, join_token, seeds)
    );
    CommandOutput::new(value, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OutputFormat;

    #[test]
    fn output_has_the_configuration_for_other_nodes() {
        let seeds = vec!["node-1:7401".to_owned()];
        let response = admin::InitResponse { cluster_id: "ba70".repeat(8), join_token: "s3cret".to_owned(), seeds };
        let text = build_output(3, &response).render(OutputFormat::Table);
        assert_eq!(
            text,
            "cluster ba70ba70ba70ba70ba70ba70ba70ba70 is initialised\n\n\
             Add this to the configuration of the other 2 nodes:\n\n\
             [cluster]\nid = \"ba70ba70ba70ba70ba70ba70ba70ba70\"\njoin_token = \"s3cret\"\n\
             seeds = [\"node-1:7401\"]\n\n\
             Store the token like a password. Use `baton cluster token` to show it again or to renew it.\n"
        );
        assert_eq!(
            build_output(3, &response).value,
            json!({"cluster_id": "ba70ba70ba70ba70ba70ba70ba70ba70", "join_token": "s3cret", "seeds": ["node-1:7401"]})
        );
    }
}
