//! The routes, and what every answer says to the browser.
//!
//! | request | answer |
//! |---|---|
//! | `GET /console/PAGE` | the page; 401 with the login in its place, so that the address stays |
//! | `POST /console/ACT` | 303 back to the page that the form names; a draft of documents comes back as a page |
//! | `GET /console/live?of=ADDRESS` | server-sent events: that page, each time it changes |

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

use crate::acts::Act;
use crate::address::Address;
use crate::frame::{self, SCRIPT, STYLE};
use crate::pages::{self, Shown};
use crate::problem::Problem;
use crate::visitor::{Caller, Visitor};
use crate::{Console, acts, downloads, editor, live, login, single_sign_on};

/// What a page may load and do: its own style, script, frames and forms, and nothing inline.
const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; frame-src 'self'; \
                      form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The most bytes of a form: ids, a reason, and the address of a page.
const FORM_BYTES_MAX: usize = 16 * 1024;

/// The same for documents, of which a form may write each byte as three.
const DRAFT_BYTES_MAX: usize = 3 * 4 * 1024 * 1024 + FORM_BYTES_MAX;

/// The same for a reply of 8,000 characters in any script.
const REPLY_BYTES_MAX: usize = 9 * 8_000 + FORM_BYTES_MAX;

const ICON: &str = include_str!("assets/icon.svg");

pub(crate) fn router(console: Console) -> Router {
    let home = get(home);
    // Their addresses name their contents.
    let asset =
        |kind, text| get(async move || ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "max-age=31536000, immutable")], text));
    Router::new()
        .route("/", home.clone())
        .route("/console", home.clone())
        .route("/console/", home)
        .route("/console/console.css", asset("text/css; charset=utf-8", STYLE))
        .route("/console/console.js", asset("text/javascript; charset=utf-8", SCRIPT))
        .route("/console/icon.svg", asset("image/svg+xml", ICON))
        .route("/console/{page}", get(show).post(act))
        .route_layer(map_response(guarded))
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
    Redirect::to(&Address::of(if is_new { "start" } else { "overview" }).to_string())
}

