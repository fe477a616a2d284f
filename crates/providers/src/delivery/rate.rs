//! Limits a provider's attempts per second with a token bucket that is stored as one instant.
//!
//! This is the generic cell rate algorithm (ITU-T I.371). `full_at` is when the bucket would be full again, and each
//! attempt advances it by one interval. An attempt is allowed while `full_at` is at most one burst ahead.

use std::time::Duration;

use baton_ports::clock::MachineTime;

/// A rate that a provider allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProviderRate {
    interval: Duration,
    burst: u32,
}

/// Why a rate is invalid.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum RateError {
    /// The rate is outside the supported range.
    #[error("per_second {0} is not between 0.001 and 1,000,000")]
    PerSecond(f64),
    /// The burst is zero, which would allow no attempt.
    #[error("burst is 0: expected at least 1")]
    Burst,
}

impl ProviderRate {
    /// `per_second` attempts in the long run, up to `burst` at once.
    pub fn new(per_second: f64, burst: u32) -> Result<Self, RateError> {
        if !(0.001..=1_000_000.0).contains(&per_second) {
            return Err(RateError::PerSecond(per_second));
        }
        if burst == 0 {
            return Err(RateError::Burst);
        }
        Ok(Self { interval: Duration::from_secs_f64(1.0 / per_second), burst })
    }

    /// At most `per_second` attempts within any second, evenly spaced. Timers wake about once a millisecond, so at high
    /// rates the attempts of 10 ms may go together, and the rate is lower by as many.
    pub fn strict(per_second: f64) -> Result<Self, RateError> {
        Self::new(per_second, 1)?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is between 0 and 10,000")]
        let together = (per_second / 100.0) as u32;
        Self::new(per_second - f64::from(together), together + 1)
    }

    /// Returns the most attempts that `nodes` nodes can make within `window` if they share this rate. Each has a burst
    /// of at least one.
    pub fn attempts_max(self, window: Duration, nodes: u64) -> u64 {
        let refilled = u64::try_from(window.as_nanos().div_ceil(self.interval.as_nanos())).unwrap_or(u64::MAX);
        refilled.saturating_add(u64::from(self.burst) + nodes)
    }

    /// Returns the fraction `parts / total` of this rate. Zero parts count as one.
    #[must_use]
    pub fn share(self, parts: u32, total: u32) -> Self {
        let parts = parts.max(1);
        let total = total.max(parts);
        Self {
            interval: self.interval.saturating_mul(total) / parts,
            burst: (self.burst.saturating_mul(parts) / total).max(1),
        }
    }
}

/// The state of one bucket; it starts full.
#[derive(Debug, Clone)]
pub struct TokenBucket {
    rate: ProviderRate,
    full_at: MachineTime,
    /// The end of a pause that the provider has asked for.
    paused_until: MachineTime,
}

impl TokenBucket {
    /// A full bucket.
    pub fn new(rate: ProviderRate) -> Self {
        Self { rate, full_at: MachineTime::default(), paused_until: MachineTime::default() }
    }

    /// Changes the rate, at which the missing tokens are then refilled too. The end of a pause does not move.
    pub fn set_rate(&mut self, rate: ProviderRate, now: MachineTime) {
        let from = now.max(self.paused_until);
        if self.full_at > from {
            let missing = self.full_at.since(from).as_nanos().saturating_mul(rate.interval.as_nanos())
                / self.rate.interval.as_nanos();
            self.full_at =
                MachineTime(from.0.saturating_add(Duration::from_nanos(missing.try_into().unwrap_or(u64::MAX))));
        }
        self.rate = rate;
    }

    /// Empties the bucket, and lets it begin to fill at that instant.
    pub fn empty_until(&mut self, until: MachineTime) {
        self.paused_until = self.paused_until.max(until);
        let room = self.rate.interval.saturating_mul(self.rate.burst - 1);
        self.full_at = self.full_at.max(MachineTime(until.0.saturating_add(room)));
    }

    /// Whether a pause that the provider requested is still in effect.
    pub fn is_paused(&self, now: MachineTime) -> bool {
        now < self.paused_until
    }

    /// Returns a token that was not used.
    pub fn put_back(&mut self) {
        self.full_at = MachineTime(self.full_at.0.saturating_sub(self.rate.interval));
    }

