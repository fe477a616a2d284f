//! Logging ([`log`]), Prometheus metrics ([`Metrics`]) and OpenTelemetry traces ([`trace`]) for a node.
//!
//! Telemetry is output only: no decision may depend on what is recorded here. Of Baton's crates, this one may depend
//! only on `baton-model`.

pub mod log;
mod memory_limit;
mod metrics;
pub mod trace;

pub use memory_limit::memory_limit;
pub use metrics::{
    Bound, DiskGauges, EventResult, METRICS_CONTENT_TYPE, Metrics, NodeGauges, PLAIN_METRICS_CONTENT_TYPE, PeerGauges,
    ProviderGauges, ShardGauges, SourceGauges,
};
