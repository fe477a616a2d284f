//! The details of one step: its statistics, its message, why messages were not sent, and example customers.

use baton_wire::pb::v1 as pb;
use maud::{Html, html};

use super::JourneyView;
use super::list::name;
use crate::api::ConsoleApi;
use crate::components::stats::{counts, customers, reasons};
use crate::components::text::{number, percent, spaced};
use crate::page_url::PageUrl;

pub(super) async fn detail(api: &ConsoleApi, view: &JourneyView<'_>, step: &pb::JourneyStep) -> Html {
    let journey = &view.journey.id;
    let row = view.step_stats(&step.id);
    let is_message = step.kind == "message";
    let preview = if is_message {
        message_preview(api, view.journey, step, row).await
    } else {
        html! {}
    };
    let now = [
        ("outcome unknown", row.unknown),
        ("waiting now", row.waiting),
        ("waiting for approval", row.asking),
        ("waiting for a place", row.queued),
        ("stuck", row.stuck),
        ("waiting for a provider", row.underway),
        ("failed deliveries", row.dead),
    ];
    let reported = [
        ("delivered", row.delivered),
        ("opened", row.opened),
        ("clicked", row.clicked),
        ("replied", row.replied),
        ("undelivered", row.undelivered),
        ("bounced", row.bounced),
        ("unsubscribed", row.unsubscribed),
        ("complained", row.complained),
    ];
    let edges = row.left.iter().map(|edge| {
        (format!("{} → {}", spaced(&edge.name), if edge.to.is_empty() { "the end" } else { &edge.to }), edge.clone())
    });
    let ends = row.exited.iter().map(|end| (format!("exited: {}", spaced(&end.name)), end.clone()));
    html! {
        section.sheet {
            div.apart { h2 { bdi { (name(step)) } } a href=(view.page.clone().with("step", "")) { "Close" } }
            p.soft { bdi { (step.summary) } }
            dl.onward {
                dt { "entered" } dd.num { (number(row.entered)) }
                @if is_message { dt { "decided" } dd.num { (number(row.decided)) } dt { "sent" } dd.num { (number(row.sent)) } }
                @for (what, count) in reported {
                    @if count > 0 {
                        dt { (what) }
                        dd.num { span.soft { (percent(count, row.sent)) " · " } (number(count)) }
                    }
                }
                @for (what, count) in now { @if count > 0 { dt { (what) } dd.num { (number(count)) } } }
            }
            @if is_message && view.journey.state != "deleted" {
                p.onward {
                    a.button href=(PageUrl::new("audience").with("journey", journey).with("step", &step.id)) {
                        "Who would get this?"
                    }
                }
            }
        }
        (preview)
        (counts("Not sent, by reason", journey, reasons(&row.not_sent)))
        (counts("Deferred now, by reason", journey, reasons(&row.held_now)))
        (counts("Deferred so far, by reason", journey, reasons(&row.held)))
        (counts("How customers left this step", journey, edges.chain(ends)))
        @if !row.customer_ids.is_empty() { section.sheet { h2 { "Recent customers" } (customers(journey, &row.customer_ids)) } }
    }
}

/// Renders the message as an earlier recipient would get it today, or else its template.
async fn message_preview(api: &ConsoleApi, journey: &pb::Journey, step: &pb::JourneyStep, row: &pb::Figures) -> Html {
    let mut shown = None;
    if let Some(customer_id) = row.recipient_ids.first().cloned() {
        let template = step.template.clone();
        let journey = journey.id.clone();
        let step = step.id.clone();
        let request = pb::PreviewTemplateRequest {
            customer_id: customer_id.clone(),
            template,
            journey,
            step,
            ..Default::default()
        };
        shown = api.definitions().preview_template(request).await.ok().map(|preview| {
            let pb::TemplatePreview { subject, text, .. } = preview.into_inner();
            html! {
                div.letter dir="auto" { @if !subject.is_empty() { p { b { (subject) } } } p.typed { (text) } }
                p.soft {
                    "As it would be sent to " a href=(PageUrl::customer(&customer_id)) { bdi { (customer_id) } }
                    " today."
                }
            }
        });
    }
    if shown.is_none() {
        shown = api
            .document("Template", &step.template, 0)
            .await
            .ok()
            .map(|template| html! { p.letter.typed { code { (template.text) } } });
    }
    html! {
        section.sheet {
            @if let Some(shown) = shown {
                h2 { "Template " a href=(PageUrl::editor("Template", &step.template)) { bdi { (step.template) } } }
                (shown)
            } @else {
                h2 { "Template " bdi { (step.template) } }
            }
        }
    }
}
