//! Limits the attempts that are admitted at a provider, but have not been rendered yet.
//!
//! A permit expires within a second. If a node admitted more attempts than it can render in that time, it would spend
//! its processors on messages that it then has to discard. A small fixed limit would slow down cheap messages instead,
//! because each attempt also waits for the commit of its permit. The limit therefore adapts like a congestion window.

use std::ops::Range;
use std::time::Duration;

use baton_ports::clock::MachineTime;

/// The default number of a provider's slots, so that the window restricts those only on an overloaded node.
const INITIAL_SIZE: u32 = 32;

/// Enough to render some attempts while the permits of others are being committed.
const SIZE_MIN: u32 = 4;

/// An attempt that waits less for a thread grows the window, and one that waits more shrinks it. The range is wide,
/// because the window can double before its effect is noticed.
const STEADY_WAIT: Range<Duration> = Duration::from_millis(20)..Duration::from_millis(250);

/// After a pause of this length a large window starts again, because the next messages may be more expensive.
const IDLE_MAX: Duration = Duration::from_secs(2);

/// The attempts of one provider between admission and request, and their limit.
#[derive(Debug, Clone)]
pub struct StartWindow {
    size: u32,
    attempts: u32,
    /// When half of the window was last in use.
    needed_at: MachineTime,
}

impl Default for StartWindow {
    fn default() -> Self {
        Self { size: INITIAL_SIZE, attempts: 0, needed_at: MachineTime::default() }
    }
}

impl StartWindow {
    /// Whether further attempts must wait.
    pub fn is_full(&self) -> bool {
        self.attempts >= self.size
    }

    /// Adds an admitted attempt.
    pub fn enter(&mut self, now: MachineTime) {
        if now.since(self.needed_at) > IDLE_MAX {
            self.size = self.size.min(INITIAL_SIZE);
        }
        self.attempts += 1;
        if self.is_needed() {
            self.needed_at = now;
        }
    }

    /// Removes an attempt that is rendered, after it waited `thread_wait` for a thread.
    pub fn leave(&mut self, thread_wait: Duration) {
        if thread_wait >= STEADY_WAIT.end {
            self.size = SIZE_MIN.max(self.size - 1);
        } else if thread_wait < STEADY_WAIT.start && self.is_needed() {
            self.size += 1;
        }
        self.cancel();
    }

    /// Removes an attempt without adapting the window.
    pub fn cancel(&mut self) {
        self.attempts = self.attempts.saturating_sub(1);
    }

    fn is_needed(&self) -> bool {
        self.attempts >= self.size / 2
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends for ten seconds with one thread and unlimited slots. Returns how many attempts were rendered within 750 ms
    /// of their commit, and how many later.
    fn simulate(window: &mut StartWindow, start_ms: u64, commit_ms: u64, render_ms: u64) -> (u64, u64) {
        let mut committed_at = VecDeque::new();
        let mut now = start_ms;
        let mut counts = (0, 0);
        loop {
            while !window.is_full() && now < start_ms + 10_000 {
                window.enter(MachineTime(Duration::from_millis(now)));
                committed_at.push_back(now + commit_ms);
            }
            let Some(committed) = committed_at.pop_front() else { return counts };
            window.leave(Duration::from_millis(now.saturating_sub(committed)));
            now = now.max(committed) + render_ms;
            if now - committed < 750 {
                counts.0 += 1;
            } else {
                counts.1 += 1;
            }
        }
    }

    #[test]
    fn thread_stays_busy_and_permits_stay_current() {
        for (commit_ms, render_ms) in [(2, 1), (2, 5), (2, 15), (200, 1), (200, 15)] {
            let (sent, discarded) = simulate(&mut StartWindow::default(), 0, commit_ms, render_ms);
            assert!(sent * render_ms > 9_000, "{sent} sent at {commit_ms} and {render_ms} ms");
            assert_eq!(discarded, 0, "at {commit_ms} and {render_ms} ms");
        }
    }

    #[test]
    fn very_slow_rendering_loses_only_the_first_window() {
        let (sent, discarded) = simulate(&mut StartWindow::default(), 0, 2, 100);
        assert!(sent > 60 && discarded < 40, "{sent} sent, {discarded} discarded");
    }

    #[test]
    fn large_window_does_not_outlast_its_broadcast() {
        let mut window = StartWindow::default();
        simulate(&mut window, 0, 200, 1);
        assert_eq!(simulate(&mut window, 60_000, 200, 15).1, 0);
    }
}
