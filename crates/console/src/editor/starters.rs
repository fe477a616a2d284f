//! Creates drafts from a starter (a built-in example), another journey, a proposal, or an earlier version.
//!
//! A starter's first document is the main one. The others are the templates of its message steps, in order.

use axum::http::StatusCode;
use baton_journey::text::edit::{self, NotEditableError};
use baton_journey::text::{SourceText, yaml};
use baton_wire::pb::v1 as pb;
use maud::{Markup, html};

use super::draft::{EditorDraft, path};
use super::{blocks, broadcast, copies, split_name};
use crate::actions::{self, FormAction};
use crate::components::forms::PageContext;
use crate::error::ConsoleError;
use crate::page_url::PageUrl;
use crate::pages::{ConsolePage, NavSection};
use crate::visitor::ConsoleVisitor;

/// The kind, label, description and documents of each starter.
pub(super) const STARTERS: [(&str, &str, &str, &str); 20] = [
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
    ("Journey", "Receipt", "Confirms each order, and needs no consent.", include_str!("starters/receipt.yaml")),
    (
        "Journey",
        "Sign-up form",
        "A public form, and the email that confirms it.",
        include_str!("starters/sign-up.yaml"),
    ),
    (
        "Journey",
        "Blank",
        "Only an entry, for steps of your own.",
        "kind: Journey\nid: new\ncategory: marketing\nentry:\n  event: \"\"\nsteps: []\n",
    ),
    ("Broadcast", "Newsletter", "Plain text, for any channel.", include_str!("starters/broadcast.yaml")),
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
        "Letter",
        "Only text, in the look of your brand.",
        concat!(include_str!("starters/broadcast.yaml"), "---\n", include_str!("starters/letter.yaml")),
    ),
    ("Segment", "Blank", "Customers who match your conditions.", "kind: Segment\nid: new\nrule:\n  all: []\n"),
    (
        "Template",
        "Letter",
        "A subject and a text, to which you can add a design.",
        include_str!("starters/template.yaml"),
    ),
    ("Template", "One story", "An image, a text and a button.", include_str!("starters/story.yaml")),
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

pub(crate) fn show(context: PageContext<'_>) -> ConsolePage {
    let kind =
        STARTERS.iter().find(|starter| starter.0 == context.page.get("kind")).map_or("Journey", |starter| starter.0);
    let body = html! {
        div.sheet.approval {
            (context.unless_allowed(FormAction::CreateDraft, "You need the author role to create a draft."))
            (form(context, kind, context.page.get("starter")))
        }
    };
    ConsolePage::new(NavSection::for_kind(kind), &format!("New {}", kind.to_lowercase()), body)
        .subtitle("A draft has no effect until it is published.")
}

/// Asks for a name and a starter. Unless `suggested` names one, the first is chosen.
pub(crate) fn form(context: PageContext<'_>, kind: &str, suggested: &str) -> Markup {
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
            Some((.., text)) => fill(&mut draft, text)?,
            None => copies::duplicate(&visitor.api, &mut draft, original).await?,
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

/// Adds the documents of a starter to an empty draft.
pub(super) fn fill(draft: &mut EditorDraft, starter: &str) -> Result<(), NotEditableError> {
    let main = draft.main.clone();
    let documents = yaml::split_documents(&SourceText::new("", starter));
    let id = draft.add(split_name(&main).0, split_name(&main).1, &documents[0].text)?;
    let tree = draft.tree(&main).unwrap_or_default();
    let mut values = Vec::new();
    if tree["category"] == "marketing" {
        values.extend([
            ("topic".to_owned(), default_reference(draft, "Topic")),
            ("purpose".to_owned(), default_reference(draft, "Purpose")),
        ]);
    }
    let subscribers = if draft.ids("Segment").contains(&SUBSCRIBERS) { SUBSCRIBERS } else { "" };
    let blanks = [
        ("entry.schedule.audience.segment", subscribers.to_owned()),
        ("entry.segment.enters", subscribers.to_owned()),
        ("steps[0].message.confirm.topic", default_reference(draft, "Topic")),
        ("steps[0].message.confirm.purpose", default_reference(draft, "Purpose")),
    ];
    values.extend(
        blanks
            .into_iter()
            .filter(|(at, _)| edit::find(&tree, &path(at)).is_some())
            .map(|(at, value)| (at.to_owned(), value)),
    );
    for (position, index) in broadcast::messages(&tree).enumerate() {
        let text =
            documents.get(position + 1).map_or(blank("Template"), |document| document.text.trim_start_matches("---\n"));
        // A broadcast has starters of both kinds. The plain emails of a journey get the brand, if there is one.
        let is_branded = !draft.is_broadcast()
            && draft.published("Brand/default").is_some()
            && default_reference(draft, "Channel") == "email";
        let designed =
            (is_branded && edit::get(text, &path("text")).is_some()).then(|| blocks::from_text(text)).transpose()?;
        values.push((
            format!("steps[{index}].message.template"),
            draft.add("Template", &id, designed.as_deref().unwrap_or(text))?,
        ));
        values.push((format!("steps[{index}].message.channel"), default_reference(draft, "Channel")));
    }
    values.into_iter().try_for_each(|(at, value)| draft.edit(&main, |text| edit::set(text, &path(&at), &value.into())))
}

pub(crate) fn blank(kind: &str) -> &'static str {
    STARTERS.iter().find(|starter| starter.0 == kind).map_or("", |starter| starter.3)
}

/// Returns the id to preselect: the only document of a kind, or the channel `email`. Otherwise it is empty, so that the
/// author must choose.
pub(super) fn default_reference(draft: &EditorDraft, kind: &str) -> String {
    let ids = draft.ids(kind);
    ids.iter().find(|id| ids.len() == 1 || (kind, **id) == ("Channel", "email")).copied().unwrap_or_default().to_owned()
}
