//! Looks up a published journey, to improve the text that a command prints.

use baton_client::Node;
use baton_wire::pb::v1 as pb;
use tonic::{Code, Status};

use crate::ClusterConnection;

/// The ids of a journey's steps in their order, at `version` or, for 0, the newest. Deleted journeys are found too.
pub(super) async fn steps(connection: &ClusterConnection, journey: &str, version: u64) -> Result<Vec<String>, Status> {
    let request = pb::ListJourneysRequest { workspace: 0, journey: journey.to_owned(), version };
    let call = async |node: Node, request| node.journeys().list(request).await;
    let listed = connection.client().ask(request, call).await?;
    Ok(listed.journeys.into_iter().flat_map(|found| found.steps).map(|step| step.id).collect())
}

/// Explains an empty result, if it was filtered by a journey that has never been published.
pub(super) async fn unknown_journey(connection: &ClusterConnection, journey: &str) -> Option<String> {
    if journey.is_empty() {
        return None;
    }
    let status = steps(connection, journey, 0).await.err()?;
    (status.code() == Code::NotFound).then(|| status.message().to_owned())
}
