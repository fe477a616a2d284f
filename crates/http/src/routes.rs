//! The routes `/livez`, `/readyz` and `/metrics`.

use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use baton_ports::readiness::{Readiness, ReadinessBlocker};
use baton_telemetry::{METRICS_CONTENT_TYPE, Metrics, PLAIN_METRICS_CONTENT_TYPE};
use serde_json::json;

/// The state of the routes.
#[derive(Clone)]
struct ProbeState {
    readiness: Arc<dyn Readiness>,
    metrics: Arc<Metrics>,
}

pub(crate) fn router(readiness: Arc<dyn Readiness>, metrics: Arc<Metrics>) -> Router {
    Router::new()
        .route("/livez", get(livez))
        .route("/readyz", get(readyz))
        .route("/metrics", get(encode_metrics))
        .with_state(ProbeState { readiness, metrics })
}

async fn livez() -> &'static str {
    "alive\n"
}

async fn readyz(State(state): State<ProbeState>) -> Response {
    let obstacles = state.readiness.blockers();
    let status = if obstacles.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    let reasons: Vec<_> = obstacles
        .iter()
        .map(|ReadinessBlocker { reason, detail }| json!({"reason": reason, "detail": detail}))
        .collect();
    let body = format!("{}\n", json!({"ready": reasons.is_empty(), "reasons": reasons}));
    (status, [(CONTENT_TYPE, "application/json")], body).into_response()
}

async fn encode_metrics(State(state): State<ProbeState>, headers: HeaderMap) -> Response {
    let accepted: Vec<&str> = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok()).collect();
    let (content_type, text) = if prefers_plain(&accepted.join(",")) {
        (PLAIN_METRICS_CONTENT_TYPE, state.metrics.encode_plain())
    } else {
        (METRICS_CONTENT_TYPE, state.metrics.encode())
    };
    ([(CONTENT_TYPE, content_type)], text).into_response()
}

/// Returns whether `Accept` prefers plain text to `OpenMetrics`. A client that accepts anything gets `OpenMetrics`.
fn prefers_plain(accept: &str) -> bool {
    let weight = |wanted: &str| {
        let ranges = accept.split(',').filter_map(|range| {
            let mut parts = range.split(';').map(str::trim);
            let is_wanted = parts.next().is_some_and(|name| name.eq_ignore_ascii_case(wanted));
            let weight = parts.find_map(|parameter| parameter.strip_prefix("q=")?.trim().parse().ok());
            is_wanted.then_some(weight.unwrap_or(1.0))
        });
        ranges.fold(0.0_f32, f32::max)
    };
    weight("text/plain") > weight("application/openmetrics-text")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_is_served_only_when_preferred() {
        for (accept, expected) in [
            ("", false),
            ("*/*", false),
            ("text/html,application/xhtml+xml,*/*;q=0.8", false),
            ("text/plain", true),
            ("Text/Plain; version=0.0.4; charset=utf-8", true),
            ("text/plain;q=0", false),
            // The default headers of Prometheus 2.42 and 3, and the header with plain text as the only
            // `scrape_protocols`.
            (
                "application/openmetrics-text;version=1.0.0,application/openmetrics-text;version=0.0.1;q=0.75,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
                false,
            ),
            (
                "application/openmetrics-text;version=1.0.0;escaping=allow-utf-8;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1",
                false,
            ),
            ("text/plain;version=0.0.4;q=0.2,*/*;q=0.1", true),
            ("application/openmetrics-text;q=0.3, text/plain;q=0.9", true),
        ] {
            assert_eq!(prefers_plain(accept), expected, "{accept}");
        }
    }
}
