//! Logging ([`log`]) and Prometheus metrics ([`Metrics`]) for a node.
//!
//! Telemetry is output only: no decision may depend on what is recorded here. Of Baton's crates, this one may depend
//! only on `baton-model`.

pub mod log;
mod metrics;

pub use metrics::{
    Bound, DiskState, EventResult, METRICS_CONTENT_TYPE, Metrics, NodeState, PLAIN_METRICS_CONTENT_TYPE, PeerState,
    ProviderState, ShardState, SourceState,
};
