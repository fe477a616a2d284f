//! Logging in with a key, and out.

use axum::http::StatusCode;
use axum::http::header::SET_COOKIE;
use axum::response::{IntoResponse, Redirect, Response};
use baton_model::access::{KEY_PREFIX, Refusal};
use baton_model::printable::one_line;
use baton_ports::gatekeeper::FAILURE_DELAY;
use maud::{Markup, html};

use crate::address::Address;
use crate::frame;
use crate::parts::text::prose;
use crate::visitor::Caller;

/// So much is kept of a name: records have it beside that of the key.
const NAME_CHARS_MAX: usize = 40;

pub(crate) async fn begin(caller: &Caller, form: &Address, back: &Address) -> Response {
    let (name, key) = (one_line(form.get("name"), NAME_CHARS_MAX), form.get("key").trim());
    // The API takes anything else for no key at all.
    let is_key = key.starts_with(KEY_PREFIX) && key.bytes().all(|byte| byte.is_ascii_graphic());
    let admitted = if is_key { caller.admit_as(name.clone(), Some(key.to_owned())) } else { Err(Refusal::UnknownKey) };
    match admitted {
        Ok(_) => with_cookie(caller.set_cookie(&name, Some(key)), back),
        Err(refusal) => refused(caller, &refusal, back).await,
    }
}

pub(crate) fn end(caller: &Caller) -> Response {
    with_cookie(caller.set_cookie("", None), &Address::of("overview"))
}

fn with_cookie(cookie: Option<String>, next: &Address) -> Response {
    (cookie.map(|cookie| [(SET_COOKIE, cookie)]), Redirect::to(&next.to_string())).into_response()
}

/// The login, with why it is needed. `back` is where it leads.
pub(crate) async fn refused(caller: &Caller, refusal: &Refusal, back: &Address) -> Response {
    let gatekeeper = caller.node.gatekeeper();
    // Everybody comes without a key at first.
    if *refusal != Refusal::NoKey {
        gatekeeper.count(refusal.reason());
    }
    if *refusal == Refusal::ManyFailures {
        tokio::time::sleep(FAILURE_DELAY).await;
    }
    let status = match refusal {
        Refusal::Role { .. } | Refusal::BrowserKey(_) => StatusCode::FORBIDDEN,
        Refusal::OutOfTouch => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::UNAUTHORIZED,
    };
    let body = html! {
        @match refusal {
            // No form: a key that is typed here would travel in plain text.
            Refusal::Plaintext => p { "This cluster requires TLS. Open this URL with " code { "https://" } "." },
            Refusal::NoKey if gatekeeper.is_closed() => (form(back)),
            Refusal::NoKey => {
                p {
                    "Without an API key, the console of an unsecured cluster is only available at an IP address or at "
                    code { "localhost" } "."
                }
                (form(back))
            },
            other => {
                p.note.bad role="alert" { (prose(&other.to_string())) }
                (form(back))
            },
        }
    };
    let mut response = frame::alone(status, "Log in", &body);
    // Else a session whose key has ended would keep its owner out of an open cluster.
    let ended = caller.set_cookie("", None).filter(|_| matches!(refusal, Refusal::UnknownKey | Refusal::Expired(..)));
    response.headers_mut().extend(ended.and_then(|cookie| Some((SET_COOKIE, cookie.parse().ok()?))));
    response
}

fn form(back: &Address) -> Markup {
    html! {
        form.stacked method="post" action=(Address::of("login")) {
            input type="hidden" name="back" value=(back);
            label { "Your name" input name="name" autocomplete="username" maxlength=(NAME_CHARS_MAX) autofocus; }
            label { "API key" input name="key" type="password" autocomplete="current-password" required; }
            button.primary { "Log in" }
        }
        p.soft {
            "An administrator can create an API key for you with " code { "baton key create NAME --role approver" }
            ". Your actions are recorded with your name and the name of the API key."
        }
    }
}
