//! How a customer is contacted, and what a support agent can change about it. Only the customer can undo an opt-out or
//! a complaint.

use baton_model::profile::ALL_TOPICS;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::update_contact_request::Change;
use futures::future::try_join_all;
use maud::{Html, html};
use serde_json::Value;
use sha2::{Digest, Sha256};
use tonic::{Code, Status};

use super::{MESSAGES_MAX, merge, suspension_notice, tab_page};
use crate::actions::{FormAction, send_again};
use crate::api::{ConsoleApi, display_name};
use crate::components::clock::TimeFormatter;
use crate::components::forms::PageContext;
use crate::components::message_status;
use crate::components::scan::customer_link;
use crate::components::text::{object, prose};
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::customers::find_exact;
use crate::pages::{ConsolePage, NavSection, PageResponse};
use crate::visitor::ConsoleVisitor;

/// The trait of each address, its label, and the types of channel that use it.
const ADDRESSES: [(&str, &str, &[&str]); 2] =
    [("email", "email address", &["email"]), ("phone", "phone number", &["sms", "whatsapp"])];

/// The page lists only the newest failures.
const FAILURES_MAX: usize = 10;

/// An older message is probably out of date, so a correction sends it again only if the agent ticks it.
const RECENT_SECONDS: i64 = 7 * 86_400;

struct ContactPage<'c> {
    forms: PageContext<'c>,
    customer: &'c pb::Customer,
    clock: TimeFormatter,
    /// Differs each time that the page is shown, so that only a form that is sent twice counts as a repetition.
    request_id: String,
}

pub(in crate::pages) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let id = context.page.get("id");
    let mut sends = context.visitor.api.messages();
    let listed = sends.list(pb::ListMessagesRequest {
        customer_id: id.to_owned(),
        page_size: MESSAGES_MAX,
        ..Default::default()
    });
    let (customer, messages, purposes, topics, channels) = futures::try_join!(
        api.customer(id),
        listed,
        api.documents("Purpose"),
        documents_of_kind(api, "Topic"),
        documents_of_kind(api, "Channel")
    )?;
    let contact = ContactPage {
        forms: context,
        customer: &customer,
        clock: TimeFormatter::for_customer(&customer),
        request_id: api.node.wall_now().to_string(),
    };
    let failed = failures(&messages.get_ref().messages);
    let mut addresses = Vec::new();
    for (name, label, types) in ADDRESSES {
        let uses_it = |id: &str| {
            channels.iter().any(|channel| channel["id"] == id && types.iter().any(|kind| channel["type"] == *kind))
        };
        let missed = failed
            .iter()
            .find(|message| uses_it(&message.channel) && message.category != "marketing" && remedy(message).is_some());
        addresses.push(contact.address(name, label, types, missed.copied()).await?);
    }
    let body = html! {
        (suspension_notice(context, &customer, &contact.clock))
        div.with-side {
            div {
                section #addresses.sheet { h2 { "Addresses" } @for address in addresses { (address) } }
                @if !failed.is_empty() { section.sheet { h2 { "Failed messages" } @for message in failed { (contact.failure(message)) } } }
                (contact.subscriptions(&topics, &purposes))
            }
            aside aria-label="Identity and personal data" { (contact.identity()) }
        }
    };
    Ok(tab_page(context.page, &customer, body))
}

pub(crate) async fn perform(
    visitor: &ConsoleVisitor,
    form: &PageUrl,
    action: FormAction,
) -> Result<PageResponse, ConsoleError> {
    let [customer_id, reason, value] = ["customer", "reason", "value"].map(|name| form.get_owned(name));
    let by = visitor.name.clone();
    let back = Some(PageUrl::parse_local(form.get("back"))).filter(|back| back.page == "customers");
    let mut next = back.unwrap_or_else(|| PageUrl::contact(&customer_id)).with("done", action.name());
    // The Back button restores a form with the same `request`, but the user may then enter a different value.
    let id = hex::encode(&Sha256::digest([form.get("request"), &value].concat())[..16]);
    if action == FormAction::LiftSuppression {
        let request = pb::LiftSuppressionRequest {
            address: value,
            cause: "bounce".to_owned(),
            by,
            reason,
            customer_id,
            id,
            ..Default::default()
        };
        visitor.api.suppressions().lift(request).await?;
        return Ok(PageResponse::Redirect(next));
    }
    if action == FormAction::CorrectAddress && form.get("shared").is_empty() {
        let mut others = find_exact(&visitor.api, value.trim()).await?;
        others.retain(|other| *other != customer_id);
        if !others.is_empty() {
            return Ok(PageResponse::Page(shared_address(visitor, form, &others)));
        }
    }
    let change = Some(match form.get("what") {
        "email" => Change::Email(value),
        "phone" => Change::Phone(value),
        "topic" => Change::Unsubscribe(value),
        _ => Change::Withdraw(value),
    });
    let request = pb::UpdateContactRequest { workspace: 0, customer_id, by, reason, request_id: id.clone(), change };
    visitor.api.customers().update_contact(request).await?;
    if let Some(resend_action) = FormAction::from_name(form.get("again")) {
        let sent = send_again(visitor, &form.clone().with("request", &id), resend_action).await;
        let sent = sent.map_err(|problem| {
            problem.with_progress("the address is corrected, but sending the message again failed")
        })?;
        next = sent.map_or(next, |message| message.with("done", resend_action.name()));
    }
    Ok(PageResponse::Redirect(next))
}

