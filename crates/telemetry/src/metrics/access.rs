//! Metrics of refused callers, of whether the cluster is secured, and of the expiry of the node's certificate.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::labels::ReasonLabel;
use super::units::seconds;

/// The metrics of access control.
#[derive(Debug, Default)]
pub struct AccessMetrics {
    refusals: Family<ReasonLabel, Counter>,
    /// 1 once the cluster requires TLS and API keys.
    pub secured: Gauge,
    /// When the node's certificate expires, in Unix seconds.
    pub certificate_expiry: Gauge,
}

impl AccessMetrics {
    /// Counts a refused call or connection. `reason` must come from a small fixed set.
    pub fn refusal(&self, reason: &'static str) {
        self.refusals.get_or_create(&ReasonLabel { reason: reason.to_owned() }).inc();
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register("access_refusals", "Calls and connections refused, by reason", self.refusals.clone());
        registry.register("closed", "Whether the cluster is secured (TLS and API keys): 1 or 0", self.secured.clone());
        let help = "Expiry of the node's certificate as a Unix timestamp, or 0 if it has none";
        seconds(registry, "certificate_expiry_timestamp", help, self.certificate_expiry.clone());
    }
}
