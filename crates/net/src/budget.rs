//! The memory that all requests in flight on one port may take together.
//!
//! Small requests have a share of their own, so an ordinary event or an unsubscribe never competes with batches. A
//! request that does not fit is refused and never queued, because its unread bytes would block the other requests on
//! its HTTP/2 connection.
//!
//! On a slow machine, the whole budget is more work than can be done before the calls time out. New large requests are
//! therefore shed above a *window*, which shrinks with each slow request and grows with each quick one.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// The share of large requests: twelve of the largest. While a request is handled, it takes a few times its size.
const LARGE_BYTES_MAX: usize = 48 << 20;

/// The share of small requests: about four thousand calls with one event each.
const SMALL_BYTES_MAX: usize = 32 << 20;

/// A large request that takes longer, once all of it has arrived, has waited in a queue.
const SLOW_AFTER: Duration = Duration::from_secs(1);

/// The smallest window. It keeps a node busy whose requests are slow.
const WINDOW_BYTES_MIN: usize = 1 << 20;

/// The window opens fully this long after the last slow request.
const WINDOW_LASTS: Duration = Duration::from_secs(5);

/// The budget of one port. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct RequestBudget(Arc<Usage>);

#[derive(Debug, Default)]
struct Usage {
    small: AtomicUsize,
    large: AtomicUsize,
    /// The size of the window, and when the last slow request ended.
    window: Mutex<Option<(usize, Instant)>>,
}

/// One request's part of a budget, which is returned when it is dropped.
#[derive(Debug)]
pub struct Reservation {
    budget: RequestBudget,
    bytes: usize,
    arrived_at: Option<Instant>,
}

impl RequestBudget {
    /// The size of the largest small request: a call with one ordinary event. Batches of dozens must not count as
    /// small.
    const SMALL_REQUEST_BYTES_MAX: usize = 12 << 10;

    /// Returns an empty reservation.
    pub fn reserve(&self) -> Reservation {
        Reservation { budget: self.clone(), bytes: 0, arrived_at: None }
    }

    /// Returns whether a new request of this size would only lengthen a queue.
    pub fn is_congested_for(&self, bytes: usize) -> bool {
        let is_full = |(window, slow_at): (usize, Instant)| {
            self.0.large.load(Ordering::Relaxed) >= window && slow_at.elapsed() < WINDOW_LASTS
        };
        bytes > Self::SMALL_REQUEST_BYTES_MAX && self.window().is_some_and(is_full)
    }

    fn window(&self) -> MutexGuard<'_, Option<(usize, Instant)>> {
        self.0.window.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the usage and the limit of the share for a request of this size.
    fn share(&self, bytes: usize) -> (&AtomicUsize, usize) {
        if bytes <= Self::SMALL_REQUEST_BYTES_MAX {
            (&self.0.small, SMALL_BYTES_MAX)
        } else {
            (&self.0.large, LARGE_BYTES_MAX)
        }
    }
}

impl Reservation {
    /// Notes that all of the request has arrived. Only the time from here on moves the window, because a slow client
    /// says nothing about this node.
    pub fn note_arrival(&mut self) {
        self.arrived_at = Some(Instant::now());
    }

    /// Grows the reservation to cover a request of `bytes`. Returns `false` and changes nothing if that does not fit.
    #[must_use]
    pub fn grow_to(&mut self, bytes: usize) -> bool {
        if bytes <= self.bytes {
            return true;
        }
        let (old_share, _) = self.budget.share(self.bytes);
        let (share, limit) = self.budget.share(bytes);
        let kept = if std::ptr::eq(old_share, share) { self.bytes } else { 0 };
        let grow = |used: usize| used.checked_add(bytes - kept).filter(|used| *used <= limit);
        if share.try_update(Ordering::Relaxed, Ordering::Relaxed, grow).is_err() {
            return false;
        }
        old_share.fetch_sub(self.bytes - kept, Ordering::Relaxed);
        self.bytes = bytes;
        true
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let others = self.budget.share(self.bytes).0.fetch_sub(self.bytes, Ordering::Relaxed) - self.bytes;
        let Some(arrived_at) = self.arrived_at.filter(|_| self.bytes > RequestBudget::SMALL_REQUEST_BYTES_MAX) else {
            return;
        };
        // No request takes the place of a slow one, and two take that of a quick one.
        let mut window = self.budget.window();
        let open = window.filter(|(_, slow_at)| slow_at.elapsed() < WINDOW_LASTS);
        *window = if arrived_at.elapsed() > SLOW_AFTER {
            Some((open.map_or(others, |(bytes, _)| bytes.min(others)).max(WINDOW_BYTES_MIN), Instant::now()))
        } else {
            open.map(|(bytes, slow_at)| (bytes + self.bytes, slow_at))
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_and_large_requests_have_separate_shares_that_return_when_they_end() {
        const SMALL: usize = RequestBudget::SMALL_REQUEST_BYTES_MAX;
        let budget = RequestBudget::default();
        let take = |bytes| {
            let mut reservation = budget.reserve();
            reservation.grow_to(bytes).then_some(reservation)
        };
        let mut large = take(SMALL).unwrap();
        assert!(large.grow_to(LARGE_BYTES_MAX) && !large.grow_to(LARGE_BYTES_MAX + 1));
        assert!(take(SMALL + 1).is_none());
        let small: Vec<_> = std::iter::from_fn(|| take(SMALL)).collect();
        assert_eq!(small.len(), SMALL_BYTES_MAX / SMALL);
        drop((large, small));
        assert!(take(LARGE_BYTES_MAX).is_some() && take(SMALL).is_some());
    }

    #[test]
    fn the_window_shrinks_with_slow_requests_and_grows_with_quick_ones() {
        const LARGE: usize = RequestBudget::SMALL_REQUEST_BYTES_MAX + 1;
        let take = |budget: &RequestBudget, bytes, age| {
            let mut reservation = budget.reserve();
            reservation.arrived_at = Some(Instant::now() - age);
            assert!(reservation.grow_to(bytes));
            reservation
        };
        let budget = RequestBudget::default();
        drop(take(&budget, LARGE, 2 * SLOW_AFTER));
        assert!(!budget.is_congested_for(LARGE), "nothing waits");
        let _waiting = take(&budget, WINDOW_BYTES_MIN + LARGE, Duration::ZERO);
        drop(take(&budget, 1, Duration::ZERO));
        assert!(budget.is_congested_for(LARGE) && !budget.is_congested_for(LARGE - 1));
        drop(take(&budget, LARGE, Duration::ZERO));
        assert!(budget.is_congested_for(LARGE), "one quick request does not open the whole budget");
        drop(take(&budget, LARGE, Duration::ZERO));
        assert!(!budget.is_congested_for(LARGE));

        drop(take(&budget, LARGE, 2 * SLOW_AFTER));
        assert!(budget.is_congested_for(LARGE));
        budget.window().iter_mut().for_each(|(_, slow_at)| *slow_at -= WINDOW_LASTS);
        assert!(!budget.is_congested_for(LARGE), "nothing has been slow for a while");
    }
}
