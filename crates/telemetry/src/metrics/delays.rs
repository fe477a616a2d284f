//! Metrics of delays and failures of messages that occur although no provider is paused.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::labels::ProviderLabel;

/// The metrics of queues, refusals and the suppression list.
#[derive(Debug, Default)]
pub struct DelayMetrics {
    oldest_transactional: Family<ProviderLabel, Gauge<f64, AtomicU64>>,
    oldest: Family<ProviderLabel, Gauge<f64, AtomicU64>>,
    refusals: Family<ProviderLabel, Gauge>,
    list_age: Gauge<f64, AtomicU64>,
}

impl DelayMetrics {
    /// Sets how many seconds the oldest transactional message and the oldest of all have waited for a provider, and its
    /// run of refusals.
    pub fn set_provider(&self, provider: &str, transactional: f64, all: f64, refusals: u32) {
        let label = ProviderLabel { provider: provider.to_owned() };
        self.oldest_transactional.get_or_create(&label).set(transactional);
        self.oldest.get_or_create(&label).set(all);
        self.refusals.get_or_create(&label).set(refusals.into());
    }

    /// Sets how many seconds ago this node last knew its opt-outs and kill switches to be current.
    pub fn set_list_age(&self, seconds: f64) {
        self.list_age.set(seconds);
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "How long the oldest transactional message has waited for a provider";
        registry.register("provider_oldest_transactional_seconds", help, self.oldest_transactional.clone());
        registry.register(
            "provider_oldest_send_seconds",
            "How long the oldest message has waited for a provider",
            self.oldest.clone(),
        );
        let help = "Consecutive messages refused by a provider, reported once there are ten";
        registry.register("provider_refusals_in_a_row", help, self.refusals.clone());
        let help = "Time since this node last confirmed that its suppression list and kill switches are current";
        registry.register("suppression_list_age_seconds", help, self.list_age.clone());
    }
}
