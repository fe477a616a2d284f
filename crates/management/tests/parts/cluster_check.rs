//! The sum of the shards' checks.

use baton_management::cluster::check::sum;
use baton_wire::pb::admin::v1 as pb;

#[test]
fn reports_are_added_up_with_their_violations_in_the_order_of_shards() {
    let report = |shard| pb::CheckResponse {
        customers: 10,
        enrolments: 20,
        timers: u64::from(shard),
        violations: vec![pb::Violation { shard, ..Default::default() }],
        ..Default::default()
    };
    let whole = sum([report(2), report(1)]);
    assert_eq!((whole.customers, whole.enrolments, whole.timers), (20, 40, 3));
    assert_eq!(whole.violations.iter().map(|violation| violation.shard).collect::<Vec<_>>(), [1, 2]);
}
