//! Logging in with a key, and out.

use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use baton_model::access::{AccessError, KEY_PREFIX};
use baton_model::printable::one_line;
use baton_ports::gatekeeper::FAILURE_DELAY;
use jiff::SignedDuration;
use maud::{Markup, html};

use crate::address::Address;
use crate::frame;
use crate::parts::text::prose;
use crate::problem::Problem;
use crate::visitor::{Caller, KEYS, SESSION};

/// How long a login with an API key lasts: a working day.
const KEY_SESSION: SignedDuration = SignedDuration::from_hours(12);

/// So much is kept of a name: records have it beside that of the key.
pub(crate) const NAME_CHARS_MAX: usize = 40;

pub(crate) async fn begin(caller: &Caller, form: &Address, back: &Address) -> Response {
    let name = one_line(form.get("name"), NAME_CHARS_MAX);
    let key = form.get("key").trim();
    // The API takes anything else for no key at all.
    let is_key = key.starts_with(KEY_PREFIX) && key.bytes().all(|byte| byte.is_ascii_graphic());
    let admitted =
        if is_key { caller.admit_as(name.clone(), Some(key.to_owned()), None) } else { Err(AccessError::UnknownKey) };
    match admitted {
        Ok(_) => with_cookie(caller.seal_cookie(SESSION, KEYS, &format!("{key} {name}"), KEY_SESSION), back),
        Err(refusal) => refused(caller, &refusal, back).await,
    }
}

pub(crate) async fn end(caller: &Caller) -> Response {
    if let Some(session) = caller.session()
        && let Err(error) = caller.node.end_session(session).await
    {
        let reason = format!("this browser is logged out, but a copy of its session would still work: {error}");
        let problem = Problem::new(StatusCode::SERVICE_UNAVAILABLE, &reason);
        return (
            [(SET_COOKIE, caller.remove_cookie(SESSION))],
            frame::alone(problem.status(), "Logged out", &problem.told()),
        )
            .into_response();
    }
    with_cookie(Some(caller.remove_cookie(SESSION)), &Address::of("overview"))
}

pub(crate) fn with_cookie(cookie: Option<String>, next: &Address) -> Response {
    (cookie.map(|cookie| [(SET_COOKIE, cookie)]), Redirect::to(&next.to_string())).into_response()
}

/// The login, with why it is needed. `back` is where it leads.
pub(crate) async fn refused(caller: &Caller, refusal: &AccessError, back: &Address) -> Response {
    let gatekeeper = caller.node.gatekeeper();
    // Everybody comes without a key at first.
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
            AccessError::NoKey if gatekeeper.is_secured() || caller.node.single_sign_on().is_some() => (form(caller, back)),
            AccessError::NoKey => {
                p {
                    "Without an API key, the console of an unsecured cluster is only available at an IP address or at "
                    code { "localhost" } "."
                }
                (form(caller, back))
            },
            other => {
                p.note.bad role="alert" { (prose(&other.to_string())) }
                (form(caller, back))
            },
        }
    };
    let mut response = frame::alone(problem(refusal).status(), "Log in", &body);
    // Else a session whose key has ended would keep its owner out of an open cluster.
    let ended = Some(caller.remove_cookie(SESSION))
        .filter(|_| matches!(refusal, AccessError::UnknownKey | AccessError::Expired(..)));
    response.headers_mut().extend(ended.and_then(|cookie| Some((SET_COOKIE, cookie.parse().ok()?))));
    response
}

/// A refusal of somebody who had been logged in.
pub(crate) fn problem(refusal: &AccessError) -> Problem {
    let status = match refusal {
        AccessError::Role { .. } | AccessError::Groups(_) | AccessError::BrowserKey(_) => StatusCode::FORBIDDEN,
        AccessError::StaleKeyring => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::UNAUTHORIZED,
    };
    Problem::new(
        status,
        &if *refusal == AccessError::NoKey { "your login has expired".to_owned() } else { refusal.to_string() },
    )
}

fn form(caller: &Caller, back: &Address) -> Markup {
    html! {
        @if caller.node.single_sign_on().is_some() {
            a.button.primary href=(Address::of("sso").with("back", &back.to_string())) { "Log in with single sign-on" }
            p.soft { "Or use an API key:" }
        }
        form.stacked method="post" action=(Address::of("login")) {
            input type="hidden" name="back" value=(back);
            label { "Your name" input name="name" autocomplete="username" maxlength=(NAME_CHARS_MAX) autofocus; }
            label { "API key" input name="key" type="password" autocomplete="current-password" required; }
            button.primary[caller.node.single_sign_on().is_none()] { "Log in" }
        }
        p.soft {
            "An administrator can create an API key for you with " code { "baton key create NAME --role approver" }
            ". Your actions are recorded with your name and the name of the API key."
        }
    }
}