/// Renders a confirmation page for an address that other customers already have.
fn shared_address(visitor: &ConsoleVisitor, form: &PageUrl, others: &[String]) -> ConsolePage {
    let back = PageUrl::contact(form.get("customer"));
    let confirmed = form.clone().with("shared", "1");
    let fields: Vec<_> = confirmed.fields().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    let buttons = html! { div.acts { button { "Use it for both" } a.button href=(back) { "Cancel" } } };
    let body = html! { section.sheet.fields {
        p { "Nothing has changed yet. " b { bdi { (form.get("value")) } } " belongs to:" }
        ul.plain { @for other in others { li { (customer_link(other, "")) } } }
        p {
            "If they are the same person, merge them instead. Otherwise one person would get the other’s messages. \
             This customer’s opt-outs would stay with the address, even if you change it back."
        }
        (PageContext { visitor, page: &back }.form(FormAction::CorrectAddress, &fields, &buttons))
    } };
    ConsolePage::new(NavSection::Customers, "Another customer has this address", body)
}

/// Renders the result of an erasure that has left other customers with the same address.
pub(crate) fn remaining_after_erasure(others: &[String]) -> ConsolePage {
    let body = html! { section.sheet.fields {
        p { "These customers have the same address, and remain. Erase them too if they are the same person." }
        ul.plain { @for other in others { li { (customer_link(other, "")) } } }
    } };
    ConsolePage::new(NavSection::Customers, "The customer was erased", body)
}

/// The messages that did not arrive and were not sent again, newest first.
pub(super) fn failures(messages: &[pb::Message]) -> Vec<&pb::Message> {
    let is_open = |message: &&pb::Message| {
        let is_lost_receipt = message.state == "dropped"
            && message.category == "transactional"
            && message.resend_of.is_empty()
            && matches!(message.reason.as_str(), "suppression_list" | "unreachable");
        (remedy(message).is_some() || is_lost_receipt)
            && messages.iter().all(|other| other.resend_of != message.id || !was_attempted(other))
    };
    messages.iter().filter(is_open).take(FAILURES_MAX).collect()
}

fn was_attempted(message: &pb::Message) -> bool {
    message_status::may_arrive(message) || remedy(message).is_some()
}

fn remedy(message: &pb::Message) -> Option<FormAction> {
    match message_status::name_and_tone(message).0 {
        _ if matches!(message.state.as_str(), "failed" | "render_error" | "dead") => Some(FormAction::Retry),
        "bounced" | "undelivered" => Some(FormAction::Resend),
        _ => None,
    }
}

async fn documents_of_kind(api: &ConsoleApi, kind: &str) -> Result<Vec<Value>, Status> {
    try_join_all(api.ids(kind).await?.iter().map(|id| api.document_json(kind, id))).await
}

