//! The pages for recipients, on the public listener. A `GET` never changes anything, because email scanners follow
//! links too.
//!
//! * `/unsubscribe/LINK`: `GET` shows the customer's topics. `POST` applies the change from the page or from an email
//!   provider (RFC 8058).
//! * `/survey/LINK`: `GET` shows the link's answer with a form to confirm it. `POST` records the answer and the
//!   comment.
//! * `/confirm/LINK`: `GET` shows the requested consent with a form to confirm it. `POST` records the consent.
//! * `/sign-up/TOPIC`: `GET` shows the sign-up form, which other sites may embed. `POST` requests a confirmation from
//!   the address.
//! * `/view/LINK`: `GET` shows the email that had the link.
//! * `/images/ID`: `GET` returns an uploaded image.
//!
//! Nothing about a customer is shown without a valid link. The pages store nothing in the browser and run no scripts.

mod form;
mod image;
mod opt_in;
mod page;
mod preferences;
mod sign_up;
mod survey;
mod view;

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, HeaderName, HeaderValue, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::middleware::map_response;
use axum::response::Response;
use axum::routing::get;
use baton_ports::preferences::{PreferenceService, PreferencesError};
use baton_ports::public_paths::{CONFIRM, IMAGES, SIGN_UP, SURVEY, UNSUBSCRIBE, VIEW};
use baton_ports::surveys::SurveyService;
use tokio::sync::Semaphore;

use self::page::RecipientPage;

/// The base Content Security Policy, which only allows submitting forms to this origin. A page adds its style and its
/// logo.
const POLICY: &str = "default-src 'none'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The most bytes of a form: enough to name several hundred topics twice.
const FORM_BYTES_MAX: usize = 128 * 1024;

/// The most concurrent requests, each of which calls the leader of the customer's shard. Further ones must retry.
const REQUESTS_MAX: usize = 64;

/// Images that are read from the disk at once. Further requests wait, because email programs do not try again.
const IMAGE_READS_MAX: usize = 4;

/// The `Retry-After` of a request that is refused because the server is busy.
const BUSY_RETRY_AFTER: Duration = Duration::from_secs(5);

struct PagesState {
    preferences: Arc<dyn PreferenceService>,
    surveys: Arc<dyn SurveyService>,
    permits: Semaphore,
    /// Sign-ups and images need no link, so they have their own permits and cannot crowd out unsubscribes.
    sign_up_permits: Semaphore,
    image_permits: Semaphore,
    /// So do browser views, whose links people share.
    view_permits: Semaphore,
}

/// Returns the routes, both with and without `path`. That is the path of the public URL, which a proxy may keep or
/// strip.
pub(crate) fn router(preferences: Arc<dyn PreferenceService>, surveys: Arc<dyn SurveyService>, path: &str) -> Router {
    let pages = Arc::new(PagesState {
        preferences,
        surveys,
        permits: Semaphore::new(REQUESTS_MAX),
        sign_up_permits: Semaphore::new(REQUESTS_MAX),
        image_permits: Semaphore::new(IMAGE_READS_MAX),
        view_permits: Semaphore::new(REQUESTS_MAX),
    });
    let router = crate::server::prefixes(path).fold(Router::new(), |router, before| {
        router
            .route(&format!("{before}{UNSUBSCRIBE}{{link}}"), get(preferences::show).post(preferences::change))
            .route(&format!("{before}{CONFIRM}{{link}}"), get(opt_in::serve).post(opt_in::serve))
            .route(&format!("{before}{SIGN_UP}{{topic}}"), get(sign_up::serve).post(sign_up::serve))
            .route(&format!("{before}{IMAGES}{{name}}"), get(image::serve))
            .route(&format!("{before}{SURVEY}{{link}}"), get(survey::show).post(survey::answer))
            .route(&format!("{before}{VIEW}{{link}}"), get(view::show))
    });
    // An unknown path is treated as a truncated link.
    let router = router.fallback(async |page: RecipientPage| page.error_response(&PreferencesError::InvalidLink));
    router.layer(DefaultBodyLimit::max(FORM_BYTES_MAX)).with_state(pages).layer(map_response(add_security_headers))
}

/// Adds the headers that keep links out of referrers, caches and search engines. Applies to every response, not only to
/// pages.
async fn add_security_headers(mut response: Response) -> Response {
    let headers = response.headers_mut();
    headers.entry(CONTENT_SECURITY_POLICY).or_insert(HeaderValue::from_static(POLICY));
    headers.insert(REFERRER_POLICY, HeaderValue::from_static("no-referrer"));
    headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    headers.insert(HeaderName::from_static("x-robots-tag"), HeaderValue::from_static("noindex, nofollow"));
    response
}

#[cfg(test)]
mod tests;
