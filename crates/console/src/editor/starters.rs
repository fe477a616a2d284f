//! Creates drafts from a starter (a built-in example), another journey, a proposal, or an earlier version.
//!
//! A starter's first document is the main one. The others are the templates of its message steps, in order.

use axum::http::StatusCode;
use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::{SourceText, yaml};
use baton_wire::pb::v1 as pb;
use maud::{Html, html};
use serde_json::{Value, json};

use super::comparison::PROPERTIES;
use super::defaults::{self, SMS};
use super::draft::{EditorDraft, path};
use super::{broadcast, copies, non_openers, split_name, subjects};
use crate::actions::{self, FormAction};
use crate::api::display_name;
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection, library};
use crate::visitor::ConsoleVisitor;

/// The first email of a broadcast, a step or a template, unless the author chooses another.
pub(super) const LETTER: &str = include_str!("starters/letter.yaml");

/// The same for a message without a subject and a design.
pub(super) const TEXT: &str = include_str!("starters/text.yaml");

/// The order event of the starters, which the company's own replaces.
const ORDER_EVENT: &str = "Order Completed";

/// The kind, label, description and documents of each starter.
pub(super) const STARTERS: [(&str, &str, &str, &str); 22] = [
    ("Journey", "Welcome", "Greets customers who join a segment.", include_str!("starters/welcome.yaml")),
    (
        "Journey",
        "Abandoned cart",
        "Reminds customers who do not order within four hours.",
        include_str!("starters/cart.yaml"),
    ),
    (
        "Journey",
        "Win-back",
        "Writes to customers 60 days after their last order.",
        include_str!("starters/win-back.yaml"),
    ),
    ("Journey", "Birthday", "Sends good wishes each year.", include_str!("starters/birthday.yaml")),
    ("Journey", "Receipt", "Confirms each order, and needs no consent.", include_str!("starters/receipt.yaml")),
    (
        "Journey",
        "Sign-up form",
        "A public form, and the email that confirms it.",
        include_str!("starters/sign-up.yaml"),
    ),
    ("Journey", "Blank", "Only an entry, for steps of your own.", include_str!("starters/blank.yaml")),
    ("Broadcast", "Letter", "Only text, in the look of your brand.", include_str!("starters/broadcast.yaml")),
    (
        "Broadcast",
        "One story",
        "An image, a text and a button.",
        concat!(include_str!("starters/broadcast.yaml"), "---\n", include_str!("starters/story.yaml")),
    ),
    (
        "Broadcast",
        "Digest",
        "Three short items.",
        concat!(include_str!("starters/broadcast.yaml"), "---\n", include_str!("starters/digest.yaml")),
    ),
    (
        "Broadcast",
        "SMS",
        "A text message, for customers who have agreed to those.",
        concat!(include_str!("starters/sms.yaml"), "---\n", include_str!("starters/text.yaml")),
    ),
    ("Segment", "Blank", "Customers who match your conditions.", "kind: Segment\nid: new\nrule:\n  all: []\n"),
    ("Template", "Letter", "Only text, in the look of your brand.", LETTER),
    ("Template", "One story", "An image, a text and a button.", include_str!("starters/story.yaml")),
    ("Template", "Plain text", "For SMS and other channels.", TEXT),
    (
        "Topic",
        "Topic",
        "Something that customers subscribe to.",
        "kind: Topic\nid: newsletter\ndefault: unsubscribed\n",
    ),
    (
        "Purpose",
        "Purpose",
        "Something that customers consent to.",
        "kind: Purpose\nid: marketing\nlegal_basis: consent\n",
    ),
    ("Channel", "Channel", "Email, SMS or another way to reach customers.", "kind: Channel\nid: email\ntype: email\n"),
    ("Policy", "Frequency cap", "Limits how many messages a customer gets.", include_str!("starters/cap.yaml")),
    ("Policy", "Quiet hours", "Defers messages at night.", include_str!("starters/quiet-hours.yaml")),
    ("Brand", "Brand", "The look of emails and pages.", "kind: Brand\nid: default\nname: \"\"\n"),
    ("Revenue", "Revenue", "What counts as an order.", include_str!("starters/revenue.yaml")),
];

