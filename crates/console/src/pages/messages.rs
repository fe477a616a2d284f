//! Lists of messages: of all customers or of one, and the dead letters.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::{Page, Section};
use crate::acts::Act;
use crate::address::Address;
use crate::parts::clock::Clock;
use crate::parts::fate;
use crate::parts::forms::{Forms, choice, plain};
use crate::parts::scan::{Scan, table, who};
use crate::parts::text::spaced;
use crate::problem::Problem;

const HEADING: [&str; 5] = ["Message", "Customer", "Journey", "State", "Decided"];

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let (api, page, customer) = (&forms.visitor.api, forms.page, forms.page.get("customer"));
    let is_dead = page.page == "dead";
    let state = if is_dead { "dead" } else { page.get("state") }.to_owned();
    let (journey, channel) = (page.owned("journey"), page.owned("channel"));
    let nothing = if is_dead {
        html! { h2 { "No dead letters" } p { "A message appears here when all of its delivery attempts have failed." } }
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
        let messages = Some(pb::MessageSearch { journey, channel, state, id: page.owned("id") });
        let scan = Scan::of(api, page, pb::SearchCustomersRequest { messages, ..Default::default() }).await?;
        let rows = html! { @for found in &scan.found { @for message in &found.messages { (row(forms, message, &found.name)) } } };
        scan.table(page, &HEADING, &rows, &nothing)
    } else {
        let (customer_id, page_token) = (customer.to_owned(), page.owned("from"));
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
            @if !is_dead { (choice(page, "state", "State", states.chain(fate::REPORTS))) }
            (choice(page, "journey", "Journey", plain(&journeys)))
            (choice(page, "channel", "Channel", plain(&channels)))
            label { "Customer id" input name="customer" value=(customer); }
            button { "Show" }
        }
        @if is_dead { (forms.unless_allowed(Act::Retry, "You need the approver or operator role to retry or drop.")) }
        (list)
    };
    Ok(if is_dead {
        Page::new(Section::DeadLetters, "Dead letters", body)
            .about("Messages that have run out of delivery attempts. Their journeys wait until you retry or drop them.")
    } else {
        Page::new(Section::Messages, "Messages", body).about("Grouped by customer, newest first.")
    })
}

fn row(forms: Forms<'_>, message: &pb::Message, name: &str) -> Markup {
    let about = [("customer", message.customer_id.as_str()), ("id", &message.id)];
    html! {
        tr {
            td { a href=(Address::message(&message.customer_id, &message.id)) { bdi { (message.channel) } " " bdi { (message.template) } } }
            td { (who(&message.customer_id, name)) }
            td { bdi { (message.journey) } }
            td {
                (fate::pill(message)) " " span.soft { (fate::reason(message)) }
                @if message.state == "dead" { div.acts { (forms.button(Act::Retry, &about, "Retry")) (forms.button(Act::Drop, &about, "Drop")) } }
            }
            td.soft { (Clock::UTC.full(message.decide_time)) }
        }
    }
}
