//! The preview of a merge, and the form that confirms it. Showing this page changes nothing.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::{Map, Value};
use tonic::Code;

use super::sidebar::consents_and_subscriptions;
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::scan::customer_link;
use crate::components::text::{fields, object, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::explain::decisions;
use crate::pages::{ConsolePage, NavSection};

/// The traits that are listed as addresses.
const ADDRESSES: [&str; 2] = ["email", "phone"];

pub(in crate::pages) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let visitor = context.visitor;
    let from = context.page.get("from").trim();
    let customer = visitor.api.customer(context.page.get("customer")).await?;
    let id = customer.customer_id.as_str();
    let clock = TimeFormatter::for_customer(&customer);
    let body = if visitor.may_call(FormAction::Merge.method()) {
        let request = pb::MergeCustomersRequest {
            workspace: 0,
            customer_id: id.to_owned(),
            from_customer_id: from.to_owned(),
            by: visitor.name.clone(),
            // The API requires a reason for a dry run too, but does not store it.
            reason: "preview".to_owned(),
            dry_run: true,
        };
        let response = visitor.api.customers().merge(request).await;
        let shown = match response {
            Ok(response) => outcome(context, response.get_ref(), from, &clock),
            Err(status) if matches!(status.code(), Code::NotFound | Code::InvalidArgument) => {
                ConsoleError::from(status).alert()
            }
            Err(status) => return Err(status.into()),
        };
        html! { form.filters action=(PageUrl::new("merge")) { (inputs(id, from)) } (shown) }
    } else {
        html! { p.note.now { "You need the approver or operator role to merge customers." } }
    };
    let about = html! { p.soft { "Into " (customer_link(id, &customer.name)) " · times in " (customer.zone) } };
    Ok(ConsolePage { subtitle: about, ..ConsolePage::new(NavSection::Customers, "Merge customers", body) })
}

/// The button on a customer's page, which asks for the other id.
pub(super) fn merge_button(context: PageContext<'_>, id: &str) -> Html {
    html! {
        @if context.visitor.may_call(FormAction::Merge.method()) {
            details.ask {
                summary.button { "Merge…" }
                form.act action=(PageUrl::new("merge")) {
                    p.soft {
                        "Merge another customer into this one. This cannot be undone, so you see a preview first."
                    }
                    (inputs(id, ""))
                }
            }
        }
    }
}

fn inputs(id: &str, from: &str) -> Html {
    html! {
        input type="hidden" name="customer" value=(id);
        label { "ID of the other customer" input name="from" value=(from) required; }
        button { "Preview" }
    }
}

fn outcome(context: PageContext<'_>, response: &pb::MergeCustomersResponse, from: &str, clock: &TimeFormatter) -> Html {
    match (response.state.as_str(), &response.customer) {
        ("preview", Some(merged)) => html! {
            p.lead {
                "Nothing has changed yet. "
                "This is the customer that would result, with any decisions that the merge would cause."
            }
            div.with-side {
                div { (result(merged, clock)) (decisions(&merged.customer_id, &response.decisions, &[], clock)) }
                aside.sheet aria-label="Confirmation" { (confirmation(context, &merged.customer_id, from)) }
            }
        },
        ("merged", _) => html! { p.note.good { "Both IDs already belong to this customer." } },
        ("in_progress", _) => html! { p.note.wait { "This merge has begun, and will complete by itself." } },
        _ => html! {
            p.note.bad role="alert" {
                "These customers cannot be merged (" code { (response.reason) } "): " (prose(&response.message)) "."
            }
        },
    }
}

/// The customer as the merge would leave them.
fn result(merged: &pb::Customer, clock: &TimeFormatter) -> Html {
    let (addresses, traits): (Map<String, Value>, Map<String, Value>) =
        object(merged.traits.as_ref(), &merged.traits_json)
            .into_iter()
            .partition(|(name, _)| ADDRESSES.contains(&name.as_str()));
    html! {
        section.sheet {
            h2 { "Addresses" }
            @if addresses.is_empty() { p.soft { "No email address or phone number." } }
            (fields(&addresses))
            @for device in &merged.devices {
                p.onward.apart {
                    span { "Push device " bdi { (device.r#type) } }
                    span.soft { "last seen " (clock.full(device.seen_time)) }
                }
            }
        }
        section.sheet {
            h2 { "Profile" }
            @if traits.is_empty() { p.soft { "No other traits." } }
            (fields(&traits))
        }
        (consents_and_subscriptions(merged, clock, &[]))
        section.sheet {
            h2 { "Journeys" }
            @if merged.enrolments.is_empty() { p.soft { "Not in any journey." } }
            @for one in &merged.enrolments {
                div.item {
                    p { b { bdi { (one.journey) } } " " code.soft { bdi { (one.key) } } }
                    p.soft { "At step " bdi { (one.step) } }
                }
            }
        }
    }
}

fn confirmation(context: PageContext<'_>, id: &str, from: &str) -> Html {
    let reversed = PageUrl::new("merge").with("customer", from).with("from", id);
    let reason = html! {
        div.stacked { label { "Reason" input name="reason" required maxlength="250"; } button.primary { "Merge" } }
    };
    html! {
        p.note.wait {
            b { "A merge cannot be undone." } " The data of " (customer_link(from, "")) " moves to " (customer_link(id, ""))
            ", and both IDs then lead to that customer. Make sure that they are the same person."
        }
        (context.form(FormAction::Merge, &[("customer", id), ("from", from)], &reason))
        p.onward { a href=(reversed) { "Preview the merge in the other direction" } }
    }
}