/// The segment that the "First steps" page publishes, and that starters use.
pub(crate) const SUBSCRIBERS: &str = "subscribers";

/// The longest name of a new draft. It leaves room for the ids of templates and experiments that begin with the name.
pub(crate) const NAME_CHARS_MAX: usize = 60;

pub(crate) async fn show(context: PageContext<'_>) -> Result<ConsolePage, ConsoleError> {
    let api = &context.visitor.api;
    let kind =
        STARTERS.iter().find(|starter| starter.0 == context.page.get("kind")).map_or("Journey", |starter| starter.0);
    let templates =
        if kind == "Broadcast" { library::templates(api, &api.documents("").await?).await? } else { vec![] };
    let body = html! {
        div.sheet.approval {
            (context.unless_allowed(FormAction::CreateDraft, "You need the author role to create a draft."))
            (form(context, kind, context.page.get("starter"), &templates))
        }
    };
    Ok(ConsolePage::new(NavSection::for_kind(kind), &format!("New {}", kind.to_lowercase()), body)
        .subtitle("A draft has no effect until it is published."))
}

/// Asks for a name, and for a starter or one of the `templates`. Unless `suggested` names a starter, the first is
/// chosen.
pub(crate) fn form(context: PageContext<'_>, kind: &str, suggested: &str, templates: &[pb::Definition]) -> Html {
    let starters = STARTERS.iter().filter(|starter| starter.0 == kind);
    let chosen = starters.clone().position(|starter| starter.1 == suggested).unwrap_or(0);
    let inputs = html! {
        div.fields {
            label { "Name" input name="name" required maxlength=(NAME_CHARS_MAX) autofocus; }
            div.cards role="radiogroup" aria-label="Start from" {
                @for (index, (_, label, description, _)) in starters.enumerate() {
                    label { input type="radio" name="starter" value=(label) checked[index == chosen]; b { (label) } span.hint { (description) } }
                }
            }
            @if !templates.is_empty() { label { "Or copy a template" select name="template" {
                option value="" { "None" }
                @for template in templates { option value=(template.id) { (display_name(templates, "Template", &template.id)) } }
            } } }
            p { button.primary { "Create draft" } }
        }
    };
    context.form(FormAction::CreateDraft, &[("kind", kind)], &inputs)
}

