//! The sign-up form of a topic. It gives the same response for every valid address.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{ConnectInfo, Path, State};
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Redirect, Response};
use baton_model::address::is_email;
use baton_model::brand::Text;
use baton_model::form_link::SIGN_UP_HONEYPOT;
use baton_ports::preferences::SignUpSubmission;
use maud::html;

use super::page::RecipientPage;
use super::{PagesState, form};
use crate::guard::CallerOrigin;

pub(super) async fn serve(
    State(pages): State<Arc<PagesState>>,
    Path(topic): Path<String>,
    ConnectInfo(CallerOrigin(origin)): ConnectInfo<CallerOrigin>,
    mut page: RecipientPage,
    method: Method,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    page.is_embeddable = true;
    let Some((topic, settings)) = pages.preferences.sign_up_form(&topic) else {
        return (StatusCode::NOT_FOUND, page.show(page.text(Text::Broken), &html! {})).into_response();
    };
    let fields =
        form::fields(headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default(), &body);
    let field = |name: &str| fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value.trim());
    let is_submitted = method == Method::POST;
    if is_submitted && is_email(field("email")) {
        let Ok(_permit) = pages.sign_up_permits.try_acquire() else { return page.busy() };
        let submission = SignUpSubmission {
            topic: topic.id,
            email: field("email").to_owned(),
            first_name: field("first_name").to_owned(),
            visitor: origin.address.map(|peer| visitor(peer, &headers)),
        };
        if field(SIGN_UP_HONEYPOT).is_empty()
            && let Err(error) = pages.preferences.sign_up(submission).await
        {
            return page.error_response(&error);
        }
        return settings
            .redirect
            .map_or_else(|| page.thanks(Text::CheckInbox), |url| Redirect::to(&url).into_response());
    }
    let (name, description) = page.topic(&topic);
    let form = html! {
        form method="post" {
            @if !description.is_empty() { p { (description) } }
            @if settings.ask_name {
                label for="first-name" { (page.text(Text::FirstName)) }
                input #first-name type="text" name="first_name" value=(field("first_name")) autocomplete="given-name";
            }
            label for="email" { (page.text(Text::EmailAddress)) }
            input #email type="email" name="email" value=(field("email")) required autocomplete="email" aria-invalid=(is_submitted);
            @if is_submitted { p role="alert" { (page.text(Text::InvalidAddress)) } }
            input name=(SIGN_UP_HONEYPOT) hidden autocomplete="off";
            button.first { (page.text(Text::SignUp)) }
        }
    };
    let mut response = page.show(name, &form);
    // Browsers apply `form-action` to the redirects that follow a form, too.
    if settings.redirect.is_some()
        && let Some(policy) = response.headers_mut().get_mut(CONTENT_SECURITY_POLICY)
        && let Ok(wider) = policy.to_str().unwrap_or_default().replace("form-action 'self'", "form-action *").parse()
    {
        *policy = wider;
    }
    (if is_submitted { StatusCode::BAD_REQUEST } else { StatusCode::OK }, response).into_response()
}

/// The nearest sender outside the private network. Each proxy appends its own client to `X-Forwarded-For`, so the
/// entries before that sender may be invented.
fn visitor(peer: IpAddr, headers: &HeaderMap) -> IpAddr {
    let lines = headers.get_all("x-forwarded-for").iter().filter_map(|line| line.to_str().ok());
    let mut forwarded = lines
        .flat_map(|line| line.split(','))
        .rev()
        .map(str::trim)
        .map_while(|entry| entry.parse().ok().or_else(|| entry.parse().ok().map(|socket: SocketAddr| socket.ip())));
    let is_private = |address| match address {
        IpAddr::V4(address) => address.is_private() || address.is_loopback(),
        IpAddr::V6(address) => address.is_unique_local() || address.is_loopback(),
    };
    let mut sender = peer.to_canonical();
    while is_private(sender)
        && let Some(client) = forwarded.next()
    {
        sender = client.to_canonical();
    }
    match sender {
        // One subscriber of a network has all addresses with the same first 64 bits.
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        IpAddr::V4(_) => sender,
    }
}
