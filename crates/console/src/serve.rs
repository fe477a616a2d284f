//! The console's routes and security headers.
//!
//! | Request | Response |
//! |---|---|
//! | `GET /console/PAGE` | The page, or 401 with the login form at the same URL |
//! | `POST /console/ACTION` | 303 to the page that the form names. A draft of documents is returned as a page |
//! | `GET /console/live?of=URL` | Server-sent events with that page, each time it changes |

use std::sync::Arc;

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::{Extension, Path, RawQuery, State};
use axum::http::header::{
    CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, REFERRER_POLICY, X_CONTENT_TYPE_OPTIONS,
};
use axum::http::{HeaderMap, HeaderValue, StatusCode};
use axum::middleware::map_response;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use baton_net::ConnectionOrigin;

use crate::actions::FormAction;
use crate::error::ConsoleError;
use crate::frame::{self, SCRIPT, STYLE};
use crate::page_url::PageUrl;
use crate::pages::{self, PageResponse};
use crate::visitor::{ConsoleVisitor, HttpCaller};
use crate::{Console, actions, downloads, editor, live, login, single_sign_on};

/// The content security policy: only the console's own style, script, frames and forms, and nothing inline.
const PAGE_CSP: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; \
                        frame-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The size limit of an ordinary form, which has ids, a reason and the URL of a page.
const FORM_BYTES_MAX: usize = 16 * 1024;

/// The forms with files, which have their own limits.
const UPLOAD_FORMS: [&str; 3] = ["import", "images", "codes"];

/// The size limit of a form with documents, which URL encoding can triple.
const DRAFT_BYTES_MAX: usize = 3 * 4 * 1024 * 1024 + FORM_BYTES_MAX;

/// The size limit of a form with a reply of 8,000 characters in any alphabet.
const REPLY_BYTES_MAX: usize = 9 * 8_000 + FORM_BYTES_MAX;

/// The size limit of a form with the traits of a customer, or with the ids of the selected customers.
const CUSTOMERS_BYTES_MAX: usize = 512 * 1024;

const ICON: &str = include_str!("assets/icon.svg");

