//! `baton cluster ca`

use baton_client::Node;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;

use crate::{CliError, CliExit, ClusterConnection, CommandOutput};

pub(super) async fn run(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let authority = fetch_authority(connection).await?.ok_or_else(|| {
        let advice = "if the nodes have a `tls` section, use the file that `tls.ca` names";
        CliError::new(CliExit::NotFound, "this cluster does not manage its certificates", advice)
    })?;
    Ok(CommandOutput::new(json::from_pb(&authority), authority.certificates.trim_end().to_owned()))
}

/// Returns `None` if the cluster does not manage its certificates.
pub(crate) async fn fetch_authority(connection: &ClusterConnection) -> Result<Option<admin::Authority>, CliError> {
    let call = async |node: Node, request| node.access().get_authority(request).await;
    let authority: admin::Authority = connection.client().ask(admin::GetAuthorityRequest {}, call).await?;
    Ok(Some(authority).filter(|authority| !authority.certificates.is_empty()))
}
