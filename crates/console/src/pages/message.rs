//! One message: why it was or was not sent, its content, its delivery attempts, and the forms that send it again.

use baton_model::conversation::AGENT_REPLY_ID;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use maud::{Html, html};
use tonic::Status;

use super::explain::decisions;
use super::{ConsolePage, NavSection};
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::message_status;
use crate::components::scan::customer_link;
use crate::components::text::{fields, object, prose, spaced};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;

pub(super) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let customer_id = context.page.get_owned("customer");
    let id = context.page.get_owned("id");
    let mut customers = api.customers();
    let mut texts = api.messages();
    let mut sends = api.messages();
    let subject = Some(Subject::Message(id.clone()));
    let (customer, explained, content, others) = futures::join!(
        api.customer(&customer_id),
        customers.explain(pb::ExplainRequest { customer_id: customer_id.clone(), subject, ..Default::default() }),
        texts.get_content(pb::GetMessageContentRequest {
            workspace: 0,
            customer_id: customer_id.clone(),
            message_id: id.clone()
        }),
        sends.list(pb::ListMessagesRequest { customer_id: customer_id.clone(), ..Default::default() }),
    );
    let customer = customer?;
    let documents = api.documents("").await?;
    let explained = explained?.into_inner();
    let others = others?.into_inner().messages;
    let clock = TimeFormatter::for_customer(&customer);
    let message = explained.message.as_ref();
    let body = html! {
        div #fate data-region {
            p.lead { (prose(&explained.sentence)) }
            @if let Some(message) = message { (action_forms(context, message, &others)) }
        }
        div.with-side {
            div {
                section #text.sheet data-region { (text(context.page, content.as_ref().map(tonic::Response::get_ref))) }
                div #decisions data-region { (decisions(&customer_id, &explained.records, &documents, &clock)) }
            }
            aside #facts data-region aria-label="Details" { @if let Some(message) = message { (render_details(message, &others, &documents, &clock)) } }
        }
    };
    let about = html! {
        p.soft {
            @if let Some(message) = message { (message_status::pill(message)) " " }
            "to " (customer_link(&customer_id, &customer.name)) " · times in " (customer.zone)
        }
    };
    let title = message.map_or_else(
        || "Message".to_owned(),
        |message| format!("{} by {}", display_name(&documents, "Template", &message.template), message.channel),
    );
    Ok(ConsolePage { subtitle: about, is_live: true, ..ConsolePage::new(NavSection::Messages, &title, body) })
}

fn action_forms(context: PageContext<'_>, message: &pb::Message, others: &[pb::Message]) -> Html {
    // The request id changes only once there is a newer resend, so a second click sends nothing.
    let request = format!(
        "console after {}",
        others.iter().find(|other| !other.resend_of.is_empty()).map_or("", |newest| &newest.id)
    );
    let about = [("customer", message.customer_id.as_str()), ("id", &message.id), ("request", &request)];
    let retry = others.iter().find(|other| other.id == message.id).map_or("", |listed| &listed.retried_as);
    let is_retried = others.iter().any(|other| other.id == retry && message_status::may_arrive(other));
    let terms = html! { p.soft {
        "The message is sent to the customer’s current address. Consent and quiet hours apply; frequency caps do not."
    } };
    html! {
        div.acts {
            @match message.state.as_str() {
                "accepted" | "unknown" => (context.with_reason(FormAction::Resend, &about, "Resend", &terms)),
                "dead" => { (context.with_reason(FormAction::Retry, &about, "Retry", &html! {})) (context.button(FormAction::Drop, &about, "Drop")) },
                "failed" | "render_error" if !is_retried => {
                    (context.with_reason(FormAction::Retry, &about, "Retry", &html! {}))
                    p.soft { "A retry uses the customer’s current address and the published template, and runs all checks again." }
                },
                _ => {},
            }
            @if matches!(message_status::name_and_tone(message).0, "bounced" | "undelivered" | "failed") {
                a.button href=(PageUrl::contact(&message.customer_id)) { "Check the address" }
            }
        }
    }
}

