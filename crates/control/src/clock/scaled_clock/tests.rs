//! Tests that `ScaledClock` speeds up only customer time (the time of rules and timers), using a manual inner clock.

use std::sync::Mutex;

use super::*;

const START: &str = "2024-01-08T09:00:00Z";

/// A clock that the test sets. Customer, wall and machine time all derive from its one timestamp.
struct ManualClock(Mutex<Timestamp>);

impl Clock for ManualClock {
    fn now(&self) -> Timestamp {
        *self.0.lock().unwrap()
    }

    fn wall_now(&self) -> Timestamp {
        self.now()
    }

    fn machine_now(&self) -> MachineTime {
        MachineTime(Duration::try_from(self.now().duration_since(START.parse().unwrap())).unwrap())
    }

    fn until(&self, instant: Timestamp) -> Option<Duration> {
        Duration::try_from(instant.duration_since(self.now())).ok()
    }
}

/// Advances the inner clock by `millis`. Asserts that the scaled clock shows `now`, and that the real wait for
/// `instant` is `until`.
#[track_caller]
fn check(scale: u32, millis: i64, now: &str, instant: &str, until: Duration) {
    let start: Timestamp = START.parse().unwrap();
    let inner = Arc::new(ManualClock(Mutex::new(start)));
    let clock = ScaledClock::new(Arc::clone(&inner) as _, scale);
    let elapsed = SignedDuration::from_millis(millis);
    *inner.0.lock().unwrap() = start + elapsed;
    assert_eq!(clock.now().to_string(), now, "{scale} × {millis} ms");
    assert_eq!(clock.until(instant.parse().unwrap()), Some(until), "{scale} × {millis} ms");
    assert_eq!(clock.machine_now(), inner.machine_now(), "machine time must not be scaled");
    assert_eq!(clock.wall_now(), inner.now(), "wall time must not be scaled");
}

#[test]
fn scale_speeds_up_customer_time_and_shortens_sleeps() {
    check(1, 1_500, "2024-01-08T09:00:01.5Z", "2024-01-08T09:00:02Z", Duration::from_millis(500));
    check(60, 1_000, "2024-01-08T09:01:00Z", "2024-01-08T09:02:00Z", Duration::from_secs(1));
    check(86_400, 2_000, "2024-01-10T09:00:00Z", "2024-01-11T09:00:00Z", Duration::from_secs(1));
    check(1_000_000, 1, "2024-01-08T09:16:40Z", "2024-01-08T09:16:40.001Z", Duration::from_nanos(1));
    check(7, 0, START, "2024-01-08T09:00:00.001Z", Duration::from_nanos(142_858));
    check(60, 1_000, "2024-01-08T09:01:00Z", START, Duration::ZERO);
}

#[test]
fn customer_time_saturates_at_the_maximum_timestamp() {
    check(1_000_000, 300_000_000_000, &to_millis(Timestamp::MAX).to_string(), START, Duration::ZERO);
}
