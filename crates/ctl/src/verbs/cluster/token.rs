//! `baton cluster token`

use baton_model::access::CompleteJoinToken;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use jiff::SignedDuration;

use crate::verbs::by::by;
use crate::verbs::duration::parse_duration;
use crate::{CliError, ClusterConnection, CommandOutput};

/// Written as a comment, so that the output of `--env` remains an environment file.
const RENEWAL_NOTE: &str = "\n# The old token no longer works. Store this one for every node \
    (join.env, .env or the secret baton-join),\n\
    # or a node that loses its disk cannot join again.";

/// Show or renew the token that new nodes need to join.
#[derive(Debug, clap::Args)]
pub struct ClusterTokenArgs {
    /// Replace the token with a new one
    ///
    /// Give the new token to every node: a node needs it to rejoin after losing its disk.
    #[arg(long)]
    renew: bool,
    /// Period for which the new token admits nodes, such as `1h` [default: until it is replaced]
    #[arg(long = "for", value_name = "DURATION", requires = "renew", value_parser = parse_duration)]
    lifetime: Option<SignedDuration>,
    /// Print the configuration as environment variables, for systemd, Compose or a Kubernetes secret
    #[arg(long)]
    env: bool,
    /// Name to record in the audit log
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true, value_parser = by)]
    by: String,
}

impl ClusterTokenArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let client = connection.client();
        let token = if self.renew {
            let call = async |node: baton_client::Node, request| node.cluster().renew_join_token(request).await;
            // In the API, 0 means that the token never expires.
            let lifetime_ms = self.lifetime.map_or(0, |it| u64::try_from(it.as_millis().max(1)).unwrap_or(u64::MAX));
            client.tell(admin::RenewJoinTokenRequest { by: self.by, lifetime_ms }, call).await
        } else {
            let call = async |node: baton_client::Node, request| node.cluster().get_join_token(request).await;
            client.ask(admin::GetJoinTokenRequest {}, call).await
        };
        let token = token?;
        let mut text = if self.env {
            let id = format!("BATON__CLUSTER__ID={}\n", token.cluster_id);
            let id = if is_complete(&token.join_token) { "" } else { &id };
            format!("{id}BATON__CLUSTER__JOIN_TOKEN={}", token.join_token)
        } else {
            text(&token)
        };
        if self.renew {
            text.push_str(RENEWAL_NOTE);
        }
        Ok(CommandOutput::new(json::from_pb(&token), text))
    }
}

fn text(token: &admin::JoinToken) -> String {
    let admin::JoinToken { cluster_id, join_token, seeds } = token;
    format!(
        "To add a node, start it with an empty data directory and this configuration:\n\n{}\n\n\
         Store the token like a password.",
        configuration(cluster_id, join_token, seeds)
    )
}

/// Returns the section `cluster` for a joining node.
pub(super) fn configuration(cluster_id: &str, join_token: &str, seeds: &[String]) -> String {
    if is_complete(join_token) {
        return format!("[cluster]\njoin_token = \"{join_token}\"");
    }
    format!("[cluster]\nid = \"{cluster_id}\"\njoin_token = \"{join_token}\"\nseeds = {seeds:?}")
}

pub(super) fn is_complete(join_token: &str) -> bool {
    matches!(CompleteJoinToken::parse(join_token), Ok(Some(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_can_be_pasted_into_the_configuration() {
        let token = admin::JoinToken {
            cluster_id: "ba70".repeat(8),
            join_token: "s3cret".to_owned(),
            seeds: vec!["node-1:7401".to_owned(), "node-2:7401".to_owned()],
        };
        let text = text(&token);
        let pasted: toml::Table = text.split("\n\n").nth(1).unwrap().parse().unwrap();
        let cluster = pasted["cluster"].as_table().unwrap();
        assert_eq!(cluster["join_token"].as_str(), Some("s3cret"));
        assert_eq!(cluster["seeds"].as_array().unwrap().len(), 2);
    }
}
