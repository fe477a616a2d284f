//! Sends events and returns their ingestion results.

use baton_ctl::ClusterConnection;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use tonic::Status;

/// Sends a batch, and returns one result per event.
pub(crate) async fn ingest(connection: &ClusterConnection, events: Vec<pb::Event>) -> Result<Vec<EventResult>, Status> {
    let count = events.len();
    let answered = connection
        .events()
        .ingest(pb::IngestRequest { workspace: 0, store_if_parked: false, events })
        .await?
        .into_inner();
    assert_eq!(answered.results.len(), count, "one answer per event");
    Ok(answered.results.into_iter().map(|result| result.result.unwrap()).collect())
}

/// Sends one event.
pub(crate) async fn result(connection: &ClusterConnection, event: pb::Event) -> EventResult {
    ingest(connection, vec![event]).await.unwrap().remove(0)
}

/// Sends events that must all be accepted, and returns their shard positions.
pub(crate) async fn accepted(connection: &ClusterConnection, events: Vec<pb::Event>) -> Vec<pb::ShardPosition> {
    let position = |answer| match answer {
        EventResult::Accepted(accepted) => accepted.position.unwrap(),
        other => panic!("{other:?} instead of accepted"),
    };
    ingest(connection, events).await.unwrap().into_iter().map(position).collect()
}
