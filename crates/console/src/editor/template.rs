//! The content of a template, beside its preview.

use maud::{Markup, html};
use serde_json::{Value, json};
use tonic::Status;

use super::codec::FieldCodec;
use super::commands::EditorCommand;
use super::form::DocumentForm;
use super::{blocks, preview, starters, translations};
use crate::api::ConsoleApi;
use crate::page_url::PageUrl;
use crate::pages::library::used_by;

/// The menu offers only the most frequent traits.
const VALUES_MAX: usize = 12;

pub(super) async fn show(api: &ConsoleApi, form: &DocumentForm<'_>) -> Result<Markup, Status> {
    let of = PageUrl::new("preview")
        .with("template", form.id())
        .with("language", language(form))
        .with("block", &blocks::open_index(form).to_string());
    let (preview, users) = futures::join!(preview::sheet(api, form.editor, of), used_by(api, &form.file));
    Ok(html! {
        div.halves.composer {
            div { (form.editor.shared_template_notice(&form.file).unwrap_or_default()) (fields(form)) (users?) }
            div { (preview) }
        }
    })
}

pub(super) fn fields(form: &DocumentForm<'_>) -> Markup {
    let chosen = language(form);
    let names = |field| form.tree[field].as_object().into_iter().flat_map(serde_json::Map::keys);
    let prefix = if chosen.is_empty() { String::new() } else { format!("languages.{chosen}.") };
    let at = |field: &str| format!("{prefix}{field}");

    html! {
        section.sheet.fields {
            div.apart {
                h2 { "Content" }
                span.switch { @for (code, to_check) in [("", Vec::new())].into_iter().chain(translations::to_check(&form.tree)) {
                    a href=(form.editor.page.clone().with("language", code))
                        aria-current=[(code == chosen).then_some("true")]
                    {
                        (if code.is_empty() { "Default language" } else { code })
                        @if !to_check.is_empty() { " " span.pill.wait { (to_check.len()) " to check" } }
                    }
                } }
            }
            (form.text(FieldCodec::Optional, &at("subject"), "Subject"))
            @if form.get("blocks").is_some() {
                (form.text(FieldCodec::Optional, &at("preview_text"), "Preview text"))
                div { @if form.get(&at("to_check")).is_some() { (form.button(&EditorCommand::Remove(at("to_check")), "Both are still right")) } }
                (blocks::list(form, chosen))
            } @else {
                (source(form, &prefix))
            }
            @if form.editor.may_edit { details.more { summary { "Languages" } div.acts {
                label { "Language code, such as de" input name="language" maxlength="20"; }
                (form.button(&EditorCommand::AddLanguage, "Add a translation"))
                @if !chosen.is_empty() { (form.button(&EditorCommand::RemoveLanguage(chosen.to_owned()), "Remove this translation")) }
            } } }
            (form.unshown_fields("", "kind id name subject preview_text blocks from reply_to track text html mjml languages vars"))
        }
        section.sheet.fields {
            h2 { "Sender and tracking" }
            div.row { (form.text(FieldCodec::Optional, &at("from"), "From")) (form.text(FieldCodec::Optional, &at("reply_to"), "Reply to")) }
            p.hint { "By default, emails come from the sender of your brand." }
            (tracking(form))
        }
        @if names("vars").next().is_some() { section.sheet.fields {
            h2 { "Variables" }
            @for name in names("vars").filter(|name| !name.contains(['.', '['])) {
                @let at = format!("vars.{name}.default");
                (form.text(
                    if form.get(&at).is_some_and(Value::is_number) { FieldCodec::Number } else { FieldCodec::Optional },
                    &at,
                    &format!("Default for {name}"),
                ))
            }
        } }
    }
}

/// The subject and text for the form of a step. A shared template is edited on its own page.
pub(super) fn text_inputs(form: &DocumentForm<'_>) -> Markup {
    html! { @if form.editor.shared_template_notice(&form.file).is_none() {
        (form.text(FieldCodec::Optional, "subject", "Subject"))
        @if !has_design(form) { (form.text_area(FieldCodec::Required, "text", "Text")) }
    } }
}

/// The bodies of a template without blocks.
fn source(form: &DocumentForm<'_>, prefix: &str) -> Markup {
    let design = ["html", "mjml"].into_iter().find(|field| form.get(&format!("{prefix}{field}")).is_some());
    html! {
        (form.text_area(FieldCodec::Required, &format!("{prefix}text"), "Text"))
        @if let Some(field) = design {
            p.hint { "Most recipients of an email see the design. The text is for the others, and for other channels." }
            (form.text_area(FieldCodec::Required, &format!("{prefix}{field}"), &format!("Design ({})", field.to_uppercase())))
        }
        div.acts {
            (values(form))
            @if let Some(field) = design { (form.button(&EditorCommand::Remove(format!("{prefix}{field}")), "Remove the design")) }
            @else if !has_design(form) { (form.button(&EditorCommand::AddDesign, "Add a design")) }
        }
    }
}

fn tracking(form: &DocumentForm<'_>) -> Markup {
    let consent = form
        .get("track.consent")
        .cloned()
        .unwrap_or_else(|| starters::default_reference(&form.editor.draft, "Purpose").into());
    let current = ["opens", "clicks"].map(|field| form.tree["track"][field] == true);
    let choice = |label, opens, clicks| {
        (
            label,
            current == [opens, clicks],
            EditorCommand::Set("track".to_owned(), json!({"opens": opens, "clicks": clicks, "consent": consent})),
        )
    };
    let is_on = form.get("track").is_some();
    let choices = [
        ("No tracking", !is_on, EditorCommand::Remove("track".to_owned())),
        choice("Clicks", false, true),
        choice("Opens", true, false),
        choice("Opens and clicks", true, true),
    ];
    html! {
        @if is_on || has_design(form) { p { (form.switch(choices)) } } @else { p.hint { "To track opens and clicks, add a design." } }
        @if is_on { (form.reference(FieldCodec::Required, "track.consent", "Track only customers who consent to", "Purpose")) }
    }
}

fn has_design(form: &DocumentForm<'_>) -> bool {
    ["blocks", "html", "mjml"].iter().any(|field| form.get(field).is_some())
}

/// The translation that the page shows, or empty for the default content.
fn language<'f>(form: &DocumentForm<'f>) -> &'f str {
    Some(form.editor.page.get("language")).filter(|code| form.tree["languages"].get(code).is_some()).unwrap_or_default()
}

/// Renders the menu of personalisation values. The browser script inserts the chosen one at the cursor.
pub(super) fn values(form: &DocumentForm<'_>) -> Markup {
    let traits = form
        .editor
        .names
        .list("traits")
        .filter(|(name, _)| name.chars().all(|sign| sign.is_ascii_alphanumeric() || sign == '_'));
    html! { @if form.editor.may_edit { details.menu.scripted {
        summary.button { "Insert a value" }
        div {
            label { "If it is missing, write" input maxlength="100"; }
                    @for (name, _) in traits.take(VALUES_MAX) {
                        button type="button" data-insert={ "{{ customer." (name) " | default: \"\" }}" } { (name) }
                    }
            button type="button" data-insert="{{ unsubscribe_url }}" { "Unsubscribe link" }
        }
    } } }
}
