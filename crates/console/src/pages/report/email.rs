//! The message of a broadcast as a recipient would get it today, with the rank of each of its most clicked links.

mod anchors;

use axum::http::header::CONTENT_SECURITY_POLICY;
use axum::response::{self, IntoResponse, Response};
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use tonic::Status;

use self::anchors::{Anchor, anchors, with_ranks};
use super::links::RANKED_MAX;
use crate::api::ConsoleApi;
use crate::editor::preview::{PREVIEW_CSP, SAMPLE_ID};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::visitor::ConsoleVisitor;

/// Draws the `data-rank` of a link as a badge in its corner.
const RANK_STYLE: &str = "<style>a[data-rank] { position: relative } a[data-rank]:has(img) { display: block } \
    a[data-rank]::after { content: attr(data-rank); position: absolute; top: -12px; right: -18px; width: 22px; \
    border-radius: 50%; background: #3553c9; color: #fff; font: 600 12px/22px system-ui, sans-serif; \
    text-align: center; box-shadow: 0 0 0 2px #fff } a[data-rank]:has(img)::after { top: 6px; right: 6px }</style>";

pub(super) struct MessagePreview {
    /// The URL of its HTML, without ranks.
    address: PageUrl,
    message: pb::TemplatePreview,
    anchors: Vec<Anchor>,
}

impl MessagePreview {
    /// Returns `None` if the message cannot be rendered any more, for example because its template was deleted.
    pub(super) async fn load(
        api: &ConsoleApi,
        journey: &pb::Journey,
        step: Option<&pb::JourneyStep>,
        figures: &pb::Figures,
    ) -> Option<Self> {
        let step = step?;
        let mut address = PageUrl::new("ranked")
            .with("template", &step.template)
            .with("customer", figures.recipient_ids.first().map_or("", String::as_str));
        if journey.state != "deleted" {
            address = address.with("journey", &journey.id).with("step", &step.id);
        }
        let message = preview(api, &address).await.ok()?;
        Some(Self { anchors: anchors(&message.html), address, message })
    }

    pub(super) fn is_email(&self) -> bool {
        self.message.is_mail
    }

    /// Returns the text of the first link that has this name in the statistics, and has a text.
    pub(super) fn link_text(&self, name: &str) -> Option<&str> {
        let found = self.anchors.iter().find(|anchor| anchor.name == name && !anchor.text.is_empty());
        found.map(|anchor| anchor.text.as_str())
    }

    /// Renders the message. `links` begins with the most clicked.
    pub(super) fn render(&self, links: &[pb::Count]) -> Html {
        let pb::TemplatePreview { subject, from, text, html, .. } = &self.message;
        let ranked = links.iter().zip(1..=RANKED_MAX);
        let address =
            ranked.fold(self.address.clone(), |address, (link, rank)| address.with(&rank.to_string(), &link.name));
        html! { div.envelope {
            div {
                b { bdi { (if subject.is_empty() { "Message" } else { subject }) } }
                @if !from.is_empty() { p.hint { bdi { (from) } } }
            }
            @if html.is_empty() { p.typed dir="auto" { (text) } }
            @else { div.frame { iframe sandbox src=(address) title="The email, with the rank of each link" {} } }
        } }
    }
}

/// The HTML of the email, for its frame. The URL names the link of each rank.
pub(crate) async fn ranked_html(visitor: &ConsoleVisitor, address: &PageUrl) -> Result<Response, ConsoleError> {
    let html = preview(&visitor.api, address).await?.html;
    let ranked = with_ranks(&html, |name| (1..=RANKED_MAX).find(|rank| address.get(&rank.to_string()) == name));
    Ok(([(CONTENT_SECURITY_POLICY, PREVIEW_CSP)], response::Html(ranked + RANK_STYLE)).into_response())
}

/// Returns the first message step of a variant, or of the journey if `split` is empty.
pub(super) fn first_message<'j>(journey: &'j pb::Journey, split: &str, variant: &str) -> Option<&'j pb::JourneyStep> {
    let mut ways = journey.steps.iter().filter(|step| step.id == split).flat_map(|step| &step.ways);
    let start = ways.find(|way| way.when == variant).map(|way| &way.to);
    let mut steps = journey.steps.iter().skip_while(|step| start.is_some_and(|start| step.id != *start));
    steps.find(|step| step.kind == "message")
}

async fn preview(api: &ConsoleApi, address: &PageUrl) -> Result<pb::TemplatePreview, Status> {
    let sample_customer = address.get("customer").is_empty();
    let request = pb::PreviewTemplateRequest {
        customer_id: if sample_customer { SAMPLE_ID.to_owned() } else { address.get_owned("customer") },
        sample_customer,
        template: address.get_owned("template"),
        journey: address.get_owned("journey"),
        step: address.get_owned("step"),
        ..Default::default()
    };
    Ok(api.definitions().preview_template(request).await?.into_inner())
}
