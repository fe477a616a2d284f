//! Tracked links, on the public listener.
//!
//! * `GET /track/LINK` redirects (302) to the link's target, or returns a one-pixel image, whether or not the cluster
//!   can record the visit.
//! * `HEAD /track/LINK` gives the same response but records nothing, because email scanners use it.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Path, State};
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, LOCATION, REFERRER_POLICY, USER_AGENT};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use baton_ports::public_paths::TRACK;
use baton_ports::tracker::{TrackedTarget, TrackingService};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

/// A GIF of one transparent pixel.
const PIXEL: &[u8] =
    b"GIF89a\x01\0\x01\0\x80\0\0\0\0\0\0\0\0!\xf9\x04\x01\0\0\0\0,\0\0\0\0\x01\0\x01\0\0\x02\x02D\x01\0;";

/// The ASCII characters that a URL in an email may contain but a header may not. Non-ASCII characters are always
/// escaped.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ');

/// Returns the routes, both with and without the prefix `path`, because a proxy may keep or strip it.
pub(crate) fn router(tracker: Arc<dyn TrackingService>, path: &str) -> Router {
    let routes = crate::server::prefixes(path).map(|before| format!("{before}{TRACK}{{link}}"));
    routes.fold(Router::new(), |router, route| router.route(&route, get(follow))).with_state(tracker)
}

async fn follow(
    State(tracker): State<Arc<dyn TrackingService>>,
    method: Method,
    headers: HeaderMap,
    Path(link): Path<String>,
) -> Response {
    let private = [(CACHE_CONTROL, "no-store"), (REFERRER_POLICY, "no-referrer")];
    let user_agent = headers.get(USER_AGENT).map_or_default(|agent| String::from_utf8_lossy(agent.as_bytes()));
    match tracker.follow(&link, method == Method::GET, &user_agent) {
        Some(TrackedTarget::Image) => (private, [(CONTENT_TYPE, "image/gif")], PIXEL).into_response(),
        Some(TrackedTarget::Page(url)) => {
            (StatusCode::FOUND, private, [(LOCATION, utf8_percent_encode(&url, ESCAPED).to_string())]).into_response()
        }
        None => (StatusCode::NOT_FOUND, private, "This link is incomplete. Please open it again from the email.\n")
            .into_response(),
    }
}
