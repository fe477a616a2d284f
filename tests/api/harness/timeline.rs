//! Reads a customer's complete timeline through one node's API.

use baton_ctl::ClusterConnection;
pub(crate) use tests::timeline::FullTimeline;

/// Reads all pages of the customer's timeline.
pub(crate) async fn read_timeline(connection: &ClusterConnection, customer: &str) -> FullTimeline {
    FullTimeline::read(customer, async |request| connection.customers().timeline(request).await.unwrap().into_inner())
        .await
}
