//! The page of double opt-in. Programs that scan email follow every link, so only its form gives consent.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{Path, State};
use axum::http::{Method, StatusCode};
use axum::response::Response;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::brand::Text;
use baton_ports::public_paths::TEST_TOKEN;
use baton_ports::surveys::SubmissionOutcome;
use maud::html;
use sha2::{Digest, Sha256};

use super::PagesState;
use super::page::RecipientPage;

/// The field of the button. Its value is a hash of the wording, so that the proof of consent always has the wording
/// that the customer saw.
const AGREED: &str = "agreed";

/// Shows the form, or records the consent if the request is that form.
pub(super) async fn serve(
    State(pages): State<Arc<PagesState>>,
    Path(link): Path<String>,
    page: RecipientPage,
    method: Method,
    body: Bytes,
) -> Response {
    let Ok(_permit) = pages.permits.try_acquire() else { return page.busy() };
    if link == TEST_TOKEN {
        return page.test_message_notice();
    }
    let opt_in = match pages.preferences.opt_in(link.clone()).await {
        Ok(Some(opt_in)) => opt_in,
        Ok(None) => return expired(&page),
        Err(error) => return page.error_response(&error),
    };
    let page = page.for_recipient(&opt_in.recipient);
    let (name, description) = opt_in.topic.as_ref().map_or_default(|topic| page.topic(topic));
    let lines = [page.brand.name.as_deref().unwrap_or_default(), name, description, page.text(Text::ConfirmStatement)];
    let wording = lines.into_iter().filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n");
    let hash = BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&wording));
    if method == Method::POST && body == format!("{AGREED}={hash}") {
        return match pages.preferences.confirm(link, wording).await {
            Ok(SubmissionOutcome::Recorded) => page.thanks(Text::Confirmed),
            Ok(SubmissionOutcome::AlreadyRecorded) => page.thanks(Text::ConfirmedBefore),
            Ok(SubmissionOutcome::TooLate) => expired(&page),
            Err(error) => page.error_response(&error),
        };
    }
    let form = html! {
        form method="post" {
            @if !name.is_empty() { h2 { (name) small { (description) } } }
            p { (page.text(Text::ConfirmStatement)) }
            button.first name=(AGREED) value=(hash) { (page.text(Text::Confirm)) }
        }
    };
    page.show(page.text(Text::ConfirmHeading), &form)
}

fn expired(page: &RecipientPage) -> Response {
    page.notice(StatusCode::GONE, Text::Expired, Text::SignUpAgain)
}
