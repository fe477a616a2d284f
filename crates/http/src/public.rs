//! The pages for customers, on a listener that the whole world may reach.
//!
//! | path | answer |
//! |---|---|
//! | `GET /unsubscribe/LINK` | the topics of the customer whom the link names; changes nothing, since programs that scan mail follow links, too |
//! | `POST /unsubscribe/LINK` | what the mail provider (RFC 8058) or the page asks for is done |
//! | `GET /survey/LINK` | the answer that the link stands for, with a form to confirm it; changes nothing |
//! | `POST /survey/LINK` | the answer is recorded, with the form's comment |
//! | `GET /confirm/LINK` | the consent that the link asks for, with a form to confirm it; changes nothing |
//! | `POST /confirm/LINK` | the consent is recorded |
//! | `GET /sign-up/TOPIC` | the topic's sign-up form, which other sites may embed |
//! | `POST /sign-up/TOPIC` | the address is asked to confirm |
//! | `GET /images/ID` | an uploaded image |
//!
//! Without a valid link there is nothing to see about a customer. Nothing is stored in the browser, and nothing runs there.

mod form;
mod image;
mod opt_in;
mod page;
mod preferences;
mod sign_up;
mod survey;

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
use baton_ports::public_paths::{CONFIRM, IMAGES, SIGN_UP, SURVEY, UNSUBSCRIBE};
use baton_ports::surveys::SurveyService;
use tokio::sync::Semaphore;

use self::page::Page;

/// What a browser may do with any response: send its forms back. A page adds its style and its logo.
const POLICY: &str = "default-src 'none'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The most bytes of a form: each of several hundred topics, twice.
const FORM_BYTES_MAX: usize = 128 * 1024;

/// Requests that are answered at once. Each asks the node that leads the customer's shard; further ones are told to come back.
const REQUESTS_MAX: usize = 64;

/// Images that are read from the disk at once. Further requests wait, because email programs do not try again.
const IMAGE_READS_MAX: usize = 4;

/// When those come back.
const BUSY_FOR: Duration = Duration::from_secs(5);

struct Pages {
    preferences: Arc<dyn PreferenceService>,
    surveys: Arc<dyn SurveyService>,
    places: Semaphore,
    /// Sign-ups and images need no link, so they must not take the places of unsubscribes.
    sign_up_places: Semaphore,
    image_places: Semaphore,
}

/// The routes. `path` is that of the address under which customers reach them: a proxy may leave it in requests or take it out.
pub(crate) fn router(preferences: Arc<dyn PreferenceService>, surveys: Arc<dyn SurveyService>, path: &str) -> Router {
    let pages = Arc::new(Pages {
        preferences,
        surveys,
        places: Semaphore::new(REQUESTS_MAX),
        sign_up_places: Semaphore::new(REQUESTS_MAX),
        image_places: Semaphore::new(IMAGE_READS_MAX),
    });
    let router = crate::server::prefixes(path).fold(Router::new(), |router, before| {
        router
            .route(&format!("{before}{UNSUBSCRIBE}{{link}}"), get(preferences::show).post(preferences::change))
            .route(&format!("{before}{CONFIRM}{{link}}"), get(opt_in::serve).post(opt_in::serve))
            .route(&format!("{before}{SIGN_UP}{{topic}}"), get(sign_up::serve).post(sign_up::serve))
            .route(&format!("{before}{IMAGES}{{name}}"), get(image::serve))
            .route(&format!("{before}{SURVEY}{{link}}"), get(survey::show).post(survey::answer))
    });
    // A link that was cut at its path is one that was cut.
    let router = router.fallback(async |page: Page| page.refused(&PreferencesError::InvalidLink));
    router.layer(DefaultBodyLimit::max(FORM_BYTES_MAX)).with_state(pages).layer(map_response(guarded))
}

/// Every answer, also one that no page gives: links never leave the page, and nobody keeps or finds it.
async fn guarded(mut response: Response) -> Response {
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
