//! Retries all failed messages of a list. A request works for a limited time, and then offers to continue.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use maud::{Html, html};
use tokio::time::Instant;
use tonic::Code;

use super::{ConsolePage, NavSection, PageResponse};
use crate::actions::FormAction;
use crate::components::forms::PageContext;
use crate::components::scan::ROWS_MAX;
use crate::components::text::{count_with_noun, number, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// How long one request works. Proxies commonly give up after a minute.
const WORK_MAX: Duration = Duration::from_secs(30);

/// The messages of one page of the search, which are retried together.
const PAGE_SIZE: i32 = 32;

/// The button for the messages in `state` that match the page's filters.
pub(super) fn form(context: PageContext<'_>, state: &str) -> Html {
    let about = [("state", state), ("journey", context.page.get("journey")), ("channel", context.page.get("channel"))];
    let terms =
        html! { p.soft { "Retries every message that matches these filters. Opt-outs and policies apply again." } };
    html! { div.acts { (context.with_reason(FormAction::RetryAll, &about, "Retry all", &terms)) } }
}

pub(crate) async fn submit(context: PageContext<'_>, form: &PageUrl) -> Result<PageResponse, ConsoleError> {
    let api = &context.visitor.api;
    let state = if form.get("state") == "dead" { "dead" } else { "render_error" };
    let search = pb::MessageSearch {
        journey: form.get_owned("journey"),
        channel: form.get_owned("channel"),
        state: state.to_owned(),
        ..Default::default()
    };
    let mut request = pb::SearchCustomersRequest {
        messages: Some(search),
        page_size: PAGE_SIZE,
        page_token: form.get_owned("from"),
        ..Default::default()
    };
    let retry = |message: pb::Message| {
        let request = pb::RetryMessageRequest {
            workspace: 0,
            customer_id: message.customer_id,
            message_id: message.id,
            by: context.visitor.name.clone(),
            reason: form.get_owned("reason"),
        };
        async move { api.messages().retry(request).await }
    };
    let began = Instant::now();
    let mut retried = 0;
    let mut refused = BTreeMap::<String, u64>::new();
    loop {
        let page = api.customers().search(request.clone()).await?.into_inner();
        let messages = page.customers.into_iter().flat_map(|customer| customer.messages);
        let calls: Vec<_> = messages.filter(|message| message.retried_as.is_empty()).map(retry).collect();
        for result in join_all(calls).await {
            match result {
                Ok(_) => retried += 1,
                Err(status) if status.code() == Code::PermissionDenied => return Err(status.into()),
                Err(status) => *refused.entry(status.message().to_owned()).or_default() += 1,
            }
        }
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() || began.elapsed() > WORK_MAX {
            break;
        }
    }
    let mut rest = ["state", "journey", "channel", "reason"].map(|name| (name, form.get(name))).to_vec();
    rest.push(("from", &request.page_token));
    let body = html! { section.sheet.fields {
        p role="status" { (count_with_noun(retried, "message")) " will be retried." }
        @for (reason, count) in refused.iter().take(ROWS_MAX) { p.note.wait { (number(*count)) " not retried: " (prose(reason)) } }
        div.acts {
            @if !request.page_token.is_empty() { (context.button(FormAction::RetryAll, &rest, "Continue with the rest")) }
            a.button href=(context.page) { "Back to the list" }
        }
    } };
    Ok(PageResponse::Page(ConsolePage::new(NavSection::Failures, "Retry all", body)))
}
