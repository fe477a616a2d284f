//! Lists of messages: of all customers or of one, and those that have failed.

use std::cmp::Reverse;

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::tz::Offset;
use maud::{Html, html};
use tonic::Status;

use super::{ConsolePage, NavSection, retry_all};
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, document_options, filter_select};
use crate::components::message_status;
use crate::components::scan::{CustomerSearchPage, ROWS_MAX, customer_link, table};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const HEADING: [&str; 5] = ["Message", "Customer", "Journey", "State", "Decided"];

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let page = context.page;
    let customer = context.page.get("customer");
    let failure = match page.page.as_str() {
        "dead" => Some("dead"),
        "unrendered" => Some("render_error"),
        _ => None,
    };
    let is_failure = failure.is_some();
    let state = failure.unwrap_or(page.get("state")).to_owned();
    let journey = page.get_owned("journey");
    let channel = page.get_owned("channel");
    let nothing = if failure == Some("render_error") {
        html! { h2 { "No render errors" } p { "A message appears here if its template lacks a value for the customer." } }
    } else if is_failure {
        html! { h2 { "No failed deliveries" } p { "A message appears here when all of its delivery attempts have failed." } }
    } else {
        html! {
            h2 { "No messages found" }
            p {
                "Try removing a filter. Journeys send messages only after you publish them: "
                code { "baton apply -f journeys/" }
            }
        }
    };
    let documents = api.documents("").await?;
    let list = if customer.is_empty() {
        search_all_customers(
            context,
            pb::MessageSearch { journey, channel, state, newest: !is_failure, ..Default::default() },
            &documents,
            &nothing,
        )
        .await?
    } else {
        let customer_id = customer.to_owned();
        let page_token = page.get_owned("from");
        let request =
            pb::ListMessagesRequest { customer_id, journey, channel, state, page_token, ..Default::default() };
        let pb::ListMessagesResponse { messages, next_page_token } = api.messages().list(request).await?.into_inner();
        html! {
            div.sheet {
                @if messages.is_empty() { div.empty { (nothing) } }
                @else { (table(&HEADING, &html! { @for message in &messages { (row(context, message, "", &documents)) } })) }
                @if !next_page_token.is_empty() { a.button href=(page.clone().with("from", &next_page_token)) { "Earlier" } }
            }
        }
    };
    let labels = message_status::STATES.map(|(state, ..)| (state, message_status::label(state)));
    let states = labels.iter().map(|(state, label)| (*state, label.as_str()));
    let body = html! {
        form.filters action=(PageUrl::new(&page.page)) {
            @if !is_failure { (filter_select(page, "state", "State", states.chain(message_status::REPORTS))) }
            (filter_select(page, "journey", "Journey", document_options(&documents, "Journey")))
            (filter_select(page, "channel", "Channel", document_options(&documents, "Channel")))
            @if !is_failure && customer.is_empty() {
                label { "Before (UTC)" input type="datetime-local" name="before" value=[page.get("before").get(..16)]; }
            }
            label { "Customer id" input name="customer" value=(customer); }
            button { "Show" }
        }
        @if is_failure { (context.unless_allowed(FormAction::Retry, "You need the approver or operator role to retry or drop.")) }
        @if let Some(state) = failure.filter(|_| customer.is_empty()) { (retry_all::form(context, state)) }
        (list)
    };
    Ok(if is_failure {
        super::parked::failures(page, body).subtitle(if failure == Some("dead") {
            "Messages that have run out of delivery attempts. Their journeys wait until you retry or drop them."
        } else {
            "Messages that could not be rendered. Correct the template or the customer’s data, and then retry them."
        })
    } else {
        ConsolePage::new(NavSection::Messages, "Messages", body).subtitle("Newest first.")
    })
}

/// Lists the messages of all customers. There is no index by time, so each page has the newest messages of the
/// customers that it examined, and the browser script merges the pages.
async fn search_all_customers(
    context: PageContext<'_>,
    search: pb::MessageSearch,
    documents: &[pb::Definition],
    nothing: &Html,
) -> Result<Html, ConsoleError> {
    let page = context.page;
    let is_sorted = search.newest;
    let before =
        Some(page.get("before")).filter(|text| !text.is_empty()).map(|text| Offset::UTC.to_timestamp(text.parse()?));
    let before =
        before.transpose().map_err(|_| Status::invalid_argument("expected a time such as `2026-03-31T09:30`"))?;
    let search = pb::MessageSearch {
        id: page.get_owned("id"),
        before_time: before.map(instant::to_pb),
        before_id: page.get_owned("below"),
        ..search
    };
    let scan = CustomerSearchPage::run(
        &context.visitor.api,
        page,
        pb::SearchCustomersRequest { messages: Some(search), ..Default::default() },
    )
    .await?;
    let mut all: Vec<_> =
        scan.found.iter().flat_map(|found| found.messages.iter().map(|message| (message, &found.name))).collect();
    all.retain(|(message, _)| is_sorted || message.retried_as.is_empty());
    if is_sorted {
        all.sort_by_cached_key(|(message, _)| Reverse((sortable_decide_time(message), &message.id)));
        all.truncate(ROWS_MAX);
    }
    Ok(html! {
        (scan.table(page, &HEADING, &html! { @for (message, name) in &all { (row(context, message, name, documents)) } }, nothing))
        @if is_sorted { a #earlier.button hidden[all.len() < ROWS_MAX] href=[all.last().map(|(last, _)| next_page_url(page, last))] { "Earlier" } }
    })
}

/// Formats the decision time in UTC and with a fixed length, so that it sorts as a string.
fn sortable_decide_time(message: &pb::Message) -> String {
    format!(
        "{:.9}",
        Offset::UTC.to_datetime(instant::from_pb(message.decide_time.unwrap_or_default()).unwrap_or_default())
    )
}

/// Returns the URL of the list that continues after a message. The browser script sorts rows by this URL.
fn next_page_url(page: &PageUrl, message: &pb::Message) -> PageUrl {
    page.clone()
        .with("done", "")
        .with("from", "")
        .with("before", &sortable_decide_time(message))
        .with("below", &message.id)
}

fn row(context: PageContext<'_>, message: &pb::Message, name: &str, documents: &[pb::Definition]) -> Html {
    let about = [("customer", message.customer_id.as_str()), ("id", &message.id)];
    html! {
        tr data-earlier=(next_page_url(context.page, message)) {
            td { a href=(PageUrl::message(&message.customer_id, &message.id)) { bdi { (message.channel) } " " bdi { (display_name(documents, "Template", &message.template)) } } }
            td { (customer_link(&message.customer_id, name)) }
            td { bdi { (display_name(documents, "Journey", &message.journey)) } }
            td {
                (message_status::pill(message)) " " span.soft { (message_status::reason(message)) }
                @if message.state == "render_error" && message.retried_as.is_empty() {
                    (context.with_reason(FormAction::Retry, &about, "Retry", &html! {}))
                }
                @if message.state == "dead" {
                    div.acts {
                        (context.with_reason(FormAction::Retry, &about, "Retry", &html! {}))
                        (context.button(FormAction::Drop, &about, "Drop"))
                    }
                }
            }
            td.soft { (TimeFormatter::UTC.full(message.decide_time)) }
        }
    }
}