pub(crate) fn router(console: Console) -> Router {
    let home = get(home);
    // Asset URLs change with the style sheet and script, so browsers may cache them indefinitely.
    let asset =
        |kind, text| get(async move || ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=31536000, immutable")], text));
    Router::new()
        .route("/", home.clone())
        .route("/console", home.clone())
        .route("/console/", home)
        .route("/console/console.css", asset("text/css; charset=utf-8", STYLE))
        .route("/console/console.js", asset("text/javascript; charset=utf-8", SCRIPT))
        .route("/console/icon.svg", asset("image/svg+xml", ICON))
        .route("/console/{page}", get(get_page).post(post_action))
        .route_layer(map_response(add_security_headers))
        .with_state(console)
}

/// The first steps are the home page until a message has been sent, or until they are hidden.
async fn home(
    State(console): State<Console>,
    Extension(origin): Extension<Arc<ConnectionOrigin>>,
    headers: HeaderMap,
) -> Redirect {
    let is_new = match caller(&console, origin, headers) {
        Some(caller) => pages::start::is_home(&caller).await,
        None => false,
    };
    Redirect::to(&PageUrl::new(if is_new { "start" } else { "overview" }).to_string())
}

async fn get_page(
    State(console): State<Console>,
    Extension(origin): Extension<Arc<ConnectionOrigin>>,
    Path(page): Path<String>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let Some(caller) = caller(&console, origin, headers) else { return starting_page() };
    let address = PageUrl::from_encoded(&page, query.unwrap_or_default().as_bytes());
    if let Some(provider) = caller.node.single_sign_on().filter(|_| matches!(page.as_str(), "sso" | "callback")) {
        return Box::pin(single_sign_on::serve(provider, &caller, &address)).await;
    }
    if page == "login" && !address.get("link").is_empty() {
        return login::link_page(&caller, address.get("link"));
    }
    let visitor = match caller.admit() {
        Ok(visitor) => visitor,
        Err(refusal) => return login::login_page(&caller, &refusal, &address).await,
    };
    let result = match page.as_str() {
        "live" => live::watch(caller, visitor.clone(), PageUrl::parse_local(address.get("of"))),
        "mail" => downloads::email_html(&visitor, &address).await,
        "insights.csv" => downloads::insights(&visitor, &address).await,
        "members.csv" => downloads::members(&visitor, &address).await,
        "preview" => editor::preview::html(&visitor, &address).await,
        "ranked" => pages::report::email::ranked_html(&visitor, &address).await,
        "patch" => downloads::patch(&visitor, &address).await,
        _ => render_in_frame(&visitor, &address, pages::show(&visitor, &address)).await,
    };
    result.unwrap_or_else(|problem| problem.to_response(&visitor, &address, None))
}

async fn render_in_frame(
    visitor: &ConsoleVisitor,
    address: &PageUrl,
    shown: impl Future<Output = Result<PageResponse, ConsoleError>>,
) -> Result<Response, ConsoleError> {
    let (shown, waiting) = futures::join!(shown, frame::badge_counts(visitor));
    Ok(match shown? {
        PageResponse::Page(page) => frame::page(StatusCode::OK, visitor, address, &page, &waiting),
        PageResponse::Redirect(there) => Redirect::to(&there.to_string()).into_response(),
        PageResponse::Download(response) => response,
    })
}

async fn post_action(
    State(console): State<Console>,
    Extension(origin): Extension<Arc<ConnectionOrigin>>,
    Path(action): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let Some(caller) = caller(&console, origin, headers) else { return starting_page() };
    if action == "save" && !caller.is_cross_origin() {
        return Box::pin(save(&caller, body)).await;
    }
    let admitted = caller.admit();
    if let Ok(visitor) = &admitted
        && UPLOAD_FORMS.contains(&action.as_str())
        && !caller.is_cross_origin()
    {
        let result = match action.as_str() {
            "import" => Box::pin(pages::import::submit(&caller, visitor, body)).await,
            "codes" => Box::pin(pages::codes::upload(&caller, visitor, body)).await,
            _ => Box::pin(pages::images::upload(&caller, visitor, body)).await,
        };
        return result
            .unwrap_or_else(|problem| problem.to_response(visitor, &PageUrl::new(&action), Some("Upload failed")));
    }
    let is_draft = FormAction::from_name(&action) == Some(FormAction::Publish);
    let is_author = admitted.as_ref().is_ok_and(|visitor| visitor.may_call(FormAction::Publish.method()));
    let bytes_max = match FormAction::from_name(&action) {
        Some(FormAction::Publish) if is_author => DRAFT_BYTES_MAX,
        Some(FormAction::Conversation(_)) => REPLY_BYTES_MAX,
        Some(FormAction::EditCustomer | FormAction::AddTag | FormAction::RemoveTag) if admitted.is_ok() => {
            CUSTOMERS_BYTES_MAX
        }
        _ => FORM_BYTES_MAX,
    };
    let form = match to_bytes(body, bytes_max).await {
        Ok(body) => PageUrl::from_encoded(&action, &body),
        // A user who is not logged in gets the login page instead of a size error.
        Err(_) if (is_draft || UPLOAD_FORMS.contains(&action.as_str())) && admitted.is_err() => PageUrl::new(&action),
        Err(_) => {
            let problem = ConsoleError::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is too large or incomplete");
            return frame::standalone_page(problem.status(), "Action failed", &problem.alert());
        }
    };
    let back = PageUrl::parse_local(form.get("back"));
    if caller.is_cross_origin() {
        return frame::standalone_page(
            StatusCode::FORBIDDEN,
            "Action failed",
            &ConsoleError::invalid_form_token().alert(),
        );
    }
    let visitor = match (action.as_str(), admitted) {
        ("login", _) => return login::log_in(&caller, &form, &back).await,
        ("logout", _) => return login::log_out(&caller).await,
        ("hide", _) => return pages::start::hide(&caller),
        (_, Ok(visitor)) => visitor,
        (_, Err(refusal)) => return login::login_page(&caller, &refusal, &back).await,
    };
    let done = if visitor.is_valid_csrf_token(form.get("token")) {
        match actions::perform(&visitor, &form, back.clone()).await {
            Ok(PageResponse::Redirect(next)) => Ok(Redirect::to(&next.to_string()).into_response()),
            shown => render_in_frame(&visitor, &back, async { shown }).await,
        }
    } else {
        Err(ConsoleError::invalid_form_token())
    };
    done.unwrap_or_else(|problem| problem.to_response(&visitor, &back, Some("Action failed")))
}

/// Saves the editor's form. After any error, the response contains the submitted form again.
async fn save(caller: &HttpCaller, body: Body) -> Response {
    let Ok(body) = to_bytes(body, editor::submit::BYTES_MAX).await else {
        return editor::submit::save_error_page(
            &ConsoleError::new(StatusCode::PAYLOAD_TOO_LARGE, "the draft is too large"),
            b"",
        );
    };
    let saved = async {
        let visitor = caller.admit().map_err(|refusal| login::refusal_error(&refusal))?;
        let form = PageUrl::from_encoded("save", &body);
        // A new login with another key invalidates the CSRF token. The browser's same-origin header must then suffice.
        if !visitor.is_valid_csrf_token(form.get("token")) && !caller.is_same_origin() {
            return Err(ConsoleError::invalid_form_token());
        }
        render_in_frame(&visitor, &PageUrl::parse_local(form.get("back")), editor::submit::save(&visitor, &body)).await
    };
    saved.await.unwrap_or_else(|problem| editor::submit::save_error_page(&problem, &body))
}

fn caller(console: &Console, origin: Arc<ConnectionOrigin>, headers: HeaderMap) -> Option<HttpCaller> {
    Some(HttpCaller { node: Arc::clone(console.0.get()?), origin, headers })
}

fn starting_page() -> Response {
    let text = maud::html! { p { "This node is starting. " a href="/readyz" { "See what it is waiting for" } } };
    frame::standalone_page(StatusCode::SERVICE_UNAVAILABLE, "One moment", &text)
}

/// Pages contain personal data, so they must not be cached, and their URLs must not reach other sites.
async fn add_security_headers(mut response: Response) -> Response {
    for (name, value) in [
        (CONTENT_SECURITY_POLICY, PAGE_CSP),
        (CACHE_CONTROL, "no-store"),
        (REFERRER_POLICY, "same-origin"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}
