//! The async runtime for openraft: tokio, with long sleeps aligned so that they end together.
//!
//! Each group has its own timers for heartbeats and elections. Without alignment, a node with many groups would wake a
//! thousand times a second, and wake-ups are most of the cost of an idle node.

use std::future::Future;
use std::sync::LazyLock;
use std::time::Duration;

use futures::FutureExt;
use openraft::async_runtime::Instant;
use openraft::impls::TokioRuntime;
use openraft::{AsyncRuntime, OptionalSend, TokioInstant};

/// Long sleeps end at a multiple of this from a process-wide origin, so up to this much late. It is half the default
/// heartbeat interval.
const STEP: Duration = Duration::from_millis(75);

/// Shorter sleeps are not aligned. This is below openraft's heartbeat interval, which is 135 ms by default.
const LONG_SLEEP_MIN: Duration = Duration::from_millis(110);

/// Delegates to tokio, but rounds the deadlines of long sleeps up to shared instants.
#[derive(Debug)]
pub struct CoalescingRuntime(TokioRuntime);

impl AsyncRuntime for CoalescingRuntime {
    type JoinError = <TokioRuntime as AsyncRuntime>::JoinError;
    type JoinHandle<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::JoinHandle<T>;
    type Sleep = <TokioRuntime as AsyncRuntime>::Sleep;
    type Instant = TokioInstant;
    type TimeoutError = <TokioRuntime as AsyncRuntime>::TimeoutError;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = <TokioRuntime as AsyncRuntime>::Timeout<R, T>;
    type ThreadLocalRng = <TokioRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <TokioRuntime as AsyncRuntime>::Mpsc;
    type Watch = <TokioRuntime as AsyncRuntime>::Watch;
    type Oneshot = <TokioRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <TokioRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Self::JoinHandle<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        // Boxed, so that tokio's task code is compiled for each type of result and not for each task.
        TokioRuntime::spawn(future.boxed())
    }

    fn sleep(duration: Duration) -> Self::Sleep {
        Self::sleep_until(TokioInstant::now() + duration)
    }

    fn sleep_until(deadline: Self::Instant) -> Self::Sleep {
        TokioRuntime::sleep_until(align(deadline))
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Self::Timeout<R, F> {
        TokioRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: Self::Instant, future: F) -> Self::Timeout<R, F> {
        // openraft's timers wait here.
        TokioRuntime::timeout_at(align(deadline), future)
    }

    fn is_panic(join_error: &Self::JoinError) -> bool {
        TokioRuntime::is_panic(join_error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        TokioRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        Self(TokioRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }
}

fn align(deadline: TokioInstant) -> TokioInstant {
    static FIRST: LazyLock<TokioInstant> = LazyLock::new(TokioInstant::now);
    let is_long = deadline.saturating_duration_since(TokioInstant::now()) >= LONG_SLEEP_MIN;
    if is_long { *FIRST + round_up_to_step(deadline - *FIRST) } else { deadline }
}

fn round_up_to_step(since_first: Duration) -> Duration {
    let steps = since_first.as_nanos().div_ceil(STEP.as_nanos());
    STEP.saturating_mul(u32::try_from(steps).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn long_sleeps_end_together_and_never_early() {
        let durations = [135, 150, 224, 1_000].map(Duration::from_millis);
        let first = CoalescingRuntime::sleep(LONG_SLEEP_MIN * 2).deadline();
        for duration in durations {
            let earliest = tokio::time::Instant::now() + duration;
            let end = CoalescingRuntime::sleep(duration).deadline();
            assert!(end >= earliest && end <= tokio::time::Instant::now() + duration + STEP, "{duration:?}");
            let apart = end.max(first) - end.min(first);
            assert_eq!(apart.as_nanos() % STEP.as_nanos(), 0, "{duration:?} ends {apart:?} from the first");
        }
    }

    #[tokio::test]
    async fn a_short_sleep_ends_in_time() {
        let end = CoalescingRuntime::sleep(Duration::from_millis(5)).deadline();
        assert!(end <= tokio::time::Instant::now() + Duration::from_millis(5));
    }
}