impl ContactPage<'_> {
    fn action_form(&self, action: FormAction, about: &[(&str, &str)], label: &str, more: &Html) -> Html {
        self.forms.with_reason(
            action,
            &[about, &[("customer", &self.customer.customer_id), ("request", &self.request_id)]].concat(),
            label,
            more,
        )
    }

    /// The active entries of the suppression list for an address.
    async fn suppressions(&self, address: &str) -> Result<Vec<pb::Suppression>, Status> {
        // An empty filter would list all addresses.
        if address.trim().is_empty() {
            return Ok(Vec::new());
        }
        let request = pb::ListSuppressionsRequest { address: address.to_owned(), ..Default::default() };
        match self.forms.visitor.api.suppressions().list(request).await {
            Ok(listed) => Ok(listed.into_inner().suppressions),
            Err(status) if matches!(status.code(), Code::InvalidArgument | Code::FailedPrecondition) => Ok(Vec::new()),
            Err(status) => Err(status),
        }
    }

    /// The opt-outs that the customer made under former addresses for these types of channel.
    async fn former_opt_outs(&self, types: &[&str]) -> Result<Vec<pb::Suppression>, Status> {
        let mut opt_outs = Vec::new();
        for former in
            self.customer.former_addresses.iter().filter(|former| types.contains(&former.channel_type.as_str()))
        {
            let end = former.end_time.unwrap_or_default().seconds;
            let entries = self.suppressions(&former.address).await?.into_iter();
            opt_outs.extend(
                entries.filter(|entry| entry.cause != "bounce" && entry.time.unwrap_or_default().seconds <= end),
            );
        }
        Ok(opt_outs)
    }

    async fn address(
        &self,
        name: &str,
        label: &str,
        types: &[&str],
        missed: Option<&pb::Message>,
    ) -> Result<Html, Status> {
        let traits = object(self.customer.traits.as_ref(), &self.customer.traits_json);
        let address =
            traits.get(name).map_or_default(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
        let entries = self.suppressions(&address).await?;
        let former_opt_outs = self.former_opt_outs(types).await?;
        let inputs = html! {
            label { "New " (label) input name="value" value=(address) required; }
            @if let Some((message, action)) = missed.and_then(|message| Some((message, remedy(message)?))) {
                input type="hidden" name="id" value=(message.id);
                @let age = self.customer.time.unwrap_or_default().seconds - message.decide_time.unwrap_or_default().seconds;
                label.tick {
                    input type="checkbox" name="again" value=(action.name()) checked[age <= RECENT_SECONDS];
                    span { "Send " bdi { (message.template) } " of " (self.clock.full(message.decide_time)) " again" }
                }
            }
            @if entries.iter().any(|entry| entry.cause != "bounce") {
                p.note.wait {
                    "The opt-outs above will also apply to the new " (label)
                    ". A complaint will stop only marketing there."
                }
            }
            p.hint { "If your own systems send the old " (label) " again, it replaces this one." }
        };
        let lifting = html! { p.hint { "Lift it only if the address works again. Repeated bounces harm the delivery of all your messages." } };
        Ok(html! { div.record {
            div {
                @if address.is_empty() { p.soft { "No " (label) } } @else { p { b { bdi { (address) } } } }
                @for entry in &entries { p.hint {
                    span.pill.bad { (entry.cause) } " "
                    (entry.channel_type) ", " bdi { (entry.scope) } " · " (self.clock.full(entry.time)) " "
                    bdi { (entry.detail) }
                    @if !matches!(entry.cause.as_str(), "bounce" | "manual") { " · Only the customer can undo this." }
                } }
                @for entry in &former_opt_outs { p.hint {
                    span.pill.bad { (entry.cause) } " at the former address " bdi { (entry.address) } " · " (self.clock.full(entry.time))
                    " · It stops " bdi { (if entry.scope == "everything" { "marketing" } else { &entry.scope }) }
                    ", unless the customer has subscribed again since."
                } }
            }
            @if entries.iter().any(|entry| entry.cause == "bounce") {
                (self.action_form(FormAction::LiftSuppression, &[("value", &address)], "Lift the bounce", &lifting))
            }
            (self.action_form(FormAction::CorrectAddress, &[("what", name)], &format!("Correct the {label}"), &inputs))
        } })
    }

    fn failure(&self, message: &pb::Message) -> Html {
        html! { div.record {
            div {
                p {
                    a href=(PageUrl::message(&message.customer_id, &message.id)) { b { bdi { (message.template) } } }
                    " " (message_status::pill(message))
                }
                p.hint { bdi { (message.channel) } " · " (self.clock.full(message.decide_time)) " " (message_status::reason(message)) }
            }
            @if let Some(action) = remedy(message) { (self.action_form(action, &[("id", &message.id)], "Send again", &html! {})) }
            @else { p.hint { "The console cannot resend a dropped message. Ask an engineer to send its event again, with a new message id." } }
        } }
    }

    fn subscriptions(&self, topics: &[Value], purposes: &[pb::Definition]) -> Html {
        let final_word = html! { p.hint { "Only the customer can undo this." } };
        let everything = html! { p.hint { "This covers every channel, and future topics too. Receipts are still sent." } (final_word) };
        let row = |what, id: &str, name: &str, state: &str, details: &Html| {
            let is_on = !matches!(state, "unsubscribed" | "denied");
            html! { div.record {
                div {
                    p { b { bdi { (name) } } " " span.pill.good[matches!(state, "subscribed" | "granted")] { (state) } }
                    (details)
                }
                @if is_on {
                    (self.action_form(
                        FormAction::Unsubscribe,
                        &[("what", what), ("value", id)],
                        if what == "topic" { "Unsubscribe" } else { "Withdraw" },
                        &final_word,
                    ))
                }
            } }
        };
        html! { section #subscriptions.sheet {
            div.record {
                h2 { "Subscriptions and consent" }
                (self.action_form(
                    FormAction::Unsubscribe,
                    &[("what", "topic"), ("value", ALL_TOPICS)],
                    "Unsubscribe from all marketing",
                    &everything,
                ))
            }
            @if topics.is_empty() && self.customer.consents.is_empty() { p.soft { "There are no topics, and no consent is recorded." } }
            @for topic in topics {
                @let id = topic["id"].as_str().unwrap_or_default();
                @let (state, details) = self.topic_state(id);
                (row("topic", id, topic["name"].as_str().unwrap_or(id), state, &details))
            }
            @for consent in &self.customer.consents {
                (row(
                    "purpose",
                    &consent.subject,
                    &format!("Consent to {}", display_name(purposes, "Purpose", &consent.subject)),
                    &consent.value,
                    &self.origin(consent),
                ))
            }
        } }
    }

    fn origin(&self, stated: &pb::Statement) -> Html {
        html! { p.hint { (self.clock.full(stated.time)) " " bdi { (stated.source) } } }
    }

    /// Whether the topic's messages reach the customer, with the statement or the refusals behind that.
    fn topic_state(&self, id: &str) -> (&'static str, Html) {
        let permissions = &self.customer.permissions;
        let is_permitted = permissions.iter().any(|permission| permission.topics.iter().any(|topic| topic == id));
        let refusals: Vec<_> = permissions
            .iter()
            .filter_map(|it| Some((&it.channel, it.refused_topics.iter().find(|refused| refused.topic == id)?)))
            .filter(|(_, refused)| !is_permitted || refused.reason != "unreachable")
            .collect();
        let state = match (is_permitted, refusals.is_empty()) {
            (true, true) => "subscribed",
            (true, false) => "only on some channels",
            (false, false) if refusals.iter().all(|(_, refused)| refused.reason == "unsubscribed") => "unsubscribed",
            (false, _) => "unreachable",
        };
        let stated = [id, ALL_TOPICS].into_iter().find_map(|subject| {
            self.customer.subscriptions.iter().find(|stated| stated.subject == subject && stated.value == state)
        });
        let details = html! {
            @if let Some(stated) = stated { (self.origin(stated)) }
            @else if state == "subscribed" { p.hint { "By default" } }
            @else { @for (channel, refused) in refusals { p.hint { bdi { (channel) } ": " (prose(&refused.detail)) } } }
        };
        (state, details)
    }

    fn identity(&self) -> Html {
        let before_erasing = html! {
            p.soft { "This permanently deletes the customer and cannot be undone. The reason is kept, so do not name the person in it." }
            label { "Their addresses" select name="suppress" {
                option value="" { "keep only their opt-outs" }
                option value="1" { "suppress all messages" }
            } }
        };
        html! {
            section.sheet.fields {
                h2 { "Merged identities" }
                p { code { bdi { (self.customer.customer_id) } } " " span.pill.now { "primary" } }
                @for alias in &self.customer.aliases { p { code { bdi { (alias.customer_id) } } } }
                (merge::merge_button(self.forms, &self.customer.customer_id))
            }
            section.sheet.fields {
                h2 { "Personal data" }
                p.soft { "The profile, events and messages under all of these ids, with the reasons for each decision." }
                (self.action_form(FormAction::Export, &[], "Export", &html! {}))
                (self.action_form(FormAction::Erase, &[], "Erase", &before_erasing))
                (self.forms.unless_allowed(FormAction::Export, "You need the approver, operator or privacy role for the actions on this page."))
            }
        }
    }
}
