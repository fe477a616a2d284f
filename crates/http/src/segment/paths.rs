//! The paths of the Segment API as libraries write them: with a trailing slash, or with doubled ones after a host that
//! ends in a slash. Libraries drop their events silently after a 404, so a path that does not exist is reported to
//! operators.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use baton_ports::gatekeeper::Gatekeeper;
use baton_ports::intake::AnalyticsIntake;

use crate::response::IngressError;

/// The paths of the API begin with one of these.
const ROOTS: [&str; 2] = ["/v1/", "/api/s/"];

/// Middleware that normalises paths before the public listener routes them.
pub(crate) struct PathNormaliser {
    pub(crate) gatekeeper: Arc<dyn Gatekeeper>,
    pub(crate) intake: Arc<dyn AnalyticsIntake>,
    /// The path of the public URL.
    pub(crate) prefix: String,
}

impl PathNormaliser {
    /// Wraps `routes` in an outer router, because a layer on `routes` itself would run after a route is chosen.
    pub(crate) fn wrap(self, routes: Router) -> Router {
        Router::new().fallback_service(routes).layer(from_fn_with_state(Arc::new(self), serve))
    }

    /// A path of the API without extra slashes. Other paths stay as they are, since senders of webhooks sign them.
    fn normalised(&self, path: &str) -> Option<String> {
        let path: String = path.split('/').filter(|part| !part.is_empty()).flat_map(|part| ["/", part]).collect();
        let route =
            format!("{}/", path.strip_prefix(&self.prefix).filter(|rest| rest.starts_with('/')).unwrap_or(&path));
        ROOTS.iter().any(|root| route.starts_with(root)).then_some(path)
    }
}

async fn serve(State(paths): State<Arc<PathNormaliser>>, mut request: Request, next: Next) -> Response {
    let Some(path) = paths.normalised(request.uri().path()) else { return next.run(request).await };
    // No route of the API reads the query.
    if let Ok(uri) = path.parse() {
        *request.uri_mut() = uri;
    }
    let response = next.run(request).await;
    if response.status() != StatusCode::NOT_FOUND {
        return response;
    }
    paths.gatekeeper.count_refusal("no_call");
    paths.intake.report_unknown_path(&path);
    IngressError::UnknownEndpoint.count_and_respond(&*paths.gatekeeper).await
}
