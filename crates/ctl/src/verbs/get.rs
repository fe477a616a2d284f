//! `baton get`

use baton_client::Node;
use baton_wire::json;
use baton_wire::pb::v1 as pb;

use super::kind::{advise, kind};
use super::paging::PAGE_SIZE;
use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

/// Show one published document.
#[derive(Debug, clap::Args)]
pub struct GetArgs {
    /// Kind of the document, such as `journey`
    #[arg(value_parser = kind)]
    kind: String,
    /// ID of the document
    id: String,
    /// Version of the documents to read from [default: the latest]
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    version: u64,
}

impl GetArgs {
    pub(super) async fn run(self, connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
        let Self { kind, id, version } = self;
        let mut request = pb::GetDefinitionRequest { workspace: 0, kind, id, version };
        let document = match get(connection, &request).await {
            Err(error) if error.exit == CliExit::NotFound => {
                let meant = find_id_ignoring_case(connection, &request).await;
                request.id = meant.ok_or_else(|| advise(&request.kind, error))?;
                get(connection, &request).await?
            }
            found => found?,
        };
        Ok(CommandOutput::new(json::from_pb(&document), document.text))
    }
}

pub(super) async fn get(
    connection: &ClusterConnection,
    request: &pb::GetDefinitionRequest,
) -> Result<pb::Definition, CliError> {
    let call = async |node: Node, request| node.definitions().get(request).await;
    Ok(connection.client().ask(request.clone(), call).await?)
}

/// Finds the only document id of the requested kind that differs just in letter case.
async fn find_id_ignoring_case(connection: &ClusterConnection, request: &pb::GetDefinitionRequest) -> Option<String> {
    let pb::GetDefinitionRequest { kind, id, .. } = request;
    let list = pb::ListDefinitionsRequest { kind: kind.clone(), page_size: PAGE_SIZE, ..Default::default() };
    let call = async |node: Node, request| node.definitions().list(request).await;
    let published = connection.client().ask(list, call).await.ok()?.definitions;
    let mut same = published.into_iter().filter(|document| document.id.to_lowercase() == id.to_lowercase());
    same.next().filter(|_| same.next().is_none()).map(|document| document.id)
}
