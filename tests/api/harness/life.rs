//! A customer's whole life, read through the API of one node.

use baton_ctl::ClusterConnection;
pub(crate) use tests::life::Life;

/// Reads the life of a customer.
pub(crate) async fn life(connection: &ClusterConnection, customer: &str) -> Life {
    Life::read(customer, async |request| connection.customers().timeline(request).await.unwrap().into_inner()).await
}
