//! The hook through which the API reports metrics.

use std::time::Duration;

/// Records the results of events and calls. It runs on the response path, so it must be cheap and must not block.
pub trait RpcObserver: Send + Sync {
    /// Records `count` events with this `result`: `accepted`, `duplicate`, `rejected`, `retry` or `unknown`.
    fn record_events(&self, result: &'static str, count: u64);

    /// Records a client's call with its gRPC `code`, such as `unavailable`. `method` always names an existing method,
    /// such as `EventService/Ingest`. For a stream, the duration is the time until it opened.
    fn record_call(&self, method: &str, code: &'static str, duration: Duration);
}

/// An observer that records nothing.
#[derive(Debug, Clone, Copy, Default)]
pub struct NoopRpcObserver;

impl RpcObserver for NoopRpcObserver {
    fn record_events(&self, _result: &'static str, _count: u64) {}

    fn record_call(&self, _method: &str, _code: &'static str, _duration: Duration) {}
}