fn text(page: &PageUrl, content: Result<&pb::MessageContent, &Status>) -> Html {
    let content = match content {
        Ok(content) => content,
        Err(status) => {
            let reason = status.message().trim_start_matches("message_id: ");
            return html! { h2 { "Content not available" } p.soft { (prose(reason)) } };
        }
    };
    let heads =
        [("From", &content.from), ("Reply to", &content.reply_to), ("To", &content.to), ("Subject", &content.subject)];
    let mail = PageUrl::new("mail").with("customer", page.get("customer")).with("id", page.get("id"));
    html! {
        h2 { (if content.attempt_time.is_some() { "Content" } else { "Preview with current data" }) }
        @if content.approximate { p { "This content was reconstructed from the customer's history, and may differ from what was sent." } }
        dl.heads {
            @for (name, value) in heads { @if !value.is_empty() { dt { (name) } dd { bdi.typed { (value) } } } }
            @for (name, value) in baton_wire::message::extra_lines(content.extras.as_ref()) { dt { (name) } dd { bdi { (value) } } }
        }
        @if !content.html.is_empty() { iframe sandbox src=(mail) title="HTML email, with remote images blocked" {} }
        @if !content.text.is_empty() { p.letter.typed dir="auto" { (content.text) } }
        @if let Some(held) = &content.held {
            p.onward {
                "Provider template " code { (held.name) } " in " (held.language)
                @for parameter in &held.parameters { " · " bdi { (parameter) } }
            }
        }
        (fields(&object(content.data.as_ref(), &content.data_json)))
    }
}

fn render_details(
    message: &pb::Message,
    others: &[pb::Message],
    documents: &[pb::Definition],
    clock: &TimeFormatter,
) -> Html {
    let times = [
        ("decided", message.decide_time),
        ("delivered", message.deliver_time),
        ("undelivered", message.undeliver_time),
        ("bounced", message.bounce_time),
        ("opened", message.open_time),
        ("clicked", message.click_time),
        ("replied", message.reply_time),
        ("unsubscribed", message.unsubscribe_time),
        ("complained", message.complaint_time),
    ];
    let customer = message.customer_id.as_str();
    let why = PageUrl::new("why").with("customer", &message.customer_id);
    let first = others.iter().find(|other| other.id == message.id).map_or("", |listed| &listed.resend_of);
    html! {
        section.sheet {
            h2 { "Message" }
            dl {
                @if message.journey == AGENT_REPLY_ID {
                    dt { "sent by" } dd { "an agent" }
                } @else {
                    dt { "journey" } dd { a href=(why.with("journey", &message.journey)) { bdi { (display_name(documents, "Journey", &message.journey)) } } }
                    dt { "step" } dd { a href=(PageUrl::journey(&message.journey).with("step", &message.step)) { bdi { (message.step) } } }
                }
                dt { "category" } dd { (message.category) }
                @for (name, at) in times { @if at.is_some() { dt { (name) } dd { (clock.full(at)) } } }
                @if !first.is_empty() { dt { "resend of" } dd { a href=(PageUrl::message(customer, first)) { "the original message" } } }
                @for resent in others.iter().filter(|other| other.resend_of == message.id) {
                    dt { "resent" } dd { a href=(PageUrl::message(customer, &resent.id)) { (clock.full(resent.decide_time)) } }
                }
                dt { "id" } dd { code { (message.id) } }
            }
        }
        @if !message.attempts.is_empty() {
            section.sheet {
                h2 { "Attempts" }
                @for attempt in &message.attempts {
                    div.item {
                        p.apart {
                            span { (spaced(&attempt.outcome)) @if attempt.times > 1 { ", " (attempt.times) " times" } }
                            span.soft { (clock.full(attempt.time)) }
                        }
                        p.soft { bdi { (attempt.provider) } " " bdi { (attempt.answer) } }
                    }
                }
            }
        }
    }
}
