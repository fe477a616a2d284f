//! Tracked links, on the listener that the whole world may reach.
//!
//! | request | answer |
//! |---|---|
//! | `GET /track/LINK` | 302 to the page that the link was made for, or an image of one pixel; whether or not the cluster can note it |
//! | `HEAD /track/LINK` | the same, and nothing is noted: programs that scan mail ask so |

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

/// What a URL in a mail may have and a header may not, beside all that is not ASCII.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ');

/// The routes, with and without `path` before them: a proxy may leave it in requests or take it out.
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
    let user_agent = headers.get(USER_AGENT).map(|agent| String::from_utf8_lossy(agent.as_bytes())).unwrap_or_default();
    match tracker.follow(&link, method == Method::GET, &user_agent) {
        Some(TrackedTarget::Image) => (private, [(CONTENT_TYPE, "image/gif")], PIXEL).into_response(),
        Some(TrackedTarget::Page(url)) => {
            (StatusCode::FOUND, private, [(LOCATION, utf8_percent_encode(&url, ESCAPED).to_string())]).into_response()
        }
        None => (StatusCode::NOT_FOUND, private, "This link is incomplete. Please open it again from the email.\n")
            .into_response(),
    }
}
