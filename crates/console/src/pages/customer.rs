//! One customer: their life, and beside it what holds now.

pub(crate) mod contact;
mod life;
pub(super) mod merge;
pub(super) mod side;

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::{Page, Section};
use crate::acts::Act;
use crate::address::Address;
use crate::frame;
use crate::parts::clock::Clock;
use crate::parts::fate;
use crate::parts::forms::Forms;
use crate::parts::text::number;
use crate::problem::Problem;
pub(super) use life::sentence;

/// The inputs of one page. A message takes three or more.
const INPUTS: i32 = 150;

/// The newest messages whose fate a life shows. Older ones show what was decided.
const MESSAGES: i32 = 200;

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let page = forms.page;
    let id = forms.page.get("id");
    let mut customers = api.customers();
    let mut sends = api.messages();
    let customer_id = id.to_owned();
    let page_token = page.owned("before");
    let (customer, timeline, messages, journeys, segments) = futures::try_join!(
        api.customer(id),
        customers.timeline(pb::TimelineRequest { customer_id, page_size: INPUTS, page_token, ..Default::default() }),
        sends.list(pb::ListMessagesRequest { customer_id: id.to_owned(), page_size: MESSAGES, ..Default::default() }),
        api.ids("Journey"),
        api.ids("Segment"),
    )?;
    let timeline = timeline.into_inner();
    let clock = Clock::of(&customer);
    let here = page.clone().with("done", "");
    let shows_all = !page.get("all").is_empty();
    let life = life::Life { customer: id, messages: &messages.get_ref().messages, clock: &clock, shows_all };
    let body = html! {
        div #holds data-region {
            (holds(forms, &customer, &clock))
            @if let Some(message) = contact::failures(life.messages).into_iter().find(|message| message.category != "marketing") {
                div.note.bad {
                    p { b { "The message " bdi { (message.template) } " of " (clock.full(message.decide_time)) " did not arrive. " } (fate::pill(message)) }
                    a href=(Address::contact(id)) { "Check the address" }
                }
            }
        }
        div.with-side {
            section #life data-region aria-label="Timeline" {
                p.switches {
                    @if !page.get("before").is_empty() { a href=(here.clone().with("before", "")) { "Newest" } }
                    a href=(here.clone().with("all", if shows_all { "" } else { "1" })) { (if shows_all { "Show less" } else { "Show every step and attempt" }) }
                    a href=(Address::of("messages").with("customer", id)) { "All messages" }
                }
                (life.of(&timeline.entries))
                @if !timeline.next_page_token.is_empty() { a.button href=(here.with("before", &timeline.next_page_token)) { "Earlier" } }
            }
            (side::show(forms, &customer, &clock, [&journeys, &segments]))
        }
    };
    Ok(framed(page, &customer, body).live())
}

/// One of a customer's tabs.
fn framed(page: &Address, customer: &pb::Customer, body: Markup) -> Page {
    let id = page.get("id");
    let clock = Clock::of(customer);
    let is_contact = page.page == "contact";
    let tabs = frame::tabs([
        ("Timeline", Address::customer(id), !is_contact),
        ("Contact and privacy", Address::contact(id), is_contact),
    ]);
    let about = html! { p.soft { @if !customer.name.is_empty() { code { bdi { (id) } } " · " } (clock.now(customer.time)) " in " (customer.zone) } };
    let title = if customer.name.is_empty() { id } else { &customer.name };
    Page { about, tabs, ..Page::new(Section::Customers, title, body) }
}

/// What keeps everything from happening.
fn holds(forms: Forms<'_>, customer: &pb::Customer, clock: &Clock) -> Markup {
    let resume = |label| forms.button(Act::Resume, &[("customer", &customer.customer_id)], label);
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
