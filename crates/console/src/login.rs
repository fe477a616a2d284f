//! Login with an API key or with a link that stands for one, and logout.

use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use baton_model::access::{AccessError, CallerTransport, KEY_PREFIX};
use baton_model::printable::one_line;
use baton_ports::gatekeeper::FAILURE_DELAY;
use jiff::SignedDuration;
use maud::{Html, html};

use crate::ConsoleBackend;
use crate::components::text::prose;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
use crate::visitor::{HttpCaller, KEY_SESSION_KIND, SESSION_COOKIE};

/// How long a login with an API key lasts: a working day.
const KEY_SESSION_DURATION: SignedDuration = SignedDuration::from_hours(12);

/// A user's name is truncated to this length, because records store it together with the key's name.
pub(crate) const NAME_CHARS_MAX: usize = 40;

pub(crate) async fn log_in(caller: &HttpCaller, form: &PageUrl, back: &PageUrl) -> Response {
    let link = caller.open_login_link(form.get("link"));
    let (key, name) = match link.as_ref().and_then(|(_, contents)| contents.lines().next()?.split_once(' ')) {
        Some(of_link) => of_link,
        None if form.get("link").is_empty() => (form.get("key").trim(), form.get("name")),
        None => return spent_link_page(caller),
    };
    let name = one_line(name, NAME_CHARS_MAX);
    // The API would treat a malformed key as a missing one.
    let is_key = key.starts_with(KEY_PREFIX) && key.bytes().all(|byte| byte.is_ascii_graphic());
    let admitted =
        if is_key { caller.admit_as(name.clone(), Some(key.to_owned()), None) } else { Err(AccessError::UnknownKey) };
    if let Err(refusal) = admitted {
        return login_page(caller, &refusal, back).await;
    }
    if let Some((link, _)) = &link
        && let Err(error) = caller.node.end_session(*link, true).await
    {
        if caller.open_login_link(form.get("link")).is_none() {
            return spent_link_page(caller);
        }
        let problem = ConsoleError::new(StatusCode::SERVICE_UNAVAILABLE, &error.to_string());
        return frame::standalone_page(problem.status(), "Log in", &problem.alert());
    }
    let cookie = caller.seal_cookie(SESSION_COOKIE, KEY_SESSION_KIND, &format!("{key} {name}"), KEY_SESSION_DURATION);
    redirect_with_cookie(cookie, back)
}

/// Asks for a click, so that a program that previews links does not use this one up.
pub(crate) fn link_page(caller: &HttpCaller, link: &str) -> Response {
    if caller.open_login_link(link).is_none() {
        return spent_link_page(caller);
    }
    let body = html! {
        form.stacked method="post" action=(PageUrl::new("login")) {
            input type="hidden" name="link" value=(link);
            p { "This link works once." }
            button.primary autofocus { "Log in" }
        }
    };
    frame::standalone_page(StatusCode::OK, "Log in", &body)
}

fn spent_link_page(caller: &HttpCaller) -> Response {
    let body = html! {
        p.note.bad role="alert" { "This link has been used or has expired. " code { "baton console" } " prints a new one." }
        @if caller.origin.transport != CallerTransport::Plain { (form(&*caller.node, &PageUrl::new("overview"))) }
    };
    frame::standalone_page(StatusCode::UNAUTHORIZED, "Log in", &body)
}

pub(crate) async fn log_out(caller: &HttpCaller) -> Response {
    if let Some(session) = caller.session()
        && let Err(error) = caller.node.end_session(session, false).await
    {
        let reason = format!("this browser is logged out, but a copy of its session would still work: {error}");
        let problem = ConsoleError::new(StatusCode::SERVICE_UNAVAILABLE, &reason);
        return (
            [(SET_COOKIE, caller.remove_cookie(SESSION_COOKIE))],
            frame::standalone_page(problem.status(), "Logged out", &problem.alert()),
        )
            .into_response();
    }
    redirect_with_cookie(Some(caller.remove_cookie(SESSION_COOKIE)), &PageUrl::new("overview"))
}

pub(crate) fn redirect_with_cookie(cookie: Option<String>, next: &PageUrl) -> Response {
    (cookie.map(|cookie| [(SET_COOKIE, cookie)]), Redirect::to(&next.to_string())).into_response()
}

/// Renders the login page with the reason for the refusal. A successful login redirects to `back`.
pub(crate) async fn login_page(caller: &HttpCaller, refusal: &AccessError, back: &PageUrl) -> Response {
    let gatekeeper = caller.node.gatekeeper();
    // Every first visit lacks a key, so that refusal is not counted.
    if *refusal != AccessError::NoKey {
        gatekeeper.count_refusal(refusal.reason());
    }
    if *refusal == AccessError::ManyFailures {
        tokio::time::sleep(FAILURE_DELAY).await;
    }
    let body = html! {
        @match refusal {
            // No form: a key that is typed here would travel in plain text.
            AccessError::Plaintext => p { "This cluster requires TLS. Open this URL with " code { "https://" } "." },
            AccessError::NoKey if gatekeeper.is_secured() || caller.node.single_sign_on().is_some() => (form(&*caller.node, back)),
            AccessError::NoKey => {
                p {
                    "Without an API key, the console of an unsecured cluster is only available at an IP address or at "
                    code { "localhost" } "."
                }
                (form(&*caller.node, back))
            },
            other => {
                p.note.bad role="alert" { (prose(&other.to_string())) }
                (form(&*caller.node, back))
            },
        }
    };
    let mut response = frame::standalone_page(refusal_error(refusal).status(), "Log in", &body);
    // Otherwise a session whose key was revoked or has expired would lock its user out of an unsecured cluster.
    let ended = matches!(refusal, AccessError::UnknownKey | AccessError::Expired(..))
        .then_some(caller.remove_cookie(SESSION_COOKIE));
    response.headers_mut().extend(ended.and_then(|cookie| Some((SET_COOKIE, cookie.parse().ok()?))));
    response
}

/// Converts a refusal into an error for a user who had been logged in.
pub(crate) fn refusal_error(refusal: &AccessError) -> ConsoleError {
    let status = match refusal {
        AccessError::Role { .. } | AccessError::Groups(_) | AccessError::BrowserKey(_) => StatusCode::FORBIDDEN,
        AccessError::StaleKeyring => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::UNAUTHORIZED,
    };
    ConsoleError::new(
        status,
        &if *refusal == AccessError::NoKey { "your login has expired".to_owned() } else { refusal.to_string() },
    )
}

pub(crate) fn form(node: &dyn ConsoleBackend, back: &PageUrl) -> Html {
    html! {
        @if node.single_sign_on().is_some() {
            a.button.primary href=(PageUrl::new("sso").with("back", &back.to_string())) { "Log in with single sign-on" }
            p.soft { "Or use an API key:" }
        }
        form.stacked method="post" action=(PageUrl::new("login")) {
            input type="hidden" name="back" value=(back);
            label { "Your name" input name="name" autocomplete="username" maxlength=(NAME_CHARS_MAX) autofocus; }
            label { "API key" input name="key" type="password" autocomplete="current-password" required; }
            button.primary[node.single_sign_on().is_none()] { "Log in" }
        }
        p.soft {
            "An administrator can create an API key for you under Settings, or with " code { "baton key create NAME --role approver" }
            ". If your command line has one, " code { "baton console" } " prints a login link. Your actions are recorded with your name and the name of the API key."
        }
    }
}
