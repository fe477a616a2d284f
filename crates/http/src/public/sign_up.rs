//! The sign-up form of a topic. It takes only an address, and gives the same response for every valid one.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use baton_model::address::is_email;
use baton_model::brand::Text;
use maud::html;

use super::page::RecipientPage;
use super::{PagesState, form};

/// A hidden input, which only programs fill in.
const HONEYPOT: &str = "leave_empty";

pub(super) async fn serve(
    State(pages): State<Arc<PagesState>>,
    Path(topic): Path<String>,
    mut page: RecipientPage,
    method: Method,
    headers: HeaderMap,
    body: Bytes,
) -> Response {
    page.is_embeddable = true;
    let Some(topic) = pages.preferences.sign_up_form(&topic) else {
        return (StatusCode::NOT_FOUND, page.show(page.text(Text::Broken), &html! {})).into_response();
    };
    let fields =
        form::fields(headers.get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default(), &body);
    let field = |name: &str| fields.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value.trim());
    let is_submitted = method == Method::POST;
    if is_submitted && is_email(field("email")) {
        let Ok(_permit) = pages.sign_up_permits.try_acquire() else { return page.busy() };
        if field(HONEYPOT).is_empty()
            && let Err(error) = pages.preferences.sign_up(topic.id, field("email").to_owned()).await
        {
            return page.error_response(&error);
        }
        return page.thanks(Text::CheckInbox);
    }
    let (name, description) = page.topic(&topic);
    let form = html! {
        form method="post" {
            @if !description.is_empty() { p { (description) } }
            label for="email" { (page.text(Text::EmailAddress)) }
            input #email type="email" name="email" value=(field("email")) required autocomplete="email" aria-invalid=(is_submitted);
            @if is_submitted { p role="alert" { (page.text(Text::InvalidAddress)) } }
            input name=(HONEYPOT) hidden autocomplete="off";
            button.first { (page.text(Text::SignUp)) }
        }
    };
    (if is_submitted { StatusCode::BAD_REQUEST } else { StatusCode::OK }, page.show(name, &form)).into_response()
}
