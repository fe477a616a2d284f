//! The sum of several nodes' statuses of a source.

use baton_api::sources::status::add;
use baton_wire::pb::v1 as pb;

#[test]
fn a_partition_is_never_counted_twice() {
    let status = |partition| pb::SourceStatus {
        events: 5,
        partitions: vec![pb::PartitionStatus { partition, ..Default::default() }],
        ..Default::default()
    };
    let mut sum = status(0);
    assert_eq!((add(&mut sum, status(1)).is_ok(), add(&mut sum, status(0)).is_ok(), sum.events), (true, false, 10));
}
