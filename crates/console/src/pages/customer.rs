//! One customer: their timeline, beside their current state.

pub(crate) mod contact;
pub(super) mod merge;
pub(super) mod sidebar;
mod timeline;

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::message_status;
use crate::components::text::number;
use crate::error::ConsoleError;
use crate::frame;
use crate::page_url::PageUrl;
pub(super) use timeline::describe_decision;

/// The timeline entries on one page. A message takes three or more.
const TIMELINE_PAGE_SIZE: i32 = 150;

/// The timeline shows the current status of this many of the newest messages. For older ones it shows only the
/// decision.
const MESSAGES_MAX: i32 = 200;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let page = context.page;
    let id = context.page.get("id");
    let mut customers = api.customers();
    let mut sends = api.messages();
    let customer_id = id.to_owned();
    let page_token = page.get_owned("before");
    let (customer, timeline, messages, documents) = futures::try_join!(
        api.customer(id),
        customers.timeline(pb::TimelineRequest {
            customer_id,
            page_size: TIMELINE_PAGE_SIZE,
            page_token,
            ..Default::default()
        }),
        sends.list(pb::ListMessagesRequest {
            customer_id: id.to_owned(),
            page_size: MESSAGES_MAX,
            ..Default::default()
        }),
        api.documents(""),
    )?;
    let timeline = timeline.into_inner();
    let clock = TimeFormatter::for_customer(&customer);
    let here = page.clone().with("done", "");
    let shows_all = !page.get("all").is_empty();
    let view = timeline::TimelineView {
        customer: id,
        messages: &messages.get_ref().messages,
        documents: &documents,
        clock: &clock,
        shows_all,
    };
    let body = html! {
        div #holds data-region {
            (suspension_notice(context, &customer, &clock))
            @if let Some(message) = contact::failures(view.messages).into_iter().find(|message| message.category != "marketing") {
                div.note.bad {
                    p {
                        b {
                            "The message " bdi { (message.template) } " of " (clock.full(message.decide_time))
                            " did not arrive. "
                        }
                        (message_status::pill(message))
                    }
                    a href=(PageUrl::contact(id)) { "Check the address" }
                }
            }
        }
        div.with-side {
            section #life data-region aria-label="Timeline" {
                p.switches {
                    @if !page.get("before").is_empty() { a href=(here.clone().with("before", "")) { "Newest" } }
                    a href=(here.clone().with("all", if shows_all { "" } else { "1" })) {
                        (if shows_all { "Show less" } else { "Show every step and attempt" })
                    }
                    a href=(PageUrl::new("messages").with("customer", id)) { "All messages" }
                }
                (view.render(&timeline.entries))
                @if !timeline.next_page_token.is_empty() { a.button href=(here.with("before", &timeline.next_page_token)) { "Earlier" } }
            }
            (sidebar::show(context, &customer, &clock, &documents))
        }
    };
    Ok(tab_page(page, &customer, body).live())
}

/// One of a customer's tabs.
fn tab_page(page: &PageUrl, customer: &pb::Customer, body: Html) -> ConsolePage {
    let id = page.get("id");
    let clock = TimeFormatter::for_customer(customer);
    let is_contact = page.page == "contact";
    let tabs = frame::tabs([
        ("Timeline", PageUrl::customer(id), !is_contact),
        ("Contact and privacy", PageUrl::contact(id), is_contact),
    ]);
    let about = html! { p.soft { @if !customer.name.is_empty() { code { bdi { (id) } } " · " } (clock.now(customer.time)) " in " (customer.zone) } };
    let title = if customer.name.is_empty() { id } else { &customer.name };
    ConsolePage { subtitle: about, tabs, ..ConsolePage::new(NavSection::Customers, title, body) }
}

/// Renders a notice if the customer is paused, or parked after repeated processing failures.
fn suspension_notice(context: PageContext<'_>, customer: &pb::Customer, clock: &TimeFormatter) -> Html {
    let resume = |label| context.button(FormAction::Resume, &[("customer", &customer.customer_id)], label);
    html! {
        @if let Some(parking) = &customer.parking {
            div.note.bad {
                p {
                    b { "Parked" } " since " (clock.full(parking.since)) ": processing failed repeatedly. "
                    "To find the cause, search the node logs for " code { (parking.dead_letter) } ". "
                    @if parking.stored_events > 0 { "Events waiting: " (number(parking.stored_events)) "." }
                }
                (resume("Try again"))
            }
        } @else if let Some(pause) = &customer.pause {
            div.note.wait {
                p {
                    b { "Paused" } " by " bdi { (pause.by) } " since " (clock.full(pause.since))
                    @if pause.until.is_some() { " until " (clock.full(pause.until)) } ": " bdi { (pause.reason) }
                }
                (resume("Resume"))
            }
        }
    }
}
