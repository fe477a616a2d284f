//! The panel that edits one customer: their name, addresses, tags and details.

use axum::http::StatusCode;
use baton_model::permission::EmailState;
use baton_model::profile::ALL_TOPICS;
use baton_model::tags::TAGS_TRAIT;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::update_contact_request::Change;
use maud::{Html, html};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use tonic::Status;

use super::details::{TraitInputs, changed_text, changed_traits, original_text};
use super::tagging::split_tags;
use super::{add, find_exact, list_url, panel_heading, status};
use crate::actions::FormAction;
use crate::components::clock::TimeFormatter;
use crate::components::forms::{PageContext, RejectedForm, input_name, inputs_of_kind};
use crate::components::text::object;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::PageResponse;
use crate::visitor::ConsoleVisitor;

/// The kind of the inputs that remove a tag.
const UNTAG: &str = "untag";

/// The status of the error that asks whether two customers are to share an address.
const ADDRESS_IS_TAKEN: StatusCode = StatusCode::CONFLICT;

pub(super) fn show(
    context: PageContext<'_>,
    customer: &pb::Customer,
    documents: &[pb::Definition],
    rejected: Option<&RejectedForm<'_>>,
) -> Html {
    let id = &customer.customer_id;
    let traits = object(customer.traits.as_ref(), &customer.traits_json);
    let email = traits.get("email").and_then(Value::as_str);
    let title = Some(customer.name.as_str()).filter(|name| !name.is_empty()).or(email).unwrap_or(id);
    let request = context.visitor.api.node.wall_now().to_string();
    let about = [("customer", id.as_str()), ("request", &request)];
    let rejected_of = |action: FormAction| rejected.filter(|rejected| rejected.form.page == action.name());
    let inputs = inputs(context.page, &traits, rejected_of(FormAction::EditCustomer));
    let email_status = customer.email_status.as_ref();
    html! {
        (panel_heading(context.page, title, &html! { a href=(PageUrl::customer(id)) { "Timeline and messages" } }))
        @if let Some(rejected) = rejected { (rejected.problem.alert()) }
        @if !context.page.get("known").is_empty() {
            p.note.wait role="status" { "This customer has or had that address, so no one was added and nothing has changed." }
        }
        div.parted {
            div.record {
                p { (status::pill(email_status)) }
                @match status::state(email_status) {
                    Some(EmailState::Subscribed) => (unsubscribe_form(context, &about)),
                    Some(EmailState::NotSubscribed) => (add::subscribe_form(context, &about, documents, rejected_of(FormAction::Subscribe))),
                    _ => {},
                }
            }
            (status::explanation(email_status, &TimeFormatter::for_customer(customer)))
        }
        @if context.visitor.may_call(FormAction::EditCustomer.method()) {
            (context.form(FormAction::EditCustomer, &about, &inputs))
        } @else {
            p.soft { "You need the approver or operator role to edit and tag customers." }
            fieldset.act disabled { (inputs) }
        }
    }
}

fn unsubscribe_form(context: PageContext<'_>, about: &[(&str, &str)]) -> Html {
    let terms = html! { p.hint { "This ends all marketing, on every channel. Only the customer can undo it." } };
    let fields = [about, &[("what", "topic"), ("value", ALL_TOPICS)]].concat();
    context.with_reason(FormAction::Unsubscribe, &fields, "Unsubscribe", &terms)
}

fn inputs(page: &PageUrl, traits: &Map<String, Value>, rejected: Option<&RejectedForm<'_>>) -> Html {
    let form = rejected.map(|rejected| rejected.form);
    let typed = |name: &str| form.map_or("", |form| form.get(name));
    let inputs = TraitInputs { traits, typed: form };
    let tags = match traits.get(TAGS_TRAIT) {
        Some(Value::Array(tags)) => tags.as_slice(),
        single => single.map_or_default(std::slice::from_ref),
    };
    let has_new_address =
        form.is_some_and(|form| ["email", "phone"].iter().any(|name| changed_text(form, name).is_some()));
    let is_taken = rejected.is_some_and(|rejected| rejected.problem.status() == ADDRESS_IS_TAKEN);
    html! {
        (inputs.names())
        (inputs.input("email", "Email"))
        div.twins { (inputs.input("phone", "Phone")) (inputs.time_zone()) }
        div #address-reason.asked[has_new_address] {
            label { "Reason for replacing an address" input name="reason" value=(typed("reason")) maxlength="250"; }
            p.hint { "The audit log keeps it, so do not name the person. Opt-outs also apply to the new address." }
        }
        @if is_taken { label.tick { input type="checkbox" name="shared" value="1"; "Use the address for both customers" } }
        h3.parted { "Tags" }
        div.words {
            @for tag in tags.iter().map(|tag| tag.as_str().map_or_else(|| tag.to_string(), str::to_owned)) {
                @let name = input_name(UNTAG, &tag);
                label.word {
                    bdi { (tag) }
                    input type="checkbox" name=(name) value="1" checked[!typed(&name).is_empty()] aria-label={ "Remove " (tag) };
                }
            }
            input name="tags" value=(typed("tags")) list="tags" placeholder="Add a tag" aria-label="Add a tag" autocomplete="off";
        }
        h3.parted { "Details" }
        (inputs.details())
        div.acts.parted { a.button href=(list_url(page)) { "Cancel" } button.primary { "Save" } }
    }
}

