//! A proposed broadcast as its approver needs to see it: when it goes out, to whom, and what it says.

use baton_wire::pb::v1 as pb;
use maud::{Markup, html};
use tonic::Status;

use super::draft::EditorDraft;
use super::preview::{self, PreviewCustomer};
use super::{broadcast, graph, panels, split_name};
use crate::api::ConsoleApi;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

/// The most unchanged broadcasts to show. A shared template can affect every broadcast, and showing one counts all
/// customers.
const UNCHANGED_MAX: usize = 3;

/// Returns the changes of a proposal, plus the published versions of the broadcasts that they affect.
pub(crate) async fn with_broadcasts(
    api: &ConsoleApi,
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

/// Renders the broadcasts of a proposal, if it has any. `page` is the proposal's URL.
pub(crate) async fn broadcasts(api: &ConsoleApi, page: &PageUrl, changes: &[pb::DocumentChange]) -> Markup {
    html! { @for change in changes { @if let Some(time) = broadcast::time(&change.text) {
        @let draft = EditorDraft::from_changes(changes, &change.name);
        @let panel = PageUrl::new("panel").with("proposal", page.get("id")).with("doc", &change.name);
        section.sheet {
            h2 { "Broadcast " bdi { (split_name(&change.name).1) } }
            p.lead { (broadcast::describe_publish_effect(api, &change.name, &time, changes).await) }
            p { "Audience: " bdi { (broadcast::audience(&change.text)) } }
        }
        (messages(api, page, &draft).await)
        (panels::lazy_panel(&panel.with("show", "conflicts")))
    } } }
}

async fn messages(api: &ConsoleApi, page: &PageUrl, draft: &EditorDraft) -> Markup {
    let journey = draft.tree(&draft.main).unwrap_or_default();
    let sample = PreviewCustomer::choose(api, page).await;
    let mut shown = Vec::new();
    if let Some(customer) = &sample.customer {
        for index in broadcast::messages(&journey) {
            let of = PageUrl::new("preview")
                .with("proposal", page.get("id"))
                .with("customer", &customer.customer_id)
                .with("template", split_name(&broadcast::template(&journey, index)).1)
                .with("journey", graph::id(&journey))
                .with("step", graph::id(&journey["steps"][index]));
            shown.push(match api.definitions().preview_template(preview::request(draft, &of)).await {
                Ok(rendered) => preview::message(rendered.get_ref(), &of, ""),
                Err(status) => ConsoleError::from(status).alert(),
            });
        }
    }
    html! { section.sheet.fields {
        h2 { "Preview" }
        form.sample action=(PageUrl::new("proposal")) {
            input type="hidden" name="id" value=(page.get("id"));
            (sample.input("as", "Preview as"))
            button { "Show" }
        }
        @for (message, letter) in shown.iter().zip('A'..) { @if shown.len() > 1 { h3 { "Message " (letter) } } div { (message) } }
    } }
}
