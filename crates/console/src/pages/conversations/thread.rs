//! One conversation: what was said, who owns it, and who the customer is.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::{Rejected, composer, labels, name};
use crate::address::Address;
use crate::pages::customer::side;
use crate::parts::clock::Clock;
use crate::parts::fate;
use crate::parts::forms::Forms;
use crate::parts::text::{counted, fields, object};
use crate::problem::Problem;

const EVENTS_SHOWN: usize = 5;

/// `agent` is the visitor as an owner. The forms are not live, so they keep the revision that the visitor has certainly been shown.
pub(super) async fn show(forms: Forms<'_>, agent: &str, rejected: Option<&Rejected<'_>>) -> Result<Markup, Problem> {
    let Forms { visitor, page } = forms;
    let id = page.get("customer");
    let request =
        pb::GetConversationRequest { workspace: 0, customer_id: id.to_owned(), page_token: page.owned("earlier") };
    let thread = visitor.api.conversations().get(request).await?.into_inner();
    let customer = visitor.api.customer(id).await?;
    let timeline = visitor
        .api
        .customers()
        .timeline(pb::TimelineRequest { customer_id: id.to_owned(), ..Default::default() })
        .await?
        .into_inner();
    let conversation = thread.conversation.clone().unwrap_or_default();
    let clock = Clock::of(&customer);
    let is_paused = conversation.pauses
        && conversation.pause_end_time.is_none_or(|end| customer.time.unwrap_or_default().seconds < end.seconds);
    let is_latest = page.get("earlier").is_empty();
    let other_page = |token| page.clone().with("done", "").with("earlier", token);
    Ok(html! {
        section.thread aria-labelledby="name" {
            div.apart {
                div #owner data-region {
                    h2 #name { bdi { (name(&conversation)) } " " span.pill { (conversation.state) } }
                    small {
                        @if conversation.owner == agent { "You have taken this over" }
                        @else if conversation.owner.is_empty() { "Not assigned" }
                        @else { bdi { (conversation.owner) } " has taken this over" }
                    }
                }
                @if is_latest { (composer::buttons(forms, &thread, &conversation, agent)) }
            }
            div #entries data-region {
                @if is_paused {
                    p.note.wait {
                        b { "Only transactional messages go out until this is closed. " }
                        "Waiting: " (counted(thread.waiting_messages.len() as u64, "message")) "."
                    }
                } @else if customer.pause.is_some() {
                    p.note.wait { "The customer is paused. Only your replies go out." }
                }
                @if !thread.earlier_page_token.is_empty() { a href=(other_page(&thread.earlier_page_token)) { "Earlier" } }
                div.history tabindex="0" role="group" aria-label="Thread" {
                    ol { @for (index, one) in thread.entries.iter().enumerate() { (entry(one, index, &conversation, &clock)) } }
                }
            }
            @if is_latest {
                (composer::form(forms, &thread, &conversation, &clock, rejected))
            } @else {
                a href=(other_page("")) { "Back to the latest" }
            }
        }
        (about(&customer, &thread, &timeline.entries, &clock))
    })
}

fn entry(entry: &pb::ThreadEntry, index: usize, conversation: &pb::Conversation, clock: &Clock) -> Markup {
    let kind = entry.r#type.as_str();
    let author = html! { bdi { (entry.author) } };
    let journey = html! { "Journey " a href=(Address::journey(&entry.author)) { (author) } };
    html! {
        li data-type=(kind) {
            small {
                @match kind {
                    "received" => { bdi { (name(conversation)) } " · " (entry.channel_type) @if entry.automatic { " · automatic" } },
                    "sent" => { (journey) " · " (entry.channel_type) },
                    "reply" => { (author) " · " (entry.channel_type) },
                    "note" => { (author) " · note for the team" },
                    "handed_over" => { (journey) " handed this over to " b { bdi { (entry.text) } } },
                    "taken" => { (author) " took this over" },
                    _ => { (author) " " (kind) " this" @if !entry.text.is_empty() { ": " bdi { (entry.text) } } },
                }
                " · " (clock.full(entry.time)) " " (labels(&entry.labels))
            }
            @if matches!(kind, "received" | "sent" | "reply" | "note") {
                div.bubble {
                    @if !entry.subject.is_empty() { p dir="auto" { b { (entry.subject) } } }
                    p dir="auto" { (entry.text) }
                    @if kind == "received" && entry.text.is_empty() { small { "No text has arrived, perhaps only an attachment." } }
                    @if !entry.full_text.is_empty() {
                        details id={ "quoted-" (index) } { summary { "Show quoted text" } p dir="auto" { (entry.full_text) } }
                    }
                    @if let Some(message) = &entry.message {
                        a href=(Address::message(&message.customer_id, &message.id)) { "Show the message" }
                        " " (fate::pill(message)) " " small { (fate::reason(message)) }
                    }
                }
            }
        }
    }
}

fn about(customer: &pb::Customer, thread: &pb::Thread, timeline: &[pb::TimelineEntry], clock: &Clock) -> Markup {
    let events = timeline.iter().filter_map(|entry| Some((entry.time, entry.event.as_ref()?)));
    let events = events.filter(|(_, event)| {
        event.r#type() == pb::EventType::Track
            && event.name != baton_model::event::MESSAGE_RECEIVED
            && !event.name.starts_with("Conversation ")
    });
    html! {
        aside #about data-region aria-label="Customer" {
            section.sheet {
                div.apart { h2 { "Customer" } a href=(Address::customer(&customer.customer_id)) { "Timeline" } }
                dl {
                    @for route in &thread.routes { dt { bdi { (route.channel) } } dd { bdi { (route.address) } } }
                    dt { "Local time" } dd { (clock.now(customer.time)) }
                    @if !customer.segments.is_empty() {
                        dt { "Segments" } dd { @for one in &customer.segments { bdi { (one.segment) } " " } }
                    }
                }
                (fields(&object(thread.payload.as_ref(), "")))
                p.onward { a href=(Address::contact(&customer.customer_id)) { "Correct an address, or unsubscribe" } }
            }
            section.sheet {
                h2 { "Latest events" }
                @for (time, event) in events.take(EVENTS_SHOWN) {
                    div.item {
                        p { bdi { (event.name) } " " small { (clock.full(time)) } }
                        (fields(&object(event.properties.as_ref(), &event.properties_json).into_iter().take(3).collect()))
                    }
                }
            }
            (side::waiting(customer, clock))
        }
    }
}
