//! Lists of messages: of all customers or of one, and those that have failed.

use std::cmp::Reverse;

use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use jiff::tz::Offset;
use maud::{Markup, html};
use tonic::Status;

use super::{Page, Section, retry_all};
use crate::acts::Act;
use crate::address::Address;
use crate::parts::clock::Clock;
use crate::parts::fate;
use crate::parts::forms::{Forms, choice, plain};
use crate::parts::scan::{ROWS, Scan, table, who};
use crate::parts::text::spaced;
use crate::problem::Problem;

const HEADING: [&str; 5] = ["Message", "Customer", "Journey", "State", "Decided"];

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let page = forms.page;
    let customer = forms.page.get("customer");
    let failure = match page.page.as_str() {
        "dead" => Some("dead"),
        "unrendered" => Some("render_error"),
        _ => None,
    };
    let is_failure = failure.is_some();
    let state = failure.unwrap_or(page.get("state")).to_owned();
    let journey = page.owned("journey");
    let channel = page.owned("channel");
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
    let list = if customer.is_empty() {
        of_all(
            forms,
            pb::MessageSearch { journey, channel, state, newest: !is_failure, ..Default::default() },
            &nothing,
        )
        .await?
    } else {
        let customer_id = customer.to_owned();
        let page_token = page.owned("from");
        let request =
            pb::ListMessagesRequest { customer_id, journey, channel, state, page_token, ..Default::default() };
        let pb::ListMessagesResponse { messages, next_page_token } = api.messages().list(request).await?.into_inner();
        html! {
            div.sheet {
                @if messages.is_empty() { div.empty { (nothing) } }
                @else { (table(&HEADING, &html! { @for message in &messages { (row(forms, message, "")) } })) }
                @if !next_page_token.is_empty() { a.button href=(page.clone().with("from", &next_page_token)) { "Earlier" } }
            }
        }
    };
    let (journeys, channels) = futures::try_join!(api.ids("Journey"), api.ids("Channel"))?;
    let labels = fate::STATES.map(|(state, ..)| (state, spaced(state)));
    let states = labels.iter().map(|(state, label)| (*state, label.as_str()));
    let body = html! {
        form.filters action=(Address::of(&page.page)) {
            @if !is_failure { (choice(page, "state", "State", states.chain(fate::REPORTS))) }
            (choice(page, "journey", "Journey", plain(&journeys)))
            (choice(page, "channel", "Channel", plain(&channels)))
            @if !is_failure && customer.is_empty() { label { "Before (UTC)" input type="datetime-local" name="before" value=[page.get("before").get(..16)]; } }
            label { "Customer id" input name="customer" value=(customer); }
            button { "Show" }
        }
        @if is_failure { (forms.unless_allowed(Act::Retry, "You need the approver or operator role to retry or drop.")) }
        @if let Some(state) = failure.filter(|_| customer.is_empty()) { (retry_all::form(forms, state)) }
        (list)
    };
    Ok(if is_failure {
        super::parked::failures(page, body).about(if failure == Some("dead") {
            "Messages that have run out of delivery attempts. Their journeys wait until you retry or drop them."
        } else {
            "Messages that could not be rendered. Correct the template or the customer’s data, and then retry them."
        })
    } else {
        Page::new(Section::Messages, "Messages", body).about("Newest first.")
    })
}

/// There is no index by time. So each page has the newest messages of the customers that it examined, and the script merges the pages.
async fn of_all(forms: Forms<'_>, search: pb::MessageSearch, nothing: &Markup) -> Result<Markup, Problem> {
    let page = forms.page;
    let is_sorted = search.newest;
    let before =
        Some(page.get("before")).filter(|text| !text.is_empty()).map(|text| Offset::UTC.to_timestamp(text.parse()?));
    let before =
        before.transpose().map_err(|_| Status::invalid_argument("expected a time such as `2026-03-31T09:30`"))?;
    let search = pb::MessageSearch {
        id: page.owned("id"),
        before_time: before.map(instant::to_pb),
        before_id: page.owned("below"),
        ..search
    };
    let scan =
        Scan::of(&forms.visitor.api, page, pb::SearchCustomersRequest { messages: Some(search), ..Default::default() })
            .await?;
    let mut all: Vec<_> =
        scan.found.iter().flat_map(|found| found.messages.iter().map(|message| (message, &found.name))).collect();
    all.retain(|(message, _)| is_sorted || message.retried_as.is_empty());
    if is_sorted {
        all.sort_by_cached_key(|(message, _)| Reverse((decided(message), &message.id)));
        all.truncate(ROWS);
    }
    Ok(html! {
        (scan.table(page, &HEADING, &html! { @for (message, name) in &all { (row(forms, message, name)) } }, nothing))
        @if is_sorted { a #earlier.button hidden[all.len() < ROWS] href=[all.last().map(|(last, _)| earlier(page, last))] { "Earlier" } }
    })
}

/// In UTC and with a fixed length, so that it sorts as a string.
fn decided(message: &pb::Message) -> String {
    format!(
        "{:.9}",
        Offset::UTC.to_datetime(instant::from_pb(message.decide_time.unwrap_or_default()).unwrap_or_default())
    )
}

/// The list that continues after a message. The script sorts rows by it.
fn earlier(page: &Address, message: &pb::Message) -> Address {
    page.clone().with("done", "").with("from", "").with("before", &decided(message)).with("below", &message.id)
}

fn row(forms: Forms<'_>, message: &pb::Message, name: &str) -> Markup {
    let about = [("customer", message.customer_id.as_str()), ("id", &message.id)];
    html! {
        tr data-earlier=(earlier(forms.page, message)) {
            td { a href=(Address::message(&message.customer_id, &message.id)) { bdi { (message.channel) } " " bdi { (message.template) } } }
            td { (who(&message.customer_id, name)) }
            td { bdi { (message.journey) } }
            td {
                (fate::pill(message)) " " span.soft { (fate::reason(message)) }
                @if message.state == "render_error" && message.retried_as.is_empty() {
                    (forms.with_reason(Act::Retry, &about, "Retry", &html! {}))
                }
                @if message.state == "dead" { div.acts { (forms.with_reason(Act::Retry, &about, "Retry", &html! {})) (forms.button(Act::Drop, &about, "Drop")) } }
            }
            td.soft { (Clock::UTC.full(message.decide_time)) }
        }
    }
}
