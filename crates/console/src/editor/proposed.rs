//! A proposed campaign as its approver needs to see it: when it goes out, to whom, and what it says.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use super::draft::EditorDraft;
use super::preview::PreviewCustomer;
use super::{broadcast, message_previews, panels, split_name};
use crate::api::ConsoleApi;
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

/// Renders the broadcasts of a proposal, and the messages of its other journeys. `page` is the proposal's URL.
pub(crate) async fn campaigns(api: &ConsoleApi, page: &PageUrl, changes: &[pb::DocumentChange]) -> Html {
    html! { @for change in changes.iter().filter(|change| split_name(&change.name).0 == "Journey") {
        @let time = broadcast::time(&change.text);
        @let draft = EditorDraft::from_changes(changes, &change.name);
        @let panel = PageUrl::new("panel").with("proposal", page.get("id")).with("doc", &change.name);
        @if let Some(time) = &time { section.sheet {
            h2 { "Broadcast " bdi { (draft.display_name("Journey", split_name(&change.name).1)) } }
            p.lead { (broadcast::describe_publish_effect(api, &change.name, time, changes).await) }
            p { "Audience: " bdi { (broadcast::audience(&change.text)) } }
        } }
        (messages(api, page, &draft).await)
        @if time.is_some() { (panels::lazy_panel(&panel.with("show", "conflicts"))) }
    } }
}

async fn messages(api: &ConsoleApi, page: &PageUrl, draft: &EditorDraft) -> Html {
    let sample = PreviewCustomer::choose(api, page).await;
    let customer = sample.customer.as_ref().map_or("", |customer| &customer.customer_id);
    let params = PageUrl::new("preview").with("proposal", page.get("id")).with("customer", customer);
    let previews = message_previews::render_all(api, draft, &params).await;
    html! { @if !previews.is_empty() { section.sheet.fields {
        h2 { "What they get" }
        form.sample action=(PageUrl::new("proposal")) {
            input type="hidden" name="id" value=(page.get("id"));
            (sample.input("as", "Preview as"))
            button { "Show" }
        }
        (message_previews::gallery(&previews, ""))
    } } }
}
