//! Adds one customer, or records the consent of a known one. Each is an import of one contact, so neither undoes an
//! opt-out or starts a journey.

use axum::http::StatusCode;
use baton_files::contacts::NewContact;
use baton_wire::pb::v1::{self as pb, ContactChange};
use maud::{Html, html};
use sha2::{Digest, Sha256};

use super::tagging::split_tags;
use super::{list_url, panel_heading};
use crate::actions::FormAction;
use crate::api::display_name;
use crate::components::forms::{PageContext, RejectedForm, document_select};
use crate::components::text::object;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::PageResponse;
use crate::visitor::ConsoleVisitor;

const TERMS: &str = "This undoes no opt-out, and starts no journey.";

pub(super) fn show(
    context: PageContext<'_>,
    documents: &[pb::Definition],
    rejected: Option<&RejectedForm<'_>>,
) -> Html {
    let blank = PageUrl::new("");
    let typed = rejected.map_or(&blank, |rejected| rejected.form);
    let topic = only_id(documents, "Topic").map_or("marketing", |id| display_name(documents, "Topic", id));
    let inputs = html! {
        label { "Email" input type="email" name="email" value=(typed.get("email")) required autofocus autocomplete="off" placeholder="name@example.com"; }
        div.twins { @for (name, label) in [("first_name", "First name"), ("last_name", "Last name")] {
            label { (label) input name=(name) value=(typed.get(name)) maxlength="200" autocomplete="off"; }
        } }
        label { "Tags" input name="tags" value=(typed.get("tags")) list="tags" maxlength="200" autocomplete="off" placeholder="VIP, wholesale"; }
        @if documents.iter().any(|document| document.kind == "Purpose") {
            label.tick {
                input type="checkbox" name="agreed" value="1" checked[!typed.get("agreed").is_empty()];
                span { "They agreed to " bdi { (topic) } " by email" br; span.hint { (TERMS) } }
            }
            (consent_inputs(documents, typed))
        } @else {
            p.hint { "To record their consent, first " a href=(PageUrl::new("start")) { "name your list" } "." }
        }
        div.acts.parted { a.button href=(list_url(context.page)) { "Cancel" } button.primary { "Add" } }
    };
    let request = context.visitor.api.node.wall_now().to_string();
    html! {
        (panel_heading(context.page, "Add a customer", &html! {}))
        @if let Some(rejected) = rejected { (rejected.problem.alert()) }
        (context.form(FormAction::AddCustomer, &[("request", &request)], &inputs))
        (context.unless_allowed(FormAction::AddCustomer, "You need the author or operator role to add customers."))
    }
}

/// Renders the button that records the consent of a customer who has neither agreed nor opted out.
pub(super) fn subscribe_form(
    context: PageContext<'_>,
    about: &[(&str, &str)],
    documents: &[pb::Definition],
    rejected: Option<&RejectedForm<'_>>,
) -> Html {
    let blank = PageUrl::new("");
    let inputs = html! {
        p.hint { "Do this only if they have agreed to marketing email. " (TERMS) }
        (consent_inputs(documents, rejected.map_or(&blank, |rejected| rejected.form)))
    };
    html! { @if documents.iter().any(|document| document.kind == "Purpose") {
        (context.confirmed(FormAction::Subscribe, about, "Subscribe", &inputs))
    } }
}

/// Asks for the topic and the purpose only where there is a choice.
fn consent_inputs(documents: &[pb::Definition], typed: &PageUrl) -> Html {
    html! {
        @for (name, kind, label) in [("topic", "Topic", "Subscribe them to"), ("purpose", "Purpose", "They consented to")] {
            @if let Some(id) = only_id(documents, kind) { input type="hidden" name=(name) value=(id); }
            @else if documents.iter().any(|document| document.kind == kind) {
                label { (label) (document_select(name, documents, kind, typed.get(name))) }
            }
        }
        label { "Where they agreed" input name="source" value=(typed.get("source")) maxlength="200" placeholder="The list at the till"; }
    }
}

fn only_id<'d>(documents: &'d [pb::Definition], kind: &str) -> Option<&'d str> {
    let mut ids = documents.iter().filter(|document| document.kind == kind).map(|document| document.id.as_str());
    ids.next().filter(|_| ids.next().is_none())
}

pub(crate) async fn submit(
    context: PageContext<'_>,
    form: &PageUrl,
    action: FormAction,
) -> Result<PageResponse, ConsoleError> {
    let result = match action {
        FormAction::Subscribe => subscribe(context.visitor, form).await,
        _ => {
            import(context.visitor, request(context.visitor, form, form.get("email"), !form.get("agreed").is_empty()))
                .await
        }
    };
    let result = match result {
        Ok(result) => result,
        Err(problem) => return super::show(context, Some(RejectedForm { form, problem })).await,
    };
    let page = list_url(context.page).with("edit", &result.customer_id);
    let is_known = action == FormAction::AddCustomer && result.change() != ContactChange::Created;
    Ok(PageResponse::Redirect(if is_known { page.with("known", "1") } else { page.with("done", action.name()) }))
}

/// The contact has no id, because an id would claim that the address is verified to be this customer's. A dry run
/// shows whether the address leads to them.
async fn subscribe(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<pb::ContactResult, ConsoleError> {
    let customer = visitor.api.customer(form.get("customer")).await?;
    let traits = object(customer.traits.as_ref(), &customer.traits_json);
    let email = traits.get("email").and_then(serde_json::Value::as_str).unwrap_or_default();
    let mut request = request(visitor, form, email, true);
    for contact in &mut request.contacts {
        contact.create_only = false;
        contact.update_only = true;
    }
    let preview = visitor.api.contacts().import(pb::ImportContactsRequest { dry_run: true, ..request.clone() }).await?;
    if preview.get_ref().results.iter().any(|result| result.customer_id != customer.customer_id) {
        let advice = "The address is shared or not verified. Merge the customers who have it, or let them sign up.";
        return Err(ConsoleError::new(StatusCode::BAD_REQUEST, advice));
    }
    import(visitor, request).await
}

fn request(visitor: &ConsoleVisitor, form: &PageUrl, email: &str, is_subscribed: bool) -> pb::ImportContactsRequest {
    let chosen = |name| Vec::from_iter(Some(form.get_owned(name)).filter(|id| is_subscribed && !id.is_empty()));
    let names = ["first_name", "last_name"].map(|name| (name, form.get(name).trim()));
    let names = names.into_iter().filter(|(_, text)| !text.is_empty());
    let contact = NewContact {
        email: email.to_owned(),
        traits: names.map(|(name, text)| (name.to_owned(), text.into())).collect(),
        tags: split_tags(form.get("tags")),
        is_subscribed,
        purposes: chosen("purpose"),
        topics: chosen("topic"),
        source: form.get_owned("source"),
    };
    // The Back button restores a form with the same `request`, but the user may then enter another address.
    contact.into_request(&visitor.name, &hex::encode(&Sha256::digest([form.get("request"), email].concat())[..8]))
}

async fn import(
    visitor: &ConsoleVisitor,
    request: pb::ImportContactsRequest,
) -> Result<pb::ContactResult, ConsoleError> {
    let result = visitor.api.contacts().import(request).await?.into_inner().results.pop().unwrap_or_default();
    if result.problem.is_empty() {
        return Ok(result);
    }
    Err(ConsoleError::new(StatusCode::BAD_REQUEST, &result.problem).with_progress("Nothing has changed"))
}
