//! How far external lists are behind their segments, and consumers behind the change feed.

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::saturating;

/// The metrics of syncs, which only the node that runs them has. The id of a sync needs no escaping.
#[derive(Debug, Default)]
pub struct SyncMetrics {
    lag: Lags,
    consumer_lag: Lags,
}

type Lags = Family<[(&'static str, String); 1], Gauge>;

impl SyncMetrics {
    /// Sets the lag of a sync, or removes its series.
    pub fn set_lag(&self, sync: &str, seconds: Option<u64>) {
        set(&self.lag, &[("sync", sync.to_owned())], seconds);
    }

    /// Sets the lag of a consumer of the change feed, or removes its series.
    pub fn set_consumer_lag(&self, consumer: &str, seconds: Option<u64>) {
        set(&self.consumer_lag, &[("consumer", consumer.to_owned())], seconds);
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "sync_lag_seconds",
            "How long changes of an external list have been waiting",
            self.lag.clone(),
        );
        registry.register(
            "feed_lag_seconds",
            "Age of the oldest change that a consumer has not acknowledged",
            self.consumer_lag.clone(),
        );
    }
}

fn set(lags: &Lags, label: &[(&'static str, String); 1], seconds: Option<u64>) {
    match seconds {
        Some(seconds) => drop(lags.get_or_create(label).set(saturating(seconds))),
        None => drop(lags.remove(label)),
    }
}
