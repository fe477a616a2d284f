//! Answers to those who send events, in the form of Segment's. Libraries look at the status alone: they send again after 408, 429 and 5xx, and never after another 4xx.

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

/// When a request may come again, unless something says later.
const COME_BACK_AFTER: Duration = Duration::from_secs(1);

/// A message repeats the value that is wrong; of a long one, so much.
const MESSAGE_CHARS_MAX: usize = 300;

/// Why a request is not answered with 200.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Refused {
    #[error("unknown endpoint: POST to /v1/identify, track, page, screen, group, alias or batch")]
    NoCall,
    #[error("unknown provider: expected the name of a provider whose recipe defines `outcomes`")]
    NoProvider,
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
    NotYet { reason: &'static str, after: Duration },
}

/// The answer to a request whose calls came to this. A rejected call does not fail its request: it would be rejected again.
pub(crate) fn of(answers: &[EventOutcome]) -> Result<Response, Refused> {
    let mut rejected = Vec::new();
    for (index, answer) in answers.iter().enumerate() {
        match answer {
            EventOutcome::Accepted(_) | EventOutcome::Duplicate => {}
            EventOutcome::Rejected { reason, field } => {
                let message = one_line(&reason.detail, MESSAGE_CHARS_MAX);
                rejected
                    .push(json!({"index": index, "reason": reason.code.as_str(), "field": field, "message": message}));
            }
            EventOutcome::Retry { reason, after } => {
                return Err(Refused::NotYet { reason: reason.as_str(), after: *after });
            }
            EventOutcome::Unknown => return Err(Refused::NotYet { reason: "unknown", after: COME_BACK_AFTER }),
        }
    }
    let body =
        if rejected.is_empty() { json!({"success": true}) } else { json!({"success": true, "rejected": rejected}) };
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

impl Refused {
    /// Its word among the refusals of the node. Events that are not taken yet are counted as events.
    fn reason(&self) -> Option<&'static str> {
        match self {
            Self::NoCall
            | Self::NoProvider
            | Self::NotYet { .. }
            | Self::Webhook(WebhookError::NoSource | WebhookError::Unavailable(_)) => None,
            Self::Webhook(WebhookError::Unauthenticated(_)) => Some("signature"),
            Self::Access(refusal) => Some(refusal.reason()),
            Self::TooLarge(_) => Some("too_large"),
            Self::Encoding => Some("compressed"),
            Self::Malformed(_) | Self::Webhook(WebhookError::Malformed(_)) => Some("malformed"),
            Self::Memory => Some("memory"),
        }
    }

    /// Counts it, and answers.
    pub(crate) async fn tell(self, gatekeeper: &dyn Gatekeeper) -> Response {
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
            Self::NoCall | Self::NoProvider | Self::Webhook(WebhookError::NoSource) => StatusCode::NOT_FOUND,
            Self::Webhook(WebhookError::Unauthenticated(_)) => StatusCode::UNAUTHORIZED,
            // After 429 Intercom sends nothing for up to two hours.
            Self::Webhook(WebhookError::Unavailable(_)) => StatusCode::SERVICE_UNAVAILABLE,
            Self::Access(refusal) => status_of(refusal),
            Self::TooLarge(_) | Self::Malformed(_) | Self::Webhook(WebhookError::Malformed(_)) => {
                StatusCode::BAD_REQUEST
            }
            Self::Encoding => StatusCode::UNSUPPORTED_MEDIA_TYPE,
            Self::Memory | Self::NotYet { .. } => StatusCode::TOO_MANY_REQUESTS,
        };
        let (code, message) = match &self {
            Self::NoCall => ("no_call", self.to_string()),
            Self::NoProvider => ("no_provider", self.to_string()),
            Self::Webhook(WebhookError::NoSource) => ("no_source", self.to_string()),
            Self::Access(AccessError::NoKey) => (
                "no_key",
                "missing write key: send it as a bearer token or as the user name of basic authentication; the Segment \
                 API also accepts it in `writeKey`"
                    .to_owned(),
            ),
            _ => (self.reason().unwrap_or("not_yet"), self.to_string()),
        };
        let mut response = json(status, &json!({"success": false, "code": code, "message": message}));
        if [StatusCode::TOO_MANY_REQUESTS, StatusCode::SERVICE_UNAVAILABLE].contains(&status) {
            let after =
                if let Self::NotYet { after, .. } = self { after.max(COME_BACK_AFTER) } else { COME_BACK_AFTER };
            response.headers_mut().insert(RETRY_AFTER, after.as_secs().into());
        }
        response
    }
}