/// Stores a new draft, and returns its page.
pub(crate) async fn create(visitor: &ConsoleVisitor, form: &PageUrl) -> Result<PageUrl, ConsoleError> {
    let refuse = |message: &str| ConsoleError::new(StatusCode::BAD_REQUEST, message);
    let starter = STARTERS.iter().find(|starter| (starter.0, starter.1) == (form.get("kind"), form.get("starter")));
    let words: Vec<_> = form
        .get("name")
        .split(|sign: char| !sign.is_alphanumeric() && sign != '_')
        .filter(|word| !word.is_empty())
        .collect();
    let original = form.get("original");
    let new_kind = starter
        .map(|starter| starter.0)
        .or(["Journey", "Broadcast"].into_iter().find(|kind| *kind == form.get("kind") && !original.is_empty()));
    let (name, files, version) = match new_kind {
        Some(_) if words.is_empty() => return Err(refuse("the name needs a letter or a digit")),
        Some(kind) => (format!("{kind}/{}", words.join("-").to_lowercase()), Vec::new(), 0),
        None => load_source_documents(visitor, form).await?,
    };
    let mut draft = EditorDraft::load_stored(visitor, &name, version).await?;
    let (kind, id) = split_name(&name);
    draft.files = files;
    if new_kind.is_some() {
        // An archived journey keeps its statistics, and knows who has entered it.
        if draft.published(&draft.main).is_some()
            || split_name(&draft.main).0 == "Journey" && visitor.api.journey(id, 0).await.is_ok()
        {
            return Err(refuse(&format!("`{id}` already exists: choose another name")));
        }
        match starter {
            Some(_) if kind == "Broadcast" && !form.get("template").is_empty() => {
                let template = visitor.api.document("Template", form.get("template"), 0).await?.text;
                fill(&mut draft, blank(kind), Some(&template))?;
            }
            Some((.., text)) => fill(&mut draft, text, None)?,
            None => copies::duplicate(&visitor.api, &mut draft, original).await?,
        }
        if !form.get("again").is_empty() {
            non_openers::narrow(&mut draft, form)?;
        }
        let typed = form.get("name").trim();
        if typed != id && matches!(kind, "Journey" | "Broadcast" | "Segment" | "Template" | "Topic") {
            draft.edit(&draft.main.clone(), |text| edit::set(text, &path("name"), &typed.into()))?;
        }
    } else if let restored @ 1.. = form.number("version") {
        copies::restore_templates(&visitor.api, &mut draft, restored).await?;
    }
    // A form that is sent twice finds the draft that it has made.
    if draft.is_stored() && draft.files != draft.stored.files {
        return Err(refuse(&format!("`{id}` already has a draft: open that from the list, or choose another name")));
    }
    draft.save(visitor).await?;
    let number = form.number("proposal");
    if number > 0 && visitor.api.proposal(number).await?.state == baton_wire::proposal::OPEN {
        let rejection = form.clone().with("id", form.get("proposal")).with("comment", "Edited as a draft");
        actions::review(visitor, &rejection, FormAction::RejectProposal).await?;
    }
    Ok(PageUrl::editor(kind, id))
}

/// The draft name, documents and base version of the version, proposal or archived journey that a form names.
async fn load_source_documents(
    visitor: &ConsoleVisitor,
    form: &PageUrl,
) -> Result<(String, Vec<pb::DocumentFile>, u64), ConsoleError> {
    let api = &visitor.api;
    let id = form.get("journey");
    let (files, version) = if let Some((kind, id)) = form.get("document").split_once('/') {
        let text = api.document(kind, id, form.number("version")).await?.text;
        (vec![pb::DocumentFile { name: form.get_owned("document"), text }], 0)
    } else if id.is_empty() {
        let pb::Proposal { details, base_version, .. } = api.proposal(form.number("proposal")).await?;
        (EditorDraft::from_changes(&details.unwrap_or_default().changes, "").files, base_version)
    } else {
        let pb::Definition { text, version, .. } =
            api.document("Journey", id, api.journey(id, 0).await?.version).await?;
        (vec![pb::DocumentFile { name: format!("Journey/{id}"), text }], version)
    };
    let main = files.iter().min_by_key(|file| split_name(&file.name).0 != "Journey").cloned().unwrap_or_default();
    let is_broadcast = broadcast::is_broadcast(&main.text);
    Ok((if is_broadcast { format!("Broadcast/{}", split_name(&main.name).1) } else { main.name }, files, version))
}

