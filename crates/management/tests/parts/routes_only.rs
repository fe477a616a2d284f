//! The view of the cluster for a caller without the read role.

use baton_management::cluster::view::routes_only;
use baton_wire::pb::admin::v1 as pb;

#[test]
fn hot_customers_are_hidden_without_the_read_role() {
    let shard = pb::Shard { id: 7, hot_customer_id: "ada".to_owned(), ..Default::default() };
    let cluster = pb::Cluster { shards: vec![shard], ..Default::default() };
    let warnings = |cluster| baton_wire::health::delivery_warnings(&cluster).join("\n");
    assert!(warnings(cluster.clone()).contains("customer ada causes"));
    assert_eq!(routes_only(cluster).shards, [pb::Shard { id: 7, ..Default::default() }]);
}
