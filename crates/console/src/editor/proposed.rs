//! A proposed broadcast as its approver needs to see it: when it goes out, to whom, and what it says.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tonic::Status;

use super::draft::Draft;
use super::preview::{self, Sample};
use super::{broadcast, graph, panels, split};
use crate::address::Address;
use crate::api::Api;
use crate::problem::Problem;

/// A shared template can be in every broadcast, and each that is shown counts all customers.
const UNCHANGED_MAX: usize = 3;

/// The changes of a proposal, and the broadcasts that they affect as these are published.
pub(crate) async fn with_broadcasts(
    api: &Api,
    details: &pb::ProposalDetails,
) -> Result<Vec<pb::DocumentChange>, Status> {
    let mut changes = details.changes.clone();
    for message in details.messages.iter().filter(|message| message.step.is_empty()) {
        let name = format!("Journey/{}", message.journey);
        if changes.len() < details.changes.len() + UNCHANGED_MAX && changes.iter().all(|change| change.name != name) {
            let text = api.document("Journey", &message.journey, 0).await?.text;
            changes.push(pb::DocumentChange { name, text, ..Default::default() });
        }
    }
    Ok(changes)
}

/// Empty if the proposal has no broadcast. `page` is the proposal's.
pub(crate) async fn broadcasts(api: &Api, page: &Address, changes: &[pb::DocumentChange]) -> Markup {
    html! { @for change in changes { @if let Some(time) = broadcast::time(&change.text) {
        @let draft = Draft::of_changes(changes, &change.name);
        @let panel = Address::of("panel").with("proposal", page.get("id")).with("doc", &change.name);
        section.sheet {
            h2 { "Broadcast " bdi { (split(&change.name).1) } }
            p.lead { (broadcast::outlook(api, &change.name, &time, changes).await) }
            p { "Audience: " bdi { (broadcast::audience(&change.text)) } }
        }
        (messages(api, page, &draft).await)
        (panels::place(&panel.with("show", "conflicts")))
    } } }
}

async fn messages(api: &Api, page: &Address, draft: &Draft) -> Markup {
    let journey = draft.tree(&draft.main).unwrap_or_default();
    let sample = Sample::choose(api, page).await;
    let mut shown = Vec::new();
    if let Some(customer) = &sample.customer {
        for index in broadcast::messages(&journey) {
            let of = Address::of("preview")
                .with("proposal", page.get("id"))
                .with("customer", &customer.customer_id)
                .with("template", split(&broadcast::template(&journey, index)).1)
                .with("journey", graph::id(&journey))
                .with("step", graph::id(&journey["steps"][index]));
            shown.push(match api.definitions().preview_template(preview::request(draft, &of)).await {
                Ok(rendered) => preview::message(rendered.get_ref(), &of, ""),
                Err(status) => Problem::from(status).told(),
            });
        }
    }
    html! { section.sheet.fields {
        h2 { "Preview" }
        form.sample action=(Address::of("proposal")) {
            input type="hidden" name="id" value=(page.get("id"));
            (sample.input("as", "Preview as"))
            button { "Show" }
        }
        @for (message, letter) in shown.iter().zip('A'..) { @if shown.len() > 1 { h3 { "Message " (letter) } } div { (message) } }
    } }
}