async fn show(
    State(console): State<Console>,
    Extension(origin): Extension<Arc<ConnectionOrigin>>,
    Path(page): Path<String>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Response {
    let Some(caller) = caller(&console, origin, headers) else { return starting() };
    let address = Address::read(&page, query.unwrap_or_default().as_bytes());
    if let Some(provider) = caller.node.single_sign_on().filter(|_| matches!(page.as_str(), "sso" | "callback")) {
        return Box::pin(single_sign_on::serve(provider, &caller, &address)).await;
    }
    let visitor = match caller.admit() {
        Ok(visitor) => visitor,
        Err(refusal) => return login::refused(&caller, &refusal, &address).await,
    };
    let answer = match page.as_str() {
        "live" => live::watch(visitor.clone(), Address::named(address.get("of"))),
        "mail" => downloads::mail(&visitor, &address).await,
        "insights.csv" => downloads::insights(&visitor, &address).await,
        "members.csv" => downloads::members(&visitor, &address).await,
        "preview" => editor::preview::html(&visitor, &address).await,
        "patch" => downloads::patch(&visitor, &address).await,
        "export" => downloads::export(&visitor, address.get("id"), None).await,
        _ => framed(&visitor, &address, pages::show(&visitor, &address)).await,
    };
    answer.unwrap_or_else(|problem| problem.answer(&visitor, &address, None))
}

async fn framed(
    visitor: &Visitor,
    address: &Address,
    shown: impl Future<Output = Result<Shown, Problem>>,
) -> Result<Response, Problem> {
    let (shown, waiting) = futures::join!(shown, frame::waiting(visitor));
    Ok(match shown? {
        Shown::Page(page) => frame::page(StatusCode::OK, visitor, address, &page, &waiting),
        Shown::Elsewhere(there) => Redirect::to(&there.to_string()).into_response(),
        Shown::Download(response) => response,
    })
}

async fn act(
    State(console): State<Console>,
    Extension(origin): Extension<Arc<ConnectionOrigin>>,
    Path(act): Path<String>,
    headers: HeaderMap,
    body: Body,
) -> Response {
    let Some(caller) = caller(&console, origin, headers) else { return starting() };
    if act == "save" && !caller.is_foreign() {
        return Box::pin(save(&caller, body)).await;
    }
    let admitted = caller.admit();
    if let Ok(visitor) = &admitted
        && matches!(act.as_str(), "import" | "images")
        && !caller.is_foreign()
    {
        let answer = if act == "import" {
            Box::pin(pages::import::submit(&caller, visitor, body)).await
        } else {
            Box::pin(pages::images::upload(&caller, visitor, body)).await
        };
        return answer.unwrap_or_else(|problem| problem.answer(visitor, &Address::of(&act), Some("Upload failed")));
    }
    let is_draft = Act::named(&act) == Some(Act::Publish);
    let is_author = admitted.as_ref().is_ok_and(|visitor| visitor.may(Act::Publish.method()));
    let bytes_max = match Act::named(&act) {
        Some(Act::Publish) if is_author => DRAFT_BYTES_MAX,
        Some(Act::Converse(_)) => REPLY_BYTES_MAX,
        _ => FORM_BYTES_MAX,
    };
    let form = match to_bytes(body, bytes_max).await {
        Ok(body) => Address::read(&act, &body),
        // Whoever has to log in first is told that.
        Err(_) if (is_draft || matches!(act.as_str(), "import" | "images")) && admitted.is_err() => Address::of(&act),
        Err(_) => {
            let problem = Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is too large or incomplete");
            return frame::alone(problem.status(), "Action failed", &problem.told());
        }
    };
    let back = Address::named(form.get("back"));
    if caller.is_foreign() {
        return frame::alone(StatusCode::FORBIDDEN, "Action failed", &Problem::forged().told());
    }
    let visitor = match (act.as_str(), admitted) {
        ("login", _) => return login::begin(&caller, &form, &back).await,
        ("logout", _) => return login::end(&caller).await,
        ("hide", _) => return pages::start::hide(&caller),
        (_, Ok(visitor)) => visitor,
        (_, Err(refusal)) => return login::refused(&caller, &refusal, &back).await,
    };
    let done = if visitor.has_token(form.get("token")) {
        match acts::carry_out(&visitor, &form, back.clone()).await {
            Ok(Shown::Elsewhere(next)) => Ok(Redirect::to(&next.to_string()).into_response()),
            shown => framed(&visitor, &back, async { shown }).await,
        }
    } else {
        Err(Problem::forged())
    };
    done.unwrap_or_else(|problem| problem.answer(&visitor, &back, Some("Action failed")))
}

/// The form of the editor, which is returned to its author whatever goes wrong.
async fn save(caller: &Caller, body: Body) -> Response {
    let Ok(body) = to_bytes(body, editor::submit::BYTES_MAX).await else {
        return editor::submit::unsaved(&Problem::new(StatusCode::PAYLOAD_TOO_LARGE, "the draft is too large"), b"");
    };
    let saved = async {
        let visitor = caller.admit().map_err(|refusal| login::problem(&refusal))?;
        let form = Address::read("save", &body);
        // Another key has another token. After a new login, the browser's word that the form is ours must do.
        if !visitor.has_token(form.get("token")) && !caller.is_own() {
            return Err(Problem::forged());
        }
        framed(&visitor, &Address::named(form.get("back")), editor::submit::save(&visitor, &body)).await
    };
    saved.await.unwrap_or_else(|problem| editor::submit::unsaved(&problem, &body))
}

fn caller(console: &Console, origin: Arc<ConnectionOrigin>, headers: HeaderMap) -> Option<Caller> {
    Some(Caller { node: Arc::clone(console.0.get()?), origin, headers })
}

fn starting() -> Response {
    let text = maud::html! { p { "This node is starting. " a href="/readyz" { "See what it is waiting for" } } };
    frame::alone(StatusCode::SERVICE_UNAVAILABLE, "One moment", &text)
}

/// Pages are about people: nobody keeps them, and their addresses go nowhere else.
async fn guarded(mut response: Response) -> Response {
    for (name, value) in [
        (CONTENT_SECURITY_POLICY, POLICY),
        (CACHE_CONTROL, "no-store"),
        (REFERRER_POLICY, "same-origin"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
    ] {
        response.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    response
}