    /// Takes the next token, and returns when it may be used.
    pub fn reserve(&mut self, now: MachineTime) -> MachineTime {
        self.take(now).map_or_else(|at| self.reserve(at), |()| now)
    }

    /// Takes a token. The error is the time at which one will be available.
    pub fn take(&mut self, now: MachineTime) -> Result<(), MachineTime> {
        let room = self.rate.interval.saturating_mul(self.rate.burst - 1);
        let next_at = MachineTime(self.full_at.0.saturating_sub(room));
        let next_at = next_at.max(self.paused_until);
        if now < next_at {
            return Err(next_at);
        }
        self.full_at = MachineTime(self.full_at.max(now).0.saturating_add(self.rate.interval));
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    //! Tests of the token bucket with explicit times.

    use super::*;

    fn at(millis: u64) -> MachineTime {
        MachineTime(Duration::from_millis(millis))
    }

    #[test]
    fn a_burst_goes_at_once_and_then_the_rate_holds() {
        let mut limit = TokenBucket::new(ProviderRate::new(10.0, 3).unwrap());
        let took = |limit: &mut TokenBucket, millis| limit.take(at(millis));
        assert_eq!([0, 0, 0].map(|now| took(&mut limit, now)), [Ok(()), Ok(()), Ok(())]);
        assert_eq!(took(&mut limit, 0), Err(at(100)));
        assert_eq!(took(&mut limit, 99), Err(at(100)));
        assert_eq!([100, 200].map(|now| took(&mut limit, now)), [Ok(()), Ok(())]);
        assert_eq!(took(&mut limit, 200), Err(at(300)));
        assert_eq!([10_000, 10_000, 10_000].map(|now| took(&mut limit, now)), [Ok(()), Ok(()), Ok(())]);
        assert_eq!(took(&mut limit, 10_000), Err(at(10_100)));
    }

    #[test]
    fn no_window_holds_more_than_burst_and_rate_allow() {
        let mut limit = TokenBucket::new(ProviderRate::new(50.0, 7).unwrap());
        let mut taken = Vec::new();
        let mut now = 0;
        for step in 0..20_000_u64 {
            now += step * 7919 % 5;
            if limit.take(at(now)).is_ok() {
                taken.push(now);
            }
        }
        for (i, start) in taken.iter().enumerate() {
            let within = taken[i..].iter().take_while(|instant| **instant < start + 1000).count();
            assert!(within <= 50 + 7, "{within} within the second from {start} ms");
        }
        assert!(taken.len() as u64 >= now / 20, "{} taken in {now} ms", taken.len());
    }

    #[test]
    fn a_strict_rate_is_not_exceeded_in_any_second() {
        for per_second in [1_u32, 20, 99, 100, 1_000] {
            let mut limit = TokenBucket::new(ProviderRate::strict(per_second.into()).unwrap());
            let times: Vec<MachineTime> = (0..3 * per_second).map(|_| limit.reserve(at(5_000))).collect();
            let first_second = times.iter().filter(|time| **time < at(5_999)).count();
            assert_eq!(first_second, per_second as usize, "at {per_second} a second");
        }
    }

    #[test]
    fn shares_add_up_to_the_rate() {
        let taken = |parts| {
            let mut limit = TokenBucket::new(ProviderRate::new(100.0, 8).unwrap().share(parts, 8));
            (0..10_000).filter(|now| limit.take(at(*now)).is_ok()).count()
        };
        assert_eq!([1, 3, 4].map(taken), [125, 377, 503]);
    }

    #[test]
    fn no_burst_follows_a_requested_pause() {
        let mut limit = TokenBucket::new(ProviderRate::new(10.0, 3).unwrap());
        limit.empty_until(at(2_000));
        assert_eq!([1_999, 2_000, 2_000].map(|now| limit.take(at(now))), [Err(at(2_000)), Ok(()), Err(at(2_100))]);
    }

    #[test]
    fn invalid_rates_are_rejected() {
        assert_eq!(
            ProviderRate::new(0.0, 1).unwrap_err().to_string(),
            "per_second 0 is not between 0.001 and 1,000,000"
        );
        assert_eq!(
            ProviderRate::new(f64::NAN, 1).unwrap_err().to_string(),
            "per_second NaN is not between 0.001 and 1,000,000"
        );
        assert_eq!(ProviderRate::new(1.0, 0).unwrap_err().to_string(), "burst is 0: expected at least 1");
    }
}
