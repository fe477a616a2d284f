//! Metrics of provider health, of the responses and webhooks of recipe providers, and of automatically paused channels.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::Metrics;
use super::labels::ProviderLabel;

/// The health of one provider.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
pub struct ProviderGauges {
    /// For how long it has been failing; 0 while it works.
    pub failing_seconds: f64,
    /// The status code of its last response while it fails, such as 535, or 0 if there was none.
    pub response_code: u16,
    /// The messages that wait for it.
    pub waiting: u64,
}

/// The metrics of recipes. The name of such a provider needs no escaping.
#[derive(Debug, Default)]
pub struct RecipeMetrics {
    unmatched: Family<ProviderLabel, Counter>,
    paused: Family<ProviderLabel, Gauge>,
    items: Family<ItemLabels, Counter>,
    unmatched_items: Family<Vec<(&'static str, String)>, Counter>,
    channels_paused: Family<Vec<(&'static str, String)>, Gauge>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ItemLabels {
    provider: String,
    result: &'static str,
}

impl RecipeMetrics {
    /// Raises the count of a provider's responses that matched no recipe rule to `total`, and returns the increase.
    pub fn set_unmatched(&self, provider: &str, total: u64) -> u64 {
        let counter = self.unmatched.get_or_create(&ProviderLabel { provider: provider.to_owned() });
        let more = total.saturating_sub(counter.get());
        counter.inc_by(more);
        more
    }

    /// Sets whether a provider is paused until its account is fixed.
    pub fn set_paused(&self, provider: &str, is_paused: bool) {
        self.paused.get_or_create(&ProviderLabel { provider: provider.to_owned() }).set(is_paused.into());
    }

    /// Counts items of a provider's webhook by `result`: `report`, `reply`, `ignored`, or `refused` for a whole
    /// request.
    pub fn count(&self, provider: &str, result: &'static str, count: usize) {
        self.items.get_or_create(&ItemLabels { provider: provider.to_owned(), result }).inc_by(count as u64);
    }

    /// Counts an item of a provider's webhook or mailbox that had no effect.
    pub fn count_unmatched(&self, provider: &str, reason: &str) {
        let labels = vec![("provider", provider.to_owned()), ("reason", reason.to_owned())];
        self.unmatched_items.get_or_create(&labels).inc();
    }

    /// Sets whether a channel is paused because of bounces or complaints.
    pub fn set_channel_paused(&self, channel: &str, is_paused: bool) {
        let plain = channel.replace(['"', '\\'], "_");
        self.channels_paused.get_or_create(&vec![("channel", plain)]).set(is_paused.into());
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register(
            "provider_unread_answers",
            "Responses that the provider's recipe did not recognise, by provider",
            self.unmatched.clone(),
        );
        registry.register(
            "provider_paused",
            "Whether a provider is paused until its account is fixed: 1 or 0",
            self.paused.clone(),
        );
        registry.register(
            "provider_webhook_items",
            "Items received in provider webhooks, by provider and result",
            self.items.clone(),
        );
        registry.register(
            "provider_unmatched_items",
            "Items of provider webhooks and mailboxes that had no effect, by provider and reason",
            self.unmatched_items.clone(),
        );
        let help = "Whether a channel, or a journey on it, is paused because of bounces or complaints: 1 or 0";
        registry.register("channel_paused", help, self.channels_paused.clone());
    }
}

impl Metrics {
    /// Raises the count of the calls that a provider has refused to `total`.
    pub fn set_refused_calls(&self, provider: &str, total: u64) {
        let counter = self.provider_refused_calls.get_or_create(&ProviderLabel { provider: provider.to_owned() });
        counter.inc_by(total.saturating_sub(counter.get()));
    }
}
