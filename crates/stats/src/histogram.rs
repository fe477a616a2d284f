//! Histograms with fixed bounds, which can be added across batches, days and shards.

/// The inclusive upper bound of a bucket, in thousandths of the value's unit. Durations are in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct BucketBound(pub i64);

const MINUTE: f64 = 60.0;
const HOUR: f64 = 60.0 * MINUTE;
const DAY: f64 = 24.0 * HOUR;

/// The default bounds for durations, in seconds.
#[rustfmt::skip]
pub const DURATION_BOUNDS: [f64; 20] = [
    1.0, 10.0, 30.0, MINUTE, 5.0 * MINUTE, 15.0 * MINUTE, HOUR, 2.0 * HOUR, 4.0 * HOUR, 12.0 * HOUR,
    DAY, 2.0 * DAY, 3.0 * DAY, 7.0 * DAY, 14.0 * DAY, 30.0 * DAY, 60.0 * DAY, 90.0 * DAY, 180.0 * DAY, 365.0 * DAY,
];

/// The default bounds for other values. Each answer on a scale up to 10 has its own bucket.
#[rustfmt::skip]
pub const NUMBER_BOUNDS: [f64; 22] = [
    0.0, 1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0, 10.0,
    20.0, 50.0, 100.0, 200.0, 500.0, 1e3, 2e3, 5e3, 1e4, 1e5, 1e6,
];

impl BucketBound {
    /// The bound of the last bucket, which has the values above all other bounds.
    pub const UNBOUNDED: Self = Self(i64::MAX);

    /// The first of the ascending `bounds` that `value` does not exceed.
    #[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
    pub fn for_value(value: f64, bounds: &[f64]) -> Self {
        bounds.iter().find(|bound| value <= **bound).map_or(Self::UNBOUNDED, |bound| Self((bound * 1e3).round() as i64))
    }

    /// The bound in the value's unit; `None` for the last bucket.
    #[expect(clippy::cast_precision_loss, reason = "bounds are far below 2^53")]
    pub fn value(self) -> Option<f64> {
        (self != Self::UNBOUNDED).then(|| self.0 as f64 / 1e3)
    }
}