pub(crate) async fn submit(context: PageContext<'_>, form: &PageUrl) -> Result<PageResponse, ConsoleError> {
    match save(context.visitor, form).await {
        Ok(()) => {
            let page = list_url(context.page).with("edit", form.get("customer"));
            Ok(PageResponse::Redirect(page.with("done", FormAction::EditCustomer.name())))
        }
        Err(problem) => super::show(context, Some(RejectedForm { form, problem })).await,
    }
}

/// Addresses are changed first, because the API refuses a new country while the phone number depends on the old one.
async fn save(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<(), ConsoleError> {
    let customer = visitor.api.customer(form.get("customer")).await?;
    let id = &customer.customer_id;
    // The form's values were meant for the customer as they were before.
    if id != form.get("customer") {
        let advice = "This customer has just been merged into another. Check the values, and save again.";
        return Err(ConsoleError::new(StatusCode::BAD_REQUEST, advice));
    }
    let traits = changed_traits(&visitor.api, form, &object(customer.traits.as_ref(), &customer.traits_json)).await?;
    let mut changes = Vec::new();
    for (name, change) in [("email", Change::Email as fn(String) -> Change), ("phone", Change::Phone)] {
        if let Some(address) = changed_text(form, name) {
            changes.push((change(address.to_owned()), check_address(visitor, form, name, address).await?));
        }
    }
    let add_tags = split_tags(form.get("tags"));
    let remove_tags: Vec<_> = inputs_of_kind(form, UNTAG).map(|(tag, _)| tag).collect();
    if !traits.is_empty() || !add_tags.is_empty() || !remove_tags.is_empty() {
        let traits_json = Value::Object(traits).to_string();
        changes.push((Change::Edit(pb::ProfileEdit { traits_json, add_tags, remove_tags }), ""));
    }
    for (index, (change, reason)) in changes.into_iter().enumerate() {
        let result = update(visitor, form, id, change, reason).await.map_err(ConsoleError::from);
        result.map_err(|problem| {
            if index == 0 { problem } else { problem.with_progress("A new address is saved, but the rest is not") }
        })?;
    }
    Ok(())
}

/// Checks that an address may be changed, and returns the reason for the audit log.
async fn check_address<'f>(
    visitor: &ConsoleVisitor,
    form: &'f PageUrl,
    name: &str,
    address: &str,
) -> Result<&'f str, ConsoleError> {
    let invalid = |advice| Err(ConsoleError::new(StatusCode::BAD_REQUEST, advice));
    let reason = match form.get("reason").trim() {
        _ if address.is_empty() => {
            return invalid("An address cannot be removed here. To stop marketing, unsubscribe the customer.");
        }
        "" if original_text(form, name).is_empty() => "the customer had no such address",
        "" => return invalid("Enter a reason for replacing the address, such as a ticket number."),
        reason => reason,
    };
    let holders = if form.get("shared").is_empty() { find_exact(&visitor.api, address).await? } else { Vec::new() };
    let Some(other) = holders.iter().find(|holder| *holder != form.get("customer")) else { return Ok(reason) };
    let advice = format!(
        "Customer `{other}` already has `{address}`. If they are the same person, merge them instead. Otherwise one \
         person would get the other’s messages."
    );
    Err(ConsoleError::new(ADDRESS_IS_TAKEN, &advice))
}

/// Makes one change. Its id derives from the form and the change, so a form that is sent twice takes effect once.
pub(super) async fn update(
    visitor: &ConsoleVisitor,
    form: &PageUrl,
    customer: &str,
    change: Change,
    reason: &str,
) -> Result<(), Status> {
    let mut content = form.get("request").as_bytes().to_vec();
    change.encode(&mut content);
    let request = pb::UpdateContactRequest {
        workspace: 0,
        customer_id: customer.to_owned(),
        by: visitor.name.clone(),
        reason: reason.to_owned(),
        request_id: hex::encode(&Sha256::digest(content)[..16]),
        change: Some(change),
    };
    visitor.api.customers().update_contact(request).await.map(drop)
}
