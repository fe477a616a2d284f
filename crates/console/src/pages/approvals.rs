//! The pending approvals: questions from journey steps that a person must decide. Hand-overs are left to the
//! conversations.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::Value;

use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, document_options, filter_select};
use crate::components::scan::customer_link;
use crate::components::text::{fields, object};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

const PAGE_SIZE: i32 = 25;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let page = context.page;
    let mut approvals = context.visitor.api.approvals();
    let who = page.get_owned("who");
    let journey = page.get_owned("journey");
    let page_token = page.get_owned("from");
    let is_narrowed = [&who, &journey, &page_token].iter().any(|text| !text.is_empty());
    let request = pb::ListApprovalsRequest {
        workspace: 0,
        who,
        journey,
        page_size: PAGE_SIZE,
        page_token,
        skip_hand_overs: true,
    };
    let (listed, journeys) = futures::try_join!(approvals.list(request), api.documents("Journey"))?;
    let pb::ListApprovalsResponse { approvals, next_page_token } = listed.into_inner();
    let body = html! {
        form.filters action=(PageUrl::new("approvals")) {
            (filter_select(page, "journey", "Journey", document_options(&journeys, "Journey")))
            label { "Assignee" input name="who" value=(page.get("who")); }
            button { "Show" }
        }
        (context.unless_allowed(FormAction::Approve, "You need the approver role to approve or reject."))
        // No live updates: if the cards moved under the pointer, the user could decide the wrong one.
        @for approval in &approvals { (card(context, approval, &journeys)) }
        @if approvals.is_empty() {
            div.sheet.empty {
                h2 { "No pending approvals" }
                @if is_narrowed { p { a href=(PageUrl::new("approvals")) { "Show all approvals" } } }
                @else { p {
                    "Requests appear here when a customer reaches an " code { "approval" } " or " code { "recommend" }
                    " step. Hand-overs are under " a href=(PageUrl::new("conversations")) { "Conversations" } "."
                } }
            }
        }
        @if !next_page_token.is_empty() { a.button href=(page.clone().with("done", "").with("from", &next_page_token)) { "Next" } }
    };
    Ok(ConsolePage::new(NavSection::Approvals, "Approvals", body)
        .subtitle("Requests from journeys that need a decision."))
}

fn card(context: PageContext<'_>, approval: &pb::Approval, journeys: &[pb::Definition]) -> Html {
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
        button formaction=(PageUrl::new(FormAction::Reject.name())) { "Reject" }
    };
    html! {
        article.sheet.approval {
            h2 { bdi { (approval.step) } " in " bdi { (display_name(journeys, "Journey", &approval.journey)) } }
            p { "Customer " (customer_link(&approval.customer_id, "")) ", assigned to " b { bdi { (approval.who) } } }
            p.soft {
                "Requested on " (TimeFormatter::UTC.full(approval.ask_time))
                @if approval.expire_time.is_some() {
                    ". Without a decision, the journey continues on " (TimeFormatter::UTC.full(approval.expire_time))
                }
            }
            (fields(&shown))
            (context.form(FormAction::Approve, &[("customer", &approval.customer_id), ("id", &approval.id)], &inputs))
        }
    }
}
