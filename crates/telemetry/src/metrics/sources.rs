//! Metrics of event sources: the results of their items, and their progress in broker topics.

use baton_model::source::SourceCounts;
use baton_model::text_id::SourceId;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use super::saturating;

/// The metrics of sources. The id of a source needs no escaping.
#[derive(Debug, Default)]
pub struct SourceMetrics {
    items: Family<ItemLabels, Counter>,
    failing: Family<SourceLabel, Gauge>,
    lag: Family<SourceLabel, Gauge>,
    lost: Family<SourceLabel, Gauge>,
}

/// The health of a source on this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SourceGauges {
    /// Whether a problem keeps the source from working.
    pub is_failing: bool,
    /// The records in its partitions that have not been processed yet.
    pub lag: u64,
    /// The records that the broker recently removed before they were read.
    pub lost: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SourceLabel {
    source: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ItemLabels {
    source: String,
    result: &'static str,
}

impl SourceMetrics {
    /// Counts items by result, and requests that were refused for their signature.
    pub fn count(&self, source: &SourceId, counts: SourceCounts, refused: u64) {
        let SourceCounts { events, unmatched, set_aside, .. } = counts;
        for (result, count) in
            [("event", events), ("unmatched", unmatched), ("set_aside", set_aside), ("refused", refused)]
        {
            self.items.get_or_create(&ItemLabels { source: source.to_string(), result }).inc_by(count);
        }
    }

    /// Sets a source's health gauges.
    pub fn set(&self, source: &SourceId, state: SourceGauges) {
        let label = SourceLabel { source: source.to_string() };
        self.failing.get_or_create(&label).set(state.is_failing.into());
        self.lag.get_or_create(&label).set(saturating(state.lag));
        self.lost.get_or_create(&label).set(saturating(state.lost));
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        registry.register("source_items", "Items received from sources, by source and result", self.items.clone());
        registry.register("source_failing", "Whether a source is failing: 1 or 0", self.failing.clone());
        registry.register("source_lag_records", "Records not yet processed, by source", self.lag.clone());
        let help = "Records that the broker removed before they were read, in the last day, by source";
        registry.register("source_lost_records", help, self.lost.clone());
    }
}
