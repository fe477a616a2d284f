//! Whether a node should get traffic, and if not, why.

/// Reports whether the node can serve. Load balancers poll it every second, so it must be cheap and must not block.
pub trait Readiness: Send + Sync {
    /// Returns all reasons why the node is not ready. An empty list means that it is ready.
    fn blockers(&self) -> Vec<ReadinessBlocker>;
}

/// One reason why a node should get no traffic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadinessBlocker {
    /// A stable name for programs, such as `shards_without_leader`.
    pub reason: &'static str,
    /// An explanation for operators: what is affected, and what to do.
    pub detail: String,
}
