//! Measures how much time each shard on this node spends on customers' decisions, and whether one *hot* customer causes
//! most of it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use tokio::time::Instant;

/// The time constant of the exponential moving average.
const AVERAGE_TIME_CONSTANT: Duration = Duration::from_mins(10);

const WINDOW: Duration = Duration::from_secs(10);

/// A customer is hot if their time exceeds that of all others together by at least the window divided by this.
const HOT_DIVISOR: u32 = 50;

/// The meters of the shards that have a replica here.
#[derive(Default)]
pub struct LoadMeters(Mutex<BTreeMap<ShardId, Weak<LoadMeter>>>);

/// The meter of one shard.
pub struct LoadMeter(Mutex<LoadWindow>);

/// The measured load of a shard.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ShardLoad {
    /// The average time spent on decisions per second.
    pub average: Duration,
    /// The customer who caused most of the load in the last window, if any.
    pub hot_customer: Option<CustomerId>,
}

/// The measurements of the current window, and the load as of the previous one.
struct LoadWindow {
    began: Instant,
    busy: Duration,
    /// The candidate of a weighted Boyer-Moore majority vote, and their lead.
    candidate: Option<CustomerId>,
    lead: Duration,
    before: ShardLoad,
}

impl LoadMeters {
    /// Creates a shard's meter, which stays registered until it is dropped.
    pub fn register(&self, shard: ShardId) -> Arc<LoadMeter> {
        let meter = Arc::new(LoadMeter(Mutex::new(LoadWindow::after(ShardLoad::default()))));
        let mut meters = lock(&self.0);
        meters.retain(|_, meter| meter.strong_count() > 0);
        meters.insert(shard, Arc::downgrade(&meter));
        meter
    }

    /// Reads a meter. That also ends its window when it is due, so that decisions need not look at the clock.
    pub fn read(&self, shard: ShardId) -> ShardLoad {
        let Some(meter) = lock(&self.0).get(&shard).and_then(Weak::upgrade) else { return ShardLoad::default() };
        let mut window = lock(&meter.0);
        let elapsed = window.began.elapsed();
        if elapsed >= WINDOW {
            let decay = (-elapsed.div_duration_f64(AVERAGE_TIME_CONSTANT)).exp();
            let average =
                window.before.average.mul_f64(decay) + window.busy.mul_f64((1.0 - decay) / elapsed.as_secs_f64());
            let hot_customer = window.candidate.take().filter(|_| window.lead >= elapsed / HOT_DIVISOR);
            *window = LoadWindow::after(ShardLoad { average, hot_customer });
        }
        window.before.clone()
    }
}

impl LoadMeter {
    /// Counts one decision.
    pub fn add(&self, customer: &CustomerId, took: Duration) {
        let window = &mut *lock(&self.0);
        window.busy += took;
        if window.candidate.as_ref() == Some(customer) {
            window.lead += took;
            return;
        }
        if took > window.lead {
            window.candidate = Some(customer.clone());
        }
        window.lead = window.lead.abs_diff(took);
    }
}

impl LoadWindow {
    fn after(before: ShardLoad) -> Self {
        Self { began: Instant::now(), busy: Duration::ZERO, candidate: None, lead: Duration::ZERO, before }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_customer_is_hot_while_they_cause_most_of_the_load() {
        let meters = LoadMeters::default();
        let meter = meters.register(ShardId(0));
        for (one_in, hot) in [(4, Some("hot")), (1, None)] {
            for number in 0..1_000 {
                let customer = if number % one_in == 0 { number.to_string() } else { "hot".to_owned() };
                meter.add(&customer.parse().unwrap(), Duration::from_millis(6));
            }
            tokio::time::advance(WINDOW).await;
            assert_eq!(meters.read(ShardId(0)).hot_customer.as_ref().map(CustomerId::as_str), hot);
        }
        // 600 ms per second, for a thirtieth of the time constant.
        assert_eq!(meters.read(ShardId(0)).average.as_millis(), 19);
    }
}