/// Adds the documents of a starter to an empty draft, with the company's defaults. `template` replaces its messages.
fn fill(draft: &mut EditorDraft, starter: &str, template: Option<&str>) -> Result<(), NotEditableError> {
    let main = draft.main.clone();
    let (kind, id) = split_name(&main);
    if kind == "Template" {
        return defaults::add_template(draft, id, starter).map(drop);
    }
    let documents = yaml::split_documents(&SourceText::new("", starter));
    draft.add(kind, id, &documents[0].text)?;
    let tree = draft.tree(&main).unwrap_or_default();
    let text_of = |position: usize| {
        let own = documents.get(position + 1).map(|document| document.text.trim_start_matches("---\n"));
        template.or(own).unwrap_or(LETTER)
    };
    let is_sms = starter.ends_with(TEXT);
    let permission = |kind| if is_sms { SMS.to_owned() } else { defaults::permission(draft, kind) };
    let subscribers = if draft.ids("Segment").contains(&SUBSCRIBERS) { SUBSCRIBERS } else { "" };
    let mut values = vec![
        ("entry.schedule.audience.segment", json!(subscribers)),
        ("entry.segment.enters", json!(subscribers)),
        ("steps[0].message.confirm.topic", json!(permission("Topic"))),
        ("steps[0].message.confirm.purpose", json!(permission("Purpose"))),
    ];
    values.retain(|(at, _)| edit::find(&tree, &path(at)).is_some());
    if let Some(event) = draft.defaults.revenue.get("event") {
        let orders = ["entry.event", "exit[0].event"].into_iter();
        let orders = orders.filter(|at| edit::find(&tree, &path(at)).is_some_and(|name| name == ORDER_EVENT));
        values.extend(orders.map(|at| (at, event.clone())));
    }
    if tree["category"] == "marketing" {
        values.extend([("topic", json!(permission("Topic"))), ("purpose", json!(permission("Purpose")))]);
        values.extend(draft.defaults.goal(&tree["goal"]).map(|goal| ("goal", goal)));
    }
    values.into_iter().try_for_each(|(at, value)| draft.edit(&main, |text| edit::set(text, &path(at), &value)))?;
    for (position, index) in broadcast::messages(&tree).enumerate() {
        let message = defaults::add_message(draft, "", text_of(position))?;
        for field in ["channel", "template"] {
            let at = path("steps").item(index).field("message").field(field);
            draft.edit(&main, |text| edit::set(text, &at, &message[field]))?;
        }
    }
    if is_sms { add_sms_documents(draft) } else { Ok(()) }
}

/// Gives an SMS broadcast the channel, the topic and the purpose that the company lacks.
fn add_sms_documents(draft: &mut EditorDraft) -> Result<(), NotEditableError> {
    let channel = draft.defaults.channel("sms").unwrap_or(SMS).to_owned();
    let missing = draft.defaults.sms_documents(|kind, id| draft.ids(kind).contains(&id));
    draft.files.extend(missing);
    draft.edit(&draft.main.clone(), |text| edit::set(text, &path("steps[0].message.channel"), &channel.into()))
}

/// The fields of a template that still have the placeholder words of a starter.
pub(super) fn placeholders(template: &Value) -> Vec<&'static str> {
    let [letter, text] = [LETTER, TEXT].map(|starter| edit::get(starter, &path("")).unwrap_or_default());
    let subject = template["subject"].as_str().unwrap_or_default();
    let words = |template: &Value| template["blocks"][0]["text"].as_str().map(|text| text.trim().to_owned());
    let is_only_greeting = template["blocks"][1].is_null() && words(template) == words(&letter);
    let fields = [
        ("subject", subjects::split(subject).unwrap_or([subject; 2]).iter().any(|it| letter["subject"] == *it)),
        ("blocks[0].text", is_only_greeting),
        ("text", template["text"] == text["text"]),
    ];
    fields.into_iter().filter_map(|(field, is_placeholder)| is_placeholder.then_some(field)).collect()
}

/// A `Revenue` document. `amount` and `order_id` are names of the event's properties, and the second can be empty.
pub(crate) fn revenue(currency: &str, event: &str, amount: &str, order_id: &str) -> Result<String, NotEditableError> {
    let key = (!order_id.is_empty()).then(|| ("key", PROPERTIES.field(order_id)));
    let fields = [("currency", currency.to_owned()), ("event", event.to_owned()), ("value", PROPERTIES.field(amount))];
    fields
        .into_iter()
        .chain(key)
        .try_fold(blank("Revenue").to_owned(), |text, (field, value)| edit::set(&text, &path(field), &value.into()))
}

pub(crate) fn blank(kind: &str) -> &'static str {
    STARTERS.iter().find(|starter| starter.0 == kind).map_or("", |starter| starter.3)
}
