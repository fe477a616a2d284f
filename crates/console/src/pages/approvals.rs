//! What journeys ask people.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use serde_json::Value;

use super::{Page, Section};
use crate::acts::Act;
use crate::address::Address;
use crate::parts::clock::Clock;
use crate::parts::forms::{Forms, choice, plain};
use crate::parts::scan::who;
use crate::parts::text::{fields, object};
use crate::problem::Problem;

/// The questions of one page.
const QUESTIONS: i32 = 25;

pub(super) async fn show(forms: Forms<'_>) -> Result<Page, Problem> {
    let api = &forms.visitor.api;
    let page = forms.page;
    let mut approvals = forms.visitor.api.approvals();
    let who = page.owned("who");
    let journey = page.owned("journey");
    let page_token = page.owned("from");
    let is_narrowed = [&who, &journey, &page_token].iter().any(|text| !text.is_empty());
    let request = pb::ListApprovalsRequest { workspace: 0, who, journey, page_size: QUESTIONS, page_token };
    let (listed, journeys) = futures::try_join!(approvals.list(request), api.ids("Journey"))?;
    let pb::ListApprovalsResponse { approvals, next_page_token } = listed.into_inner();
    let body = html! {
        form.filters action=(Address::of("approvals")) {
            (choice(page, "journey", "Journey", plain(&journeys)))
            label { "Assignee" input name="who" value=(page.get("who")); }
            button { "Show" }
        }
        (forms.unless_allowed(Act::Approve, "You need the approver role to approve or reject."))
        // Not live: a card that moved under the pointer would be decided in place of another.
        @for approval in &approvals { (card(forms, approval)) }
        @if approvals.is_empty() {
            div.sheet.empty {
                h2 { "No pending approvals" }
                @if is_narrowed { p { a href=(Address::of("approvals")) { "Show all approvals" } } }
                @else { p {
                    "Requests appear here when a customer reaches an " code { "approval" } ", " code { "escalate" }
                    " or " code { "recommend" } " step."
                } }
            }
        }
        @if !next_page_token.is_empty() { a.button href=(page.clone().with("done", "").with("from", &next_page_token)) { "Next" } }
    };
    Ok(Page::new(Section::Approvals, "Approvals", body).about("Requests from journeys that need a decision."))
}

fn card(forms: Forms<'_>, approval: &pb::Approval) -> Markup {
    let shown = object(approval.show.as_ref(), "");
    let candidates = shown.get("candidates").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    let inputs = html! {
        @if candidates.clone().next().is_some() {
            label { "Choice" select name="choice" { @for candidate in candidates { option value=(candidate) { (candidate) } } } }
        }
        label { "Reason" input name="reason" maxlength="250"; }
        // The first button is the one that Enter presses, and it decides nothing.
        button disabled hidden {}
        button.primary { "Approve" }
        button formaction=(Address::of(Act::Reject.name())) { "Reject" }
    };
    html! {
        article.sheet.approval {
            h2 { bdi { (approval.step) } " in " bdi { (approval.journey) } }
            p { "Customer " (who(&approval.customer_id, "")) ", assigned to " b { bdi { (approval.who) } } }
            p.soft {
                "Requested on " (Clock::UTC.full(approval.ask_time))
                @if approval.expire_time.is_some() {
                    ". Without a decision, the journey continues on " (Clock::UTC.full(approval.expire_time))
                }
            }
            (fields(&shown))
            @if let Some(conversation) = &approval.conversation {
                p { bdi { (conversation.excerpt) } }
                p { a.button href=(Address::conversation(&approval.customer_id)) { "Open the conversation" } }
            }
            @if !approval.conversation.as_ref().is_some_and(|conversation| conversation.pauses) {
                (forms.of(Act::Approve, &[("customer", &approval.customer_id), ("id", &approval.id)], &inputs))
            }
        }
    }
}
