//! The units, buckets and ranges that metrics share.

use prometheus_client::registry::{Metric, Registry, Unit};

pub(super) fn seconds(registry: &mut Registry, name: &str, help: &str, metric: impl Metric) {
    registry.register_with_unit(name, help, Unit::Seconds, metric);
}

/// Buckets at 1, 2.5 and 5 of each power of ten, from `10^first` to `10^last`.
pub(super) fn decades(first: i32, last: i32) -> impl Iterator<Item = f64> {
    let steps = (first..last).flat_map(|power| [1.0, 2.5, 5.0].map(|step| step * 10_f64.powi(power)));
    steps.chain(std::iter::once(10_f64.powi(last)))
}

pub(super) fn saturating(count: impl TryInto<i64>) -> i64 {
    count.try_into().unwrap_or(i64::MAX)
}
