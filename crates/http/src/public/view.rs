//! The page behind an email's "View in browser" link.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{Html, IntoResponse, Response};
use baton_model::brand::Text;
use baton_ports::public_paths::TEST_TOKEN;

use super::PagesState;
use super::page::RecipientPage;

/// The email's HTML gets an origin of its own. As in a mail program, it has images and links, but no scripts or forms.
const EMAIL_POLICY: &str = "sandbox allow-popups allow-popups-to-escape-sandbox; default-src 'none'; \
    style-src 'unsafe-inline'; img-src data: https: http:; base-uri 'none'; frame-ancestors 'none'";

pub(super) async fn show(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
) -> Response {
    if link == TEST_TOKEN {
        return page.test_message_notice();
    }
    let Ok(_permit) = pages.view_permits.try_acquire() else { return page.busy() };
    match pages.preferences.view(link).await {
        Ok(Some(html)) => ([(CONTENT_SECURITY_POLICY, EMAIL_POLICY)], Html(html)).into_response(),
        Ok(None) => page.notice(StatusCode::GONE, Text::Expired, Text::EmailGone),
        Err(error) => page.error_response(&error),
    }
}
