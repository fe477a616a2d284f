//! `baton console`

use baton_client::Node;
use baton_wire::pb::admin::v1 as admin;
use serde_json::json;

use crate::{CliError, ClusterConnection, CommandOutput};

/// Print a link that logs in to the console.
#[derive(Debug, clap::Args)]
pub struct ConsoleArgs {
    /// Address of the console behind a proxy or a tunnel, such as `https://baton.shop.example` [default: the node's]
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Name under which your actions are recorded
    #[arg(long, value_name = "NAME", env = "USER", default_value = "", hide_default_value = true)]
    by: String,
}

impl ConsoleArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let link = login_link(connection, self.by, self.url.as_deref()).await?;
        Ok(CommandOutput::new(json!({"link": link}), link))
    }
}

/// Returns a link that logs in with the connection's API key, at `url` or else at the node's own address.
pub(crate) async fn login_link(
    connection: &ClusterConnection,
    name: String,
    url: Option<&str>,
) -> Result<String, CliError> {
    let call = async |node: Node, request| node.access().create_login_link(request).await;
    let link: admin::LoginLink = connection.client().ask(admin::CreateLoginLinkRequest { name }, call).await?;
    let origin = url.map_or(&*link.origin, |url| url.trim_end_matches('/').trim_end_matches("/console"));
    Ok(format!("{origin}{}", link.path))
}
