//! The page behind an answer to a survey. Programs that scan mail follow every link, so only its form records the answer.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::{Html, IntoResponse, Response};
use baton_ports::preferences::PreferencesError;
use baton_ports::public_paths::TEST;
use baton_ports::surveys::Answered;

use super::page::page;
use super::{BUSY_FOR, Pages, busy, refused};

/// The field of the form.
const COMMENT: &str = "comment";

pub(super) async fn show(State(pages): State<Arc<Pages>>, Path(link): Path<String>) -> Response {
    if link == TEST {
        return told(
            StatusCode::OK,
            "This link is from a test message",
            "In a real message, it lets the customer give this answer.",
        );
    }
    let Some(answer) = pages.surveys.read(&link) else { return broken_link() };
    let body = format!(
        "<h1>Your answer is {answer}</h1>\n<form method=\"post\">\n\
         <p><label for=\"{COMMENT}\">Would you like to add a comment?</label>\
         <textarea id=\"{COMMENT}\" name=\"{COMMENT}\" rows=\"4\" maxlength=\"2000\"></textarea></p>\n\
         <button class=\"first\">Send your answer</button>\n</form>\n\
         <p class=\"soft\">To give another answer, choose it in the message.</p>"
    );
    Html(page("Send your answer", &body)).into_response()
}

pub(super) async fn answer(State(pages): State<Arc<Pages>>, Path(link): Path<String>, body: Bytes) -> Response {
    let Ok(_place) = pages.places.try_acquire() else { return busy(BUSY_FOR) };
    let comment =
        form_urlencoded::parse(&body).find(|(name, _)| name == COMMENT).map(|(_, comment)| comment.into_owned());
    match pages.surveys.answer(link, comment.unwrap_or_default()).await {
        Ok(Answered::Recorded) => told(StatusCode::OK, "Thank you", "We have received your answer."),
        Ok(Answered::Before) => {
            told(StatusCode::OK, "Thank you", "You have already answered this question. Your first answer counts.")
        }
        Ok(Answered::TooLate) => {
            told(StatusCode::GONE, "This survey has ended", "The message is too old to be answered.")
        }
        Err(PreferencesError::Link) => broken_link(),
        Err(error) => refused(&error),
    }
}

fn broken_link() -> Response {
    told(
        StatusCode::NOT_FOUND,
        "This link does not work",
        "The link may be incomplete. Please open it again from the message.",
    )
}

fn told(status: StatusCode, title: &'static str, text: &'static str) -> Response {
    (status, Html(page(title, &format!("<h1>{title}</h1>\n<p>{text}</p>")))).into_response()
}
