//! The page behind a survey's answer link. Email scanners follow every link, so only the page's form records the
//! answer.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::response::Response;
use baton_model::brand::Text;
use baton_ports::preferences::PreferencesError;
use baton_ports::public_paths::TEST_TOKEN;
use baton_ports::surveys::SubmissionOutcome;
use maud::html;

use super::PagesState;
use super::page::RecipientPage;

/// The field of the form.
const COMMENT: &str = "comment";

pub(super) async fn show(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
) -> Response {
    if link == TEST_TOKEN {
        return page.test_message_notice();
    }
    let Some(answer) = pages.surveys.read(&link) else { return page.error_response(&PreferencesError::InvalidLink) };
    let body = html! {
        form method="post" {
            label for=(COMMENT) { (page.text(Text::Comment)) }
            textarea id=(COMMENT) name=(COMMENT) rows="4" maxlength="2000" {}
            button.first { (page.text(Text::SendAnswer)) }
        }
        p.soft { (page.text(Text::OtherAnswer)) }
    };
    page.show(&page.filled(Text::AnswerHeading, &answer.to_string()), &body)
}

pub(super) async fn answer(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
    body: Bytes,
) -> Response {
    let Ok(_permit) = pages.permits.try_acquire() else { return page.busy() };
    let comment =
        form_urlencoded::parse(&body).find(|(name, _)| name == COMMENT).map(|(_, comment)| comment.into_owned());
    match pages.surveys.answer(link, comment.unwrap_or_default()).await {
        Ok(SubmissionOutcome::Recorded) => page.thanks(Text::Answered),
        Ok(SubmissionOutcome::AlreadyRecorded) => page.thanks(Text::AnsweredBefore),
        Ok(SubmissionOutcome::TooLate) => page.notice(StatusCode::GONE, Text::Expired, Text::SurveyEnded),
        Err(error) => page.error_response(&error),
    }
}
