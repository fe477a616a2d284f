//! Responses to senders of events, in the format of the Segment API. Client libraries read only the status: they retry
//! after 408, 429 and 5xx, and never after another 4xx.

use std::time::Duration;

use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, RETRY_AFTER, X_CONTENT_TYPE_OPTIONS};
use axum::response::{IntoResponse, Response};
use baton_model::access::AccessError;
use baton_model::printable::one_line;
use baton_ports::events::EventOutcome;
use baton_ports::gatekeeper::{FAILURE_DELAY, Gatekeeper};
use baton_ports::webhooks::WebhookError;
use serde_json::{Value, json};

use crate::guard::status_of;

/// The wait before a retry, unless a longer one is required.
const RETRY_AFTER_MIN: Duration = Duration::from_secs(1);

/// Error messages quote the invalid value, so they are cut to this length.
const MESSAGE_CHARS_MAX: usize = 300;

/// Why a request fails.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IngressError {
    #[error("unknown endpoint: POST to /v1/identify, track, page, screen, group, alias or batch")]
    UnknownEndpoint,
    #[error("unknown provider: expected the name of a provider whose recipe defines `outcomes`")]
    UnknownProvider,
    #[error(transparent)]
    Access(#[from] AccessError),
    #[error(transparent)]
    Webhook(#[from] WebhookError),
    #[error(
        "the body is larger than {0} bytes: the limits are 32 KB for a call, 500 KB for a batch, 1 MiB for a request \
         to a source, and 32 MiB for a provider's webhook"
    )]
    TooLarge(usize),
    #[error("unsupported `Content-Encoding`: use gzip, or send the body uncompressed")]
    Encoding,
    #[error("{0}")]
    Malformed(String),
    #[error("this node is handling too many large requests: retry the request")]
    Memory,
    #[error("some events have not been accepted yet ({reason}): retry the request; no event is processed twice")]
    RetryLater { reason: &'static str, after: Duration },
}

/// Builds the response from the results of a request's events. A rejected event does not fail the request, because a
/// retry would be rejected again. Warnings describe the customer's journeys, so a browser does not get them.
pub(crate) fn from_results(results: &[EventOutcome], is_browser: bool) -> Result<Response, IngressError> {
    let mut rejected = Vec::new();
    let mut warnings = Vec::new();
    for (index, outcome) in results.iter().enumerate() {
        for warning in outcome.warnings().iter().filter(|_| !is_browser) {
            let message = one_line(&warning.message, MESSAGE_CHARS_MAX);
            warnings
                .push(json!({"index": index, "reason": warning.reason, "field": warning.field, "message": message}));
        }
        match outcome {
            EventOutcome::Accepted(_) | EventOutcome::Duplicate(_) => {}
            EventOutcome::Rejected { reason, field } => {
                let message = one_line(&reason.detail, MESSAGE_CHARS_MAX);
                rejected
                    .push(json!({"index": index, "reason": reason.code.as_str(), "field": field, "message": message}));
            }
            EventOutcome::Retry { reason, after } => {
                return Err(IngressError::RetryLater { reason: reason.as_str(), after: *after });
            }
            EventOutcome::Unknown => {
                return Err(IngressError::RetryLater { reason: "unknown", after: RETRY_AFTER_MIN });
            }
        }
    }
    let mut body = json!({"success": true});
    for (name, list) in [("rejected", rejected), ("warnings", warnings)] {
        if !list.is_empty() {
            body[name] = list.into();
        }
    }
    Ok(json(StatusCode::OK, &body))
}

pub(crate) fn json(status: StatusCode, body: &Value) -> Response {
    json_text(status, &body.to_string())
}

pub(crate) fn json_text(status: StatusCode, body: &str) -> Response {
    let headers =
        [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (status, headers, format!("{body}\n")).into_response()
}

impl IngressError {
    /// Returns the label for the node's metric of refused requests. Events that must be retried are counted in the
    /// event metrics instead.
    fn reason(&self) -> Option<&'static str> {
        match self {
            Self::UnknownEndpoint
            | Self::UnknownProvider
            | Self::RetryLater { .. }
            | Self::Webhook(WebhookError::NoSource | WebhookError::NoPassword | WebhookError::Unavailable(_)) => None,
            Self::Webhook(WebhookError::Unauthenticated(_)) => Some("signature"),
            Self::Access(refusal) => Some(refusal.reason()),
            Self::TooLarge(_) => Some("too_large"),
            Self::Encoding => Some("compressed"),
            Self::Malformed(_) | Self::Webhook(WebhookError::Malformed(_)) => Some("malformed"),
            Self::Memory => Some("memory"),
        }
    }

    /// Counts the error in the metrics, and converts it to a response.
    pub(crate) async fn count_and_respond(self, gatekeeper: &dyn Gatekeeper) -> Response {
        if let Some(reason) = self.reason() {
            gatekeeper.count_refusal(reason);
        }
        if matches!(self, Self::Access(AccessError::ManyFailures)) {
            tokio::time::sleep(FAILURE_DELAY).await;
        }
        self.into_response()
    }

    fn into_response(self) -> Response {
        let status = match &self {
            Self::UnknownEndpoint | Self::UnknownProvider | Self::Webhook(WebhookError::NoSource) => {
                StatusCode::NOT_FOUND
            }
            Self::Webhook(WebhookError::NoPassword | WebhookError::Unauthenticated(_)) => StatusCode::UNAUTHORIZED,
            // After 429 Intercom sends nothing for up to two hours.
            Self::Webhook(WebhookError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Access(refusal) => status_of(refusal),
            Self::TooLarge(_) | Self::Malformed(_) | Self::Webhook(WebhookError::Malformed(_)) => {
                StatusCode::BAD_REQUEST
            }
            Self::Encoding => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::Memory | Self::RetryLater { .. } => StatusCode::TOO_MANY_REQUESTS,
        };
        let (code, message) = match &self {
            Self::UnknownEndpoint => ("no_call", self.to_string()),
            Self::UnknownProvider => ("no_provider", self.to_string()),
            Self::Webhook(WebhookError::NoSource) => ("no_source", self.to_string()),
            Self::Webhook(WebhookError::NoPassword) => ("signature", self.to_string()),
            Self::Access(AccessError::NoKey) => (
                "no_key",
                "missing write key: send it as a bearer token or as the user name of basic authentication; \
                 the Segment API also accepts it in `writeKey`"
                    .to_owned(),
            ),
            _ => (self.reason().unwrap_or("not_yet"), self.to_string()),
        };
        let mut response = json(status, &json!({"success": false, "code": code, "message": message}));
        if [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&status) {
            let after =
                if let Self::RetryLater { after, .. } = self { after.max(RETRY_AFTER_MIN) } else { RETRY_AFTER_MIN };
            response.headers_mut().insert(RETRY_AFTER, after.as_secs().into());
        }
        response
    }
}
