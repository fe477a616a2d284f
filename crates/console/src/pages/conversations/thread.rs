//! One conversation: its messages, its owner and its customer.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{RejectedForm, composer, labels, name};
use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::message_status;
use crate::components::text::{count_with_noun, fields, object};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::customer::sidebar;

const EVENTS_SHOWN: usize = 5;

/// Renders the thread. `agent` is the user's name as a conversation owner. The forms get no live updates, so they keep
/// a revision that the user has certainly seen.
pub(super) async fn show(
    context: PageContext<'_>,
    agent: &str,
    rejected: Option<&RejectedForm<'_>>,
) -> Result<Html, ConsoleError> {
    let PageContext { visitor, page } = context;
    let id = page.get("customer");
    let request =
        pb::GetConversationRequest { workspace: 0, customer_id: id.to_owned(), page_token: page.get_owned("earlier") };
    let thread = visitor.api.conversations().get(request).await?.into_inner();
    let customer = visitor.api.customer(id).await?;
    let timeline = visitor
        .api
        .customers()
        .timeline(pb::TimelineRequest { customer_id: id.to_owned(), ..Default::default() })
        .await?
        .into_inner();
    let segments = visitor.api.documents("Segment").await?;
    let conversation = thread.conversation.clone().unwrap_or_default();
    let clock = TimeFormatter::for_customer(&customer);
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
                @if is_latest { (composer::buttons(context, &thread, &conversation, agent)) }
            }
            div #entries data-region {
                @if is_paused {
                    p.note.wait {
                        b { "Only transactional messages go out until this is closed. " }
                        "Waiting: " (count_with_noun(thread.waiting_messages.len() as u64, "message")) "."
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
                (composer::form(context, &thread, &conversation, &clock, rejected))
            } @else {
                a href=(other_page("")) { "Back to the latest" }
            }
        }
        (customer_summary(&customer, &thread, &timeline.entries, &segments, &clock))
    })
}

fn entry(entry: &pb::ThreadEntry, index: usize, conversation: &pb::Conversation, clock: &TimeFormatter) -> Html {
    let kind = entry.r#type.as_str();
    let author = html! { bdi { (entry.author) } };
    let journey = html! { "Journey " a href=(PageUrl::journey(&entry.author)) { (author) } };
    html! {
        li data-type=(kind) {
            small {
                @match kind {
                    "received" if !entry.unverified_address.is_empty() => {
                        bdi { (entry.unverified_address) } " " span.pill.wait { "unverified" } " · " (entry.channel_type)
                    },
                    "received" => { bdi { (name(conversation)) } " · " (entry.channel_type) @if entry.automatic { " · automatic" } },
                    "sent" => { (journey) " · " (entry.channel_type) },
                    "reply" => {
                        (author) " · " (entry.channel_type)
                        @if !entry.unverified_address.is_empty() { " to " bdi { (entry.unverified_address) } }
                    },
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
                    @for file in &entry.attachments { p { small { "Attachment, not stored: " bdi { (file) } } } }
                    @if kind == "received" && entry.text.is_empty() && entry.attachments.is_empty() { small { "No text has arrived." } }
                    @if kind == "received" && !entry.unverified_address.is_empty() {
                        p { small { "This is not the customer's address. They may have forwarded our email to someone else." } }
                    }
                    @if !entry.full_text.is_empty() {
                        details id={ "quoted-" (index) } { summary { "Show quoted text" } p dir="auto" { (entry.full_text) } }
                    }
                    @if let Some(message) = &entry.message {
                        a href=(PageUrl::message(&message.customer_id, &message.id)) { "Show the message" }
                        " " (message_status::pill(message)) " " small { (message_status::reason(message)) }
                    }
                }
            }
        }
    }
}

fn customer_summary(
    customer: &pb::Customer,
    thread: &pb::Thread,
    timeline: &[pb::TimelineEntry],
    segments: &[pb::Definition],
    clock: &TimeFormatter,
) -> Html {
    let events = timeline.iter().filter_map(|entry| Some((entry.time, entry.event.as_ref()?)));
    let events = events.filter(|(_, event)| {
        event.r#type() == pb::EventType::Track
            && !event.name.ends_with(baton_model::event::MESSAGE_RECEIVED)
            && !event.name.starts_with("Conversation ")
    });
    html! {
        aside #about data-region aria-label="Customer" {
            section.sheet {
                div.apart { h2 { "Customer" } a href=(PageUrl::customer(&customer.customer_id)) { "Timeline" } }
                dl {
                    @for route in &thread.routes { dt { bdi { (route.channel) } } dd { bdi { (route.address) } } }
                    dt { "Local time" } dd { (clock.now(customer.time)) }
                    @if !customer.segments.is_empty() {
                        dt { "Segments" }
                        dd { @for one in &customer.segments { p { bdi { (display_name(segments, "Segment", &one.segment)) } } } }
                    }
                }
                (fields(&object(thread.payload.as_ref(), "")))
                p.onward { a href=(PageUrl::contact(&customer.customer_id)) { "Correct an address, or unsubscribe" } }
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
            (sidebar::pending_messages(customer, clock))
        }
    }
}
