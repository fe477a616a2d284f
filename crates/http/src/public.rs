//! The pages for customers, on a listener that the whole world may reach.
//!
//! | path | answer |
//! |---|---|
//! | `GET /unsubscribe/LINK` | the topics of the customer whom the link names; changes nothing, since programs that scan mail follow links, too |
//! | `POST /unsubscribe/LINK` | what the mail provider (RFC 8058) or the page asks for is done |
//! | `GET /survey/LINK` | the answer that the link stands for, with a form to confirm it; changes nothing |
//! | `POST /survey/LINK` | the answer is recorded, with the form's comment |
//!
//! Without a valid link there is nothing to see. Nothing is stored in the browser, and nothing runs there.

mod form;
mod page;
mod survey;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderName, HeaderValue, REFERRER_POLICY, RETRY_AFTER,
    X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::map_response;
use axum::response::{Html, IntoResponse, Response};
use axum::routing::get;
use base64::prelude::{BASE64_STANDARD, Engine};
use baton_ports::preferences::{Preferences, PreferencesError, Wish};
use baton_ports::public_paths::{LINKS, SURVEY, TEST};
use baton_ports::surveys::Surveys;
use sha2::{Digest, Sha256};
use tokio::sync::Semaphore;

/// The most bytes of a form: each of several hundred topics, twice.
const FORM_BYTES_MAX: usize = 128 * 1024;

/// Requests that are answered at once. Each asks the node that leads the customer's shard; further ones are told to come back.
const REQUESTS_MAX: usize = 64;

/// When those come back.
const BUSY_FOR: Duration = Duration::from_secs(5);

struct Pages {
    preferences: Arc<dyn Preferences>,
    surveys: Arc<dyn Surveys>,
    places: Semaphore,
}

/// The routes. `path` is that of the address under which customers reach them: a proxy may leave it in requests or take it out.
pub(crate) fn router(preferences: Arc<dyn Preferences>, surveys: Arc<dyn Surveys>, path: &str) -> Router {
    let pages = Arc::new(Pages { preferences, surveys, places: Semaphore::new(REQUESTS_MAX) });
    let router = crate::server::prefixes(path).fold(Router::new(), |router, before| {
        router
            .route(&format!("{before}{LINKS}{{link}}"), get(show).post(change))
            .route(&format!("{before}{SURVEY}{{link}}"), get(survey::show).post(survey::answer))
    });
    let policy = policy();
    let guard = move |response: Response| std::future::ready(guarded(response, policy.clone()));
    // A link that was cut at its path is one that was cut.
    let router = router.fallback(async || refused(&PreferencesError::Link));
    router.layer(DefaultBodyLimit::max(FORM_BYTES_MAX)).with_state(pages).layer(map_response(guard))
}

async fn show(State(pages): State<Arc<Pages>>, Path(link): Path<String>) -> Response {
    let Ok(_place) = pages.places.try_acquire() else { return busy(BUSY_FOR) };
    if link == TEST {
        return Html(page::of_a_test()).into_response();
    }
    match pages.preferences.read(link).await {
        Ok(choices) => Html(page::preferences(&choices, None)).into_response(),
        Err(error) => refused(&error),
    }
}

async fn change(
    State(pages): State<Arc<Pages>>,
    Path(link): Path<String>,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    let Ok(_place) = pages.places.try_acquire() else { return busy(BUSY_FOR) };
    let content_type = headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let Some(wish) = form::wish(content_type, &body) else {
        return (StatusCode::BAD_REQUEST, Html(page::not_understood())).into_response();
    };
    match pages.preferences.change(link, wish.clone()).await {
        // A program reads this, if anybody does.
        Ok(choices) if wish == Wish::OneClick => format!("Unsubscribed from {}.\n", choices.topic.name).into_response(),
        Ok(choices) => Html(page::preferences(&choices, Some(&wish))).into_response(),
        Err(error) => refused(&error),
    }
}

fn refused(error: &PreferencesError) -> Response {
    match error {
        PreferencesError::Link => (StatusCode::NOT_FOUND, Html(page::broken_link())).into_response(),
        PreferencesError::Unavailable { reason, after } => {
            tracing::warn!(reason, "could not serve the preference page; the customer was asked to try again");
            busy(*after)
        }
    }
}

/// Mail providers try again when they are told so.
fn busy(after: Duration) -> Response {
    let seconds = after.as_secs().max(1).to_string();
    (StatusCode::SERVICE_UNAVAILABLE, [(RETRY_AFTER, seconds)], Html(page::try_again())).into_response()
}

/// What a browser may do with a page: show it with its own style, and send its forms back.
fn policy() -> HeaderValue {
    let style = BASE64_STANDARD.encode(Sha256::digest(page::STYLE));
    let policy = format!(
        "default-src 'none'; style-src 'sha256-{style}'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
    );
    HeaderValue::try_from(policy).expect("it is plain text")
}

/// Every answer, also one that no page gives: links never leave the page, and nobody keeps or finds it.
fn guarded(mut response: Response, policy: HeaderValue) -> Response {
    let headers = response.headers_mut();
    headers.insert(CONTENT_SECURITY_POLICY, policy);
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(HeaderName::from_static("x-robots-tag"), HeaderValue::from_static("noindex, nofollow"));
    response
}

#[cfg(test)]
mod tests;
