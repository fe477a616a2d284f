//! The error of a page that cannot be shown, or of an action that failed.

use axum::http::StatusCode;
use axum::response::Response;
use maud::{Html, html};
use tonic::{Code, Status};

use crate::components::text::prose;
use crate::frame;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection};
use crate::visitor::ConsoleVisitor;

#[derive(Debug)]
pub(crate) struct ConsoleError {
    status: StatusCode,
    message: String,
}

impl ConsoleError {
    pub(crate) fn new(status: StatusCode, message: &str) -> Self {
        Self { status, message: message.to_owned() }
    }

    pub(crate) fn invalid_form_token() -> Self {
        Self::new(StatusCode::FORBIDDEN, "this form does not belong to your session: reload the page and try again")
    }

    /// Prefixes the message with the work that was completed before the error.
    pub(crate) fn with_progress(self, done: &str) -> Self {
        Self { message: format!("{done}: {}", self.message), ..self }
    }

    pub(crate) fn status(&self) -> StatusCode {
        self.status
    }

    pub(crate) fn message_html(&self) -> Html {
        prose(&self.message)
    }

    pub(crate) fn alert(&self) -> Html {
        html! { p.note.bad role="alert" { (self.message_html()) } }
    }

    /// Renders the error as a page. For a failed action, the page has `action_title` and a link back.
    pub(crate) fn to_response(
        &self,
        visitor: &ConsoleVisitor,
        address: &PageUrl,
        action_title: Option<&str>,
    ) -> Response {
        let (title, link) = match (action_title, self.status) {
            // After a server error, the action may still have taken effect.
            (Some(_), status) if status.is_server_error() => ("Outcome unknown", "Check whether the action succeeded"),
            (Some(title), _) => (title, "Back"),
            (None, StatusCode::NOT_FOUND) => ("Not found", ""),
            (None, status) if status.is_client_error() => ("Cannot show this page", ""),
            (None, _) => ("Page unavailable", "Try again"),
        };
        let body = html! { (self.alert()) @if !link.is_empty() { p { a href=(address) { (link) } } } };
        frame::page(
            self.status,
            visitor,
            &PageUrl::new("customers"),
            &ConsolePage::new(NavSection::None, title, body),
            &[],
        )
    }
}

impl From<Status> for ConsoleError {
    fn from(status: Status) -> Self {
        let code = match status.code() {
            Code::NotFound => StatusCode::NOT_FOUND,
            Code::InvalidArgument | Code::FailedPrecondition | Code::OutOfRange => StatusCode::BAD_REQUEST,
            Code::Aborted => StatusCode::CONFLICT,
            Code::Unauthenticated => StatusCode::UNAUTHORIZED,
            Code::PermissionDenied => StatusCode::FORBIDDEN,
            Code::ResourceExhausted => StatusCode::TOO_MANY_REQUESTS,
            Code::Internal => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(code, status.message())
    }
}
