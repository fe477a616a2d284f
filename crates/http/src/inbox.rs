//! In-app inboxes, on the public listener. The inbox key is a bearer token, so requests from any origin are allowed.
//!
//! * `GET /inbox` returns `baton.v1.Inbox` as JSON.
//! * `POST /inbox` with `seen`, `clicked` or `dismissed` returns the same, once the change is durable.
//! * `GET` and `POST /inbox/preferences` read and change the customer's subscriptions.

mod preferences;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE};
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use baton_ports::inbox::{InboxCalls, InboxChange, InboxError};
use baton_ports::preferences::PreferenceService;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::sync::Semaphore;
use tower_http::cors::{Any, CorsLayer};

use crate::body::BodyBudget;
use crate::response;

/// The most bytes of a body: enough to name every message of an inbox three times.
const BODY_BYTES_MAX: usize = 16 * 1024;

/// The most concurrent requests, each of which reads a customer. Further ones must retry.
const REQUESTS_MAX: usize = 256;

/// How long a browser may cache a CORS preflight. Chromium allows two hours at most.
const PREFLIGHT_MAX_AGE: Duration = Duration::from_hours(2);

struct InboxApi {
    calls: Arc<dyn InboxCalls>,
    preferences: Arc<dyn PreferenceService>,
    budget: BodyBudget,
    permits: Semaphore,
}

/// Returns the routes, both with and without the prefix `path`.
pub(crate) fn router(
    calls: Arc<dyn InboxCalls>,
    preferences: Arc<dyn PreferenceService>,
    path: &str,
    budget: BodyBudget,
) -> Router {
    let api = InboxApi { calls, preferences, budget, permits: Semaphore::new(REQUESTS_MAX) };
    let cors = CorsLayer::new()
        .allow_origin(Any)
        .allow_methods([Method::GET, Method::POST])
        .allow_headers([AUTHORIZATION, CONTENT_TYPE])
        .expose_headers([RETRY_AFTER])
        .max_age(PREFLIGHT_MAX_AGE);
    let route = |router: Router<_>, before| {
        router
            .route(&format!("{before}/inbox"), get(serve).post(serve))
            .route(&format!("{before}/inbox/preferences"), get(preferences::serve).post(preferences::serve))
    };
    crate::server::prefixes(path).fold(Router::new(), route).route_layer(cors).with_state(Arc::new(api))
}

async fn serve(State(api): State<Arc<InboxApi>>, request: Request) -> Response {
    respond(api.inbox(request).await)
}

fn respond(result: Result<String, InboxError>) -> Response {
    let error = match result {
        Ok(json) => return response::json_text(StatusCode::OK, &json),
        Err(error) => error,
    };
    let (status, code, advice) = match error {
        InboxError::Key(_) => (StatusCode::UNAUTHORIZED, "key", Some([(WWW_AUTHENTICATE, "Bearer")])),
        InboxError::Invalid(_) => (StatusCode::BAD_REQUEST, "malformed", None),
        InboxError::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, "not_yet", Some([(RETRY_AFTER, "1")])),
    };
    (advice, response::json(status, &json!({"success": false, "code": code, "message": error.to_string()})))
        .into_response()
}

impl InboxApi {
    async fn inbox(&self, request: Request) -> Result<String, InboxError> {
        let (key, change) = self.read::<InboxChange>(request, r#"{"seen": ["ID"], "dismissed": ["ID"]}"#).await?;
        let _permit = self.permits.try_acquire().map_err(|_| InboxError::Unavailable)?;
        self.calls.inbox(key, change.unwrap_or_default()).await
    }

    /// Returns the inbox key, and the body of a `POST`.
    async fn read<T: DeserializeOwned>(
        &self,
        request: Request,
        example: &str,
    ) -> Result<(String, Option<T>), InboxError> {
        let (head, body) = request.into_parts();
        let shown = head.headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
        let key =
            shown.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, key)| key.trim().to_owned());
        let key =
            key.ok_or_else(|| InboxError::Key("missing inbox key: send `Authorization: Bearer KEY`".to_owned()))?;
        if head.method != Method::POST {
            return Ok((key, None));
        }
        let advice = format!("send a JSON body of at most 16 KiB, such as {example}");
        let body = self.budget.reserve().read(&head.headers, body, BODY_BYTES_MAX).await;
        let body = body.map_err(|_| InboxError::Invalid(advice.clone()))?.decompressed;
        let change =
            serde_json::from_slice(&body).map_err(|error| InboxError::Invalid(format!("{error}: {advice}")))?;
        Ok((key, Some(change)))
    }
}
