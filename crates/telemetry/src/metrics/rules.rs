//! The documents whose rules are too expensive.

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

/// The metrics of rules. The id of a document needs no escaping.
#[derive(Debug, Default)]
pub struct RuleMetrics {
    failing: Family<DocumentLabel, Gauge>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct DocumentLabel {
    document: String,
}

impl RuleMetrics {
    /// Sets whether a rule of a document fails. Only failing documents have a series.
    pub fn set_failing(&self, document: &str, is_failing: bool) {
        let label = DocumentLabel { document: document.to_owned() };
        if is_failing {
            self.failing.get_or_create(&label).set(1);
        } else {
            self.failing.remove(&label);
        }
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Documents with a rule that was too expensive within the last hour; always 1";
        registry.register("rule_failing", help, self.failing.clone());
    }
}
