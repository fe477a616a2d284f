//! Inboxes, on the listener that the whole world may reach. The key to one comes as a bearer token, so any page may ask.
//!
//! | request | answer |
//! |---|---|
//! | `GET /inbox` | `baton.v1.Inbox` as JSON |
//! | `POST /inbox` with `seen`, `clicked`, `dismissed` | the same, once that is durable |

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use baton_ports::inbox::{InboxCalls, InboxChange, InboxError};
use serde_json::json;
use tokio::sync::Semaphore;
use tower_http::cors::{Any, CorsLayer};

use crate::answer;
use crate::body::Budget;

/// The most bytes of a body: each message of an inbox, named three times.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// Requests that are answered at once. Each reads a customer; further ones are told to come back.
const REQUESTS_MAX: usize = 256;

/// How long a browser may remember that its page may ask. Chromium remembers two hours at most.
const PREFLIGHT_KEPT: Duration = Duration::from_hours(2);

struct InboxApi {
    calls: Arc<dyn InboxCalls>,
    budget: Budget,
    places: Semaphore,
}

/// The routes, with and without `path` before them. `request_max` is the time for a body to arrive.
pub(crate) fn router(calls: Arc<dyn InboxCalls>, path: &str, request_max: Duration) -> Router {
    let api = InboxApi { calls, budget: Budget::new(request_max), places: Semaphore::new(REQUESTS_MAX) };
    let cors = CorsLayer::new()
        .allow_origin(Any)
        .allow_methods([Method::GET, Method::POST])
        .allow_headers([AUTHORIZATION, CONTENT_TYPE])
        .expose_headers([RETRY_AFTER])
        .max_age(PREFLIGHT_KEPT);
    let route = |router: Router<_>, before| router.route(&format!("{before}/inbox"), get(serve).post(serve));
    crate::server::prefixes(path).fold(Router::new(), route).route_layer(cors).with_state(Arc::new(api))
}

async fn serve(State(api): State<Arc<InboxApi>>, request: Request) -> Response {
    let error = match api.inbox(request).await {
        Ok(inbox) => return answer::json_text(StatusCode::OK, &inbox),
        Err(error) => error,
    };
    let (status, code, advice) = match error {
        InboxError::Key(_) => (StatusCode::UNAUTHORIZED, "key", Some([(WWW_AUTHENTICATE, "Bearer")])),
        InboxError::Invalid(_) => (StatusCode::BAD_REQUEST, "malformed", None),
        InboxError::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "not_yet", Some([(RETRY_AFTER, "1")])),
    };
    (advice, answer::json(status, &json!({"success": false, "code": code, "message": error.to_string()})))
        .into_response()
}

impl InboxApi {
    async fn inbox(&self, request: Request) -> Result<String, InboxError> {
        let (head, body) = request.into_parts();
        let shown = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let key =
            shown.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, key)| key.trim().to_owned());
        let key =
            key.ok_or_else(|| InboxError::Key("missing inbox key: send `Authorization: Bearer KEY`".to_owned()))?;
        let mut change = InboxChange::default();
        if head.method == Method::POST {
            let example = r#"send a JSON body of at most 16 KiB, such as {"seen": ["ID"], "dismissed": ["ID"]}"#;
            let body = self.budget.hold().read(&head.headers, body, BODY_BYTES_MAX).await;
            let body = body.map_err(|_| InboxError::Invalid(example.to_owned()))?.unpacked;
            change =
                serde_json::from_slice(&body).map_err(|error| InboxError::Invalid(format!("{error}: {example}")))?;
        }
        let _place = self.places.try_acquire().map_err(|_| InboxError::Unavailable)?;
        self.calls.inbox(key, change).await
    }
}
